"""Sends generated requests to etcd and to Quorate, and compares which of them are served.

Arguments: the number of random requests for each protocol, the URLs of etcd and of Quorate, and
the certificate of the authority for TLS.

A request is one choice from each table of its protocol. The first entry of a table is the usual
one. Each other entry is sent alone with each call, and then in random combinations. Whenever etcd
serves a request or redirects it, Quorate must give the same result. Quorate may serve more.
"""

import base64
import collections
import gzip
import http.client
import io
import json
import random
import socket
import ssl
import struct
import sys
import time
from concurrent.futures import ThreadPoolExecutor

# The base64 of the key has `+`, `/` and padding, and is longer than a line of the tool `base64`.
KEY = b"\xfb\xff\xfe" + b"k" * 115
VALUE = b"the value " * 9000
KEY64, VALUE64 = base64.b64encode(KEY).decode(), base64.b64encode(VALUE)
SERVED = "served"

# These entries are served only by etcd. `docs/differences-from-etcd.md` lists them.
DIFFERENCES = {
    ("http1", "path", "query with quotes"),
    ("http1", "headers", "very long"),
    ("http1", "headers", "folded"),
    ("http2", "headers", "very long"),
    ("http2", "header frames", "twenty"),
}
# Seconds for which a connection is unused. The HTTP library would close it after 30.
PAUSE = 33


def wrap(text, width, end):
    return "".join(text[at : at + width] + end for at in range(0, len(text), width))


def pieces(data, size):
    return [data[at : at + size] for at in range(0, len(data), size)] or [b""]


JSON = {
    "key": {
        "standard": KEY64,
        "without padding": KEY64.rstrip("="),
        "for URLs": base64.urlsafe_b64encode(KEY).decode(),
        "for URLs without padding": base64.urlsafe_b64encode(KEY).decode().rstrip("="),
        "in lines of 76": wrap(KEY64, 76, "\n"),
        "in lines of 40": wrap(KEY64, 40, "\n"),
        "in lines with CRLF": wrap(KEY64, 80, "\r\n"),
        "in lines without padding": wrap(KEY64.rstrip("="), 64, "\n"),
        "with unused bits set": KEY64[:-3] + "x==",
    },
    "member": {
        "none": "",
        "number": ',"limit":5',
        "number as text": ',"limit":"5"',
        "fraction": ',"limit":5.0',
        "fraction as text": ',"limit":"5.0"',
        "exponent": ',"limit":1e2',
        "exponent as text": ',"limit":"1e2"',
        "negative zero": ',"limit":-0',
        "null": ',"limit":null,"range_end":null,"sort_order":null',
        "camel case": ',"keysOnly":false',
        "enum": ',"sort_order":"ASCEND","sort_target":0',
        "enum with a fraction": ',"sort_order":1.0',
        "unknown enum": ',"sort_order":"UP"',
        "unknown": ',"other":{"a":[1,null,"\\u00e4\\ud83d\\ude00",1e99]}',
    },
    "layout": {
        "compact": lambda text: text,
        "white space": lambda text: "\r\n\t " + text.replace(":", " :\n") + "\n",
        "escaped slashes": lambda text: text.replace("/", "\\/"),
        "escaped signs": lambda text: text.replace("=", "\\u003d"),
        "text behind": lambda text: text + " rest",
    },
}

