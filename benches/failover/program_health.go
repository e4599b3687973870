// Go's client with gRPC's health checks, which are off by default.
//
// It sends no requests to a member whose health service reports `NOT_SERVING`.

package main

import (
	"context"
	"errors"

	etcd "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	_ "google.golang.org/grpc/health" // Registers the client's side of the checks.
)

const healthSettings = `{"loadBalancingPolicy": "round_robin", "healthCheckConfig": {"serviceName": ""}}`

type healthChecker struct{ site }

func newHealthChecker(s site) program { return healthChecker{s} }

func (healthChecker) prepare() error { return nil }

func (healthChecker) attach() error { return nil }

func (h healthChecker) observe(t trial, seen *observation) (err error) {
	client, err := etcd.New(etcd.Config{
		Endpoints: endpoints(startingAt(0)),
		Logger:    zap.NewNop(),
		// The client's own settings would replace these.
		DialOptions: []grpc.DialOption{
			grpc.WithDisableServiceConfig(), grpc.WithDefaultServiceConfig(healthSettings),
		},
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, client.Close()) }()
	put := func(ctx context.Context) error {
		_, err := client.Put(ctx, "/lab/"+h.name, "value")
		return err
	}
	seen.sendCalls(t, callsPerSecond, func(ctx context.Context, _ int) error { return put(ctx) })
	return within(recoveryLimit, put)
}
