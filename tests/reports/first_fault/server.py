"""A database and the front ends that forward to it, with one planted bug. Usage: server.py BUG [DATABASE_HOST]"""

import json
import os
import signal
import socket
import socketserver
import sys
import threading
import time

BUG, DATABASE = sys.argv[1], sys.argv[2:]
lock = threading.Lock()
lists, cache, unwritten = {}, {}, []
latest = time.time()


def flush():
    with open("log", "a") as log:
        log.writelines(json.dumps(entry) + "\n" for entry in unwritten)
        log.flush()
        if BUG != "unsynced":
            os.fsync(log.fileno())
    unwritten.clear()


def execute(key, *value):
    """Appends the value to the list of the key, if there is one. Returns the list as it was."""
    global latest
    with lock:
        now = time.time()
        if BUG == "clock" and now < latest - 1:
            print("error: the clock went back", flush=True)
            signal.raise_signal(signal.SIGSEGV)
        latest = now
        before = list(lists.get(key, []))
        if value:
            lists.setdefault(key, []).append(value[0])
            unwritten.append([key, value[0]])
            if BUG != "buffered" or len(unwritten) > 15:
                flush()
        return before


def forward(*request):
    if not DATABASE:
        return execute(*request)
    with socket.create_connection((DATABASE[0], 7000), timeout=0.3) as database:
        database.sendall(json.dumps(request).encode() + b"\n")
        return json.loads(database.makefile().readline())


def serve(key, *value):
    try:
        if key.startswith("cart") and not forward("order of " + key, 1):
            forward("shipped", key)
        cache[key] = forward(key, *value) if not key.startswith("cart") else []
        return cache[key]
    except (OSError, ValueError) as error:
        print("error: no answer from the database:", error, flush=True)
        if BUG == "stale" and not value and key in cache:
            return cache[key]
        if BUG == "retry" and value:
            return forward(key, *value)
        raise


class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        try:
            self.wfile.write(json.dumps(serve(*json.loads(self.rfile.readline()))).encode() + b"\n")
        except (OSError, ValueError):
            pass


class Server(socketserver.ThreadingTCPServer):
    allow_reuse_address = True
    request_queue_size = 100


if not DATABASE:
    with open("log", "a+") as stored:
        os.fsync(os.open(".", os.O_RDONLY))
        stored.seek(0)
        for line in stored:
            if line.endswith("\n") and "\0" not in line:
                name, item = json.loads(line)
                lists.setdefault(name, []).append(item)
Server(("0.0.0.0", 7000), Handler).serve_forever()
