#!/bin/bash
# etcd 3.7.5: a client of the JSON gateway that closes its sending side after a complete request, as `nc -N`
# does, counts as gone. Its put is answered with status 499, "context canceled". Some of these puts are
# stored all the same, and the answer does not show which.
# Seen (the numbers vary):
#   299 of 300 puts got status 499, and 109 of those were stored
set -euo pipefail
dir=$(mktemp -d); cd "$dir"
trap 'kill -9 $(jobs -p) 2>/dev/null || true; wait 2>/dev/null; rm -rf "$dir"' EXIT
{ go mod init finding
  go get go.etcd.io/etcd/server/v3@v3.7.5
  CGO_ENABLED=0 go build -mod=mod -o server go.etcd.io/etcd/server/v3
} 2>build.log
./server --listen-client-urls http://127.0.0.1:28741 --advertise-client-urls http://127.0.0.1:28741 \
  --listen-peer-urls http://127.0.0.1:28742 2>server.log &
curl --silent --fail --noproxy '*' --retry 30 --retry-all-errors --retry-delay 1 http://127.0.0.1:28741/readyz >/dev/null

python3 - <<'PYTHON'
import base64, json, socket

def post(path, key, closes):
    body = json.dumps({"key": base64.b64encode(key.encode()).decode()})
    with socket.create_connection(("127.0.0.1", 28741), timeout=30) as connection:
        connection.sendall(f"POST {path} HTTP/1.0\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
        if closes:
            connection.shutdown(socket.SHUT_WR)
        return connection.makefile().read()

keys = [f"key{number}" for number in range(300)]
cancelled = [key for key in keys if post("/v3/kv/put", key, True).split()[1] == "499"]
stored = [key for key in cancelled if '"kvs"' in post("/v3/kv/range", key, False)]
print(f"{len(cancelled)} of {len(keys)} puts got status 499, and {len(stored)} of those were stored")
assert len(cancelled) > len(keys) / 2 and stored
PYTHON
