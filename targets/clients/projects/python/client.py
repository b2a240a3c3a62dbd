"""The client program: one function for each operation. Replace call() with your system's driver."""

import socket

from harrow_client import Outcome, Request, fail, ok, parse, retry, serve, stringify, unknown


def call(request: Request, *values: object) -> Outcome:
    line = "\t".join(map(stringify, [request.key, *values]))  # JSON text has no tab or newline
    try:
        connection = socket.create_connection((request.address, 7000), timeout=request.timeout * 0.4)
    except OSError as error:
        return retry(error)  # nothing was sent
    try:
        with connection, connection.makefile("rb") as lines:
            connection.sendall(line.encode() + b"\n")
            answer = lines.readline()
    except OSError as error:
        return unknown(error)  # it may have happened
    if not answer.endswith(b"\n"):
        return unknown("connection closed")
    return fail("mismatch") if answer == b"mismatch\n" else ok(parse(answer.decode()))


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
