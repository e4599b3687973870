#!/usr/bin/env bash
# Records docs/demo.svg: a real cluster, whose leader is killed. Only the typing is simulated.
# Needs `quorate` in PATH, asciinema 2, npm, iproute2, and root or user namespaces.
set -euo pipefail
script=$(realpath "$0")

# Types a command and runs it. Then gives the viewer $2 seconds to read.
show() {
    for ((at = 0; at < ${#1}; at += 2)); do
        printf '\e[1m%s\e[0m' "${1:at:2}"
        sleep 0.06
    done
    echo
    eval "$1"
    prompt
    sleep "$2"
}

prompt() { printf '\e[32m$\e[0m '; }

case ${1:-} in
'')
    work=$(mktemp -d)
    trap 'rm -rf "$work"' EXIT
    cd "$work"
    # The namespaces keep the ports private, and end the cluster.
    TMPDIR=$work unshare --map-root-user --net --pid --fork --kill-child "$script" cluster
    npm exec --yes svg-term-cli@2.1.1 -- --window --in demo.cast --out "${script%/*}/../../docs/demo.svg"
    ;;
cluster)
    ip link set lo up
    quorate dev >members &
    timeout 60 sh -c 'until grep -q ^export members; do sleep 0.1; done'
    eval "$(grep ^export members)"
    TERM=xterm-256color asciinema rec --quiet --cols 88 --rows 25 --command "'$script' scene" demo.cast
    # asciinema ignores the exit code of its command.
    test -e complete
    ;;
scene)
    leader=$(quorate status | awk '$3 == "leader" {print $1}')
    pid=$(awk -v name="$leader" '$1 == name {print $4}' members)
    prompt
    show 'quorate status' 2.5
    show "kill -9 $pid; quorate put greeting 'still here'    # kills $leader, the leader" 2
    show 'quorate status' 3
    show 'quorate get greeting' 6
    printf ' '
    touch complete
    ;;
esac
