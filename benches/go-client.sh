#!/usr/bin/env bash
# Compares Quorate with etcd under etcd's own Go client on one connection, which is how a
# kube-apiserver connects. It builds etcd's tool `benchmark` with Go, and uses the ports 23790 and 23800.
#
#   benches/go-client.sh target/release/quorate "$(command -v etcd)"
set -euo pipefail
[ $# = 2 ] || { echo "usage: $0 QUORATE ETCD" >&2; exit 2; }
quorate=$(realpath "$1") etcd=$(realpath "$2") total=${TOTAL:-50000}
work=$(mktemp -d -p .) && work=$(realpath "$work")
server=
trap 'kill $server 2>/dev/null || true; wait; rm -rf "$work"' EXIT
cd "$work"

benchmark=${BENCHMARK:-$work/benchmark}
if [ ! -x "$benchmark" ]; then
    echo 'module load' >go.mod
    go get go.etcd.io/etcd/v3@v3.7.1
    go build -mod=mod -o "$benchmark" go.etcd.io/etcd/v3/tools/benchmark
fi

ticks() { awk '{ print $14 + $15 }' "/proc/$server/stat"; }
client=http://127.0.0.1:23790 peer=http://127.0.0.1:23800
printf '%-8s %-15s %10s %9s\n' server load 'per second' 'CPU (us)'
for name in quorate etcd; do
    if [ $name = quorate ]; then command=("$quorate" serve); else command=("$etcd"); fi
    "${command[@]}" --data-dir $name --listen-client-urls $client --advertise-client-urls $client \
        --listen-peer-urls $peer --initial-advertise-peer-urls $peer --initial-cluster default=$peer 2>$name.log &
    server=$!
    "$quorate" --endpoints $client --command-timeout 10s put foo bar >/dev/null
    for load in 'put --val-size 256 --key-space-size 100000' 'range foo' lease-keepalive; do
        before=$(ticks)
        rate=$("$benchmark" --endpoints $client --conns 1 --clients 100 $load --total "$total" 2>/dev/null |
            awk '/Requests\/sec/ { print $2 }')
        printf '%-8s %-15s %10.0f %9.1f\n' $name "${load%% *}" "$rate" "$((($(ticks) - before) * 1000000000 / $(getconf CLK_TCK) / total))e-3"
    done
    kill $server
    wait $server || true
done
