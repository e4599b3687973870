// The programs of the laboratory, and the figures that are counted for their users.

package main

import (
	"fmt"
	"slices"
)

// A program is a user of the cluster. Each row calls its three methods in this order.
type program interface {
	// prepare starts what is not running, and returns when the program is healthy.
	prepare() error
	// attach runs while only member 0 accepts clients. It opens what should stay at that member.
	attach() error
	// observe records what the user sees, until the trial is over and the program has recovered.
	observe(trial, *observation) error
}

// A site is the place of a program in a pass.
type site struct {
	*cluster
	name string
	// index differs between the programs of a pass. They derive their ports from it.
	index int
}

func (s site) logPath(suffix string) string { return s.Logs + "-" + s.name + suffix + ".log" }

func (s site) installed(file string) string { return s.Lab.Packages + "/" + file }

// A figure is a kind of harm. Less is better.
type figure struct {
	// name follows the number in the tables.
	name string
	// margin is how much more than etcd's figure still counts as equal, if that is not 0.
	// A tenth of etcd's figure is added. A figure without a margin must not exceed etcd's.
	margin float64
}

var (
	demotions      = figure{name: "demoted"}
	twoPrimaries   = figure{name: "s two primaries"}
	withoutPrimary = figure{name: "s no primary", margin: 2}
	// The margin is the calls of one second. Elections differ by that much from run to run.
	failedCalls    = figure{name: "failed", margin: callsPerSecond}
	lostLeadership = figure{name: "deposed"}
	repeatedLists  = figure{name: "relisted", margin: 1}
	lostSessions   = figure{name: "lost"}
	overlaps       = figure{name: "overlapped"}
	keysLeft       = figure{name: "left behind"}
	lostWatches    = figure{name: "watch lost"}
	lostLeases     = figure{name: "lease lost"}
	failedWaits    = figure{name: "gave up"}

	allFigures = []figure{
		demotions, withoutPrimary, twoPrimaries, failedCalls, lostLeadership, repeatedLists,
		lostSessions, failedWaits, overlaps, keysLeft, lostWatches, lostLeases,
	}
)

// A programKind is a column of the report.
type programKind struct {
	name string
	// table is the heading under which the column appears.
	table string
	// packages are installed by the script.
	packages []string
	create   func(site) program
}

func programKinds() (kinds []programKind) {
	add := func(table, name string, create func(site) program, packages ...string) {
		kinds = append(kinds, programKind{name, table, packages, create})
	}
	for _, version := range []string{"3.0.2", "4.1.0", "4.1.6"} {
		name := "patroni-" + version
		packages := []string{name, "postgresql"}
		add("Patroni", name, newPatroni(name, false), packages...)
		add("Patroni with failsafe_mode", name+"-failsafe", newPatroni(name, true), packages...)
	}
	add("Kubernetes and CoreDNS", "kubernetes", newKubernetes, "kubernetes")
	add("Kubernetes and CoreDNS", "coredns", newCoreDNS, "coredns")
	for _, ttl := range []int{5, 15, 60} {
		add("Sessions and locks", fmt.Sprintf("sessions-%ds", ttl), newSessions(ttl))
	}
	add("Sessions and locks", "lock-service", newService(lockService))
	add("Sessions and locks", "election-service", newService(electionService))
	add("Clients in Go", "go-client", newGoClient)
	add("Clients in Go", "grpc-health-checks", newPlainClient)
	add("Clients", "jetcd", newJetcd, "jetcd")
	add("Clients", "etcd3gw", newEtcd3gw, "etcd3gw")
	add("Clients", "quorate-commands", newCommands)
	add("Clients", "quorate-lock", newLockCommand)
	return kinds
}

func programNames() (names []string) {
	for _, kind := range programKinds() {
		names = append(names, kind.name)
	}
	return names
}

func programNamed(name string) programKind {
	return programKinds()[slices.Index(programNames(), name)]
}
