#!/bin/bash
# fake-gcs-server 1.56.1 lists and reads objects through Google's XML API, but refuses that API's plain upload, a PUT of the object's path.
# A client that uses only the XML API, such as Rust's object_store, can read from this emulator and cannot write to it.
# Seen:
#   list 200, get 200, put 400 (invalid uploadType)
set -euo pipefail
dir=$(mktemp -d); cd "$dir"
trap 'kill $(jobs -p) 2>/dev/null || true; wait; rm -rf "$dir"' EXIT
{ go mod init finding; go get github.com/fsouza/fake-gcs-server@v1.56.1
  CGO_ENABLED=0 go build -mod=mod -gcflags='all=-N -l' -o server github.com/fsouza/fake-gcs-server; } 2>build.log
mkdir -p data/bucket; echo old >data/bucket/old
host=127.0.0.1:28671
./server -scheme http -host 127.0.0.1 -port 28671 -public-host $host -backend memory -data data 2>server.log &
code() { curl -s -m 5 --noproxy '*' -o answer -w '%{http_code}' "$@"; }

for _ in $(seq 60); do code "http://$host/_internal/healthcheck" >/dev/null && break; sleep 0.5; done
list=$(code "http://$host/bucket?list-type=2")
get=$(code "http://$host/bucket/old")
put=$(code -X PUT -H 'Content-Type: text/plain' -d new "http://$host/bucket/new")
reason=$(grep -o 'invalid uploadType' answer | head -n 1)
echo "list $list, get $get, put $put ($reason)"
[[ "$list $get $put" == "200 200 400" ]]
