"""A client program for shared_client.sh, which needs no server. Arguments: "shared" or "own", and a bug."""
import json
import os
import signal
import sys
import threading
from typing import Any

form, bug = sys.argv[1:]
lock = threading.Lock()


def send(answer: dict[str, Any]) -> None:
    with lock:
        os.write(0 if form == "shared" else 1, json.dumps(answer).encode() + b"\n")


def misbehave(request: dict[str, Any]) -> dict[str, Any] | None:
    if bug == "segfault":
        os.kill(os.getpid(), signal.SIGSEGV)
    if bug == "raise":
        raise ValueError("no such cursor")
    if bug == "node":  # as Node.js ends after an uncaught exception
        sys.exit("Error: boom\n    at tick (file:///app/client.js:14:44)\n\nNode.js v20.0.0")
    if bug == "exit":
        sys.exit(3)
    if bug == "hang":
        return None
    if bug == "slow":
        threading.Timer(0.3, send, [{"id": request["id"], "type": "fail", "error": "late"}]).start()
        return None
    if bug == "leave":
        send({"id": request["id"], "type": "info"})
        raise ValueError("on purpose")
    if bug == "unsupported":
        return {"type": "fail", "error": "no function for 'put'", "unsupported": True}
    if bug == "stray":
        return {"type": "ok", "id": 0}
    if bug == "last":
        threading.Timer(1.4, os.abort).start()
        return {"type": "ok"}
    return {"type": "info", "error": "AssertionError" if bug == "assertion" else "PoolError: 7", "exception": True}


print("started", file=sys.stdout if form == "shared" else sys.stderr, flush=True)
send({"type": "ready"})
puts, members = 0, {1, 2, 3}
for request in map(json.loads, sys.stdin):
    f = request["f"]
    answer: dict[str, Any] | None = {"type": "ok", "value": None}
    puts += f == "put"
    if f == "put" and puts == 5 and bug != "none":
        answer = misbehave(request)
    elif f == "status":
        answer = {"type": "ok", "value": {"role": "leader", "term": None}}
    elif f == "list_members":
        answer = {"type": "ok", "value": [{"id": str(n), "node": n} for n in members]}
    elif f in ("add_member", "remove_member"):
        (members.add if f == "add_member" else members.discard)(request["value"]["node"])
        print("changed", request["value"]["node"], flush=True)
    elif f == "put":
        answer = {"type": "ok", "value": ['"id": 0']}
    else:
        print("asked", f, request.get("client"), file=sys.stderr, flush=True)
    if answer:
        send({"value": answer.get("value"), "id": request["id"], **answer})
