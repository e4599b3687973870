package main

import (
	"context"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// leases renews a lease beyond its TTL and then lets it expire. All of its keys must be deleted at
// one revision.
func leases(ctx context.Context, c *clientv3.Client) {
	grant := got(c.Grant(ctx, 5))
	equal("granted", grant.TTL, 5)
	for i := range 3 {
		got(c.Put(ctx, fmt.Sprintf("lease/%d", i), "", clientv3.WithLease(grant.ID)))
	}
	keeping, stop := context.WithCancel(ctx)
	alive := got(c.KeepAlive(keeping, grant.ID))
	for renewed := time.Now(); time.Since(renewed) < 6500*time.Millisecond; {
		answer, open := <-alive
		if !open || answer.TTL != 5 {
			fail("keep-alive: %v", answer)
		}
	}
	left := got(c.TimeToLive(ctx, grant.ID, clientv3.WithAttachedKeys()))
	equal("attached", len(left.Keys), 3)
	equal("granted time", left.GrantedTTL, 5)
	held := got(c.Get(ctx, "lease/", clientv3.WithPrefix()))
	equal("kept keys", len(held.Kvs), 3)

	gone := c.Watch(ctx, "lease/", clientv3.WithPrefix(), clientv3.WithRev(held.Header.Revision+1))
	stop()
	var revision int64
	for seen := 0; seen < 3; {
		response := <-gone
		must(response.Err())
		for _, event := range response.Events {
			equal("kind", event.Type, clientv3.EventTypeDelete)
			if revision != 0 {
				equal("one revision", event.Kv.ModRevision, revision)
			}
			revision = event.Kv.ModRevision
			seen++
		}
	}
	equal("TTL of an expired lease", got(c.TimeToLive(ctx, grant.ID)).TTL, -1)

	other := got(c.Grant(ctx, 600))
	got(c.Put(ctx, "lease/other", "", clientv3.WithLease(other.ID)))
	listed := false
	for _, lease := range got(c.Leases(ctx)).Leases {
		listed = listed || lease.ID == other.ID
	}
	equal("listed", listed, true)
	once := got(c.KeepAliveOnce(ctx, other.ID))
	equal("renewed", once.TTL, 600)
	got(c.Revoke(ctx, other.ID))
	equal("revoked key", got(c.Get(ctx, "lease/other")).Count, 0)
}
