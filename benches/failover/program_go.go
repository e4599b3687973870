// Go's client, and a plain gRPC client that relies on the health service.

package main

import (
	"context"
	"errors"
	"fmt"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	etcd "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	_ "google.golang.org/grpc/health" // Registers the client's side of the checks.
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/resolver/manual"
)

type goClient struct{ site }

func newGoClient(s site) program { return goClient{s} }

func (goClient) prepare() error { return nil }

func (goClient) attach() error { return nil }

func (g goClient) observe(t trial, seen *observation) (err error) {
	client, err := etcd.New(etcd.Config{Endpoints: endpoints(startingAt(0)), Logger: zap.NewNop()})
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

// A plainClient has only generated code, and repeats nothing. gRPC sends its calls to the members
// in turn, but not to one whose health service reports NOT_SERVING.
type plainClient struct{ goClient }

func newPlainClient(s site) program { return plainClient{goClient{s}} }

func (p plainClient) observe(t trial, seen *observation) (err error) {
	var members resolver.State
	for member := range labSize {
		address := resolver.Address{Addr: fmt.Sprint("127.0.0.1:", clientPort+member)}
		members.Addresses = append(members.Addresses, address)
	}
	names := manual.NewBuilderWithScheme("members")
	names.InitialState(members)
	const settings = `{"loadBalancingPolicy": "round_robin", "healthCheckConfig": {}}`
	connection, err := grpc.NewClient("members:///", grpc.WithResolvers(names),
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultServiceConfig(settings), grpc.WithDefaultCallOptions(grpc.WaitForReady(true)))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, connection.Close()) }()
	put := &etcdserverpb.PutRequest{Key: []byte("/lab/" + p.name)}
	call := func(ctx context.Context, _ int) error {
		_, err := etcdserverpb.NewKVClient(connection).Put(ctx, put)
		return err
	}
	seen.sendCalls(t, callsPerSecond, call)
	return within(recoveryLimit, func(ctx context.Context) error { return call(ctx, 0) })
}
