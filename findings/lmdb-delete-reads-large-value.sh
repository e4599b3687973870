#!/bin/bash
# LMDB through py-lmdb 1.6.2: to free a value that has its own page, a delete first reads that page.
# Even dropping the whole tree does so, although the leaf already has the page's number and the value's length.
# So with a cold cache, deleting 2,000 such values takes about 2,000 reads of the disk.
# The temporary folder must be on a disk, not on tmpfs.
# Seen:
#   delete_each, values of 100 bytes: 43 reads
#   delete_each, values of 3200 bytes: 1997 reads
#   drop, values of 100 bytes: 0 reads
#   drop, values of 3200 bytes: 1997 reads
set -euo pipefail
dir=$(mktemp -d); cd "$dir"
trap 'rm -rf "$dir"' EXIT
python3 -m pip install --quiet --target . lmdb==1.6.2 2>/dev/null
python3 - <<'PYTHON'
import os, resource, lmdb

KEYS = [number.to_bytes(8, "big") for number in range(2000)]

def delete_each(txn, tree):
    for key in KEYS:
        txn.delete(key, db=tree)

def drop(txn, tree):
    txn.drop(tree)

def disk_reads(value_bytes, removal):
    folder = f"{removal.__name__}-{value_bytes}"
    options = dict(map_size=1 << 26, max_dbs=1, readahead=False)
    with lmdb.open(folder, **options) as env, env.begin(write=True) as txn:
        tree = env.open_db(b"tree", txn=txn)
        for key in KEYS:
            txn.put(key, bytes(value_bytes), db=tree, append=True)
    with open(f"{folder}/data.mdb") as file:
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
    with lmdb.open(folder, **options) as env, env.begin(write=True) as txn:
        tree = env.open_db(b"tree", txn=txn)
        before = resource.getrusage(resource.RUSAGE_SELF).ru_majflt
        removal(txn, tree)
        reads = resource.getrusage(resource.RUSAGE_SELF).ru_majflt - before
    print(f"{removal.__name__}, values of {value_bytes} bytes: {reads} reads")
    return reads

for removal in [delete_each, drop]:
    assert disk_reads(100, removal) < 100
    assert disk_reads(3200, removal) > 1900
PYTHON
