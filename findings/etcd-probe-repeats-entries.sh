#!/bin/bash
# etcd 3.7.5: until a returning follower has acknowledged its first append, the leader queues that append again,
# with all its entries, at each response to a heartbeat. On a slow link the follower must receive all these copies
# before any later entry. Here each connection carries 1 MB a second.
# Seen:
#   the follower has missed 1.5 MB, and caught up after 11.5 MB
set -euo pipefail
dir=$(mktemp -d); cd "$dir"
trap 'kill -9 $(jobs -p) 2>/dev/null || true; wait 2>/dev/null; rm -rf "$dir"' EXIT
{ go mod init finding; go get go.etcd.io/etcd/server/v3@v3.7.5
  CGO_ENABLED=0 go build -mod=mod -o etcd go.etcd.io/etcd/server/v3; } 2>build.log
cat >finding.py <<'END'
import base64, contextlib, json, os, socket, subprocess, sys, threading, time, urllib.request

CLIENT, PEER, PROXY = 28610, 28620, 28630
BYTES_PER_SECOND, VALUES, VALUE_BYTES = 1_000_000, 15, 100_000
is_slow, slow_bytes = False, []

def copy(source, target):
    with contextlib.suppress(OSError):
        while data := source.recv(16384):
            if is_slow:
                slow_bytes.append(len(data))
                time.sleep(len(data) / BYTES_PER_SECOND)
            target.sendall(data)
    with contextlib.suppress(OSError):
        target.shutdown(socket.SHUT_RDWR)

def proxy(listener, port):
    while True:
        caller, _ = listener.accept()
        try:
            member = socket.create_connection(("127.0.0.1", port))
        except OSError:
            caller.close()
            continue
        for ends in (caller, member), (member, caller):
            threading.Thread(target=copy, args=ends, daemon=True).start()

def call(n, path, request={}):
    """Repeats a request until the member answers it."""
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    deadline = time.monotonic() + 120
    while time.monotonic() < deadline:
        with contextlib.suppress(OSError):
            return json.load(opener.open(f"{url(CLIENT + n)}/v3/{path}", json.dumps(request).encode(), 5))
        time.sleep(0.2)
    sys.exit(f"no answer to {path}")

def url(port):
    return f"http://127.0.0.1:{port}"

def serve(n, stack):
    cluster = ",".join(f"m{i}={url(PROXY + i)}" for i in range(3))
    member = subprocess.Popen(
        ["./etcd", f"--name=m{n}", f"--initial-cluster={cluster}", f"--listen-peer-urls={url(PEER + n)}",
         f"--initial-advertise-peer-urls={url(PROXY + n)}", f"--listen-client-urls={url(CLIENT + n)}",
         f"--advertise-client-urls={url(CLIENT + n)}"], stderr=subprocess.DEVNULL)
    stack.callback(member.kill)
    return member

with contextlib.ExitStack() as stack:
    for n in range(3):
        listener = socket.create_server(("127.0.0.1", PROXY + n))
        threading.Thread(target=proxy, args=(listener, PEER + n), daemon=True).start()
    members = [serve(n, stack) for n in range(3)]
    statuses = [call(n, "maintenance/status") for n in range(3)]
    follower, other = [n for n, it in enumerate(statuses) if it["leader"] != it["header"]["member_id"]]
    members[follower].kill()
    members[follower].wait()
    for _ in range(VALUES):
        call(other, "kv/put", {"key": "aw==", "value": base64.b64encode(os.urandom(VALUE_BYTES)).decode()})
    is_slow = True
    serve(follower, stack)
    call(follower, "kv/range", {"key": "aw==", "count_only": True})
    missed, sent = VALUES * VALUE_BYTES / 1e6, sum(slow_bytes) / 1e6
    print(f"the follower has missed {missed:.1f} MB, and caught up after {sent:.1f} MB")
    sys.exit(sent < 4 * missed)
END
python3 finding.py
