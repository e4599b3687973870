// jetcd and etcd3gw. A small program in drivers/ uses each library, and takes requests as lines.
//
// A request begins with a number, which its answer repeats:
//
//	1 open KEY REVISION LEASE    watch the key from the revision, and renew the lease
//	2 put KEY
//	3 get KEY
//	4 close                      close the client; the next request gets a new one
//
// A driver prints these lines:
//
//	done NUMBER [ERROR]
//	event VERSION
//	lease-lost REASON
//	note TEXT

package main

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
)

// etcd3gw cannot move to another member. A lease of 10 s would end at about the time when a member
// returns from a short fault, so that chance would decide.
const etcd3gwLeaseSecs = 30

//go:embed drivers/etcd3gw_driver.py
var etcd3gwDriver string

func newJetcd(s site) program {
	// These flags of the virtual machine save processor time and memory.
	const flags = "-XX:+UseSerialGC -XX:TieredStopAtLevel=1 -XX:-UsePerfData -Xmx128m"
	line := strings.Fields("java " + flags)
	line = append(line, "-cp", s.installed("jetcd")+":"+s.installed("jetcd/*"), "JetcdDriver")
	return newDriverUser(s, append(line, endpoints(startingAt(0))...), clientLeaseSecs)
}

// newEtcd3gw gives the library member 0, because it accepts only one address.
func newEtcd3gw(s site) program {
	python := s.installed("etcd3gw/bin/python")
	line := []string{python, "-c", etcd3gwDriver, fmt.Sprint(clientPort)}
	return newDriverUser(s, line, etcd3gwLeaseSecs)
}

func newDriverUser(s site, line []string, leaseSecs int64) program {
	client := &driver{site: s, line: line}
	return &clientUser{site: s, client: client, perSecond: callsPerSecond, leaseSecs: leaseSecs}
}

type driver struct {
	site
	line         []string
	process      *process
	subscription atomic.Pointer[subscription]
	requests     atomic.Int64
	// answers has a channel for the number of each open request.
	answers sync.Map
}

// start also makes a first call, for which the driver loads its code.
func (d *driver) start() (err error) {
	if !d.process.hasExited() {
		return nil
	}
	d.subscription.Store(&subscription{})
	if d.process, err = startProcess(d.logPath(""), d.handle, d.line...); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), recoveryLimit)
	defer cancel()
	return errors.Join(d.call(ctx, "get", readKey), d.close())
}

func (d *driver) open(s *subscription) error {
	d.subscription.Store(s)
	return once(func(ctx context.Context) error {
		return d.call(ctx, "open", fmt.Sprint(s.key, " ", s.revision, " ", int64(s.lease)))
	})
}

func (d *driver) close() error {
	return once(func(ctx context.Context) error { return d.call(ctx, "close", "") })
}

func (d *driver) call(ctx context.Context, verb, arguments string) error {
	number := fmt.Sprint(d.requests.Add(1))
	answer := make(chan string, 1)
	d.answers.Store(number, answer)
	defer d.answers.Delete(number)
	if _, err := fmt.Fprintln(d.process.input, number, verb, arguments); err != nil {
		return err
	}
	select {
	case text := <-answer:
		if text != "" {
			return fmt.Errorf("%s: %s", verb, text)
		}
		return nil
	case <-d.process.exited:
		return errors.New("the driver has exited")
	case <-ctx.Done():
		return fmt.Errorf("%s: %w", verb, ctx.Err())
	}
}

// handle reads a line of the driver. Other lines, such as stack traces, are only in the log.
func (d *driver) handle(line string) {
	s := d.subscription.Load()
	switch kind, rest, _ := strings.Cut(line, " "); kind {
	case "done":
		number, text, _ := strings.Cut(rest, " ")
		if answer, isOpen := d.answers.Load(number); isOpen {
			answer.(chan string) <- text
		}
	case "event":
		if version, err := strconv.ParseInt(rest, 10, 64); err != nil {
			s.note(err.Error())
		} else {
			s.receive(version)
		}
	case "lease-lost":
		s.loseLease(rest)
	case "note":
		s.note(rest)
	}
}
