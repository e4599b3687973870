#!/bin/bash
# etcd 3.5.37: when the CORRUPT alarm ends, the NOSPACE alarm stops refusing writes too, although it is still listed.
# Seen:
#   put under NOSPACE: 429
#   put after CORRUPT began and ended: 200
#   alarms: NOSPACE
set -euo pipefail
dir=$(mktemp -d); cd "$dir"
trap 'kill -9 $(jobs -p) 2>/dev/null || true; wait 2>/dev/null; rm -rf "$dir"' EXIT
{ go mod init finding; go get go.etcd.io/etcd/server/v3@v3.5.37
  CGO_ENABLED=0 go build -mod=mod -o etcd go.etcd.io/etcd/server/v3; } 2>build.log
client=http://127.0.0.1:28791
./etcd --listen-client-urls $client --advertise-client-urls $client --listen-peer-urls http://127.0.0.1:28792 2>etcd.log &
call() { curl -s -m 10 --noproxy '*' "$client/v3/$1" -d "${@:2}"; }
put() { call kv/put '{"key":"aw=="}' -o /dev/null -w '%{http_code}'; }
alarm() { call maintenance/alarm "{\"action\":\"$1\",\"memberID\":\"1\",\"alarm\":\"$2\"}"; }
for _ in $(seq 60); do [[ $(put) == 200 ]] && break; sleep 0.5; done

alarm ACTIVATE NOSPACE >/dev/null
before=$(put)
alarm ACTIVATE CORRUPT >/dev/null
alarm DEACTIVATE CORRUPT >/dev/null
after=$(put) listed=$(alarm GET NONE | grep -oE 'NOSPACE|CORRUPT' | xargs)
echo "put under NOSPACE: $before"
echo "put after CORRUPT began and ended: $after"
echo "alarms: $listed"
[[ "$before $after $listed" == "429 200 NOSPACE" ]]
