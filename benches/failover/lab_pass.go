// One pass of the laboratory, inside its namespaces: the cluster, the programs and each row.

package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	ossignal "os/signal"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	// The programs are observed for this long after the repair. It covers a loop of Patroni that
	// began during the fault.
	afterRepair = 11 * time.Second
	// A program has this long to start, or to recover after a row.
	recoveryLimit = 90 * time.Second
	// A row is repeated if its fault could not begin as planned, for example after an election.
	rowAttempts = 4
	// On a busy machine, the fault waits this long for programs that are not ready.
	delayLimit = 2 * time.Second
)

// leadTimes has the time from the start of the observation to the fault, for each pass in turn.
// Patroni's loop of 10 s starts with the observation. So it runs 2.7, 0.7 or 4.7 s into the fault.
// Other calls begin every 0.5 s. The fault comes between two of them: otherwise chance would decide
// whether a kill hits one.
var leadTimes = []time.Duration{
	7300 * time.Millisecond, 9300 * time.Millisecond, 5300 * time.Millisecond,
}

var errNotAsPlanned = errors.New("the fault could not begin as planned")

// A laboratory is a cluster of three with the programs that use it.
type laboratory struct {
	*cluster
	// programs has an entry for each name in Lab.Programs.
	programs []program
	// broken has the reason for each program that could not be started twice in a row.
	broken        []error
	failedToStart []bool
	diskIsFrozen  atomic.Bool
}

// A trial is the timing of one row, as the programs see it.
type trial struct {
	// Context ends when the programs should stop their load.
	context.Context
	faultAt time.Time
	// prefix begins keys that no other trial uses.
	prefix string
	// gate is held for reading by each program that is not ready for the fault.
	gate *sync.RWMutex
}