# Method, path, and what the response contains.
PAGES = {
    "version": ("GET", "/version", b"etcdserver"),
    "health": ("GET", "/health", b'"true"'),
    "readyz": ("GET", "/readyz", b"ok"),
    "metrics": ("GET", "/metrics", b"etcd_server_has_leader"),
    "range": ("POST", "/v3/kv/range", VALUE64),
    "beta": ("POST", "/v3beta/kv/range", VALUE64),
}
PATHS = {
    "clean": lambda path: path,
    "two slashes": lambda path: "/" + path,
    "two slashes within": lambda path: "//".join(path.rsplit("/", 1)),
    "dot": lambda path: "/." + path,
    "two dots": lambda path: "/a/.." + path + "?a=b",
    "dot at the end": lambda path: path + "/.",
    "slash at the end": lambda path: path + "/",
    "escaped letter": lambda path: path.replace("e", "%65"),
    "escaped slash": lambda path: "%2F".join(path.rsplit("/", 1)) if path.count("/") > 1 else path,
    "empty query": lambda path: path + "?",
    "query": lambda path: path + "?a=b&c;d=%20+[1]",
    "query with braces": lambda path: path + "?a={b|c^d}",
    "query with quotes": lambda path: path + '?a="b"',
    "query with UTF-8": lambda path: path + "?a=ä",
    "long query": lambda path: path + "?a=" + "b" * 20_000,
}
HOSTS = {
    "name": "localhost:2379",
    "IPv6": "[::1]:2379",
    "list": "a:2379,b:2379",
    "socket": "run%2Fetcd.sock",
    "empty": "",
}
HEADERS = {
    "none": [],
    "empty value": [("x-a", "")],
    "repeated": [("accept", "a/b"), ("accept", "*/*")],
    "UTF-8": [("user-agent", "ä")],
    "many": [(f"x-{number}", "a") for number in range(300)],
    "long": [("cookie", "a=" + "b" * 30_000)],
    "very long": [("cookie", "a=" + "b" * 200_000)],
    "origin": [("origin", "http://a.example")],
    "gzip": [("accept-encoding", "gzip")],
    "list of encodings": [("accept-encoding", "br;q=1.0, gzip;q=0.5, deflate")],
    "any encoding": [("accept-encoding", "*")],
    "no gzip": [("accept-encoding", "gzip;q=0")],
    "identity first": [("accept-encoding", "gzip;q=0.5, identity")],
    "timeout": [("grpc-timeout", "99999999m")],
    "binary metadata": [("grpc-metadata-a-bin", "AAE"), ("b-bin", "AAE=")],
}

HTTP1 = {
    "call": PAGES,
    "path": {**PATHS, "absolute": lambda path: "http://localhost" + path},
    "host": {**HOSTS, "missing": None},
    "headers": {
        **HEADERS,
        "close": [("connection", "close")],
        "kept": [("connection", "Keep-Alive"), ("keep-alive", "timeout=5")],
        "te": [("te", "gzip")],
        "upgrade to h2c": [("connection", "Upgrade, HTTP2-Settings"), ("upgrade", "h2c"), ("http2-settings", "")],
        "upgrade without connection": [("upgrade", "websocket")],
        "expect": [("expect", "100-continue")],
        "form": [("content-type", "application/x-www-form-urlencoded")],
        "folded": [("x-a", "b\r\n c")],
    },
    "version": {"1.1": "1.1", "1.0": "1.0"},
    "line end": {"CRLF": "\r\n", "LF": "\n"},
    "field": {
        "usual": lambda name, value: f"{name}: {value}",
        "capitals": lambda name, value: f"{name.upper()}:{value}",
        "white space": lambda name, value: f"{name}:\t {value} \t",
    },
    "body": {name: name for name in ["length", "two lengths", "leading zeros", "chunks", "extensions", "trailer"]},
    "sending": {name: name for name in ["at once", "in pieces", "after another", "pipelined", "half closed"]},
    **JSON,
}

HTTP2 = {
    "call": {"gRPC": ("POST", "/etcdserverpb.KV/Range", VALUE), **PAGES},
    "path": {name: PATHS[name] for name in ["clean", "two slashes", "escaped letter", "query"]},
    "host": {**HOSTS, "Go 3.5.0": "#initially=[127.0.0.1:2379]", "path": "/run/etcd.sock", "missing": None},
    "host field": {"authority": ":authority", "host": "host"},
    "headers": HEADERS,
    "type": {name: "application/" + name for name in ["grpc", "grpc+proto", "grpc;a=b"]},
    "compression": {name: name for name in ["none", "identity", "gzip", "gzip unused"]},
    "fields": {"literal": 0x00, "indexed": 0x40, "never indexed": 0x10},
    "header frames": {"few": 1, "three": 3, "twenty": 20},
    "options": {"none": 0, "padding": 0x08, "priority": 0x20, "both": 0x28},
    "data frames": {"one": 16384, "small": 7, "single bytes": 1},
    "end": {name: name for name in ["with the data", "empty frame"]},
    "before": {name: name for name in ["nothing", "ping", "unknown frame", "priority", "settings", "cancelled calls"]},
    "calls": {"one": 1, "three": 3},
}

