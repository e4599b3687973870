#!/usr/bin/env bash
# Prints the functions that a server runs, for `build.rs`: first those of frequent requests, and after an
# empty line the others. It needs Valgrind, and uses the ports 23791 to 23794 and 23801 to 23804.
#
#   benches/function-order.sh target/release/quorate >src/bin/function-order.txt
set -euo pipefail
[ $# = 1 ] || { echo "usage: $0 QUORATE" >&2; exit 2; }
quorate=$(realpath "$1") work=$(mktemp -d)
trap 'kill $(jobs -p) 2>/dev/null || true; wait; rm -rf "$work"' EXIT
cd "$work"
# Valgrind has less address space than a server would reserve for its file.
ulimit -v 30000000

# cluster SCHEME NUMBER...: starts these members, and waits until they serve.
cluster() {
    local url=$1://127.0.0.1 members= n
    shift
    endpoints=
    for n; do members+=,m$n=$url:2380$n endpoints+=${endpoints:+,}$url:2379$n; done
    for n; do
        valgrind --tool=callgrind --demangle=no --compress-strings=no --separate-recs=1 --fair-sched=yes \
            "$quorate" serve --name m$n --initial-cluster "${members#,}" --auto-tls --peer-auto-tls --bcrypt-cost 4 \
            --listen-client-urls $url:2379$n --advertise-client-urls $url:2379$n --election-timeout 3000 \
            --listen-peer-urls $url:2380$n --initial-advertise-peer-urls $url:2380$n >m$n.log 2>&1 &
    done
    for n; do timeout 120 sh -c "until grep -qs 'ready to serve' m$n.log; do sleep 1; done"; done
}

client() { "$quorate" "$@" --endpoints "$endpoints" --insecure-skip-tls-verify --dial-timeout 1m >/dev/null; }

# loads FLAG...: sends the everyday requests, and stops the members.
loads() {
    for load in put 'txn --txn-ops 10 --val-size 256 --key-space-size 10000 --clients 100' 'range --key-space-size 1000 --clients 100' \
        'range --prefix --limit 20' 'lease --clients 10' 'stm --keys 1000 --clients 10' 'kubernetes --clients 30'; do
        client bench $load --conns 3 --total 1200 --timeout 1m "$@"
    done
    for command in 'member list' 'endpoint status' 'endpoint health' 'get --from-key 0' 'compaction --physical 3000'; do
        client $command --command-timeout 1m "$@"
    done
    kill $(jobs -p)
    wait
    rm ./*.log
}

cluster http 1 2 3
loads
cluster https 4
for command in 'user add root:secret' 'role add root' 'user grant-role root root' 'auth enable'; do client $command; done
loads --user root:secret
cluster http 1 2 3
kill $(jobs -p)
wait

# A name loses the hashes at its end, which change with each build.
nm "$quorate" | awk '
    function plain(name) { sub(/\.llvm\.[0-9]+$/, "", name); sub(/17h[0-9a-f]+E.*$/, "17h", name); return name }
    NR == FNR { if ($2 ~ /^[tT]$/) own[$3]; next }
    /^cfn=/ { called = substr($0, 5) }
    /^calls=/ && called in own { calls[plain(called)] += substr($1, 7) }
    END { print 2; for (name in calls) print (calls[name] >= 2000 ? 1 : 3), name }
' - callgrind.out.* | LC_ALL=C sort | cut -c3-
