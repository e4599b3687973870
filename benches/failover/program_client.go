// The user of a general client: puts and gets a key, watches it, and keeps a lease alive.

package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	etcd "go.etcd.io/etcd/client/v3"
)

const (
	// clientLeaseSecs is also the default of `quorate lock`.
	clientLeaseSecs = 10
	// After a row, a watch has this long to deliver a new event.
	eventLimit = 5 * time.Second
)

// A client is a library or a set of commands.
type client interface {
	// start runs before each row, and may take long.
	start() error
	// open connects, and begins the watch and the renewals. They report to the subscription.
	open(*subscription) error
	// call makes a "put" or a "get".
	call(ctx context.Context, verb, key string) error
	close() error
}

// A subscription is the watch and the lease of one row.
type subscription struct {
	key string
	// The watch begins at this revision, which has the first version of the key.
	revision int64
	lease    etcd.LeaseID

	lock sync.Mutex
	// version is that of the last event.
	version int64
	// watchLoss and leaseLoss say why they are lost. They are empty until then.
	watchLoss, leaseLoss string
	// seen is nil outside of the observation.
	seen *observation
}

type clientUser struct {
	site
	client    client
	perSecond int
	leaseSecs int64
	current   *subscription
}

func (u *clientUser) prepare() error { return u.client.start() }

func (u *clientUser) attach() error {
	s := &subscription{key: fmt.Sprintf("/lab/%s/%d", u.name, time.Now().UnixMilli())}
	err := once(func(ctx context.Context) error {
		written, err := u.clients[0].Put(ctx, s.key, "first")
		if err != nil {
			return err
		}
		lease, err := u.clients[0].Grant(ctx, u.leaseSecs)
		if err == nil {
			s.revision, s.lease = written.Header.Revision, lease.ID
		}
		return err
	})
	if err != nil {
		return err
	}
	u.current = s
	if err = u.client.open(s); err == nil {
		err = s.awaitVersion(1, 2*eventLimit)
	}
	if err != nil {
		return errors.Join(err, u.client.close())
	}
	return nil
}

func (u *clientUser) observe(t trial, seen *observation) (err error) {
	s := u.current
	defer func() { err = errors.Join(err, u.client.close()) }()
	s.reportTo(seen)
	defer s.reportTo(nil)
	call := func(ctx context.Context, number int) error {
		// The client may use three members in turn. This order gives each of them both calls.
		return u.client.call(ctx, []string{"put", "get"}[number%2], s.key)
	}
	seen.sendCalls(t, u.perSecond, call)
	err = within(recoveryLimit, func(ctx context.Context) error { return call(ctx, 1) })
	if err != nil {
		return err
	}
	return errors.Join(u.checkLease(s, seen), u.checkWatch(s, seen))
}

func (u *clientUser) checkLease(s *subscription, seen *observation) error {
	exists, err := leaseExists(u.clients[1], s.lease)
	if err != nil {
		return err
	}
	if !exists {
		s.loseLease("it has expired")
	}
	s.lock.Lock()
	defer s.lock.Unlock()
	if s.leaseLoss != "" {
		seen.count(lostLeases, "%s", s.leaseLoss)
	}
	return nil
}

// checkWatch writes the key once more. The watch must have delivered each version up to that one.
func (u *clientUser) checkWatch(s *subscription, seen *observation) error {
	var written *etcd.PutResponse
	err := eventually(func(ctx context.Context) (err error) {
		written, err = u.clients[1].Put(ctx, s.key, "last", etcd.WithPrevKV())
		return err
	})
	if err != nil {
		return err
	}
	if err := s.awaitVersion(written.PrevKv.Version+1, eventLimit); err != nil {
		seen.count(lostWatches, "%v", err)
	}
	return nil
}

func (s *subscription) awaitVersion(version int64, limit time.Duration) error {
	for began := time.Now(); ; time.Sleep(50 * time.Millisecond) {
		s.lock.Lock()
		arrived, loss := s.version, s.watchLoss
		s.lock.Unlock()
		switch {
		case loss != "":
			return errors.New(loss)
		case arrived >= version:
			return nil
		case time.Since(began) > limit:
			return fmt.Errorf("the watch is at version %d of %d", arrived, version)
		}
	}
}

func (s *subscription) reportTo(seen *observation) {
	s.lock.Lock()
	defer s.lock.Unlock()
	s.seen = seen
}

func (s *subscription) note(text string) {
	s.lock.Lock()
	defer s.lock.Unlock()
	if s.seen != nil {
		s.seen.note("%s", text)
	}
}

func (s *subscription) receive(version int64) {
	s.lock.Lock()
	defer s.lock.Unlock()
	if version != s.version+1 && s.watchLoss == "" {
		s.watchLoss = fmt.Sprintf("version %d came after version %d", version, s.version)
	}
	s.version = version
}

func (s *subscription) loseLease(reason string) {
	s.note("the lease is lost: " + reason)
	s.lock.Lock()
	defer s.lock.Unlock()
	if s.leaseLoss == "" {
		s.leaseLoss = reason
	}
}
