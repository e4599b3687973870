#!/usr/bin/env bash
# Runs clusters under everyday loads, so that a profiler sees which code matters. It writes its files
# into the current directory, and uses the ports 23791 to 23794 and 23801 to 23804.
#
#   benches/training.sh QUORATE REQUESTS [WRAPPER]...
#
# Each load has REQUESTS requests. Each member runs under the command WRAPPER.
set -euo pipefail
[ $# -ge 2 ] || { echo "usage: $0 QUORATE REQUESTS [WRAPPER]..." >&2; exit 2; }
quorate=$1 requests=$2 wrapper=("${@:3}")
# These variables could point to a real cluster.
unset "${!ETCD@}" "${!QUORATE_@}"
trap 'kill $(jobs -p) 2>/dev/null || true; wait' EXIT

# start SCHEME NUMBER...: starts these members, and waits until they serve.
start() {
    local url=$1://127.0.0.1 members= n
    shift
    endpoints=
    for n; do members+=,m$n=$url:2380$n endpoints+=${endpoints:+,}$url:2379$n; done
    for n; do
        : >m$n.log
        "${wrapper[@]}" "$quorate" serve --name m$n --initial-cluster "${members#,}" --auto-tls --peer-auto-tls --bcrypt-cost 4 \
            --listen-client-urls $url:2379$n --advertise-client-urls $url:2379$n --election-timeout 3000 \
            --listen-peer-urls $url:2380$n --initial-advertise-peer-urls $url:2380$n >m$n.log 2>&1 &
    done
    for n; do
        timeout 120 sh -c "until grep -q 'ready to serve' m$n.log; do sleep 1; done" || { tail m$n.log >&2; exit 1; }
    done
}

stop() {
    kill $(jobs -p)
    wait
}

client() { "$quorate" "$@" --endpoints "$endpoints" --insecure-skip-tls-verify --dial-timeout 1m >/dev/null; }

# loads FLAG...: sends the everyday requests.
loads() {
    local load command
    for load in 'load --val-size 256 --clients 100' 'put --val-size 256 --key-space-size 1000000 --clients 300' \
        'txn --txn-ops 10 --val-size 256 --key-space-size 10000 --clients 100' 'range --key-space-size 1000 --clients 300' \
        'range --key-space-size 1000 --consistency s --clients 300' 'lease --clients 300' 'kubernetes --clients 100'; do
        client bench $load --conns 12 --total "$requests" --timeout 1m "$@"
    done
    for load in put 'range --prefix --limit 100 --clients 10' 'stm --keys 1000 --clients 10' \
        'watch --streams 3 --watchers-per-stream 30 --clients 10'; do
        client bench $load --total $((requests / 8)) --timeout 1m "$@"
    done
    for load in create count page folder keys key-history folder-history hash compact deleted; do
        client bench objects $load --objects $((requests / 8)) --clients 4 --total 12 --timeout 1m "$@"
    done
    for command in 'member list' 'endpoint status' 'endpoint health' 'get --from-key 0' defrag; do
        client $command --command-timeout 1m "$@"
    done
    endpoints=${endpoints%%,*} client snapshot save backup.db "$@"
}

start http 1 2 3
loads
stop
start https 4
for command in 'user add root:secret' 'role add root' 'user grant-role root root' 'auth enable'; do client $command; done
loads --user root:secret
stop
start http 1 2 3
stop
