#!/bin/bash
# etcdctl 3.7.5: if no server answers the first renewal within 3 s, `lease keep-alive` reports that the lease has
# expired, and exits with 0. The lease may still live for minutes, and a supervisor sees no failure.
# Seen:
#   keep-alive: lease ID expired or revoked. (exit code 0)
#   afterwards: the lease lives
set -euo pipefail
dir=$(mktemp -d); cd "$dir"
trap 'kill -9 $(jobs -p) 2>/dev/null || true; wait 2>/dev/null; rm -rf "$dir"' EXIT
{ go mod init finding
  for module in server etcdctl; do go get "go.etcd.io/etcd/$module/v3@v3.7.5"; done
  for module in server etcdctl; do CGO_ENABLED=0 go build -mod=mod -o "$module" "go.etcd.io/etcd/$module/v3"; done
} 2>build.log
client=http://127.0.0.1:28741
serve() {
  ./server --listen-client-urls $client --advertise-client-urls $client --listen-peer-urls http://127.0.0.1:28742 2>server.log &
}
ctl() { ./etcdctl --endpoints $client --command-timeout 30s "$@" 2>client.log; }

serve
id=$(ctl lease grant 600 | cut -d' ' -f2)
kill $!; wait $! || true
code=0
text=$(ctl lease keep-alive "$id") || code=$?
serve
ctl get key
state="the lease is gone"
if [[ $(ctl lease timetolive "$id") == *"remaining("* ]]; then state="the lease lives"; fi
printf 'keep-alive: %s (exit code %s)\nafterwards: %s\n' "${text/$id/ID}" "$code" "$state"
[[ $text == "lease $id expired or revoked." && $code == 0 && $state == "the lease lives" ]]
