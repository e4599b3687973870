#!/usr/bin/env python3
"""Shows how a start, a catch-up and a backup grow with the data, as a Markdown table. It stops at
the first size of which the current directory cannot hold five copies."""

import shutil

import lab

VALUE_BYTES = 3900


def measure(quorate, server, gigabytes):
    with lab.cluster(quorate, server, ".", 3) as [first, second, late]:
        late.kill()
        lab.wait_until("two members serve", first.serves)
        keys = int(gigabytes * 1e9 / VALUE_BYTES)
        first.bench(f"load --no-prefix --key-size 48 --val-size {VALUE_BYTES} --clients 200 --total {keys}")
        catch_up = lab.seconds(late.start)
        backup = lab.seconds(lambda: first.ctl("snapshot", "save", first.data.with_name("backup")))
        second.kill()
        lab.wait_until("two members serve", first.serves)
        return [lab.seconds(second.start), catch_up, backup, first.heap_bytes() / 1e6]


def main():
    parser = lab.parser(__doc__)
    parser.add_argument("--etcd", help="measure this program instead")
    parser.add_argument("--gigabytes", type=float, nargs="+", default=[1, 2, 4, 8, 16])
    args = parser.parse_args()
    server = [args.etcd] if args.etcd else [args.quorate, "serve", *lab.UNCOMPRESSED]
    print("| GB | start after a kill in s | catch-up in s | backup in s | heap in MB |")
    print("|--:|--:|--:|--:|--:|")
    for gigabytes in args.gigabytes:
        if shutil.disk_usage(".").free < 5e9 * gigabytes:
            print(f"\nThe disk is too small for {gigabytes:g} GB.")
            break
        figures = " | ".join(f"{figure:.1f}" for figure in measure(args.quorate, server, gigabytes))
        print(f"| {gigabytes:g} | {figures} |", flush=True)


if __name__ == "__main__":
    main()
