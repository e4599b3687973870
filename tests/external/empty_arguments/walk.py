"""Runs each command of the catalog with empty arguments, beside a second cluster on the default port.

    walk.py QUORATE

The examples in the help texts are the starting point. Each of their words is emptied in turn, and
each flag gets an empty value. No such line may change the chosen cluster or reach the other one.
Unless its command only reads, it must also be refused.

It needs a network namespace and a folder of its own.
"""

import os
import re
import shlex
import subprocess
import sys
import urllib.request
from dataclasses import dataclass
from pathlib import Path

QUORATE = sys.argv[1]
CHOSEN = "http://127.0.0.1:3379"
OTHER = "http://127.0.0.1:2379"
ENVIRONMENT = {"PATH": os.environ["PATH"], "HOME": os.getcwd(), "ETCDCTL_ENDPOINTS": CHOSEN}
DEADLINE_SECONDS = 120
# A command that reads may also wait for ever. It is ended after this time.
READ_SECONDS = 2

READERS = {"bench range", "client leases", "client locks", "diff", "du", "export", "find", "get",
           "log", "ls", "top", "tree", "watch"}
# The second argument of these commands is a value.
TAKE_VALUE = {"cas", "elect", "put"}
MAY_BE_EMPTY = {"--advertise-client-url", "--from-wal-dir", "--if-value", "--wal-dir"}
# Of the global flags, these choose the cluster.
CHOOSE_CLUSTER = ["--endpoints", "--context"]
# These switches widen a key to a range, or skip a question.
WIDENING = ["--prefix", "--from-key", "--recursive", "--yes"]
REFUSAL = re.compile(r"""empty|""|''|is required|were not provided|cannot be used with""")
# The examples name other machines, and folders of the system.
LOCAL_NAMES = [
    (r"(10(\.\d+){3}|\w+\.example\.com):\d+", "127.0.0.1:9"),
    (r"10(\.\d+){3}|\w+\.example\.com", "127.0.0.1"),
    (r"s3://", "store/"),
    # An installed etcd would make the suite run for an hour.
    (r"--vs etcd", "--vs false"),
    (r" /(var|mnt|usr|etc)/", r" \1/"),
    (r" -- .*", " -- true"),
    (r" [<>|] .*", ""),
]
SET_UP = ["put /app/colour blue", "put /app/config text", "put other 1", "role add readers",
          "user add ann:secret", "quota set /tenants/a/ --keys 9", "lease grant 9000"]
STATE = ["get '' --prefix -w json", "get other --rev 1", "user list", "user get ann", "role list",
         "role get readers", "auth status", "member list", "member prefer", "lease list", "quota list"]


@dataclass
class Command:
    name: str
    examples: list
    valued_flags: list
    switches: list


def quorate(*words, seconds=DEADLINE_SECONDS):
    return subprocess.run([QUORATE, *words], env=ENVIRONMENT, stdin=subprocess.DEVNULL, timeout=seconds,
                          capture_output=True, text=True, errors="replace", check=False)


def succeed(line):
    done = quorate(*shlex.split(line), f"--command-timeout={DEADLINE_SECONDS}s")
    assert done.returncode == 0, f"{line}: {done.stderr}"
    return done.stdout


def start(name, url, peer_url):
    with open(f"{name}.log", "w") as log:
        subprocess.Popen([QUORATE, "serve", f"--name={name}", f"--listen-client-urls={url}",
                          f"--advertise-client-urls={url}", f"--listen-peer-urls={peer_url}"],
                         env=ENVIRONMENT, stderr=log)
    succeed(f"get ready --endpoints {url}")


def state():
    Path("state").write_text("\n".join(STATE))
    return succeed("shell state")


def calls_to_other():
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with opener.open(f"{OTHER}/metrics", timeout=DEADLINE_SECONDS) as response:
        return re.findall(r"^grpc_server_started_total.*", response.read().decode(), re.MULTILINE)


def localized(example):
    for pattern, replacement in LOCAL_NAMES:
        example = re.sub(pattern, replacement, example)
    return shlex.split(example)


def catalog():
    """Returns the commands without subcommands, and the global flags."""
    assert quorate("generate", "docs", "docs").returncode == 0
    page = Path("docs/cli.md").read_text()
    head, *parts = re.split(r"^#+ quorate (.*)$", page, flags=re.MULTILINE)
    sections = dict(zip(parts[::2], parts[1::2]))
    commands = []
    for name, text in sections.items():
        # The server has its own rules, and its own tests.
        if name == "serve" or any(other.startswith(f"{name} ") for other in sections):
            continue
        examples = re.findall(rf"^  quorate {name}( .*)?$", text, re.MULTILINE)
        assert examples, f"{name} has no example"
        flags = " ".join(re.findall(r"^\| (`.*?`) \| ", text, re.MULTILINE))
        commands.append(Command(
            name,
            [localized(example) for example in examples],
            re.findall(r"`(?:-., )?(--[\w-]+) <", flags),
            re.findall(r"`(?:-., )?(--[\w-]+)`", flags),
        ))
    return commands, set(re.findall(r"^\| `(?:-., )?(--[\w-]+)", head, re.MULTILINE))


def variants(command, global_flags):
    """Yields the arguments of the examples, each with one empty word."""
    def is_tried(flag):
        return flag in CHOOSE_CLUSTER or flag not in MAY_BE_EMPTY | global_flags | {"-o", "-w"}

    for words in command.examples:
        for at, word in enumerate(words):
            previous = words[at - 1] if at else ""
            is_value = command.name in TAKE_VALUE and at == 1
            if word.startswith("-") or previous == "--" or is_value or not is_tried(previous):
                continue
            emptied = [*words[:at], "", *words[at + 1:]]
            yield emptied
            for switch in WIDENING:
                if switch in command.switches and switch not in words:
                    yield [switch, *emptied]
    first = command.examples[0]
    for flag in dict.fromkeys(command.valued_flags + CHOOSE_CLUSTER):
        if is_tried(flag) and flag not in first:
            yield [flag, "", *first]


def problem(command, words):
    """Runs one line, and returns what is wrong with its result."""
    only_reads = command.name in READERS
    try:
        done = quorate(*command.name.split(), *words, seconds=READ_SECONDS if only_reads else DEADLINE_SECONDS)
    except subprocess.TimeoutExpired:
        return None if only_reads else "it has not ended"
    # Commands that work on files may ignore these flags.
    names_no_cluster = words[words.index("") - 1] in CHOOSE_CLUSTER
    if only_reads or names_no_cluster or (done.returncode and REFUSAL.search(done.stderr)):
        return None
    return f"exit code {done.returncode}, {done.stderr.strip()!r}"


def main():
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    start("chosen", CHOSEN, "http://127.0.0.1:3380")
    start("other", OTHER, "http://127.0.0.1:2380")
    for line in SET_UP:
        succeed(line)
    commands, global_flags = catalog()
    assert {"del", "role grant-permission", "bench put"} <= {command.name for command in commands}

    problems = []
    lines = 0
    before = state(), calls_to_other()
    for command in commands:
        for words in variants(command, global_flags):
            lines += 1
            if found := problem(command, words):
                problems.append(f"quorate {command.name} {shlex.join(words)}: {found}")
        after = state(), calls_to_other()
        if after[0] != before[0]:
            problems.append(f"{command.name} has changed the cluster")
        if after[1] != before[1]:
            problems.append(f"{command.name} has reached the other cluster")
        before = after
    print(f"{len(commands)} commands, {lines} lines, {len(problems)} problems")
    sys.exit("\n".join(problems) or None)


main()
