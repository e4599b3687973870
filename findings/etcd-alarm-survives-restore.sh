#!/bin/bash
# etcdutl 3.7.5: `snapshot restore` replaces the members, but keeps their alarms.
# The new cluster has ample space, and refuses writes because of the NOSPACE alarm of a member that it never had.
# Seen:
#   the alarm names the old member: yes; the new cluster has that member: no
#   put: etcdserver: mvcc: database space exceeded
set -euo pipefail
dir=$(mktemp -d); cd "$dir"
trap 'kill -9 $(jobs -p) 2>/dev/null || true; wait 2>/dev/null; rm -rf "$dir"' EXIT
{ go mod init finding
  for module in server etcdctl etcdutl; do go get "go.etcd.io/etcd/$module/v3@v3.7.5"; done
  for module in server etcdctl etcdutl; do CGO_ENABLED=0 go build -mod=mod -o "$module" "go.etcd.io/etcd/$module/v3"; done
} 2>build.log
client=http://127.0.0.1:28681 peer=http://127.0.0.1:28682
ctl() { ./etcdctl --endpoints $client --dial-timeout 30s --command-timeout 30s "$@"; }
serve() { ./server --listen-client-urls $client --advertise-client-urls $client --listen-peer-urls $peer "$@" 2>>etcd.log & }
member() { ctl member list -w fields | awk '/^"ID"/ {print $3}'; }

serve --data-dir old --quota-backend-bytes 500000
ctl put key value >/dev/null
old=$(member)
head -c 600000 /dev/zero | ctl put large &>/dev/null && exit 1
ctl snapshot save backup.db &>/dev/null
kill $!; wait $! || true
./etcdutl snapshot restore backup.db --data-dir new --initial-cluster-token new &>restore.log
serve --data-dir new
alarmed=no; ctl alarm list | grep -q "memberID:$old alarm:NOSPACE" && alarmed=yes
listed=no; [[ $(member) == "$old" ]] && listed=yes
answer=$(ctl put key value 2>&1 | tail -n 1 || true)
echo "the alarm names the old member: $alarmed; the new cluster has that member: $listed"
echo "put: ${answer#Error: }"
[[ "$alarmed $listed" == "yes no" && $answer == *"space exceeded" ]]
