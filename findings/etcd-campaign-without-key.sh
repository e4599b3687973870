#!/bin/bash
# etcd 3.7.5: Campaign does not check the candidate's key after its wait. Lock does.
# A candidate whose lease ended while it waited is told that it leads, although the election has no leader.
# Seen:
#   lock: mutex: session is expired
#   campaign: won with the key election/2
#   leader: election: no leader
set -euo pipefail
dir=$(mktemp -d); cd "$dir"
trap 'kill -9 $(jobs -p) 2>/dev/null || true; wait 2>/dev/null; rm -rf "$dir"' EXIT
{ go mod init finding; go get go.etcd.io/etcd/server/v3@v3.7.5
  CGO_ENABLED=0 go build -mod=mod -o etcd go.etcd.io/etcd/server/v3; } 2>build.log
client=http://127.0.0.1:28691
./etcd --listen-client-urls $client --advertise-client-urls $client --listen-peer-urls http://127.0.0.1:28692 2>etcd.log &
retry() { for _ in $(seq 120); do "$@" >/dev/null 2>&1 && return; sleep 0.25; done; return 1; }
call() { curl -s -m 30 --noproxy '*' "$client/v3/$1" -d "$2"; }
text() { printf %s "$1" | base64; }
exists() { call kv/range "{\"key\":\"$(text "$1")\"}" | grep -q kvs; }
field() { python3 -c 'import base64, json, sys; answer = json.load(sys.stdin); print(eval(sys.argv[1]))' "$1"; }

# Lease 1 holds, and lease 2 waits. Then the waiter's lease ends, and after it the holder's.
wait_without_key() { # METHOD NAME
  for lease in 1 2; do retry call lease/grant "{\"ID\":$lease,\"TTL\":600}"; done
  call "$1" "{\"name\":\"$(text "$2")\",\"lease\":1}" >/dev/null
  call "$1" "{\"name\":\"$(text "$2")\",\"lease\":2}" >"$2.json" &
  local waiter=$!
  retry exists "$2/2"
  for lease in 2 1; do call lease/revoke "{\"ID\":$lease}" >/dev/null; done
  wait $waiter
}
wait_without_key lock/lock lock
wait_without_key election/campaign election
lock=$(field 'answer["message"]' <lock.json)
key=$(field 'base64.b64decode(answer["leader"]["key"]).decode()' <election.json)
leader=$(call election/leader "{\"name\":\"$(text election)\"}" | field 'answer["message"]')
printf 'lock: %s\ncampaign: won with the key %s\nleader: %s\n' "$lock" "$key" "$leader"
[[ $lock == "mutex: session is expired" && $key == election/2 && $leader == "election: no leader" ]]
