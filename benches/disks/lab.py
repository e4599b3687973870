"""What the scripts of this folder share: members on loopback, and the load generator."""

import argparse
import contextlib
import json
import os
import socket
import subprocess
import tempfile
import time
import urllib.request
from pathlib import Path

# The longest wait for a member or a command, in seconds.
TIMEOUT = 3600
# `bench load` repeats one value. Compression would make a store of them unrealistically small.
UNCOMPRESSED = ["--compression=false"]


def parser(description):
    result = argparse.ArgumentParser(description=description)
    result.add_argument("quorate", type=os.path.abspath, help="a release build")
    return result


def run(*command):
    """Runs a command that must succeed, and returns its output."""
    done = subprocess.run([str(word) for word in command], capture_output=True, text=True)
    if done.returncode:
        raise SystemExit(f"{done.args} failed: {done.stderr}")
    return done.stdout


def seconds(work):
    began = time.monotonic()
    work()
    return time.monotonic() - began


def wait_until(what, condition):
    deadline = time.monotonic() + TIMEOUT
    while not condition():
        if time.monotonic() > deadline:
            raise SystemExit(f"waited in vain until {what}")
        time.sleep(0.02)


@contextlib.contextmanager
def scratch(parent="."):
    with tempfile.TemporaryDirectory(dir=parent) as folder:
        yield Path(folder).resolve()


class Member:
    """A process of Quorate or etcd. The program `quorate` is its client."""

    def __init__(self, quorate, command, data, url):
        self.quorate, self.command, self.data, self.url = quorate, command, data, url
        self.process = None
        # The log is not on the measured disk.
        self.log = tempfile.TemporaryFile()

    def launch(self):
        self.process = subprocess.Popen(self.command, stderr=self.log)

    def start(self):
        self.launch()
        wait_until("a member serves", self.serves)

    def kill(self):
        if self.process:
            self.process.kill()
            self.process.wait()

    def serves(self):
        if self.process.poll() is not None:
            self.log.seek(0)
            raise SystemExit(f"a member has ended: {self.log.read()[-2000:].decode()}")
        try:
            return self.revision() > 0
        except OSError:
            return False

    def revision(self):
        """Returns the revision of a linearizable read."""
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with opener.open(f"{self.url}/v3/kv/range", b'{"key": "AA=="}', 30) as answer:
            return int(json.load(answer)["header"]["revision"])

    def ctl(self, *words):
        return run(self.quorate, "--endpoints", self.url, f"--command-timeout={TIMEOUT}s", *words)

    def bench(self, load):
        """Runs `quorate bench` with these arguments, and returns its report."""
        common = ["--endpoints", self.url, "--timeout=60s", "-o", "json"]
        return json.loads(run(self.quorate, "bench", *load.split(), *common))

    def heap_bytes(self):
        status = Path(f"/proc/{self.process.pid}/status").read_text()
        return int(status.split("RssAnon:")[1].split()[0]) * 1024

    def file_bytes(self):
        total = 0
        for path in self.data.rglob("*"):
            # The member removes old files of its log at any time.
            with contextlib.suppress(FileNotFoundError):
                total += path.stat().st_blocks * 512
        return total


def free_urls(count):
    with contextlib.ExitStack() as stack:
        bound = [stack.enter_context(socket.create_server(("127.0.0.1", 0))) for _ in range(count)]
        return [f"http://127.0.0.1:{each.getsockname()[1]}" for each in bound]


@contextlib.contextmanager
def cluster(quorate, server, parent, size=1):
    """Runs members with the command `server`, and removes their data below `parent` afterwards."""
    urls = free_urls(2 * size)
    peers = ",".join(f"m{n}={url}" for n, url in enumerate(urls[:size]))
    with scratch(parent) as folder, contextlib.ExitStack() as stack:
        members = []
        for n, (peer, client) in enumerate(zip(urls, urls[size:])):
            data = folder / f"m{n}"
            flags = [
                f"--name=m{n}", f"--data-dir={data}", f"--initial-cluster={peers}",
                f"--listen-peer-urls={peer}", f"--initial-advertise-peer-urls={peer}",
                f"--listen-client-urls={client}", f"--advertise-client-urls={client}",
                f"--quota-backend-bytes={64 << 30}",
            ]
            member = Member(quorate, server + flags, data, client)
            member.peer_port = peer.rsplit(":", 1)[1]
            stack.callback(member.kill)
            member.launch()
            members.append(member)
        wait_until("the members serve", lambda: all(member.serves() for member in members))
        yield members
