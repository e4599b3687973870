#!/bin/bash
# LMDB 0.9.33 (py-lmdb 1.7.5): the dirty pages of the largest write transaction stay allocated until the
# environment is closed, even if all rows are deleted. Values of several pages do not have this effect.
# Seen, as growth of the anonymous memory after 100 MB were written, committed and deleted:
#   values of 100000 bytes: 0 MB while open, 0 MB when closed
#   values of 1000 bytes: 104 MB while open, 0 MB when closed
set -euo pipefail
dir=$(mktemp -d); cd "$dir"
trap 'rm -rf "$dir"' EXIT
python3 -m pip install --quiet --target . lmdb==1.7.5 2>install.log
python3 - <<'END'
import ctypes
import lmdb

def anonymous_mb():
    ctypes.CDLL(None).malloc_trim(0)
    with open("/proc/self/status") as status:
        return next(int(line.split()[1]) for line in status if line.startswith("RssAnon")) * 1024 // 10**6

for size, stays in (100_000, False), (1000, True):
    before = anonymous_mb()
    with lmdb.open(f"db-{size}", map_size=1 << 30, sync=False) as env:
        with env.begin(write=True) as txn:
            for number in range(10**8 // size):
                txn.put(b"%06d" % number, bytes(size), append=True)
        with env.begin(write=True) as txn:
            txn.drop(env.open_db(), delete=False)
        while_open = anonymous_mb() - before
    closed = anonymous_mb() - before
    print(f"values of {size} bytes: {while_open} MB while open, {closed} MB when closed")
    assert (while_open > 90 if stays else while_open < 10) and closed < 10
END
