#!/usr/bin/env python3
"""Compares Quorate and etcd on a disk with 3,000 operations and 125 MB a second, and prints a
Markdown table. It needs root, a loop device, `ss`, and 16 GB below the current directory."""

import contextlib
import math
import os
import re
import time
from pathlib import Path

import lab

OPERATIONS, BYTES = 3000, 125_000_000
SIZES = "--key-size 48 --val-size 600 --no-prefix"
QUEUE_RATE, QUEUE_BACKLOG = 200, 1000
# Quorate flushes a change within this time. etcd needs 0.1 s.
FLUSH_SECONDS = 32


class Disk:
    """An ext4 file system on a loop device, and a control group that throttles it."""

    def __init__(self, stack):
        folder = stack.enter_context(lab.scratch())
        self.flush_seconds = 0
        self.path = folder / "disk"
        self.path.mkdir()
        lab.run("truncate", "-s", "16G", folder / "image")
        self.device = lab.run("losetup", "--find", "--show", folder / "image").strip()
        stack.callback(lab.run, "losetup", "--detach", self.device)
        lab.run("mkfs.ext4", "-q", "-E", "lazy_itable_init=0,lazy_journal_init=0", self.device)
        lab.run("mount", self.device, self.path)
        stack.callback(lab.run, "umount", self.path)
        self.number = lab.run("mountpoint", "-d", self.path).strip()

        group, is_v1, self.throttled = lab.control_group(stack, "blkio")
        for way in ["read", "write"]:
            for unit, limit in [("iops", OPERATIONS), ("bps", BYTES)]:
                if is_v1:
                    (group / f"blkio.throttle.{way}_{unit}_device").write_text(f"{self.number} {limit}")
                else:
                    (group / "io.max").write_text(f"{self.number} {way[0]}{unit}={limit}")

    def counter(self, column):
        return int(Path(f"/sys/dev/block/{self.number}/stat").read_text().split()[column])

    def reads(self):
        return self.counter(0)

    def written_bytes(self):
        """Returns the total, including what the server and the system still had to write."""
        time.sleep(self.flush_seconds)
        total = None
        for _ in range(10):
            time.sleep(3)
            lab.run("sync", "-f", self.path)
            before, total = total, self.counter(6) * 512
            if total == before:
                break
        return total


def bytes_per_write(disk, member, *loads, pause_seconds=0):
    written, revision = disk.written_bytes(), member.revision()
    for load in loads:
        member.bench(load)
        time.sleep(pause_seconds)
    return (disk.written_bytes() - written) / (member.revision() - revision)


def run_queue(member, items):
    """Appends items. Once there is a backlog, a consumer reads and deletes the oldest one each time."""
    everything = {"key": lab.encoded("queue/"), "range_end": lab.encoded("queue0")}
    began = time.monotonic()
    for number in range(items):
        time.sleep(max(0, began + number / QUEUE_RATE - time.monotonic()))
        item = {"key": lab.encoded(f"queue/{number:012}"), "value": lab.encoded(os.urandom(300).hex())}
        member.call("kv/put", item)
        if number >= QUEUE_BACKLOG:
            [oldest] = member.call("kv/range", {**everything, "limit": 1})["kvs"]
            member.call("kv/deleterange", {"key": oldest["key"]})


def measure(args, disk, server, uncompressed):
    """Yields the title and the figure of each row."""
    duration = f"--duration {60 * args.scale}s"
    kubernetes = f"kubernetes --keep --clients 200 --pods {int(15_000 * args.scale)} {duration}"

    with lab.cluster(args.quorate, disk.throttled + server, disk.path) as [member]:
        before = disk.written_bytes()
        time.sleep(10 * args.scale)
        yield "idle: bytes written", disk.written_bytes() - before
        yield "Kubernetes at full speed: bytes per write", bytes_per_write(disk, member, kubernetes)

    plain = disk.throttled + server + uncompressed
    with lab.cluster(args.quorate, plain, disk.path) as [member]:
        written, items = disk.written_bytes(), int(QUEUE_RATE * 60 * args.scale)
        run_queue(member, items)
        yield f"a queue of {QUEUE_RATE} items a second: bytes per item", (disk.written_bytes() - written) / items

    with lab.cluster(args.quorate, plain, disk.path) as [member]:
        for keys, rate in [(2000, 10), (int(300_000 * args.scale), 500)]:
            member.bench(f"load {SIZES} --clients 500 --total {keys}")
            updates = f"put {SIZES} --clients 200 --key-space-size {keys}"
            figure = bytes_per_write(disk, member, f"{updates} {duration} --rate {rate}")
            yield f"{rate} updates a second among {keys:,} keys: bytes per update", figure
        bursts = [f"{updates} --total 100 --seed {n + 1}" for n in range(math.ceil(20 * args.scale))]
        figure = bytes_per_write(disk, member, *bursts, pause_seconds=3)
        yield "100 of these updates at once, every 3 s: bytes per update", figure
        figure = bytes_per_write(disk, member, f"{updates} {duration} --rate 500 --compact-interval 1s")
        yield "500 of these updates a second, and a compaction each second: bytes per update", figure
        report = member.bench(f"{updates} {duration} --compact-interval {15 * args.scale}s")
        yield "updates with compactions: per second", report["requests_per_second"]
        yield "updates with compactions: p99 in ms", report["latency_us"]["p99"] / 1000
        yield "updates with compactions: slowest in ms", report["latency_us"]["max"] / 1000

    with lab.cluster(args.quorate, plain, disk.path) as [member]:
        keys = int(1_000_000 * args.scale)
        member.bench(f"load {SIZES} --clients 500 --total {keys}")
        member.kill()
        lab.empty_cache(disk.path)
        before, began = disk.reads(), time.monotonic()
        member.start()
        yield f"reboot with {keys:,} keys: ms to start", 1000 * (time.monotonic() - began)
        member.bench(f"range {0:048} {keys // 16:048} --paginate --total 1")
        yield "the same and a list of a sixteenth: ms", 1000 * (time.monotonic() - began)
        yield "the same and a list of a sixteenth: reads", disk.reads() - before

    with lab.cluster(args.quorate, server, disk.path, 3) as members:
        members[0].bench(f"{kubernetes} --target-leader" + "".join(
            f" --endpoints {member.url}" for member in members[1:]))
        ports = " or ".join(f"sport = :{member.peer_url.rsplit(':', 1)[1]}" for member in members)
        counts = re.findall(r"bytes_(?:acked|received):(\d+)", lab.run("ss", "-tin", ports))
        figure = sum(map(int, counts)) / members[0].revision()
        yield "Kubernetes: bytes between three members per write", figure


def main():
    parser = lab.parser(__doc__)
    parser.add_argument("etcd")
    parser.add_argument("--scale", type=float, default=1, help="factor for all sizes and times")
    args = parser.parse_args()
    with contextlib.ExitStack() as stack:
        disk = Disk(stack)
        of_etcd = dict(measure(args, disk, [args.etcd], []))
        disk.flush_seconds = FLUSH_SECONDS
        print("| load | etcd | Quorate | ratio |\n|---|--:|--:|--:|")
        for title, own in measure(args, disk, [args.quorate, "serve"], lab.UNCOMPRESSED):
            ratio = f"{own / of_etcd[title]:.2f}" if of_etcd[title] else ""
            print(f"| {title} | {of_etcd[title]:,.0f} | {own:,.0f} | {ratio} |", flush=True)


if __name__ == "__main__":
    main()
