// Quorate's own commands: put, get, watch, lease keep-alive and lock. They also work with etcd.

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// commandLine returns a command that prefers this member, and knows the others.
func (s site) commandLine(member int, arguments ...string) []string {
	members := "--endpoints=" + strings.Join(endpoints(startingAt(member)), ",")
	return append([]string{s.dir + "/" + s.name + "/quorate", members}, arguments...)
}

// mountClient gives the binary its usual name, on which its behaviour depends. A build that
// replaces the file then has no effect on the pass.
func (s site) mountClient() error {
	const script = `if [ -x "$1/quorate" ]; then exit; fi
		mkdir -p "$1"; touch "$1/quorate"; mount --bind "$2" "$1/quorate"`
	return s.shell(script, s.name, s.Lab.Client)
}

// commands is a client that consists of processes of Quorate.
type commands struct {
	site
	watch, renewals *process

	lock sync.Mutex
	idle []shell
}

func newCommands(s site) program {
	client := &commands{site: s}
	return &clientUser{site: s, client: client, perSecond: 1, leaseSecs: clientLeaseSecs}
}

func (c *commands) start() error { return c.mountClient() }

func (c *commands) open(s *subscription) (err error) {
	onResponse := func(line string) {
		var response struct {
			Events []struct{ Kv struct{ Version int64 } }
		}
		if json.Unmarshal([]byte(line), &response) != nil {
			s.note("watch: " + line)
		}
		for _, event := range response.Events {
			s.receive(event.Kv.Version)
		}
	}
	watch := c.commandLine(0, "watch", s.key, fmt.Sprint("--rev=", s.revision), "--write-out=json")
	if c.watch, err = startProcess(c.logPath("-watch"), onResponse, watch...); err != nil {
		return err
	}
	onRenewal := func(line string) {
		if strings.HasPrefix(line, "Error") {
			s.loseLease(line)
		}
	}
	renew := c.commandLine(0, "lease", "keep-alive", fmt.Sprintf("%x", int64(s.lease)))
	c.renewals, err = startProcess(c.logPath("-keep-alive"), onRenewal, renew...)
	return err
}

// A shell is a process of `quorate shell`. It runs one call at a time, and exits after an error.
type shell struct {
	*process
	lines chan string
}

// call reuses an idle shell, because a new process for each call needs much processor time.
func (c *commands) call(ctx context.Context, verb, key string) error {
	sh, err := c.idleShell()
	if err != nil {
		return err
	}
	command := verb + " " + key
	if verb == "put" {
		command += " value"
	}
	if _, err := fmt.Fprintln(sh.input, command, "--output=ndjson"); err != nil {
		return errors.Join(err, sh.kill())
	}
	select {
	case line := <-sh.lines:
		if !json.Valid([]byte(line)) {
			return errors.Join(fmt.Errorf("%s: %s", verb, line), sh.kill())
		}
	case <-ctx.Done():
		return errors.Join(fmt.Errorf("%s: %w", verb, ctx.Err()), sh.kill())
	}
	c.lock.Lock()
	defer c.lock.Unlock()
	c.idle = append(c.idle, sh)
	return nil
}

func (c *commands) idleShell() (sh shell, err error) {
	c.lock.Lock()
	defer c.lock.Unlock()
	if last := len(c.idle) - 1; last >= 0 {
		sh, c.idle = c.idle[last], c.idle[:last]
		return sh, nil
	}
	// An answer has one line. There is space for the further lines of an error.
	lines := make(chan string, 100)
	onLine := func(line string) { lines <- line }
	process, err := startProcess(c.logPath("-shell"), onLine, c.commandLine(0, "shell")...)
	return shell{process, lines}, err
}

// close runs when no call is open.
func (c *commands) close() error {
	err := errors.Join(c.watch.kill(), c.renewals.kill())
	for _, sh := range c.idle {
		err = errors.Join(err, sh.kill())
	}
	c.idle = nil
	return err
}

// lockCommand runs three locks. Each has its holder at one member, and a waiter at the next one.
type lockCommand struct{ site }

func newLockCommand(s site) program { return lockCommand{s} }

func (l lockCommand) prepare() error { return l.mountClient() }

func (l lockCommand) attach() error { return nil }

func (l lockCommand) observe(t trial, seen *observation) error {
	errs := make([]error, labSize)
	var running sync.WaitGroup
	for member := range labSize {
		running.Go(func() { errs[member] = l.observeLock(t, seen, member) })
	}
	running.Wait()
	return errors.Join(errs...)
}

func (l lockCommand) observeLock(t trial, seen *observation, member int) (err error) {
	ready := t.delayFault()
	defer ready()
	name := fmt.Sprintf("%s%s/m%d", t.prefix, l.name, member)
	holder, waiter := &locker{role: "holder"}, &locker{role: "waiter"}
	defer func() { err = errors.Join(err, waiter.process.kill(), holder.process.kill()) }()
	if err := holder.start(l.site, seen, name, member, waiter); err != nil {
		return err
	}
	for ; !holder.holds.Load(); time.Sleep(50 * time.Millisecond) {
		if holder.process.hasExited() || time.Since(t.faultAt) > delayLimit {
			return fmt.Errorf("%s was not locked; see the log", name)
		}
	}
	if err := waiter.start(l.site, seen, name, (member+1)%labSize, holder); err != nil {
		return err
	}
	ready()
	<-t.Done()
	if holder.process.hasExited() {
		return fmt.Errorf("the holder of %s has exited while its command ran", name)
	}
	if waiter.process.hasExited() {
		seen.count(failedWaits, "the waiter of %s has exited", name)
	}
	return nil
}

// A locker is one process of `quorate lock`, whose command runs until it is killed.
type locker struct {
	role    string
	process *process
	// holds is true from the start of the command until the warning that the lock is lost.
	holds atomic.Bool
}

func (l *locker) start(s site, seen *observation, name string, member int, rival *locker) error {
	onLine := func(line string) {
		switch {
		case line == "locked":
			l.holds.Store(true)
			if rival.holds.Load() {
				seen.count(overlaps, "the %s got %s before its rival was warned", l.role, name)
			}
		case strings.Contains(line, "lock is lost"):
			l.holds.Store(false)
			seen.count(lostSessions, "%s of %s: %s", l.role, name, line)
		default:
			seen.note("%s of %s: %s", l.role, name, line)
		}
	}
	line := s.commandLine(member, "lock", name, "--", "sh", "-c", "echo locked; exec sleep 3600")
	logPath := s.logPath(fmt.Sprintf("-%s-m%d", l.role, member))
	var err error
	l.process, err = startProcess(logPath, onLine, line...)
	return err
}
