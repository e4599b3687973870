// Go's client, with and without gRPC's health checks. They are off by default.
//
// With them, it sends no requests to a member whose health service reports `NOT_SERVING`.

package main

import (
	"context"
	"errors"

	etcd "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	_ "google.golang.org/grpc/health" // Registers the client's side of the checks.
)

const healthSettings = `{"loadBalancingPolicy": "round_robin", "healthCheckConfig": {}}`

type goClient struct {
	site
	checksHealth bool
}

func newGoClient(checksHealth bool) func(site) program {
	return func(s site) program { return goClient{s, checksHealth} }
}

func (goClient) prepare() error { return nil }

func (goClient) attach() error { return nil }

func (g goClient) observe(t trial, seen *observation) (err error) {
	settings := etcd.Config{Endpoints: endpoints(startingAt(0)), Logger: zap.NewNop()}
	if g.checksHealth {
		// The client's own settings would replace these.
		settings.DialOptions = []grpc.DialOption{
			grpc.WithDisableServiceConfig(), grpc.WithDefaultServiceConfig(healthSettings),
		}
	}
	client, err := etcd.New(settings)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, client.Close()) }()
	key := "/lab/" + g.name
	call := func(ctx context.Context, number int) (err error) {
		if number%2 == 0 {
			_, err = client.Put(ctx, key, "value")
		} else {
			// Unlike a get, this read is not repeated after a timeout of the server.
			_, err = client.Txn(ctx).Then(etcd.OpGet(key)).Commit()
		}
		return err
	}
	seen.sendCalls(t, callsPerSecond, call)
	return within(recoveryLimit, func(ctx context.Context) error { return call(ctx, 0) })
}
