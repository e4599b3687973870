// The Lock and Election services, called by clients that repeat a call after 1 s.

package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	etcd "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
)

const (
	serviceLocks = 2
	repeatAfter  = time.Second
	// A waiting client repeats its call at least once while its rival holds the lock.
	holdTime = 1700 * time.Millisecond
	// The leases outlast a row without renewals, so no lock is lost through its lease.
	serviceLeaseSecs = 180
	// A server has this long to remove the keys of calls that were abandoned.
	cleanUpLimit = 5 * time.Second
)

// An acquire call waits for a lock or a leadership.
type acquire func(ctx context.Context, at *etcd.Client, name string, lease int64) (release, error)

type release func(ctx context.Context, at *etcd.Client) error

func lockService(ctx context.Context, at *etcd.Client, name string, lease int64) (release, error) {
	request := &v3lockpb.LockRequest{Name: []byte(name), Lease: lease}
	held, err := v3lockpb.NewLockClient(at.ActiveConnection()).Lock(ctx, request)
	return func(ctx context.Context, at *etcd.Client) error {
		request := &v3lockpb.UnlockRequest{Key: held.Key}
		_, err := v3lockpb.NewLockClient(at.ActiveConnection()).Unlock(ctx, request)
		return err
	}, err
}

func electionService(
	ctx context.Context, at *etcd.Client, name string, lease int64,
) (release, error) {
	request := &v3electionpb.CampaignRequest{Name: []byte(name), Lease: lease, Value: []byte("v")}
	won, err := v3electionpb.NewElectionClient(at.ActiveConnection()).Campaign(ctx, request)
	return func(ctx context.Context, at *etcd.Client) error {
		request := &v3electionpb.ResignRequest{Leader: won.Leader}
		_, err := v3electionpb.NewElectionClient(at.ActiveConnection()).Resign(ctx, request)
		return err
	}, err
}

type service struct {
	site
	acquire acquire
}

func newService(call acquire) func(site) program {
	return func(s site) program { return &service{s, call} }
}

func (s *service) prepare() error { return nil }

func (s *service) attach() error { return nil }

// observe runs locks with two contenders each. The first contender repeats its calls at the same
// member, and the second at the next member.
func (s *service) observe(t trial, seen *observation) error {
	prefix := t.prefix + s.name + "/"
	var contenders []*contender
	var running sync.WaitGroup
	for lock := range serviceLocks {
		holders := new(atomic.Int32)
		for step := range 2 {
			c := &contender{service: s, seen: seen, holders: holders, step: step}
			c.lock, c.member = fmt.Sprint(prefix, "lock", lock), (lock+step)%labSize
			contenders = append(contenders, c)
			running.Go(func() {
				pause(t, time.Duration(lock)*holdTime/serviceLocks)
				for t.Err() == nil && c.err == nil {
					c.err = c.takeTurn(t)
				}
			})
		}
	}
	running.Wait()
	var err error
	turns := 0
	for _, c := range contenders {
		err = errors.Join(err, c.err)
		turns += c.turns
	}
	if turns == 0 {
		err = errors.Join(err, errors.New("no call has succeeded"))
	}
	seen.note("the locks were taken %d times", turns)
	return errors.Join(err, s.countKeysLeft(prefix, seen))
}

func (s *service) countKeysLeft(prefix string, seen *observation) error {
	for began := time.Now(); ; time.Sleep(500 * time.Millisecond) {
		var left *etcd.GetResponse
		err := eventually(func(ctx context.Context) (err error) {
			left, err = s.clients[1].Get(ctx, prefix, etcd.WithPrefix())
			return err
		})
		if err != nil || len(left.Kvs) == 0 {
			return err
		}
		if time.Since(began) > cleanUpLimit {
			for _, kv := range left.Kvs {
				seen.count(keysLeft, "%s, created at revision %d", kv.Key, kv.CreateRevision)
			}
			return nil
		}
	}
}

type contender struct {
	*service
	seen *observation
	lock string
	// holders counts the contenders that believe that they hold the lock.
	holders *atomic.Int32
	// A turn begins at member. Each repeated call to acquire the lock goes step members further.
	member, step int
	turns        int
	err          error
}

// takeTurn takes and releases the lock once. Each turn has a new lease, and so a new key.
// Otherwise a late release of an earlier turn could remove the key, with any server.
func (c *contender) takeTurn(t trial) error {
	var lease *etcd.LeaseGrantResponse
	grant := func(ctx context.Context, at *etcd.Client) (err error) {
		lease, err = at.Grant(ctx, serviceLeaseSecs)
		return err
	}
	var giveUp release
	take := func(ctx context.Context, at *etcd.Client) (err error) {
		giveUp, err = c.acquire(ctx, at, c.lock, int64(lease.ID))
		return err
	}
	if !c.repeat(t, 1, grant) || !c.repeat(t, c.step, take) {
		return nil
	}
	c.turns++
	if c.holders.Add(1) > 1 {
		c.seen.count(overlaps, "lease %x got %s while another one held it", lease.ID, c.lock)
	}
	pause(t, holdTime)
	if t.Err() != nil {
		// The rival's last call ends first. Otherwise its success could arrive just after its
		// deadline, and no server could know that the key should go.
		time.Sleep(repeatAfter + repeatAfter/2)
	}
	c.holders.Add(-1)

	limit, cancel := context.WithTimeout(context.Background(), recoveryLimit)
	defer cancel()
	if !c.repeat(limit, 1, giveUp) {
		return fmt.Errorf("%s could not be released", c.lock)
	}
	return nil
}

// repeat begins a call each second until it succeeds. It reports false if the limit ends first.
func (c *contender) repeat(
	limit context.Context, step int, call func(context.Context, *etcd.Client) error,
) bool {
	for member := c.member; limit.Err() == nil; member = (member + step) % labSize {
		ctx, cancel := context.WithTimeout(context.Background(), repeatAfter)
		err := call(ctx, c.clients[member])
		if err == nil {
			cancel()
			return true
		}
		// A call that waits for a held lock until its deadline is normal.
		if deadline, _ := ctx.Deadline(); time.Until(deadline) > repeatAfter/10 {
			c.seen.note("%s at m%d: %v", c.lock, member, err)
		}
		<-ctx.Done()
		cancel()
	}
	return false
}
