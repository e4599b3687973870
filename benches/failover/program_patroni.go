// Two nodes of Patroni with PostgreSQL. The roles are read from PostgreSQL, not from Patroni.

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"slices"
	"strings"
	"time"

	etcd "go.etcd.io/etcd/client/v3"
)

const (
	probeInterval = time.Second
	// After a failover, the former primary may have changes that the new one lacks. If it does not
	// follow within this time, both nodes are replaced before the next row.
	rejoinLimit = 15 * time.Second
	// wakeInterval is the time between two loops of Patroni while a row is prepared.
	wakeInterval = 2 * time.Second
)

type patroni struct {
	site
	failsafe bool
	nodes    [2]*patroniNode
	wakes    int
}

func newPatroni(installation string, failsafe bool) func(site) program {
	return func(s site) program {
		p := &patroni{site: s, failsafe: failsafe}
		for i := range p.nodes {
			p.nodes[i] = newPatroniNode(s, installation, i)
		}
		return p
	}
}

func (p *patroni) key(name string) string { return "/service/" + p.name + "/" + name }

func (p *patroni) prepare() error {
	if p.nodes[0].process != nil {
		err := p.awaitReplica(rejoinLimit)
		if err == nil {
			return nil
		}
		log.Printf("%s, pass %d: %s is set up again: %v", p.Server, p.Lab.Number, p.name, err)
	}
	if err := errors.Join(p.nodes[0].stop(), p.nodes[1].stop()); err != nil {
		return err
	}
	err := eventually(func(ctx context.Context) error {
		_, err := p.clients[0].Delete(ctx, p.key(""), etcd.WithPrefix())
		return err
	})
	if err := errors.Join(err, p.wake(), p.nodes[0].start(), p.nodes[1].start()); err != nil {
		return err
	}
	return p.awaitReplica(2 * recoveryLimit)
}

// wake makes both nodes run their loop now, and again every 10 s from now.
//
// Patroni does that when its configuration key changes. The values differ only in white space.
func (p *patroni) wake() error {
	p.wakes++
	value := fmt.Sprintf(`{"failsafe_mode": %t}%s`, p.failsafe, strings.Repeat(" ", p.wakes%2))
	return eventually(func(ctx context.Context) error {
		_, err := p.clients[0].Put(ctx, p.key("config"), value)
		return err
	})
}

func (p *patroni) awaitReplica(limit time.Duration) error {
	for began := time.Now(); ; time.Sleep(wakeInterval) {
		if err := once(p.checkReplica); err == nil || time.Since(began) > limit {
			return err
		}
		if err := p.wake(); err != nil {
			return err
		}
	}
}

// checkReplica succeeds if a replica follows the primary, and failsafe_mode knows both nodes.
func (p *patroni) checkReplica(ctx context.Context) error {
	primary, err := p.primary(ctx)
	if err != nil {
		return err
	}
	if err := primary.checkStreaming(ctx); err != nil || !p.failsafe {
		return err
	}
	value, err := p.read(ctx, "failsafe")
	if err != nil {
		return err
	}
	var known map[string]string
	if err := json.Unmarshal([]byte(value), &known); err != nil {
		return err
	}
	if len(known) != len(p.nodes) {
		return fmt.Errorf("failsafe_mode knows only %v", known)
	}
	return nil
}

// primary returns the node that has the leader key, if it alone accepts writes.
func (p *patroni) primary(ctx context.Context) (*patroniNode, error) {
	leader, err := p.read(ctx, "leader")
	if err != nil {
		return nil, err
	}
	writable := p.writableNodes()
	if len(writable) != 1 || writable[0].name != leader {
		return nil, fmt.Errorf("%s has the leader key, and %v accept writes", leader, writable)
	}
	return writable[0], nil
}

func (p *patroni) writableNodes() (nodes []*patroniNode) {
	for _, node := range p.nodes {
		if node.write() == nil {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

func (p *patroni) read(ctx context.Context, name string) (string, error) {
	response, err := p.clients[0].Get(ctx, p.key(name))
	if err != nil {
		return "", err
	}
	if len(response.Kvs) == 0 {
		return "", fmt.Errorf("there is no key %s", p.key(name))
	}
	return string(response.Kvs[0].Value), nil
}

// attach waits until both nodes have replaced their closed connections. They then stay at member 0.
func (p *patroni) attach() error {
	return within(15*time.Second, func(context.Context) error { return p.checkAttached() })
}

// checkAttached relies on Patroni's watch, which is always open at the member that it uses.
func (p *patroni) checkAttached() error {
	for _, node := range p.nodes {
		counts, err := connectionsOf(node.settingsPath())
		if err != nil {
			return err
		}
		if counts[0] == 0 || counts[1]+counts[2] > 0 {
			return fmt.Errorf("%w: %s of %s has %v connections to the members",
				errNotAsPlanned, node, p.name, counts)
		}
	}
	return nil
}

func (p *patroni) observe(t trial, seen *observation) error {
	ready := t.delayFault()
	defer ready()
	if err := p.wake(); err != nil {
		return err
	}
	// The nodes have run their loop by then, and do not call etcd again before the fault.
	pause(t, time.Until(t.faultAt)-3*time.Second)
	if err := p.checkAttached(); err != nil {
		return err
	}
	roles := roleHistory{seen: seen, primaries: p.writableNodes(), probed: time.Now()}
	if len(roles.primaries) != 1 {
		return fmt.Errorf("%w: %s has the primaries %v", errNotAsPlanned, p.name, roles.primaries)
	}
	ready()
	for pause(t, probeInterval) {
		roles.record(p.writableNodes())
	}
	return within(recoveryLimit, func(ctx context.Context) error {
		_, err := p.primary(ctx)
		roles.record(p.writableNodes())
		return err
	})
}

// A roleHistory turns probes of the nodes into figures.
type roleHistory struct {
	seen      *observation
	primaries []*patroniNode
	probed    time.Time
}

func (h *roleHistory) record(primaries []*patroniNode) {
	elapsed := time.Since(h.probed).Seconds()
	switch len(h.primaries) {
	case 0:
		h.seen.add(withoutPrimary, elapsed)
	case 2:
		h.seen.add(twoPrimaries, elapsed)
	}
	for _, node := range h.primaries {
		if !slices.Contains(primaries, node) {
			h.seen.count(demotions, "%s: %v", node, node.write())
		}
	}
	for _, node := range primaries {
		if !slices.Contains(h.primaries, node) {
			h.seen.note("%s accepts writes", node)
		}
	}
	h.primaries, h.probed = primaries, time.Now()
}
