#!/bin/bash
# etcd 3.7.5: a member without a leader ends a put after its own 7 s with the code DeadlineExceeded, and a
# transaction that only reads with Unavailable. Go's client takes the first for a timeout of one attempt.
# So it repeats the write, although it repeats neither call after Unavailable.
# Seen:
#   put: attempt 0 DeadlineExceeded, attempt 1 DeadlineExceeded
#   txn: attempt 0 Unavailable
set -euo pipefail
dir=$(mktemp -d); cd "$dir"
trap 'kill -9 $(jobs -p) 2>/dev/null || true; wait 2>/dev/null; rm -rf "$dir"' EXIT
{ go mod init finding
  for module in server etcdctl; do go get "go.etcd.io/etcd/$module/v3@v3.7.5"; done
  for module in server etcdctl; do CGO_ENABLED=0 go build -mod=mod -o "$module" "go.etcd.io/etcd/$module/v3"; done
} 2>build.log
client=http://127.0.0.1:2872 peer=http://127.0.0.1:2873
serve() { # NUMBER
  ./server --name "m$1" --listen-client-urls "$client$1" --advertise-client-urls "$client$1" --listen-peer-urls "$peer$1" \
    --initial-advertise-peer-urls "$peer$1" --initial-cluster "m1=${peer}1,m2=${peer}2" 2>"m$1.log" &
}
ctl() { ./etcdctl --endpoints "${client}1" --dial-timeout 30s "$@"; }
# The client logs each failed attempt.
attempts() { sed -n 's/.*"attempt":\([0-9]*\).*code = \([A-Za-z]*\).*/attempt \1 \2/p' | paste -sd, | sed 's/,/, /g'; }

serve 1; serve 2; disown
second=$!
ctl --command-timeout 30s put key value >/dev/null || { kill -9 $second; exit 1; }
kill -9 $second
for _ in $(seq 60); do ctl endpoint status -w fields | grep -q '"Leader" : 0' && break; sleep 0.5; done
put=$(ctl --command-timeout 12s put key value 2>&1 | attempts || true)
txn=$(printf '\nget key\n\n\n' | ctl --command-timeout 12s txn 2>&1 | attempts || true)
printf 'put: %s\ntxn: %s\n' "$put" "$txn"
[[ $put == "attempt 0 DeadlineExceeded, attempt 1 DeadlineExceeded" && $txn == "attempt 0 Unavailable" ]]
