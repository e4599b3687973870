// Sessions of Go's concurrency package. Each holds a mutex, and waits for that of another session.

package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	etcd "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

const (
	// Each member has this many sessions, which begin and renew their leases at different times.
	phases = 3
	// The sessions begin within this time, and the last one sessionsLead before the fault.
	phaseSpreadMax = 4500 * time.Millisecond
	sessionsLead   = time.Second
	// The client checks once per second whether its lease has run out. So even with a perfect
	// server, a holder can notice its loss that much too late.
	noticeTime = 1500 * time.Millisecond
)

type sessions struct {
	site
	ttl int
}

func newSessions(ttl int) func(site) program {
	return func(s site) program { return &sessions{s, ttl} }
}

func (s *sessions) prepare() error { return nil }

func (s *sessions) attach() error { return nil }

func (s *sessions) observe(t trial, seen *observation) error {
	renewalInterval := time.Duration(s.ttl) * time.Second / 3
	step := min(renewalInterval, phaseSpreadMax) / phases
	errs := make([]error, phases)
	var running sync.WaitGroup
	for phase := range phases {
		running.Go(func() {
			start := t.faultAt.Add(-sessionsLead - time.Duration(phase)*step)
			errs[phase] = s.observePhase(t, seen, phase, start)
		})
	}
	running.Wait()
	return errors.Join(errs...)
}

// observePhase runs one session at each member.
func (s *sessions) observePhase(
	t trial, seen *observation, phase int, start time.Time,
) (err error) {
	ready := t.delayFault()
	defer ready()
	time.Sleep(time.Until(start))
	var holders []*holder
	for member := range labSize {
		name := fmt.Sprintf("%s%s/phase%d-m%d", t.prefix, s.name, phase, member)
		h, openErr := openHolder(name, member, s.ttl)
		if openErr != nil {
			return fmt.Errorf("%w: %s: %w", errNotAsPlanned, name, openErr)
		}
		defer func() { err = errors.Join(err, h.close()) }()
		holders = append(holders, h)
	}
	var running sync.WaitGroup
	for member, h := range holders {
		running.Go(func() { h.compete(t, seen, holders[(member+1)%labSize]) })
		running.Go(func() { h.checkErr = h.awaitLoss(t, seen, s.clients[1]) })
	}
	ready()
	running.Wait()
	for _, h := range holders {
		err = errors.Join(err, h.checkErr)
	}
	return err
}

// A holder is a session with its own client. It holds the mutex of its name until it is lost.
type holder struct {
	name     string
	client   *etcd.Client
	session  *concurrency.Session
	checkErr error
}

// openHolder returns a client that knows all members, and renews its lease at this one.
func openHolder(name string, member, ttl int) (*holder, error) {
	client, err := connect(member)
	if err != nil {
		return nil, err
	}
	h := &holder{name: name, client: client}
	err = once(func(ctx context.Context) error {
		lease, err := client.Grant(ctx, int64(ttl))
		if err != nil {
			return err
		}
		h.session, err = concurrency.NewSession(client, concurrency.WithLease(lease.ID))
		if err != nil {
			return err
		}
		// This takes long enough for the client to open the stream of renewals.
		return concurrency.NewMutex(h.session, name).Lock(ctx)
	})
	if err != nil {
		return nil, errors.Join(err, h.close())
	}
	client.SetEndpoints(endpoints(startingAt(member))...)
	return h, nil
}

// compete waits for the mutex of a rival, and checks that the rival knows of its loss by then.
func (h *holder) compete(t trial, seen *observation, rival *holder) {
	ctx, cancel := context.WithCancel(t)
	defer cancel()
	context.AfterFunc(h.session.Ctx(), cancel)
	for {
		err := concurrency.NewMutex(h.session, rival.name).Lock(ctx)
		if ctx.Err() != nil {
			return
		}
		if err == nil {
			break
		}
		seen.note("%s repeats Lock: %v", h.name, err)
		pause(ctx, time.Second)
	}
	select {
	case <-rival.session.Done():
	case <-h.session.Done():
	case <-time.After(noticeTime):
		seen.count(overlaps, "%s has the mutex that %s still holds", h.name, rival.name)
	}
}

// awaitLoss counts a session that its client has given up, or whose lease is gone in the end.
func (h *holder) awaitLoss(t trial, seen *observation, checker *etcd.Client) error {
	select {
	case <-h.session.Done():
		seen.count(lostSessions, "%s has ended", h.name)
		return nil
	case <-t.Done():
	}
	exists, err := leaseExists(checker, h.session.Lease())
	if err == nil && !exists {
		seen.count(lostSessions, "the lease of %s has expired unnoticed", h.name)
	}
	return err
}

// close leaves the lease to expire.
func (h *holder) close() error {
	// A client that was closed without a fault returns the error of its context.
	if err := h.client.Close(); !errors.Is(err, context.Canceled) {
		return err
	}
	return nil
}

func leaseExists(client *etcd.Client, id etcd.LeaseID) (exists bool, err error) {
	err = eventually(func(ctx context.Context) error {
		lease, err := client.TimeToLive(ctx, id)
		exists = err == nil && lease.TTL >= 0
		return err
	})
	return exists, err
}
