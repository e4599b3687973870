// CoreDNS with its etcd plugin and no cache. It spreads its reads over all members.

package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"golang.org/x/net/dns/dnsmessage"
)

const (
	dnsAddress = "127.0.0.1:1053"
	corefile   = "lab.test:1053 {\n errors\n etcd {\n  endpoint %s\n }\n}\n"
)

type coreDNS struct {
	site
	process *process
}

func newCoreDNS(s site) program { return &coreDNS{site: s} }

func (d *coreDNS) prepare() error {
	if d.process.hasExited() {
		if err := d.start(); err != nil {
			return err
		}
	}
	return within(recoveryLimit, queryDNS)
}

func (d *coreDNS) start() error {
	err := eventually(func(ctx context.Context) error {
		_, err := d.clients[0].Put(ctx, "/skydns/test/lab/host", `{"host": "192.0.2.1"}`)
		return err
	})
	path := d.dir + "/Corefile"
	settings := fmt.Appendf(nil, corefile, strings.Join(endpoints(startingAt(0)), " "))
	if err := errors.Join(err, os.WriteFile(path, settings, 0o600)); err != nil {
		return err
	}
	program := d.installed("coredns/bin/coredns")
	d.process, err = startProcess(d.logPath(""), nil, program, "-conf", path)
	return err
}

func (d *coreDNS) attach() error { return nil }

func (d *coreDNS) observe(t trial, seen *observation) error {
	connected := make(chan error, 1)
	time.AfterFunc(time.Until(t.faultAt)-time.Second, func() { connected <- d.checkConnected() })
	query := func(ctx context.Context, _ int) error { return queryDNS(ctx) }
	seen.sendCalls(t, callsPerSecond, query)
	return errors.Join(<-connected, within(recoveryLimit, queryDNS))
}

// checkConnected fails if CoreDNS still avoids a member because of an earlier fault.
func (d *coreDNS) checkConnected() error {
	counts, err := connectionsOf(d.dir + "/Corefile")
	if err == nil && slices.Contains(counts[:labSize], 0) {
		return fmt.Errorf("%w: CoreDNS has %v connections to the members", errNotAsPlanned, counts)
	}
	return err
}

// queryDNS sends a single query. A resolver would repeat it, and so hide failures.
func queryDNS(ctx context.Context) (err error) {
	question := dnsmessage.Question{
		Name:  dnsmessage.MustNewName("host.lab.test."),
		Type:  dnsmessage.TypeA,
		Class: dnsmessage.ClassINET,
	}
	query, err := (&dnsmessage.Message{Questions: []dnsmessage.Question{question}}).Pack()
	if err != nil {
		return err
	}
	connection, err := net.Dial("udp", dnsAddress)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, connection.Close()) }()
	deadline, _ := ctx.Deadline()
	if err := connection.SetDeadline(deadline); err != nil {
		return err
	}
	if _, err := connection.Write(query); err != nil {
		return err
	}
	packet := make([]byte, 512)
	length, err := connection.Read(packet)
	if err != nil {
		return err
	}
	var response dnsmessage.Message
	if err := response.Unpack(packet[:length]); err != nil {
		return err
	}
	if len(response.Answers) == 0 {
		return fmt.Errorf("no address: %v", response.RCode)
	}
	return nil
}
