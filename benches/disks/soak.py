#!/usr/bin/env python3
"""Runs Kubernetes' load on three members for two hours, with compactions, a continuous backup and
killed members. It prints a line of CSV for each round, and plots memory, files and p99.
A failed request or a damaged backup ends it with an error."""

import subprocess
import time
from pathlib import Path

import lab

COLUMNS = ["heap in MB", "files in MB", "p99 in ms"]


def plot(rows):
    """Returns an SVG image with a panel for each column. Each row begins with its minute."""
    parts = ['<svg xmlns="http://www.w3.org/2000/svg" width="700" height="480" font-size="13" '
             'font-family="sans-serif"><rect width="700" height="480" fill="white"/>']
    minutes = rows[-1][0]
    for column, title in enumerate(COLUMNS, 1):
        top, base = max(row[column] for row in rows), 150 * column
        points = " ".join(
            f"{60 + 620 * row[0] / minutes:.0f},{base - 110 * row[column] / top:.0f}" for row in rows)
        parts += [
            f'<text x="60" y="{base - 120}">{title}</text>',
            f'<text x="54" y="{base - 105}" text-anchor="end">{top:.0f}</text>',
            f'<text x="54" y="{base}" text-anchor="end">0</text>',
            f'<path d="M60 {base - 110}v110h620" fill="none" stroke="gray"/>',
            f'<polyline points="{points}" fill="none" stroke="steelblue" stroke-width="2"/>',
        ]
    parts.append(f'<text x="680" y="470" text-anchor="end">{minutes:.0f} minutes</text></svg>\n')
    return "\n".join(parts)


def soak(args, members):
    # The first member is never restarted, so that a leak shows in it.
    observed, *others = members
    load = (f"kubernetes --pods {args.pods} --clients 100 --rate {args.rate} --duration {args.seconds}s "
            f"--compact-interval {args.seconds / 2}s --compact-index-delta {10 * args.rate}")
    rows, began = [], time.monotonic()
    print("minute", *COLUMNS, sep=",")
    for number in range(1, args.rounds + 1):
        p99 = observed.bench(f"{load} --seed {number}")["latency_us"]["p99"] / 1000
        minute = (time.monotonic() - began) / 60
        rows.append([minute, observed.heap_bytes() / 1e6, observed.file_bytes() / 1e6, p99])
        print(*(f"{figure:.1f}" for figure in rows[-1]), sep=",", flush=True)
        args.plot.write_text(plot(rows))
        if number % 5 == 0:
            restarted = others[number % 2]
            restarted.kill()
            restarted.start()


def main():
    parser = lab.parser(__doc__)
    parser.add_argument("plot", type=Path, help="the SVG file to write")
    parser.add_argument("--rounds", type=int, default=60)
    parser.add_argument("--seconds", type=int, default=120, help="length of a round")
    parser.add_argument("--pods", type=int, default=15_000)
    parser.add_argument("--rate", type=int, default=1000, help="requests per second")
    args = parser.parse_args()
    server = [args.quorate, "serve"]
    with lab.scratch() as store, lab.cluster(args.quorate, server, ".", 3) as members:
        command = [args.quorate, "--endpoints", members[0].url, "backup", "run", store]
        with subprocess.Popen(command, stdout=subprocess.DEVNULL) as backup:
            try:
                soak(args, members)
            finally:
                backup.terminate()
        if backup.returncode:
            raise SystemExit("the backup has failed")
        lab.run(args.quorate, "backup", "verify", store)


if __name__ == "__main__":
    main()
