"""A client program for programs.sh, which asks an HTTP server. It fails once, as its arguments say.

Arguments: the failure; the function that has it ("get" or "task"); and when ("anyway", or "at-error" of the server).
"""

import os
import signal
import socket
import sys
import threading
import time

from harrow_client import ok, serve, unknown

failure, function, when = sys.argv[1:]
calls = {"get": 0, "task": 0}


class DriverError(Exception):
    pass


def stop_thread():
    if failure == "dead-worker":
        raise ConnectionRefusedError("Connection refused")
    raise DriverError("the pool has stopped")


def fail(request):
    if failure == "plain-exit":
        sys.exit(0)
    if failure == "fatal-exit":
        sys.exit("fatal: the pool is corrupt")
    if failure == "exception":
        raise DriverError("the transaction was aborted")
    if failure == "network-error":
        raise ConnectionResetError("Connection reset by peer")
    if failure == "late-assertion":
        time.sleep(request.timeout + 0.2)
    assert "assertion" not in failure, "this reply belongs to another request"
    if failure == "nil-pointer":
        request.value.connection.close()
    if failure in ("dead-thread", "dead-worker"):
        threading.Thread(target=stop_thread).start()
    if failure == "memory-error":
        os.kill(os.getpid(), signal.SIGSEGV)
    if failure == "hang":
        threading.Event().wait()


def is_first_failure():
    try:
        os.close(os.open("/tmp/has-failed", os.O_CREAT | os.O_EXCL))
    except FileExistsError:
        return False
    return True


def ask(request):
    """It has no timeout, so it waits for a server that is paused."""
    calls[request.f] += 1
    try:
        with socket.create_connection((request.address, 80)) as connection:
            connection.sendall(b"GET /health HTTP/1.0\r\n\r\n")
            outcome = ok(1) if connection.recv(1) else unknown("closed")
    except OSError as error:
        outcome = unknown(error)

    is_due = calls[function] == 3 if when == "anyway" else outcome.type != "ok"
    if request.f == function and is_due and is_first_failure():
        fail(request)
    return outcome


serve({"get": ask, "task": ask})
