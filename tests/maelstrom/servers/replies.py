#!/usr/bin/python3 -S
"""A node that answers in the way that its setting `mode` names. It keeps registers in the service of that name."""
import json
import os
import sys

MODE = os.environ["mode"]
ODD = {"x\0\"": ["\ud83d", "\U0001f600\udfff\0", "\\ud800"], "\udc00": 1}  # lone surrogates, and NUL in a key
me, neighbors, earlier, forwarded, seen = None, None, None, {}, []


def send(dest, **body):
    print(json.dumps({"src": me, "dest": dest, "body": body}), flush=True)


def reply(request, **body):
    usual = {"type": request["body"]["type"] + "_ok", "in_reply_to": request["body"]["msg_id"]}
    send(request["src"], **{**usual, **body})


def echo(request):
    global earlier
    text = request["body"]["echo"]
    if MODE == "late":  # every other reply comes only with the next request
        if earlier:
            reply(earlier, echo="late")
            reply(request, echo=text)
        earlier = None if earlier else request
    elif MODE == "repeated":
        reply(request, echo=text)
        reply(request, echo="again")
    elif MODE == "unknown":
        reply(request, echo=text, in_reply_to=1000)
    elif MODE == "unnamed":
        send(request["src"], type="echo_ok", echo=text)
    else:
        reply(request, type="echo", echo=text)


for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    if body["type"] == "init":
        me = body["node_id"]
        prefix = "abc"[int(me[1:])] if MODE == "index" else None
        reply(message)
    elif MODE == "hub":  # passes the requests of a counter on to n0, and ends at others
        assert set(body) <= {"type", "msg_id", "delta"} and body["type"] in ("add", "read")
        send("n0", **body)
    elif MODE == "index":  # uses the number in its id as an index, which fails from n3 on
        reply(message, id=prefix + str(body["msg_id"]))
    elif body["type"] == "topology":
        neighbors = body["topology"][me]
        reply(message, **({"type": "error", "code": 10} if MODE == "no-topology" else {}))
    elif body["type"] == "echo":
        echo(message)
    elif body["type"] == "broadcast":
        for neighbor in neighbors:
            send(neighbor, type="gossip")
        reply(message)
    elif body["type"] == "generate":  # the ids differ only beyond the precision of a double, and pass through a service
        seen.append(message)
        send("lin-kv", type="write", key=2**64, value=[-(2**100) - len(seen) % int(MODE), 1e30, "2" * 30, ODD])
        send("lin-kv", type="read", key=2**64, msg_id=-1)
    elif body.get("in_reply_to") == -1:
        assert isinstance(body["value"][0], int) and body["value"][1:] == [1e30, "2" * 30, ODD]
        reply(seen[-1], id=body["value"][0])
    elif body["type"] in ("read", "write", "cas"):
        forwarded[len(forwarded)] = message
        send(MODE, **{**body, "msg_id": len(forwarded) - 1})
    elif body.get("in_reply_to") in forwarded:
        request = forwarded[body.pop("in_reply_to")]
        reply(request, **body)
