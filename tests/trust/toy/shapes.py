#!/usr/bin/python3 -S
"""Correct, durable stores of registers that are not one replicated log. JSON lines on TCP.

    shapes.py SHAPE NUMBER ADDRESS...

shards      each key lives on one node, and the others refuse it
leaderless  any node reads from a majority, and then writes to one
primary     n1 serves, and each other node copies the log of the node before it
tiers       n1 has the data, and the others pass requests on
"""
import _socket as socket  # starts sooner than socket
import _thread
import json
import os
import sys
import time

PORT = 7000
PEER_TIMEOUT = 0.3
shape, me, addresses = sys.argv[1], int(sys.argv[2]) - 1, sys.argv[3:]
lock, log, values = _thread.allocate_lock(), [], {}


def remember(key, version, value):
    log.append([key, version, value])
    values[key] = [version, value]


def store(key, version, value):
    """Without a version, the value replaces any other."""
    with lock:
        if not version or version > fetch(key)[0]:
            os.write(file, b"\n" + json.dumps([key, version, value]).encode())
            os.fsync(file)
            remember(key, version, value)


def fetch(key):
    return values.get(key, [[0], None])


def receive(connection):
    text = b""
    while not text.endswith(b"\n"):
        data = connection.recv(1 << 16)
        if not data:
            raise OSError("closed")
        text += data
    return json.loads(text)


def ask(node, *request):
    if node == me:
        return answer(*request)
    peer = socket.socket()
    try:
        peer.settimeout(PEER_TIMEOUT)
        peer.connect((addresses[node], PORT))
        peer.sendall(json.dumps(request).encode() + b"\n")
        return receive(peer)
    except OSError:
        return ["info", "a peer does not answer"]
    finally:
        peer.close()


def ask_majority(*request):
    results = []
    for step in range(len(addresses)):
        kind, result = ask((me + step) % len(addresses), *request)
        results += [result] * (kind == "ok")
        if 2 * len(results) > len(addresses):
            return results
    return None


def coordinate(f, key, value):
    copies = ask_majority("fetch", key)
    if not copies:
        return ["fail", "no majority"]
    version, latest = max(copies, key=lambda copy: copy[0])
    if f != "read":
        version, latest = [version[0] + 1, os.urandom(8).hex()], value
    return ["ok", latest] if ask_majority("store", key, [version, latest]) else ["info", "no majority"]


def status():
    if shape == "shards":
        return {"role": "primary", "group": f"shard {me}", "applied": len(log)}
    if shape == "primary" and me > 0:
        return {"role": "follower", "leader": me, "applied": len(log)}
    return {"role": "primary", "applied": len(log)} if me == 0 and shape != "leaderless" else {}


def answer(f, key=None, value=None):
    internal = {"status": status, "log": lambda: log[key:], "fetch": lambda: fetch(key),
                "store": lambda: store(key, *value)}
    if f in internal:
        return ["ok", internal[f]()]
    if shape == "leaderless":
        return coordinate(f, key, value)
    if me != (sum(key.encode()) % len(addresses) if shape == "shards" else 0):
        return ask(0, f, key, value) if shape == "tiers" else ["retry", "another node has this key"]
    if f == "delete" and fetch(key)[1] is None:
        return ["fail", "no such key"]
    return ["ok", fetch(key)[1] if f == "read" else store(key, None, value)]


def serve(connection):
    try:
        while True:
            connection.sendall(json.dumps(answer(*receive(connection))).encode() + b"\n")
    except OSError:
        connection.close()


def replicate():
    while True:
        kind, entries = ask(me - 1, "log", len(log))
        for entry in entries if kind == "ok" else []:
            store(*entry)
        time.sleep(0.5)


file = os.open("log", os.O_RDWR | os.O_CREAT | os.O_APPEND)
os.fsync(file)
os.fsync(os.open(".", os.O_RDONLY))
for line in os.read(file, os.fstat(file).st_size).split(b"\n"):
    try:
        remember(*json.loads(line))
    except ValueError:
        pass  # a torn record, which was never acknowledged
if shape == "primary" and me > 0:
    _thread.start_new_thread(replicate, ())
listener = socket.socket()
listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
listener.bind((addresses[me], PORT))
listener.listen(128)
while True:
    _thread.start_new_thread(serve, (socket.socket(fileno=listener._accept()[0]),))
