"""Shared helpers: requests to the test that started the program, and errors that end it with status 1."""

import sys
import time

import grpc


def equal(what, have, want):
    if have != want:
        sys.exit(f"{what}: have {have!r}, want {want!r}")


def ask(what):
    """Sends a request to the test and returns its response."""
    print(what, flush=True)
    return sys.stdin.readline().strip()


def refused(what, call, text):
    """Checks that a call is refused. The server's error text is in the cause of the library's exception."""
    try:
        call()
    except Exception as error:  # pylint: disable=broad-except
        cause = error if isinstance(error, grpc.RpcError) else error.__cause__ or error.__context__ or error
        said = cause.details() if isinstance(cause, grpc.RpcError) else str(cause)
        equal(what, said, text)
        return
    sys.exit(f"{what}: not refused")


def run_parts(client, *parts):
    """Runs the parts in order."""
    for part in parts:
        started = time.monotonic()
        part(client)
        print(f"{part.__name__}: passed ({(time.monotonic() - started) * 1000:.0f} ms)", flush=True)
