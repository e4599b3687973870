#!/usr/bin/env bash
# Measures the goodput of a server at twice and at ten times its capacity. Each request has 100 puts,
# because the generator cannot send that many single puts. It uses the ports 23790 and 23800.
#
#   benches/overload.sh target/release/quorate target/release/quorate serve
#   benches/overload.sh target/release/quorate etcd
#
# The server gets the cores in SERVER_CORES, and the generator those in LOAD_CORES.
set -euo pipefail
[ $# -ge 2 ] || { echo "usage: $0 QUORATE SERVER [ARGUMENT]..." >&2; exit 2; }
quorate=$1 command=("${@:2}") work=$(mktemp -d -p .) server=
trap 'kill -9 $server 2>/dev/null || true; wait; rm -rf "$work"' EXIT
client=http://127.0.0.1:23790 peer=http://127.0.0.1:23800

# Prints the revision and the time.
moment() {
    local revision
    revision=$("$quorate" --endpoints $client --command-timeout 30s get x --consistency s -w fields | awk '/"Revision"/ { print $3 }')
    echo "$revision $EPOCHREALTIME"
}

# Sets `goodput` to the applied requests per second, from the third to the eighth second of a load.
measure() {
    taskset -c "${SERVER_CORES:-0}" "${command[@]}" --data-dir "$work/data" --quota-backend-bytes 8000000000 \
        --listen-client-urls $client --advertise-client-urls $client \
        --listen-peer-urls $peer --initial-advertise-peer-urls $peer --initial-cluster default=$peer 2>"$work/log" &
    server=$!
    moment >/dev/null
    taskset -c "${LOAD_CORES:-1}" "$quorate" bench txn --endpoints $client --txn-ops 100 --key-space-size 100000 \
        --connections 50 --timeout 5s --duration 9s "$@" >"$work/report" 2>&1 &
    local load=$!
    goodput=$({ sleep 3; moment; sleep 5; moment; } | xargs | awk '{ printf "%d", ($3 - $1) / ($4 - $2) }')
    # The generator fails if requests do.
    wait $load || true
    kill -9 $server
    wait $server 2>/dev/null || true
    rm -r "$work/data"
}

measure --clients 100
capacity=$goodput
echo "capacity: $capacity per second"
for factor in 2 10; do
    measure --clients 60000 --rate $((factor * capacity))
    echo "at $factor times: $goodput per second, $((100 * goodput / capacity)) %; $(grep -o 'Total:.*' "$work/report" | tr -s ' ')"
done
