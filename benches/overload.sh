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

# Sets `goodput` to the successful requests per second. The load lasts until the queue has been full
# for a while. The generator does not announce its timeout, which is shorter than the server's 7 s.
measure() {
    taskset -c "${SERVER_CORES:-0}" "${command[@]}" --data-dir "$work/data" --quota-backend-bytes 8000000000 \
        --listen-client-urls $client --advertise-client-urls $client \
        --listen-peer-urls $peer --initial-advertise-peer-urls $peer --initial-cluster default=$peer 2>"$work/log" &
    server=$!
    "$quorate" --endpoints $client --command-timeout 30s get x >/dev/null
    # The generator fails if requests do.
    taskset -c "${LOAD_CORES:-1}" "$quorate" bench txn --no-prefix --endpoints $client --txn-ops 100 --key-space-size 100000 \
        --connections 50 --timeout 5s --duration 25s "$@" >"$work/report" 2>&1 || true
    goodput=$(awk '/Requests\/sec:/ { printf "%d", $2 }' "$work/report")
    [ -n "$goodput" ] || { cat "$work/report" >&2; exit 1; }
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
