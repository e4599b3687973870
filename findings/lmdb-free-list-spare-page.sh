#!/bin/bash
# LMDB 0.9.33 (py-lmdb 1.7.5): a record of the free list can own more overflow pages than its length needs.
# A file checker that computes the number of pages from the length reports damage in a sound file.
# Seen, with pages of 4096 bytes:
#   LMDB 0.9.33: a record of 4072 bytes owns 2 pages and needs 1
set -euo pipefail
dir=$(mktemp -d); cd "$dir"
trap 'rm -rf "$dir"' EXIT
python3 -m pip install --quiet --target . lmdb==1.7.5 2>install.log
python3 - <<'END'
import mmap, shutil, struct, sys
import lmdb

HEADER, BRANCH, LARGE_VALUE = 16, 1, 1
PAGE = mmap.PAGESIZE

def large_records(file, page):
    """Yields the length and the number of overflow pages of each large record below a page."""
    start = page * PAGE
    kind, pointers_end = struct.unpack_from("<HH", file, start + 10)
    for offset in struct.unpack_from(f"<{(pointers_end - HEADER) // 2}H", file, start + HEADER):
        number, flags, key_length = struct.unpack_from("<IHH", file, start + offset)
        if kind & BRANCH:
            yield from large_records(file, number)
        elif flags & LARGE_VALUE:
            (first,) = struct.unpack_from("<Q", file, start + offset + 8 + key_length)
            yield number, struct.unpack_from("<I", file, first * PAGE + 12)[0]

def free_list():
    with open("db/data.mdb", "rb") as data, mmap.mmap(data.fileno(), 0, prot=mmap.PROT_READ) as file:
        newest = max(0, PAGE, key=lambda meta: struct.unpack_from("<Q", file, meta + 144))
        (root,) = struct.unpack_from("<q", file, newest + 80)
        return list(large_records(file, root)) if root >= 0 else []

# In a new file, free many pages at once. Then make a few small commits.
for pages in range(1000, 2100, 2):
    with lmdb.open("db", map_size=1 << 30, sync=False) as env:
        with env.begin(write=True) as txn:
            txn.put(b"large", bytes(pages * PAGE))
        with env.begin(write=True) as txn:
            txn.delete(b"large")
        for commit in range(5):
            with env.begin(write=True) as txn:
                txn.put(b"small", b"%d" % commit)
            for length, owned in free_list():
                needed = -(-(HEADER + length) // PAGE)
                if owned > needed:
                    print("LMDB %d.%d.%d:" % lmdb.version(), f"a record of {length} bytes owns {owned} pages and needs {needed}")
                    sys.exit(0)
    shutil.rmtree("db")
sys.exit("every record of the free list has as many pages as it needs")
END
