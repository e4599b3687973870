#!/bin/bash
# LMDB through py-lmdb 1.6.2: a read transaction writes to the mapped lock file beside the data, also in a
# read-only environment. So a program that only reads keeps writing to the disk, without any call to write.
# The temporary folder must be on a disk, not on tmpfs.
# Seen:
#   without a read: lock file unchanged
#   after a read: lock file modified
set -euo pipefail
dir=$(mktemp -d); cd "$dir"
trap 'rm -rf "$dir"' EXIT
python3 -m pip install --quiet --target . lmdb==1.6.2 2>/dev/null
seen=$(python3 - <<'PYTHON'
import os, lmdb

with lmdb.open("store") as env, env.begin(write=True) as txn:
    txn.put(b"key", b"value")
env = lmdb.open("store", readonly=True)

def show(case, work):
    # After a sync, the next write to a mapped page sets the time of its file.
    with open("store/lock.mdb") as lock:
        os.fsync(lock)
        os.utime(lock.name, (0, 0))
        work()
        print(f"{case}: lock file", "modified" if os.stat(lock.name).st_mtime else "unchanged")

show("without a read", lambda: None)
show("after a read", lambda: env.begin().get(b"key"))
PYTHON
)
echo "$seen"
[[ $seen == *'unchanged'*'after a read: lock file modified' ]]
