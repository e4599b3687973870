// A kube-apiserver that knows all members, and a controller manager with leader election.

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"
)

const (
	managerLease = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/" +
		"kube-controller-manager"
	// The API server counts each list with which it fills a watch cache.
	listsMetric = "apiserver_watch_cache_initializations_total"
	kubeconfig  = `{"apiVersion": "v1", "kind": "Config", "current-context": "lab",
		"clusters": [{"name": "lab", "cluster": {"server": %q, "insecure-skip-tls-verify": true}}],
		"users": [{"name": "lab", "user": {"token": "token"}}],
		"contexts": [{"name": "lab", "context": {"cluster": "lab", "user": "lab"}}]}`
	// The API server needs this long to resume its watches after their connections were closed.
	watchResumeTime = 1500 * time.Millisecond
	// A new controller manager needs this long to start its controllers.
	controllersStartTime = 5 * time.Second
	// After this error the API server watches again. But it lists again if the error returns within
	// a minute. So without a pause, one row would change the result of the next.
	watchError      = "watch chan error"
	watchErrorPause = time.Minute
)

type kubernetes struct {
	site
	server  *apiserver
	manager *process
	// watchErrors counts those of earlier rows.
	watchErrors int
}

func newKubernetes(s site) program { return &kubernetes{site: s} }

func (k *kubernetes) prepare() (err error) {
	if k.server == nil {
		k.Apiserver = k.installed("kubernetes/bin/kube-apiserver")
		// After an error, the server may still be starting.
		if k.server, err = k.startApiserver(startingAt(0)); k.server == nil {
			return err
		}
	}
	if err := within(recoveryLimit, k.checkServer); err != nil {
		return err
	}
	if err := k.pauseAfterWatchErrors(); err != nil {
		return err
	}
	if k.manager.hasExited() {
		return k.startManager()
	}
	return nil
}

func (k *kubernetes) pauseAfterWatchErrors() error {
	log, err := os.ReadFile(k.Logs + "-apiserver.log")
	if count := strings.Count(string(log), watchError); count > k.watchErrors {
		k.watchErrors = count
		time.Sleep(watchErrorPause)
	}
	return err
}

// checkServer succeeds if the API server is ready, and the ConfigMap that the load reads exists.
func (k *kubernetes) checkServer(ctx context.Context) error {
	if err := k.server.call(ctx, "GET", "/readyz", ""); err != nil {
		return err
	}
	if k.server.get(ctx, readKey) == nil {
		return nil
	}
	return k.server.put(ctx, readKey)
}

func (k *kubernetes) startManager() error {
	// Without this, the new manager would wait for the lease of the former one to expire.
	if k.manager != nil {
		err := once(func(ctx context.Context) error {
			return k.server.call(ctx, "DELETE", managerLease, "")
		})
		if err != nil {
			return err
		}
	}
	path := k.dir + "/kubeconfig"
	err := os.WriteFile(path, fmt.Appendf(nil, kubeconfig, apiserverURL), 0o600)
	if err != nil {
		return err
	}
	k.manager, err = startProcess(k.logPath("-manager"), nil,
		k.installed("kubernetes/bin/kube-controller-manager"), "--kubeconfig="+path,
		"--secure-port=0", "--flex-volume-plugin-dir="+k.dir+"/volume-plugins")
	if err != nil {
		return err
	}
	err = k.awaitRenewal(time.Now())
	time.Sleep(controllersStartTime)
	return err
}

// awaitRenewal returns when the manager has renewed its lease after this time, or has exited.
func (k *kubernetes) awaitRenewal(after time.Time) error {
	return within(recoveryLimit, func(ctx context.Context) error {
		if k.manager.hasExited() {
			return nil
		}
		body, err := k.server.fetch(ctx, "GET", managerLease, "")
		if err != nil {
			return err
		}
		var lease struct{ Spec struct{ RenewTime time.Time } }
		if err := json.Unmarshal(body, &lease); err != nil {
			return err
		}
		if lease.Spec.RenewTime.Before(after) {
			return errors.New("the controller manager does not renew its lease")
		}
		return nil
	})
}

// attach lets the watches of the API server move to member 0. Its requests still use all members.
func (k *kubernetes) attach() error {
	time.Sleep(watchResumeTime)
	if k.manager.hasExited() {
		return errors.New("the controller manager has exited before the fault")
	}
	return nil
}

func (k *kubernetes) observe(t trial, seen *observation) error {
	ready := t.delayFault()
	listsBefore, err := k.countLists()
	ready()
	if err != nil {
		return err
	}
	seen.sendCalls(t, callsPerSecond, func(ctx context.Context, number int) error {
		if number%2 == 0 {
			return k.server.get(ctx, readKey)
		}
		return k.server.put(ctx, fmt.Sprintf("load-%d-%d", t.faultAt.UnixMilli(), number))
	})
	// The manager renews its lease every 2 s.
	if err := k.awaitRenewal(time.Now().Add(-3 * time.Second)); err != nil {
		return err
	}
	if k.manager.hasExited() {
		seen.count(lostLeadership, "the controller manager has exited; its log has the time")
	}
	if err := within(recoveryLimit, k.checkServer); err != nil {
		return err
	}
	listsAfter, err := k.countLists()
	seen.add(repeatedLists, listsAfter-listsBefore)
	return err
}

func (k *kubernetes) countLists() (lists float64, err error) {
	var metrics []byte
	err = eventually(func(ctx context.Context) (err error) {
		metrics, err = k.server.fetch(ctx, "GET", "/metrics", "")
		return err
	})
	if err != nil {
		return 0, err
	}
	for line := range strings.Lines(string(metrics)) {
		if strings.HasPrefix(line, listsMetric+"{") {
			fields := strings.Fields(line)
			count, err := strconv.ParseFloat(fields[len(fields)-1], 64)
			if err != nil {
				return 0, err
			}
			lists += count
		}
	}
	if lists == 0 {
		return 0, fmt.Errorf("the API server has no metric %s", listsMetric)
	}
	return lists, nil
}
