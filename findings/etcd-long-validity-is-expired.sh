#!/bin/bash
# etcd 3.7.5: with --auto-tls and a validity above 292 years, the new certificate can have an end in the past. That many
# years do not fit into Go's type for durations. The member starts all the same.
# Seen:
#   292 years: valid
#   293 years: expired
#   1000 years: expired
set -euo pipefail
dir=$(mktemp -d); cd "$dir"
trap 'kill -9 $(jobs -p) 2>/dev/null || true; wait 2>/dev/null; rm -rf "$dir"' EXIT
{ go mod init finding
  go get go.etcd.io/etcd/server/v3@v3.7.5
  CGO_ENABLED=0 go build -mod=mod -o server go.etcd.io/etcd/server/v3
} 2>build.log
client=https://127.0.0.1:28761

for years in 292 293 1000; do
  ./server --data-dir $years --auto-tls --self-signed-cert-validity $years --listen-client-urls $client \
    --advertise-client-urls $client --listen-peer-urls http://127.0.0.1:28762 2>$years.log &
  curl -ksf --noproxy '*' --retry 30 --retry-delay 1 --retry-all-errors -m 5 $client/health >health.json
  kill $!; wait $! || true
  state=expired
  openssl x509 -in $years/fixtures/client/cert.pem -noout -checkend 0 >/dev/null && state=valid
  echo "$years years: $state" | tee -a seen
done
[[ $(cut -d' ' -f3 seen | xargs) == 'valid expired expired' ]]
