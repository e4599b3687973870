#!/usr/bin/env bash
# Prints the functions that a server runs, for `build.rs`: first those of frequent requests, and after an
# empty line the others. It needs Valgrind, and the ports of `training.sh`.
#
#   benches/function-order.sh target/release/quorate >src/bin/function-order.txt
set -euo pipefail
[ $# = 1 ] || { echo "usage: $0 QUORATE" >&2; exit 2; }
quorate=$(realpath "$1") training=$(realpath "$(dirname "$0")/training.sh") work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
# Valgrind has less address space than a server would reserve for its file.
ulimit -v 30000000

"$training" "$quorate" 1600 valgrind --tool=callgrind --demangle=no --compress-strings=no --separate-recs=1 --fair-sched=yes

# A name loses the hashes at its end, which change with each build.
nm "$quorate" | awk '
    function plain(name) { sub(/\.llvm\.[0-9]+$/, "", name); sub(/17h[0-9a-f]+E.*$/, "17h", name); return name }
    NR == FNR { if ($2 ~ /^[tT]$/) own[$3]; next }
    /^cfn=/ { called = substr($0, 5) }
    /^calls=/ && called in own { calls[plain(called)] += substr($1, 7) }
    END { print 2; for (name in calls) print (calls[name] >= 2000 ? 1 : 3), name }
' - callgrind.out.* | LC_ALL=C sort | cut -c3-
