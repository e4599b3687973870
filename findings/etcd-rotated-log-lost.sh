#!/bin/bash
# etcd 3.7.5: with --enable-log-rotation, a log file that cannot be created is not reported. The member serves, and its
# whole log is lost. Without rotation, the same path is refused at the start.
# Seen:
#   without rotation: exit code 1
#   with rotation: it serves, and has printed 0 bytes
set -euo pipefail
dir=$(mktemp -d); cd "$dir"
trap 'kill -9 $(jobs -p) 2>/dev/null || true; wait 2>/dev/null; rm -rf "$dir"' EXIT
{ go mod init finding
  go get go.etcd.io/etcd/server/v3@v3.7.5
  CGO_ENABLED=0 go build -mod=mod -o server go.etcd.io/etcd/server/v3
} 2>build.log
client=http://127.0.0.1:28751
# A file is in the place of the log's folder.
touch logs
flags=(--listen-client-urls $client --advertise-client-urls $client --listen-peer-urls http://127.0.0.1:28752
  --log-outputs "$dir/logs/etcd.log")

code=0
timeout 30 ./server "${flags[@]}" >plain.out 2>&1 || code=$?
./server "${flags[@]}" --enable-log-rotation >rotated.out 2>&1 &
curl -sf --noproxy '*' --retry 30 --retry-delay 1 --retry-all-errors -m 5 $client/health >health.json
bytes=$(wc -c <rotated.out)
printf 'without rotation: exit code %s\nwith rotation: it serves, and has printed %s bytes\n' "$code" "$bytes"
[[ $code == 1 && $bytes == 0 ]]
