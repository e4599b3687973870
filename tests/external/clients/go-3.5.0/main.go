// Uses etcd's Go client 3.5.0, which Kubernetes 1.22 and 1.23 contain. It sends its list of
// endpoints as the authority of each call. The arguments are the endpoints.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	client := must(clientv3.New(clientv3.Config{Endpoints: os.Args[1:]}))
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	lease := must(client.Grant(ctx, 600))
	must(client.KeepAliveOnce(ctx, lease.ID))
	events := client.Watch(ctx, "key", clientv3.WithRev(must(client.Get(ctx, "key")).Header.Revision+1))
	// The calls go to all endpoints in turn. The last values need many frames.
	for round := range 100 {
		value := fmt.Sprint(round, strings.Repeat("v", round*round*20))
		must(client.Put(ctx, "key", value, clientv3.WithLease(lease.ID)))
		read, watched := must(client.Get(ctx, "key")).Kvs, (<-events).Events
		if string(read[0].Value) != value || len(watched) != 1 || string(watched[0].Kv.Value) != value {
			log.Fatalf("round %d: the value differs", round)
		}
	}
}
