// Sends the load through a real kube-apiserver.

package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

const (
	apiserverFlags = "--cert-dir=. --token-auth-file=tokens --bind-address=127.0.0.1 " +
		"--advertise-address=127.0.0.1 --endpoint-reconciler-type=none " +
		"--service-cluster-ip-range=10.0.0.0/24 --service-account-issuer=test " +
		"--service-account-key-file=key --service-account-signing-key-file=key"
	apiserverURL = "https://127.0.0.1:6443"
	configMaps   = "/api/v1/namespaces/default/configmaps"
)

// An apiserver is a target that creates and reads ConfigMaps. It repeats no request.
type apiserver struct{ client http.Client }

// startApiserver returns when a kube-apiserver that uses these members is ready.
func (c *cluster) startApiserver(members []int) (*apiserver, error) {
	if err := c.shell("openssl genrsa -out key 2048; echo token,admin,1,system:masters >tokens"); err != nil {
		return nil, err
	}
	program, err := filepath.Abs(c.Apiserver)
	if err != nil {
		return nil, err
	}
	logFile, err := os.Create(c.Logs + "-apiserver.log")
	if err != nil {
		return nil, err
	}
	servers := "--etcd-servers=" + strings.Join(endpoints(members), ",")
	command := exec.Command(program, append(strings.Fields(apiserverFlags), servers)...)
	command.Dir, command.Stderr = c.dir, logFile
	if err := errors.Join(command.Start(), logFile.Close()); err != nil {
		return nil, err
	}
	// The server signs its own certificate, and only this run can reach it.
	transport := &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, ForceAttemptHTTP2: true}
	server := &apiserver{http.Client{Transport: transport}}
	return server, eventually(func(ctx context.Context) error { return server.call(ctx, "GET", "/readyz", "") })
}

func (a *apiserver) put(ctx context.Context, key string) error {
	return a.call(ctx, "POST", configMaps, fmt.Sprintf(`{"metadata": {"name": %q}}`, filepath.Base(key)))
}

// get names no resource version, so the server reads from the store and not from its cache.
func (a *apiserver) get(ctx context.Context, key string) error {
	return a.call(ctx, "GET", configMaps+"/"+filepath.Base(key), "")
}

func (a *apiserver) call(ctx context.Context, method, resource, body string) error {
	_, err := a.fetch(ctx, method, resource, body)
	return err
}

// fetch returns the body of the response.
func (a *apiserver) fetch(ctx context.Context, method, resource, body string) ([]byte, error) {
	address := apiserverURL + resource
	request, err := http.NewRequestWithContext(ctx, method, address, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Authorization", "Bearer token")
	request.Header.Set("Content-Type", "application/json")
	response, err := a.client.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode >= http.StatusMultipleChoices {
		return nil, fmt.Errorf("%s: %s", response.Status, answer)
	}
	return answer, err
}
