"""Uses etcd3gw with its default settings. program_drivers.go explains the input and the output.

The argument is the port of the member.
"""

import sys
import threading

import etcd3gw
from etcd3gw.lease import Lease
from etcd3gw.watch import Watcher

# A renewal that has failed is repeated after this many seconds.
RETRY_INTERVAL = 0.5
OUTPUT = threading.Lock()


def say(*words):
    with OUTPUT:
        print(" ".join(" ".join(map(str, words)).split()), flush=True)


def describe(error):
    return f"{error!r} {getattr(error, 'detail_text', '')}"


class User:
    """A client with its watch and its lease."""

    def __init__(self):
        self.client = etcd3gw.client(host="127.0.0.1", port=int(sys.argv[1]))
        self.watcher = None
        self.closed = threading.Event()

    def open(self, key, revision, lease):
        self.watcher = Watcher(self.client, key, self.show, start_revision=int(revision))
        threading.Thread(target=self.renew, args=[Lease(int(lease), self.client)]).start()

    def put(self, key):
        self.client.put(key, "value")

    def get(self, key):
        if not self.client.get(key):
            raise KeyError(key)

    def close(self):
        self.closed.set()
        if self.watcher:
            self.watcher.stop()
        self.client.session.close()

    def show(self, event):
        if not self.closed.is_set():
            say("event", event["kv"]["version"])

    def renew(self, lease):
        """Renews after a third of the TTL. The library leaves that to its user."""
        pause = 0
        while not self.closed.wait(pause):
            try:
                ttl = lease.refresh()
                if ttl <= 0 and not self.closed.is_set():
                    say("lease-lost the server does not know it")
                    return
                pause = ttl / 3
            except Exception as error:
                say("note a renewal failed:", describe(error))
                pause = RETRY_INTERVAL


def answer(number, method, arguments):
    try:
        method(*arguments)
        say("done", number)
    except Exception as error:
        say("done", number, describe(error))


def main():
    user = User()
    for line in sys.stdin:
        number, verb, *arguments = line.split()
        threading.Thread(target=answer, args=[number, getattr(user, verb), arguments]).start()
        if verb == "close":
            user = User()


main()
