"""The client program: one function for each operation. Replace call() with your system's driver."""

import json
import socket

from harrow_client import Outcome, Request, fail, ok, retry, serve, unknown


def call(request: Request, *values: int | None) -> Outcome:
    try:
        connection = socket.create_connection((request.address, 7000), timeout=request.timeout * 0.4)
    except OSError as error:
        return retry(error)  # nothing was sent
    try:
        with connection, connection.makefile() as lines:
            connection.sendall(" ".join([request.key, *map(json.dumps, values)]).encode() + b"\n")
            answer = lines.readline()
    except OSError as error:
        return unknown(error)  # it may have happened
    if not answer.endswith("\n"):
        return unknown("connection closed")
    return fail("mismatch") if answer == "mismatch\n" else ok(json.loads(answer))


def read(request: Request) -> Outcome:
    return call(request)


def write(request: Request) -> Outcome:
    return call(request, request.value)


def cas(request: Request) -> Outcome:
    expected, new = request.value
    return call(request, expected, new)


def ready(request: Request) -> Outcome:
    return ok(call(request).type == "ok")


serve({"read": read, "write": write, "cas": cas, "ready": ready})
