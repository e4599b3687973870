"""What the scripts of this folder share: members on loopback, and the load generator."""

import argparse
import base64
import contextlib
import json
import os
import socket
import ssl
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


def encoded(text):
    return base64.b64encode(text.encode()).decode()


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


class Certificates:
    """The files for mutual TLS on 127.0.0.1."""

    def __init__(self, quorate, folder):
        run(quorate, "cert", "init", "127.0.0.1", "--dir", folder)
        self.authority = folder / "ca.pem"
        self.client_certificate, self.client_key = folder / "client-root.pem", folder / "client-root.key"
        self.client_flags = [
            f"--cacert={self.authority}", f"--cert={self.client_certificate}", f"--key={self.client_key}"]
        self.server_flags = [
            f"--trusted-ca-file={self.authority}", f"--cert-file={folder}/member-127.0.0.1.pem",
            f"--key-file={folder}/member-127.0.0.1.key", "--client-cert-auth"]

    def context(self):
        context = ssl.create_default_context(cafile=self.authority)
        context.load_cert_chain(self.client_certificate, self.client_key)
        return context


class Member:
    """A process of Quorate or etcd. The program `quorate` is its client."""

    def __init__(self, quorate, command, data, url, tls=None):
        self.quorate, self.command, self.data, self.url = quorate, command, data, url
        handlers = [urllib.request.HTTPSHandler(context=tls.context())] if tls else []
        self.opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), *handlers)
        self.process = None
        # The log is not on the measured disk.
        self.log = tempfile.TemporaryFile()

    def launch(self):
        # Later clusters may begin in the same folder, so their markers are not kept.
        self.state = tempfile.TemporaryDirectory()
        variables = os.environ | {"XDG_STATE_HOME": self.state.name}
        self.process = subprocess.Popen(self.command, stderr=self.log, env=variables)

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
        return int(self.call("kv/range", {"key": encoded("\0")})["header"]["revision"])

    def call(self, method, request, timeout=30):
        """Sends a request through the JSON gateway, and returns the response."""
        body = json.dumps(request).encode()
        with self.opener.open(f"{self.url}/v3/{method}", body, timeout) as response:
            return json.load(response)

    def ctl(self, *words):
        return run(self.quorate, "--endpoints", self.url, f"--command-timeout={TIMEOUT}s", *words)

    def bench(self, load):
        """Runs `quorate bench` with these arguments, and returns its report."""
        common = ["--endpoints", self.url, "--timeout=60s", "-o", "json"]
        return json.loads(run(self.quorate, "bench", *load.split(), *common))

    def memory_bytes(self, name):
        """Returns a figure of /proc/PID/status."""
        status = Path(f"/proc/{self.process.pid}/status").read_text()
        return int(status.split(f"{name}:")[1].split()[0]) * 1024

    def heap_bytes(self):
        return self.memory_bytes("RssAnon")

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


def member_flags(name, data, peer, client, peers):
    """Returns the flags of a member with these URLs. `peers` is the value of --initial-cluster."""
    return [
        f"--name={name}", f"--data-dir={data}", f"--initial-cluster={peers}",
        f"--listen-peer-urls={peer}", f"--initial-advertise-peer-urls={peer}",
        f"--listen-client-urls={client}", f"--advertise-client-urls={client}",
        f"--quota-backend-bytes={128 << 30}",
    ]


@contextlib.contextmanager
def cluster(quorate, server, parent, size=1, tls=None):
    """Runs members with the command `server`, and removes their data below `parent` afterwards.
    With `tls`, their clients need those certificates."""
    urls = free_urls(2 * size)
    peers = ",".join(f"m{n}={url}" for n, url in enumerate(urls[:size]))
    with scratch(parent) as folder, contextlib.ExitStack() as stack:
        members = []
        for n, (peer, client) in enumerate(zip(urls, urls[size:])):
            data = folder / f"m{n}"
            client = client.replace("http:", "https:") if tls else client
            flags = member_flags(f"m{n}", data, peer, client, peers) + (tls.server_flags if tls else [])
            member = Member(quorate, server + flags, data, client, tls)
            member.peer_url = peer
            stack.callback(member.kill)
            member.launch()
            members.append(member)
        wait_until("the members serve", lambda: all(member.serves() for member in members))
        yield members


def control_group(stack, controller):
    """Creates a control group until `stack` ends. Returns its folder, whether it has version 1, and
    the words that run a command in it."""
    root = Path("/sys/fs/cgroup")
    is_v1 = (root / controller).exists()
    group = Path(tempfile.mkdtemp(prefix="quorate-bench-", dir=root / controller if is_v1 else root))
    stack.callback(group.rmdir)
    return group, is_v1, ["sh", "-c", 'echo $$ >"$0" && exec "$@"', str(group / "cgroup.procs")]


def empty_cache(folder):
    """Removes the files below `folder` from the system's cache, as a reboot would."""
    for path in filter(Path.is_file, folder.rglob("*")):
        with path.open() as file:
            os.fsync(file)
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