WEBSOCKET = {
    "call": {"watch": "/v3/watch", "beta": "/v3beta/watch"},
    "path": {name: PATHS[name] for name in ["clean", "escaped letter", "query"]},
    "upgrade": {
        "usual": "Connection: Upgrade\r\nUpgrade: websocket",
        "capitals": "Connection: UPGRADE\r\nUpgrade: WebSocket",
        "list": "Connection: keep-alive, Upgrade\r\nUpgrade: websocket",
        "two fields": "Connection: keep-alive\r\nConnection: Upgrade\r\nUpgrade: websocket",
        "two protocols": "Connection: Upgrade\r\nUpgrade: other, websocket",
        "extension": "Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Extensions: permessage-deflate",
        "subprotocol": "Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Protocol: chat",
    },
    "nonce": {"usual": "A" * 22 + "==", "with unused bits set": "B" * 22 + "=="},
    "kind": {"text": 1, "binary": 2},
    "frames": {"one": 1 << 16, "many": 9},
    "pings": {"none": False, "between": True},
}


def range_json(choice):
    return choice["layout"]('{"key":' + json.dumps(choice["key"]) + choice["member"] + "}").encode()


class Responses(io.BufferedReader):
    """Lets `http.client` read several responses from one connection."""

    def makefile(self, _mode):
        return self

    def close(self):
        pass

    def next(self):
        response = http.client.HTTPResponse(self)
        response.begin()
        return response, response.read()


