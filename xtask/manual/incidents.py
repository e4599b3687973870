#!/usr/bin/env python3
"""Stages the incidents of docs/incidents.md on a new cluster, to practise on or to take a picture of.

usage: incidents.py ENDPOINT... [--seconds N]

It enables authentication, with the password "password" for root, and prints "staged" when all incidents
are under way. Use a cluster of `quorate dev`. It needs `quorate` in PATH.
"""

import argparse
import base64
import http.client
import itertools
import json
import random
import socket
import subprocess
import threading
import time

USERS = ["shop", "mailer", "dashboard", "collector", "nightly", "worker", "deploy", "report", "legacy", "search"]


def encoded(text):
    return base64.b64encode(text.encode()).decode()


def with_prefix(prefix):
    return {"key": encoded(prefix), "range_end": encoded(prefix[:-1] + "0")}


class Client:
    """A connection to the JSON gateway."""

    def __init__(self, user, token=None):
        self.connection = http.client.HTTPConnection(next(endpoints))
        self.token = token or ""
        self.token = token or self.call("auth/authenticate", name=user, password="password")["token"]

    def call(self, path, **request):
        self.connection.request("POST", f"/v3/{path}", json.dumps(request), {"Authorization": self.token})
        return json.load(self.connection.getresponse())

    def put(self, key, value):
        self.call("kv/put", key=encoded(key), value=encoded(value))


def repeat(per_second, work):
    def run():
        while True:
            work()
            time.sleep(1 / per_second)

    threading.Thread(target=run, daemon=True).start()


def command(user, *words, **options):
    flags = [f"--endpoints={next(endpoints)}", f"--user={user}:password"]
    return subprocess.Popen(["quorate", *flags, *words], stdout=subprocess.DEVNULL, **options)


def add_users():
    lines = ["role add all", "role grant-permission all readwrite / --prefix"]
    for user in ["root", *USERS]:
        lines.append(f"user add {user}:password")
        if user != "search":
            lines.append(f"user grant-role {user} {'root' if user == 'root' else 'all'}")
    shell = command("root", "shell", stdin=subprocess.PIPE, text=True)
    shell.communicate("\n".join([*lines, "auth enable"]))
    assert shell.returncode == 0, "the cluster must be new"


def stage():
    """Returns the processes and connections that must stay."""
    deploy = Client("deploy")
    for number in range(1500):
        deploy.put(f"/catalog/items/{number}", "x" * 20_000)
    for number in range(300):
        host = "old-db.internal" if number == 217 else "db.internal"
        deploy.put(f"/config/services/{number}", json.dumps({"replicas": 3, "database": host}))
        deploy.put("/config/flags/checkout", str(number) * 100_000)
    deploy.put("/jobs/cleanup/schedule", "hourly")

    mailer = Client("mailer")
    for _ in range(2000):
        mailer.call("lease/grant", TTL=86_400)

    token = Client("legacy").token
    leaked = [Client("legacy", token) for _ in range(200)]
    for client in leaked:
        client.call("kv/range", key=encoded("/config/services/1"))

    dashboard = Client("dashboard")
    dashboard.connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
    watch = json.dumps({"create_request": with_prefix("/metrics/")})
    dashboard.connection.request("POST", "/v3/watch", watch, {"Authorization": dashboard.token})
    collector = Client("collector")
    for number in range(400):
        collector.put(f"/metrics/nodes/{number % 20}", "m" * 50_000)
    repeat(5, lambda: collector.put(f"/metrics/nodes/{random.randrange(20)}", "m" * 500))

    processes = [command("nightly", "lock", "/locks/billing")]
    time.sleep(1)
    processes += [command("worker", "lock", name) for name in ["/locks/billing", "/locks/billing", "/jobs/cleanup"]]
    processes += [command("worker", "watch", "--prefix", prefix) for prefix in ["/shop/", "/config/"]]

    shop, report, search = Client("shop"), Client("report"), Client("search")
    repeat(200, lambda: shop.put(f"/shop/carts/{random.choice([8841, 8841, random.randrange(9000)])}", "c" * 300))
    repeat(0.5, lambda: report.call("kv/range", **with_prefix("/catalog/")))
    repeat(40, lambda: search.call("kv/range", key=encoded("/catalog/items/1")))
    return processes, [*leaked, dashboard]


if __name__ == "__main__":
    parser = argparse.ArgumentParser()
    parser.add_argument("endpoints", nargs="+", help="such as 127.0.0.1:2379")
    parser.add_argument("--seconds", type=int, default=1800)
    arguments = parser.parse_args()
    endpoints = itertools.cycle(arguments.endpoints)
    add_users()
    processes, _connections = stage()
    try:
        print("staged", flush=True)
        time.sleep(arguments.seconds)
    finally:
        for process in processes:
            process.terminate()
