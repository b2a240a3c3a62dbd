#!/usr/bin/python3 -S
"""A broadcast node that tells its peers only once. The last node sends heartbeats, as a leader does."""
import json
import os
import sys

from observed_words import MARKUP

values = []


def send(dest, **body):
    print(json.dumps({"src": me, "dest": dest, "body": body}), flush=True)


for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    kind, fields = body["type"], {}
    if kind == "init":
        me, nodes = body["node_id"], body["node_ids"]
    elif kind == "read":
        fields = {"messages": values}
    elif kind in ("broadcast", "tell"):
        values.append(body["message"])
        print("stored", body["message"], file=sys.stderr, flush=True)
    if kind == "broadcast":
        for peer in set(nodes) - {me}:
            send(peer, type="tell", message=body["message"], note=MARKUP)
            if me == nodes[-1]:
                send(peer, type="heartbeat", term=1)
    if kind == "broadcast" and os.environ.get("asserts"):
        with open(os.environ["ANTITHESIS_OUTPUT_DIR"] + "/sdk.jsonl", "a") as out:
            broken = {"assert_type": "always", "hit": True, "condition": False, "message": "no value arrives"}
            print(json.dumps({"antithesis_assert": broken}), file=out)
        print("panic: planted", file=sys.stderr, flush=True)
    if "msg_id" in body:
        send(message["src"], type=kind + "_ok", in_reply_to=body["msg_id"], **fields)
