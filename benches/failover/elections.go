// Counts the elections of a cluster in which no member fails.

package main

import (
	"bytes"
	"context"
	"fmt"
	"log"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

const (
	fullLoad       = "full-load"
	longRoundTrips = "round-trips-100ms"
	resets         = "resetting-proxy"

	// Each writer sends its next put when the last one has ended.
	writers = 256
	// Behind a proxy, each writer pauses for this long, which gives up to 512 puts per second.
	writerPause = 500 * time.Millisecond
	// The resetting proxy ends each connection after a random time of up to this.
	connectionLifeMax = 4 * time.Second
	// Compactions keep a long run within the space quota.
	compactionInterval = 10 * time.Second
)

type stabilityResult struct {
	// Terms is how far the Raft term has risen. Each election raises it, also a failed one.
	Terms        uint64
	Puts, Failed int64
}

func countElections(c *cluster) (result stabilityResult, err error) {
	if err := c.prepare(); err != nil {
		return result, err
	}
	listenPort, pause := peerPort, time.Duration(0)
	if c.Row != fullLoad {
		listenPort, pause = hiddenPort, writerPause
		for member := range 3 {
			go serveProxy(member, c.Row)
		}
	}
	if err := c.start(3, listenPort, sharedDisk); err != nil {
		return result, err
	}
	before, err := c.status(0)
	if err != nil {
		return result, err
	}

	end := time.Now().Add(c.Elections)
	var running sync.WaitGroup
	for writer := range writers {
		write := func(ctx context.Context) error { return put(ctx, c.clients[writer%3], loadKey(writer)) }
		running.Go(func() {
			for time.Sleep(rand.N(writerPause)); time.Now().Before(end); time.Sleep(pause) {
				atomic.AddInt64(&result.Puts, 1)
				if once(write) != nil {
					atomic.AddInt64(&result.Failed, 1)
				}
			}
		})
	}
	go compactRegularly(c)
	running.Wait()

	for member := range c.clients {
		after, err := c.status(member)
		if err != nil {
			return result, err
		}
		result.Terms = max(result.Terms, after.RaftTerm-before.RaftTerm)
	}
	return result, nil
}

func compactRegularly(c *cluster) {
	for range time.Tick(compactionInterval) {
		err := once(func(ctx context.Context) error {
			read, err := c.clients[0].Get(ctx, readKey)
			if err == nil {
				_, err = c.clients[0].Compact(ctx, read.Header.Revision)
			}
			return err
		})
		if err != nil {
			log.Printf("%s %s: a compaction failed: %v", c.Row, c.Server, err)
		}
	}
}

// serveProxy stands at the peer port of a member. Its failure ends the run.
func serveProxy(member int, row string) {
	listener, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", peerPort+member))
	if err != nil {
		log.Fatal(err)
	}
	for {
		near, err := listener.Accept()
		if err != nil {
			log.Fatal(err)
		}
		far, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", hiddenPort+member))
		if err != nil {
			reset(near)
			continue
		}
		delay := 50 * time.Millisecond
		if row == resets {
			delay = 0
			time.AfterFunc(rand.N(connectionLifeMax), func() { reset(near); reset(far) })
		}
		go carry(near, far, delay)
		go carry(far, near, delay)
	}
}

// reset closes a connection with RST. That fails only if it is closed already.
func reset(connection net.Conn) {
	_ = connection.(*net.TCPConn).SetLinger(0)
	_ = connection.Close()
}

// carry copies one direction of a connection, and delays each byte equally.
func carry(from, to net.Conn, delay time.Duration) {
	type chunk struct {
		data []byte
		due  time.Time
	}
	inFlight := make(chan chunk, 1024)
	go func() {
		defer close(inFlight)
		buffer := make([]byte, 64<<10)
		for {
			n, err := from.Read(buffer)
			if err != nil {
				return
			}
			inFlight <- chunk{bytes.Clone(buffer[:n]), time.Now().Add(delay)}
		}
	}()
	defer to.Close()
	for chunk := range inFlight {
		time.Sleep(time.Until(chunk.due))
		if _, err := to.Write(chunk.data); err != nil {
			reset(from)
		}
	}
}