def http1(connection, choice):
    method, path, expected = choice["call"]
    body = range_json(choice) if method == "POST" else b""
    headers = [("host", choice["host"])] * (choice["host"] is not None) + choice["headers"]
    if choice["body"] in ("chunks", "extensions", "trailer") and choice["version"] == "1.1":
        headers.append(("transfer-encoding", "chunked"))
        extension = b";a=b" * (choice["body"] == "extensions")
        body = b"".join(b"%X%s\r\n%s\r\n" % (len(piece), extension, piece) for piece in pieces(body, 26) if piece)
        body += b"0\r\n" + b"x-a: b\r\n" * (choice["body"] == "trailer") + b"\r\n"
    else:
        length = "00" * (choice["body"] == "leading zeros") + str(len(body))
        headers += [("content-length", length)] * (2 if choice["body"] == "two lengths" else 1)
    lines = [f"{method} {choice['path'](path)} HTTP/{choice['version']}", *(choice["field"](*field) for field in headers), "", ""]
    request = choice["line end"].join(lines).encode() + body
    another = b"GET /version HTTP/1.1\r\nhost: a\r\n\r\n"

    responses = Responses(socket.SocketIO(connection, "r"))
    if choice["sending"] == "after another":
        connection.sendall(another)
        responses.next()
    if choice["sending"] == "pipelined":
        request = another + request
    for piece in pieces(request, len(request) // 9 if choice["sending"] == "in pieces" else len(request)):
        connection.sendall(piece)
    if choice["sending"] == "half closed" and not isinstance(connection, ssl.SSLSocket):
        connection.shutdown(socket.SHUT_WR)
    if choice["sending"] == "pipelined":
        responses.next()
    response, content = responses.next()
    if response.status // 100 == 3:
        return f"{SERVED} by status {response.status} to {response.getheader('location').replace('v3beta', 'v3')}"
    if response.getheader("content-encoding") == "gzip":
        return f"{SERVED} with gzip" if expected in gzip.decompress(content) else "other content"
    return SERVED if response.status == 200 and expected in content else f"status {response.status}: {content[:150]}"


def frame(kind, flags, stream, payload=b""):
    return struct.pack(">I", len(payload))[1:] + struct.pack(">BBI", kind, flags, stream) + payload


def hpack_text(text):
    data = text.encode()
    if len(data) < 127:
        return bytes([len(data)]) + data
    length, rest = [127], len(data) - 127
    while rest >= 128:
        length.append(rest % 128 + 128)
        rest //= 128
    return bytes([*length, rest]) + data


def http2_request(choice, scheme, stream):
    method, path, expected = choice["call"]
    fields = [(":method", method), (":scheme", scheme), (":path", path if expected is VALUE else choice["path"](path))]
    fields += [(choice["host field"], choice["host"])] * (choice["host"] is not None) + choice["headers"]
    body = json.dumps({"key": KEY64}).encode() if method == "POST" else b""
    if expected is VALUE:
        fields += [("content-type", choice["type"])]
        fields += [("grpc-encoding", choice["compression"].split()[0])] * (choice["compression"] != "none")
        message, is_compressed = bytes([0x0A, len(KEY)]) + KEY, choice["compression"] == "gzip"
        message = gzip.compress(message) if is_compressed else message
        body = struct.pack(">BI", is_compressed, len(message)) + message
    block = b"".join(bytes([choice["fields"]]) + hpack_text(name) + hpack_text(value) for name, value in fields)
    first, *rest = pieces(block, min(len(block) // choice["header frames"] + 1, 16_000))
    padding = choice["options"] & 0x08

    def padded(payload):
        return b"\x03" + payload + bytes(3) if padding else payload

    first = padded(b"\0\0\0\0\x10" * bool(choice["options"] & 0x20) + first)
    head = frame(1, choice["options"] | (0 if rest else 4), stream, first)
    head += b"".join(frame(9, 4 * (at == len(rest)), stream, piece) for at, piece in enumerate(rest, 1))
    data = pieces(body, choice["data frames"]) + [b""] * (choice["end"] == "empty frame")
    return head, b"".join(frame(0, padding | (at == len(data)), stream, padded(piece)) for at, piece in enumerate(data, 1))


def http2(connection, choice):
    scheme = "https" if isinstance(connection, ssl.SSLSocket) else "http"
    window = struct.pack(">I", 1 << 30)
    request = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(4, 0, 0, b"\0\4" + window) + frame(8, 0, 0, window)
    if choice["before"] == "cancelled calls":
        for stream in range(1, 60, 2):
            request += http2_request(choice, scheme, stream)[0] + frame(3, 0, stream, b"\0\0\0\x08")
    request += {
        "ping": frame(6, 0, 0, bytes(8)),
        "unknown frame": frame(0x77, 1, 0, b"abc"),
        "priority": frame(2, 0, 99, b"\0\0\0\0\x10"),
        "settings": frame(4, 0, 0, struct.pack(">HIHIHI", 1, 0, 5, 1 << 20, 0xFE03, 1)),
    }.get(choice["before"], b"")
    contents = {101 + 2 * at: b"" for at in range(choice["calls"])}
    connection.sendall(request + b"".join(b"".join(http2_request(choice, scheme, stream)) for stream in contents))
    received = connection.makefile("rb")
    while contents:
        high, low, kind, flags, stream = struct.unpack(">BHBBI", received.read(9))
        payload = received.read(high << 16 | low)
        if kind == 7 or (kind == 3 and stream in contents):
            return f"frame of kind {kind}: {payload}"
        if kind == 0 and stream in contents:
            contents[stream] += payload
        if kind in (0, 1) and flags & 1 and stream in contents:
            content = contents.pop(stream)
            # A gRPC server is free to compress its response or not.
            start = content.find(b"\x1f\x8b", 0, 7)
            if choice["call"][2] not in (content if start < 0 else gzip.decompress(content[start:])):
                return f"other content: {content[:150]}"
    return SERVED


def websocket(connection, choice):
    head = f"GET {choice['path'](choice['call'])} HTTP/1.1\r\nHost: a\r\n{choice['upgrade']}\r\n"
    connection.sendall(f"{head}Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: {choice['nonce']}\r\n\r\n".encode())
    received = Responses(socket.SocketIO(connection, "r"))
    response, content = received.next()
    if response.status != 101:
        return f"status {response.status}: {content}"
    parts = pieces(json.dumps({"create_request": {"key": KEY64, "start_revision": 1}}).encode(), choice["frames"])
    frames = b""
    for at, part in enumerate(parts, 1):
        size = bytes([128 + len(part)]) if len(part) < 126 else struct.pack(">BH", 128 + 126, len(part))
        frames += b"\x89\x81\0\0\0\0p" * choice["pings"]
        frames += bytes([128 * (at == len(parts)) + choice["kind"] * (at == 1)]) + size + bytes(4) + part
    connection.sendall(frames)
    pongs = 0
    while True:
        first, size = struct.unpack("BB", received.read(2))
        payload = received.read(size if size < 126 else int.from_bytes(received.read(2 if size == 126 else 8), "big"))
        if (first, payload) == (0x8A, b"p"):
            pongs += 1
        elif b'"created"' not in payload:
            is_served = first == 0x81 and VALUE64 in payload and pongs == len(parts) * choice["pings"]
            return SERVED if is_served else f"frame {first:x} after {pongs} pongs: {payload[:150]}"


def open_socket(url, alpn):
    scheme, address = url.split("://")
    connection = socket.create_connection(address.split(":"), 60)
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    TLS.set_alpn_protocols([alpn])
    return connection if scheme == "http" else TLS.wrap_socket(connection, server_hostname="localhost")


def send(url, protocol, choice):
    """Returns the result of a request, which begins with `SERVED` if it was served."""
    with open_socket(url, "h2" if protocol is http2 else "http/1.1") as connection:
        try:
            return protocol(connection, choice)
        except (OSError, http.client.HTTPException, struct.error) as error:
            return repr(error)


def requests(tables, count):
    """Yields the names of the entries that are not the usual ones."""
    for call in tables["call"]:
        yield {"call": call}
        for table, entries in tables.items():
            yield from ({"call": call, table: name} for name in list(entries)[1:] if table != "call")
    generator = random.Random(1)
    for _ in range(count):
        yield {table: generator.choice(list(entries)) for table, entries in tables.items() if generator.random() < 0.4}


def compare(protocol, tables, count, etcd, quorate):
    """Returns the failures."""
    failures, results, seen = [], collections.Counter(), set()
    known = {(table, name) for kind, table, name in DIFFERENCES if kind == protocol.__name__}
    for names in requests(tables, count):
        choice = {table: entries[names.get(table, next(iter(entries)))] for table, entries in tables.items()}
        theirs, ours = send(etcd, protocol, choice), send(quorate, protocol, choice)
        if not theirs.startswith(SERVED):
            results["only Quorate" if ours.startswith(SERVED) else "neither"] += 1
        elif ours == theirs:
            results["both"] += 1
        elif known & names.items():
            results["known difference"] += 1
            seen |= known & names.items()
        else:
            failures.append(f"{protocol.__name__} {names}\n  etcd: {theirs[:200]}\n  Quorate: {ours[:200]}")
    print(protocol.__name__, dict(results), "failures:", len(failures))
    if results["both"] < count / 4:
        failures.append(f"{protocol.__name__}: too few requests are valid")
    return failures + [f"{protocol.__name__} {entry} no longer differs" for entry in known - seen]


def post(connection, path, body):
    connection.request("POST", path, json.dumps(body))
    response = connection.getresponse()
    assert response.status == 200, response.status
    return response.read()


def resume(connections):
    time.sleep(PAUSE)
    for connection in connections:
        assert VALUE64 in post(connection, "/v3/kv/range", {"key": KEY64})


def main(count, etcd, quorate, authority):
    TLS.load_verify_locations(authority)
    paused = []
    for url in (etcd, quorate):
        used, unused = http.client.HTTPConnection("localhost"), http.client.HTTPConnection("localhost")
        used.sock, unused.sock = open_socket(url, "http/1.1"), open_socket(url, "http/1.1")
        post(used, "/v3/kv/put", {"key": KEY64, "value": VALUE64.decode()})
        paused += [used, unused]
    # In a thread, so that a slow machine does not make the pause longer.
    resumed = ThreadPoolExecutor().submit(resume, paused)
    protocols = [(http1, HTTP1, int(count)), (http2, HTTP2, int(count)), (websocket, WEBSOCKET, int(count) // 10)]
    failures = [failure for protocol in protocols for failure in compare(*protocol, etcd, quorate)]
    if failures:
        sys.exit("\n".join(failures))
    resumed.result()


TLS = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
main(*sys.argv[1:])
