"""Calls with grpcio, whose C library sends the target of a channel as its authority.

The arguments are the targets. Each is used without compression, and with gzip.
"""

import queue
import sys

import grpc
from etcd3 import etcdrpc
from harness import equal

for target in sys.argv[1:]:
    for compression in (grpc.Compression.NoCompression, grpc.Compression.Gzip):
        options = [("grpc.lb_policy_name", "round_robin"), ("grpc.enable_http_proxy", 0)]
        with grpc.insecure_channel(target, options, compression) as channel:
            kv, requests = etcdrpc.KVStub(channel), queue.Queue()
            key = f"{target} {compression} ".encode() * 20
            requests.put(etcdrpc.WatchRequest(create_request=etcdrpc.WatchCreateRequest(key=key)))
            events = etcdrpc.WatchStub(channel).Watch(iter(requests.get, None))
            equal(f"{target}: watch", next(events).created, True)
            # The calls go to all addresses in turn. The last values need many frames.
            for number in range(50):
                value = b"v" * (number * number * 100)
                kv.Put(etcdrpc.PutRequest(key=key, value=value))
                equal(f"{target}: value", kv.Range(etcdrpc.RangeRequest(key=key)).kvs[0].value, value)
                equal(f"{target}: event", [event.kv.value for event in next(events).events], [value])
            requests.put(None)
