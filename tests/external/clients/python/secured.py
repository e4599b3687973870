"""Tests a user with a password over mutual TLS, through the Python client etcd3.

Arguments: the server's address, the files of its CA and of the client's certificate and key, user name, password.
The user may read and write keys with the prefixes app/ and /locks/app/. The library stores its locks below the second one.
Lease 4711 has another key.

The program sends requests to the test by printing a line, and waits for a line in response. RESTART kills and restarts the
server, DROP invalidates all tokens of the user, LOGINS returns the number of logins so far.
"""

import queue
import sys
import time

import etcd3
from etcd3 import etcdrpc

from harness import ask, equal, refused, run_parts

ADDRESS, CA, CERT, KEY, USER, PASSWORD = sys.argv[1:]
HOST, PORT = ADDRESS.rsplit(":", 1)
DENIED = "etcdserver: permission denied"


def connect(password):
    return etcd3.client(host=HOST, port=int(PORT), ca_cert=CA, cert_cert=CERT, cert_key=KEY, user=USER, password=password, timeout=20)


def passwords(_client):
    refused("a wrong password", lambda: connect("guess"), "etcdserver: authentication failed, invalid user ID or password")


def keys(client):
    t = client.transactions
    client.put("app/a", "1")
    equal("value", client.get("app/a")[0], b"1")
    equal("keys below app/", len(list(client.get_prefix("app/"))), 1)
    done, _ = client.transaction(compare=[t.version("app/a") > 0], success=[t.put("app/b", "2")], failure=[])
    equal("transaction", done, True)
    equal("deleted", client.delete("app/b"), True)
    refused("a write outside app/", lambda: client.put("other/a", "1"), DENIED)
    refused("a read outside app/", lambda: client.get("other/a"), DENIED)
    refused("a read of all keys", lambda: list(client.get_all()), DENIED)
    refused("a delete outside app/", lambda: client.delete_prefix("other/"), DENIED)
    refused("a transaction that reads outside app/",
            lambda: client.transaction(compare=[], success=[t.put("app/a", "1")], failure=[t.get("other/a")]), DENIED)
    refused("a compaction", lambda: client.compact(1), DENIED)


def leases(client):
    lease = client.lease(60)
    client.put("app/leased", "", lease=lease)
    equal("renewed", lease.refresh()[0].TTL, 60)
    equal("attached", lease.keys, [b"app/leased"])
    lease.revoke()
    equal("key of the revoked lease", client.get("app/leased")[0], None)
    another = etcd3.Lease(4711, 600, etcd_client=client)
    refused("renewing another user's lease", another.refresh, DENIED)
    refused("the keys of another user's lease", lambda: another.keys, DENIED)
    refused("revoking another user's lease", another.revoke, DENIED)


def watches(client):
    """The library hides why a watch was refused, so this reads the server's response directly."""
    create = etcdrpc.WatchRequest(create_request=etcdrpc.WatchCreateRequest(key=b"other/a"))
    answers = etcdrpc.WatchStub(client.channel).Watch(iter([create]), credentials=client.call_credentials)
    answer = next(answers)
    equal("a watch outside app/", (answer.created, answer.canceled, answer.watch_id), (True, True, -1))
    equal("cancel reason", answer.cancel_reason.endswith(DENIED), True)
    answers.cancel()
    events, cancel = client.watch("app/followed")
    client.put("app/followed", "1")
    equal("followed", next(events).value, b"1")
    cancel()


def locks(client):
    lock = client.lock("app/lock", ttl=20)
    equal("taken", lock.acquire(timeout=10), True)
    equal("held", lock.is_acquired(), True)
    equal("released", lock.release(), True)
    # The library retries although the first attempt was refused.
    lock = client.lock("other/lock", ttl=20)
    refused("a lock outside app/", lambda: lock.acquire(timeout=0), DENIED)


def tokens(client):
    """The library logs in only once. A watch survives the expiry of its token, and a token survives a restart."""
    seen = queue.Queue()
    client.add_watch_callback("app/followed", seen.put)
    before = int(ask("LOGINS"))
    ask("DROP")
    refused("an expired token", lambda: client.put("app/followed", "2"), "etcdserver: invalid auth token")
    again = connect(PASSWORD)
    again.put("app/followed", "3")
    equal("followed", [event.value for event in seen.get(timeout=20).events], [b"3"])
    equal("logins after a drop", int(ask("LOGINS")), before + 1)
    ask("RESTART")
    end = time.monotonic() + 20
    while True:
        try:
            again.get("app/followed")
            break
        except etcd3.exceptions.ConnectionFailedError:
            if time.monotonic() > end:
                raise
            time.sleep(0.05)
    again.put("app/followed", "4")
    equal("logins after a restart", int(ask("LOGINS")), before + 1)
    refused("a write outside app/", lambda: again.put("other/a", "x"), DENIED)


run_parts(connect(PASSWORD), passwords, keys, leases, watches, locks, tokens)
