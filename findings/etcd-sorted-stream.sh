#!/bin/bash
# etcd 3.7.5: RangeStream refuses a sort order, but accepts a sort target without one.
# It then sorts each chunk, and continues after the chunk's last key. So keys are repeated or skipped, without an error.
# Seen:
#   Range lists 30 different keys in 30 rows; RangeStream lists 29 in 56
set -euo pipefail
dir=$(mktemp -d); cd "$dir"
trap 'kill -9 $(jobs -p) 2>/dev/null || true; wait 2>/dev/null; rm -rf "$dir"' EXIT
{ go mod init finding
  for module in server etcdctl; do go get "go.etcd.io/etcd/$module/v3@v3.7.5"; done
  for module in server etcdctl; do CGO_ENABLED=0 go build -mod=mod -o "$module" "go.etcd.io/etcd/$module/v3"; done
} 2>build.log
client=http://127.0.0.1:28691 peer=http://127.0.0.1:28692
./server --listen-client-urls $client --advertise-client-urls $client --listen-peer-urls $peer 2>etcd.log &
ctl() { ./etcdctl --endpoints $client --dial-timeout 30s --command-timeout 30s "$@"; }
count() { ctl get --prefix item --sort-by VALUE "$@" | grep ^item >keys; echo "$(sort -u keys | wc -l) $(wc -l <keys)"; }

for number in $(seq 100 129); do ctl put "item$number" $((900 - number)) >/dev/null; done
read -r keys rows < <(count)
read -r streamed_keys streamed_rows < <(count --stream)
echo "Range lists $keys different keys in $rows rows; RangeStream lists $streamed_keys in $streamed_rows"
[[ "$keys $rows $streamed_keys $streamed_rows" == "30 30 29 56" ]]
