#!/bin/bash
# etcd 3.7.5: while a store has no keys, HashKV includes compacted records that are not deleted yet.
# So the hash of one revision changes as the compaction proceeds, and healthy members can differ.
# With one key left, it stays the same.
# Seen:
#   without keys, the hash changes: yes
#   with one key, the hash changes: no
set -euo pipefail
dir=$(mktemp -d); cd "$dir"
trap 'kill -9 $(jobs -p) 2>/dev/null || true; wait 2>/dev/null; rm -rf "$dir"' EXIT
{ go mod init finding
  for module in server etcdctl; do go get "go.etcd.io/etcd/$module/v3@v3.7.5"; done
  for module in server etcdctl; do CGO_ENABLED=0 go build -mod=mod -o "$module" "go.etcd.io/etcd/$module/v3"; done
} 2>build.log
client=http://127.0.0.1:28691 peer=http://127.0.0.1:28692
ctl() { ./etcdctl --endpoints $client --dial-timeout 30s --command-timeout 30s "$@"; }
hash() { ctl endpoint hashkv | cut -d, -f2; }

# Compacts slowly, and sets `changes` to whether the hash during that differs from the one after it.
run() {
    ./server --data-dir "$1" --listen-client-urls $client --advertise-client-urls $client --listen-peer-urls $peer \
        --compaction-batch-limit 10 --compaction-sleep-interval 3s 2>"$1.log" &
    [[ $1 == empty ]] || ctl put stays value >/dev/null
    { echo; printf 'put k%s value\n' {1..20}; echo; echo; } | ctl txn >/dev/null
    ctl compact "$(ctl del k --prefix -w fields | awk '/"Revision"/ {print $3}')" >/dev/null
    during=$(hash)
    timeout 60 sh -c "until grep -q 'finished scheduled compaction' $1.log; do sleep 0.2; done"
    changes=no; [[ $(hash) == "$during" ]] || changes=yes
    kill $!; wait $! || true
}
run empty; without=$changes
run one; with=$changes
echo "without keys, the hash changes: $without"
echo "with one key, the hash changes: $with"
[[ "$without $with" == "yes no" ]]
