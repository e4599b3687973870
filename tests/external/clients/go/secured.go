package main

import (
	"context"
	"strconv"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

// otherLease has a key that the user may not write.
const otherLease = clientv3.LeaseID(4711)

// mutualTLS returns the configuration for a server with mutual TLS.
func mutualTLS(arguments []string) clientv3.Config {
	info := transport.TLSInfo{TrustedCAFile: arguments[1], CertFile: arguments[2], KeyFile: arguments[3]}
	return clientv3.Config{Endpoints: []string{"https://" + arguments[0]}, TLS: got(info.ClientConfig())}
}

func denied(what string, err error) {
	if err == nil || err.Error() != "etcdserver: permission denied" {
		fail("%s: have %v, want permission denied", what, err)
	}
}

// secured tests a user with a password over mutual TLS. The user may read and write keys with the
// prefix app/.
func secured(ctx context.Context, arguments []string) {
	config := mutualTLS(arguments)
	config.Username, config.Password = arguments[4], "guess"
	_, err := clientv3.New(config)
	refused("a wrong password", err, rpctypes.ErrAuthFailed)
	equal("error text", err.Error(), "etcdserver: authentication failed, invalid user ID or password")
	config.Password = arguments[5]
	c := got(clientv3.New(config))
	permissions(ctx, c)
	following(ctx, c)
	must(c.Close())

	// This client logs in again for every stream. Without streams it keeps its token until the server
	// rejects it.
	c = got(clientv3.New(config))
	defer c.Close()
	logins := func() int { return got(strconv.Atoi(ask("LOGINS"))) }
	before := logins()
	ask("DROP")
	got(c.Put(ctx, "app/a", "with a new token"))
	equal("logins after a drop", logins(), before+1)
	ask("RESTART")
	got(c.Get(ctx, "app/a")) // retried until connected, unlike a write
	got(c.Put(ctx, "app/a", "with the same token"))
	equal("logins after a restart", logins(), before+1)
	_, err = c.Put(ctx, "other/a", "")
	denied("a write outside app/", err)
}

// following checks that a watch survives the expiry of its token and the loss of its connection.
func following(ctx context.Context, c *clientv3.Client) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	now := got(c.Get(ctx, "app/followed")).Header.Revision
	followed := c.Watch(ctx, "app/followed", clientv3.WithRev(now+1))
	follow := func(value string) {
		got(c.Put(ctx, "app/followed", value))
		for response := range followed {
			must(response.Err())
			if len(response.Events) > 0 {
				equal("followed", string(response.Events[0].Kv.Value), value)
				return
			}
		}
		fail("the watch ended")
	}
	follow("first")
	ask("DROP")
	follow("after a drop")
	ask("RESTART")
	got(c.Get(ctx, "app/followed"))
	follow("after a restart")
}

// named tests a client that is identified only by its certificate. The test passes the kind of
// user.
func named(ctx context.Context, arguments []string) {
	c := got(clientv3.New(mutualTLS(arguments)))
	defer c.Close()
	switch arguments[4] {
	case "alice":
		permissions(ctx, c)
	case "root":
		got(c.Put(ctx, "other/root", ""))
		got(c.Compact(ctx, got(c.Get(ctx, "other/root")).Header.Revision))
		got(c.UserList(ctx))
	case "unknown":
		_, err := c.Put(ctx, "app/a", "")
		denied("a write", err)
		_, err = c.Get(ctx, "app/a")
		denied("a read", err)
		_, err = c.UserGet(ctx, "alice")
		refused("reading a user", err, rpctypes.ErrUserNotFound)
	case "":
		_, err := c.Put(ctx, "app/a", "")
		denied("a write", err)
		_, err = c.UserGet(ctx, "alice")
		refused("reading a user", err, rpctypes.ErrUserEmpty)
	default:
		fail("unknown kind of user: %q", arguments[4])
	}
}

// permissions checks that requests below app/ succeed, and that others are refused.
func permissions(ctx context.Context, c *clientv3.Client) {
	got(c.Put(ctx, "app/a", "1"))
	equal("value", string(got(c.Get(ctx, "app/a")).Kvs[0].Value), "1")
	got(c.Get(ctx, "app/", clientv3.WithPrefix()))
	got(c.Txn(ctx).If(clientv3.Compare(clientv3.Version("app/a"), ">", 0)).Then(clientv3.OpPut("app/b", "2")).Commit())
	got(c.Delete(ctx, "app/b"))
	_, err := c.Put(ctx, "other/a", "1")
	denied("a write outside app/", err)
	_, err = c.Get(ctx, "other/a")
	denied("a read outside app/", err)
	_, err = c.Get(ctx, "", clientv3.WithPrefix())
	denied("a read of all keys", err)
	_, err = c.Delete(ctx, "app", clientv3.WithFromKey())
	denied("a delete from app to the last key", err)
	_, err = c.Txn(ctx).Then(clientv3.OpPut("app/a", "1")).Else(clientv3.OpGet("other/a")).Commit()
	denied("a transaction that reads outside app/", err)
	_, err = c.Compact(ctx, 1)
	denied("a compaction", err)

	grant := got(c.Grant(ctx, 60))
	got(c.Put(ctx, "app/leased", "", clientv3.WithLease(grant.ID)))
	equal("renewed", got(c.KeepAliveOnce(ctx, grant.ID)).TTL, 60)
	equal("attached", len(got(c.TimeToLive(ctx, grant.ID, clientv3.WithAttachedKeys())).Keys), 1)
	got(c.Revoke(ctx, grant.ID))
	_, err = c.KeepAliveOnce(ctx, otherLease)
	denied("renewing another user's lease", err)
	_, err = c.TimeToLive(ctx, otherLease, clientv3.WithAttachedKeys())
	denied("the keys of another user's lease", err)
	_, err = c.Revoke(ctx, otherLease)
	denied("revoking another user's lease", err)

	watching, cancel := context.WithCancel(ctx)
	defer cancel()
	w := <-c.Watch(watching, "other/", clientv3.WithPrefix())
	equal("a watch outside app/", w.Canceled, true)
	equal("cancel reason", w.Err().Error(), "rpc error: code = PermissionDenied desc = etcdserver: permission denied")
	created := <-c.Watch(watching, "app/", clientv3.WithPrefix(), clientv3.WithCreatedNotify())
	equal("a watch below app/", created.Created && !created.Canceled, true)

	session := got(concurrency.NewSession(c))
	defer session.Close()
	lock := concurrency.NewMutex(session, "app/lock")
	must(lock.Lock(ctx))
	must(lock.Unlock(ctx))
	denied("a lock outside app/", concurrency.NewMutex(session, "other/lock").Lock(ctx))
	election := concurrency.NewElection(session, "app/election")
	must(election.Campaign(ctx, "me"))
	must(election.Resign(ctx))
	denied("an election outside app/", concurrency.NewElection(session, "other/election").Campaign(ctx, "me"))
}
