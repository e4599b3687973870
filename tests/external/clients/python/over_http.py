"""Tests python-etcd and Patroni against the HTTP keys API, and etcd3gw and Patroni against the JSON gateway.

Arguments: the server's address, the files of its CA and of the client's certificate and key, user name, password.
The user may read and write keys with the prefixes /app/, /_locks/app/, /pg/v2/ and /pg/v3/.
"""

import sys
import time
from concurrent.futures import ThreadPoolExecutor

import etcd
import etcd3gw
from patroni.dcs.etcd import Etcd
from patroni.dcs.etcd3 import Etcd3
from patroni.postgresql.mpp import get_mpp

from harness import equal, run_parts

ADDRESS, CA, CERT, KEY, USER, PASSWORD = sys.argv[1:]
HOST, PORT = ADDRESS.rsplit(":", 1)
WITHIN = 30


def raises(kind, call):
    try:
        call()
    except kind:
        return
    raise AssertionError(f"no {kind.__name__}")


def wait_until(what, condition):
    end = time.monotonic() + WITHIN
    while not condition():
        equal(what, time.monotonic() < end, True)
        time.sleep(0.01)


def connect(password):
    return etcd.Client(HOST, int(PORT), protocol="https", ca_cert=CA, cert=(CERT, KEY), username=USER, password=password)


def python_etcd_keys(client):
    first = client.write("/app/a", "1", prevExist=False)
    raises(etcd.EtcdAlreadyExist, lambda: client.write("/app/a", "1", prevExist=False))
    raises(etcd.EtcdCompareFailed, lambda: client.test_and_set("/app/a", "2", "0"))
    client.test_and_set("/app/a", "2", "1")
    equal("event", client.watch("/app", index=first.modifiedIndex + 1, recursive=True).action, "compareAndSwap")
    client.write("/app/queue", "3", append=True)
    equal("values", [node.value for node in client.read("/app", recursive=True).leaves], ["2", "3"])
    refreshed = client.refresh("/app/a", ttl=0)
    equal("expiry", client.watch("/app/a", index=refreshed.modifiedIndex).action, "expire")
    client.delete("/app", recursive=True)
    raises(etcd.EtcdKeyNotFound, lambda: client.read("/app"))
    raises(etcd.EtcdInsufficientPermissions, lambda: client.read("/other"))
    raises(etcd.EtcdInsufficientPermissions, lambda: connect("guess").read("/app"))
    equal("machines", client.machines, [f"https://{ADDRESS}"])
    equal("leader", client.leader["clientURLs"], client.machines)


def python_etcd_lock(client):
    first, second = etcd.Lock(client, "app"), etcd.Lock(connect(PASSWORD), "app")
    equal("first lock", first.acquire(), True)
    with ThreadPoolExecutor() as pool:
        waiting = pool.submit(second.acquire, timeout=WITHIN)
        wait_until("the second client waits", lambda: client.store_stats["watchers"] == 1)
        first.release()
        equal("second lock", waiting.result(), True)


def fail_over(kind, scope):
    """Lets one Patroni node lead, and then the other one."""
    config = {"host": ADDRESS, "protocol": "https", "cacert": CA, "cert": CERT, "key": KEY, "username": USER, "password": PASSWORD}
    config.update(namespace="/pg/", scope=scope, ttl=100, retry_timeout=WITHIN, loop_wait=10)
    one, two = (kind({**config, "name": name}, get_mpp({})) for name in ("one", "two"))
    for node in one, two:
        equal("no leader", node.get_cluster().leader, None)
        equal("member", bool(node.touch_member({"conn_url": "postgres://db/postgres"})), True)
    equal("initialized", [bool(node.initialize(sysid="1")) for node in (one, two)], [True, False])
    equal("elected", [bool(node.attempt_to_acquire_leader()) for node in (one, two)], [True, False])
    equal("configured", bool(one.set_config_value('{"ttl":100}')), True)
    wait_until("both have the configuration", lambda: one.get_cluster().config and two.get_cluster().config)
    equal("renewed", bool(one.update_leader(one.get_cluster(), 1)), True)
    cluster = two.get_cluster()
    equal("cluster", (cluster.leader.name, len(cluster.members)), ("one", 2))
    equal("resigned", bool(one.delete_leader(one.get_cluster().leader)), True)
    equal("woken", bool(two.watch(cluster.leader.version, WITHIN)), True)
    wait_until("the leader is gone", lambda: not two.get_cluster().leader)
    equal("elected next", bool(two.attempt_to_acquire_leader()), True)
    equal("deleted", bool(two.delete_cluster()), True)


def patroni_v2(_client):
    fail_over(Etcd, "v2")


def patroni_v3(_client):
    fail_over(Etcd3, "v3")


def gateway_client(_client):
    client = etcd3gw.client(HOST, int(PORT), protocol="https", ca_cert=CA, cert_cert=CERT, cert_key=KEY, timeout=WITHIN)
    # Variables of the environment would replace the CA.
    client.session.trust_env = False
    # The library has no login.
    login = client.post(client.get_url("/auth/authenticate"), json={"name": USER, "password": PASSWORD})
    client.session.headers["Authorization"] = login["token"]
    lease = client.lease(100)
    equal("created", [client.create("/app/g", "1", lease=lease) for _ in range(2)], [True, False])
    equal("renewed", lease.refresh(), 100)
    [(value, stored)] = client.get_prefix("/app/")
    equal("value", value, b"1")
    events, cancel = client.watch("/app/g", start_revision=int(stored["mod_revision"]) + 1)
    lease.revoke()
    equal("event", next(events)["type"], "DELETE")
    cancel()
    raises(etcd3gw.exceptions.Etcd3Exception, lambda: client.put("/other", "1"))


run_parts(connect(PASSWORD), python_etcd_keys, python_etcd_lock, gateway_client, patroni_v2, patroni_v3)
