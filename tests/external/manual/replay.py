"""Types the `console` blocks of a page into terminals, and compares the output: replay.py BINARY PAGE.

It needs its own namespaces for the network and for processes. These rules apply to a page:

- `$ ` begins a command. It must succeed, unless its output begins with `Error`.
- `…` in the output stands for any text. The widths of spaces, and the values in VARYING, may differ.
- A command with the comment `# keeps running` goes to a separate terminal, after Ctrl-C has ended
  the one before. Only the beginning of its output is compared.
- A last line `^C` interrupts the command when the lines before it have appeared.
- LEADER_PID stands for the process id of the leader of `quorate dev`.
"""

import os
import pty
import re
import select
import signal
import subprocess
import sys
import time
from pathlib import Path

DEADLINE_SECONDS = 90
PROMPT = re.compile(r"<exit (\d+)>")
# Lines that are erased again, such as progress bars; colours; carriage returns.
INVISIBLE = re.compile(r"(?m)^.*\x1b\[2K|\x1b\[[0-9;?]*[a-zA-Z]|\r")
# Ids of leases and processes, and the times of revisions.
VARYING = re.compile(r"\b[0-9a-f]{16}\b|(?<=pid )\d+|([\d-]{10} )?\d\d:\d\d:\d\d\.\d{3}")


class Terminal:
    def __init__(self, binary):
        environment = {
            "PATH": f"{binary.parent}:{os.environ['PATH']}",
            "HOME": os.getcwd(),
            "TMPDIR": os.getcwd(),
            "TERM": "xterm",
            "PS1": "<exit $?>",
            # Commands then wait for a server that is starting, as a reader does.
            "ETCDCTL_COMMAND_TIMEOUT": "60s",
            "ETCDCTL_DIAL_TIMEOUT": "60s",
        }
        pid, self.descriptor = pty.fork()
        if pid == 0:
            # A test that runs in the background inherits an ignored SIGINT.
            signal.signal(signal.SIGINT, signal.SIG_DFL)
            subprocess.run(["stty", "-echo", "cols", "100", "rows", "50"], check=True)
            os.execvpe("bash", ["bash", "--norc", "--noediting"], environment)
        self.command = None
        self.received = b""
        self.finish()

    def text(self):
        return INVISIBLE.sub("", self.received.decode(errors="replace"))

    def type(self, command):
        self.command = command
        self.received = b""
        os.write(self.descriptor, f"{command}\n".encode())

    def interrupt(self):
        os.write(self.descriptor, b"\x03")

    def fail(self, expected):
        sys.exit(f"$ {self.command}\n--- expected\n{expected}\n--- printed\n{self.text()}")

    def read_until(self, condition, expected):
        deadline = time.monotonic() + DEADLINE_SECONDS
        while not condition(self.text()):
            left = deadline - time.monotonic()
            has_ended = PROMPT.search(self.text())
            if has_ended or left <= 0 or not select.select([self.descriptor], [], [], left)[0]:
                self.fail(expected)
            self.received += os.read(self.descriptor, 65536)

    def wait_for(self, shown):
        self.read_until(lambda text: matches(shown.strip() + "…", text), shown)

    def finish(self):
        """Waits for the prompt. Returns the output and the exit code."""
        self.read_until(PROMPT.search, "the end of the command")
        output, code, _ = PROMPT.split(self.text())
        return output, int(code)


def matches(shown, printed):
    def normal(text):
        return re.sub(r" *\n", "\n", re.sub(r"[ \t]+", " ", VARYING.sub("*", text))).strip()

    pattern = ".*".join(map(re.escape, normal(shown).split("…")))
    return re.fullmatch(pattern, normal(printed), re.DOTALL)


def steps(page):
    """Yields each command with the output that the page shows for it."""
    for block in re.findall(r"^```console\n(.*?)^```", page, re.DOTALL | re.MULTILINE):
        before, *parts = re.split(r"^\$ ", block, flags=re.MULTILINE)
        assert not before, f"output without a command: {before}"
        yield from (part.split("\n", 1) for part in parts)


def leader_pid(server, client):
    client.type("quorate status")
    name = re.search(r"^(m\d) .* leader ", client.finish()[0], re.MULTILINE)[1]
    return re.search(rf"{name} .* pid (\d+)", server.text())[1]


def replay(server, client, command, shown):
    if "LEADER_PID" in command:
        command = command.replace("LEADER_PID", leader_pid(server, client))
    if command.endswith("# keeps running"):
        if server.command:
            server.interrupt()
            server.finish()
        server.type(command)
        server.wait_for(shown)
    elif shown.endswith("^C\n"):
        client.type(command)
        client.wait_for(shown.removesuffix("^C\n"))
        client.interrupt()
        client.finish()
    else:
        client.type(command)
        printed, code = client.finish()
        if not matches(shown, printed) or (code != 0) != shown.startswith("Error"):
            client.fail(shown)


def main():
    binary, page = map(Path, sys.argv[1:])
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    server, client = Terminal(binary), Terminal(binary)
    for command, shown in steps(page.read_text(encoding="utf-8")):
        replay(server, client, command, shown)
    assert client.command, "the page has no commands"


main()