func runPass(c *cluster) error {
	if c.Server == witness {
		labSize--
	}
	l := &laboratory{cluster: c}
	go l.exitOnSignal()
	// In memory, the syncs of parallel passes do not delay each other.
	if err := syscall.Mount("tmpfs", c.dir, "tmpfs", 0, ""); err != nil {
		return fmt.Errorf("mounting %s: %w", c.dir, err)
	}
	if err := errors.Join(c.prepare(), markConnections(c, labVoters)); err != nil {
		return err
	}
	firstDisk := sharedDisk
	freezesDisk := func(row string) bool { return labRowNamed(row).freezesDisk }
	if slices.ContainsFunc(c.Lab.Rows, freezesDisk) {
		firstDisk = separateDisk
	}
	if err := c.start(labVoters, peerPort, firstDisk); err != nil {
		return err
	}
	for i, name := range c.Lab.Programs {
		l.programs = append(l.programs, programNamed(name).create(site{c, name, i}))
	}
	l.broken = make([]error, len(l.programs))
	l.failedToStart = make([]bool, len(l.programs))
	for _, name := range c.Lab.Rows {
		if err := l.runRow(labRowNamed(name)); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

// exitOnSignal ends the pass with all its processes. A frozen file system would keep them alive.
func (l *laboratory) exitOnSignal() {
	signals := make(chan os.Signal, 1)
	ossignal.Notify(signals, syscall.SIGTERM)
	<-signals
	log.Fatal(errors.Join(errors.New("interrupted"), l.thawDisk()))
}

// runRow writes the result of a row. After an error, the cluster is not fit for further rows.
// A row that never begins as planned stays without a result.
func (l *laboratory) runRow(row labRow) error {
	title := fmt.Sprintf("%s, pass %d, %s", l.Server, l.Lab.Number, row.name)
	for attempt := 1; attempt <= rowAttempts; attempt++ {
		began := time.Now()
		result, err := l.attemptRow(row)
		if err == nil {
			log.Printf("%s (%.0f s): %s", title, time.Since(began).Seconds(), result.summary())
			return result.write(l.Lab.Out)
		}
		if !errors.Is(err, errNotAsPlanned) {
			return err
		}
		log.Printf("%s, attempt %d: %v", title, attempt, err)
	}
	return nil
}

func (l *laboratory) attemptRow(row labRow) (result rowResult, err error) {
	result = newRowResult(l.job, row.name)
	seen := make([]*observation, len(l.programs))
	for i, name := range l.Lab.Programs {
		seen[i] = newObservation(l.broken[i])
		result.Programs[name] = seen[i]
	}
	if err := l.setUp(row, seen); err != nil {
		return result, err
	}

	ctx, stopLoad := context.WithCancel(context.Background())
	result.FaultAt = time.Now().Add(leadTimes[(l.Lab.Number-1)%len(leadTimes)])
	prefix := fmt.Sprintf("/lab/%d/", result.FaultAt.UnixMilli())
	t := trial{ctx, result.FaultAt, prefix, new(sync.RWMutex)}
	var observers sync.WaitGroup
	observers.Go(func() {
		l.forEachProgram(seen, func(i int, p program) error {
			seen[i].faultAt = t.faultAt
			return p.observe(t, seen[i])
		})
	})
	observers.Go(func() { result.LongestLag = measureLag(t).Seconds() })
	err = l.applyFault(row, t, &result)
	stopLoad()
	observers.Wait()

	exited, restartErr := l.restartExited()
	result.ExitedMembers, err = exited, errors.Join(err, restartErr)
	for _, o := range seen {
		if errors.Is(o.err, errNotAsPlanned) {
			err = errors.Join(err, o.err)
		}
	}
	return result, err
}

// setUp makes every program healthy, chooses the leader, and moves the clients to member 0.
func (l *laboratory) setUp(row labRow, seen []*observation) error {
	l.forEachProgram(seen, func(i int, p program) error {
		err := p.prepare()
		if err != nil && l.failedToStart[i] {
			l.broken[i] = fmt.Errorf("it did not start in earlier rows: %w", err)
		}
		l.failedToStart[i] = err != nil
		return err
	})
	if err := l.elect(row.leader); err != nil {
		return err
	}
	return l.withOnlyFirstMember(func() {
		l.forEachProgram(seen, func(_ int, p program) error { return p.attach() })
	})
}

// applyFault waits for the time of the fault, and returns when the observation should end.
func (l *laboratory) applyFault(row labRow, t trial, result *rowResult) error {
	time.Sleep(time.Until(t.faultAt))
	t.gate.Lock()
	delay := time.Since(t.faultAt)
	t.gate.Unlock()
	if delay > delayLimit {
		return fmt.Errorf("%w: the programs were ready %v too late", errNotAsPlanned, delay)
	}
	result.DelayedBy = delay.Seconds()
	before, err := l.status(0)
	if err != nil {
		return err
	}
	if leads := before.Leader == before.Header.MemberId; leads != (row.leader == 0) {
		return fmt.Errorf("%w: the leader has changed", errNotAsPlanned)
	}
	if err := row.apply(l); err != nil {
		return err
	}
	result.RepairedAfter = time.Since(result.FaultAt).Seconds()
	time.Sleep(afterRepair)
	after, err := l.status(1)
	if err == nil {
		result.Terms = after.RaftTerm - before.RaftTerm
	}
	return err
}

// forEachProgram runs a step for all programs at once. It omits those that have failed in this row.
func (l *laboratory) forEachProgram(seen []*observation, step func(int, program) error) {
	var running sync.WaitGroup
	for i, p := range l.programs {
		if seen[i].err == nil {
			running.Go(func() { seen[i].setError(step(i, p)) })
		}
	}
	running.Wait()
}

// delayFault keeps the fault from beginning until ready is called for the first time.
func (t trial) delayFault() (ready func()) {
	t.gate.RLock()
	return sync.OnceFunc(t.gate.RUnlock)
}

// measureLag returns the longest time by which a busy machine has delayed this process.
func measureLag(ctx context.Context) (longest time.Duration) {
	const step = 200 * time.Millisecond
	for began := time.Now(); pause(ctx, step); began = time.Now() {
		longest = max(longest, time.Since(began)-step)
	}
	return longest
}

// pause waits for this long, and reports whether the context is still active.
func pause(ctx context.Context, duration time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(duration):
	}
	return ctx.Err() == nil
}

// within repeats a check until it succeeds. After the limit, it returns the last error.
func within(limit time.Duration, check func(context.Context) error) error {
	for began := time.Now(); ; time.Sleep(300 * time.Millisecond) {
		if err := once(check); err == nil || time.Since(began) > limit {
			return err
		}
	}
}
