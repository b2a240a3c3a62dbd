#!/usr/bin/env python3
"""A small node for all of Maelstrom's workloads. It stays correct under every fault, including power losses.

Sets and counters spread by gossip. Keys, transactions and logs live on the first node, to which the others forward.
Every change is synced to a journal before the node answers. Settings, as in node.py:workload=g-counter:bug=lost-update:

  workload  serve only this workload. Required for g-set and the counters, whose `read` looks like that of broadcast
  bug       one of BUGS
"""
import json
import os
import select
import sys
import time

BUGS = {
    "wrong-echo": "the reply lacks the last character",
    "duplicate-id": "the count of ids is not stored, so it starts again after a restart",
    "lost-broadcast": "gossip is sent only once",
    "refused-read": "the last node refuses to read its set or counter",
    "lost-update": "nodes exchange the total of a counter, and keep the greater one",
    "stale-read": "a node answers a read from its cache if the first node is slow to answer",
    "local-txn": "each node runs transactions on its own data",
    "skipped-message": "a poll leaves out its first message",
    "offset-ahead": "the committed offsets are listed too high",
    "offset-first": "only the first commit of each key is kept",
    "offset-lost": "commits of offsets are not kept",
    "list-for-value": "a register is read as a list",
    "value-for-list": "a list is read as its last element",
    "nested-set": "a set is read as a list in a list",
    "silent-read": "no read of a set or counter is answered",
}
WORKLOAD, BUG = os.environ.get("workload"), os.environ.get("bug")
RETRY_S = 0.5

me, nodes, journal = None, [], None
facts = {}  # what gossip spreads, by a unique name
unsent = {}  # for each peer, the names of the facts that it has not acknowledged
data, committed, answers = {}, {}, {}  # of the first node
waiting, cache = {}, {}  # forwarded reads, and what earlier ones returned
ids = total = 0


def send(dest, body):
    os.write(1, (json.dumps({"src": me, "dest": dest, "body": body}) + "\n").encode())


def store(*entry):
    os.write(journal, (json.dumps(entry) + "\n").encode())
    os.fsync(journal)


def recover():
    global journal, ids
    journal = os.open("journal", os.O_RDWR | os.O_CREAT | os.O_APPEND, 0o644)
    os.fsync(os.open(".", os.O_RDONLY))
    size = 0
    with open("journal", "rb") as lines:
        for line in lines:
            try:
                kind, *entry = json.loads(line[:-1])
            except ValueError:  # a power loss tore the last entry
                break
            size += len(line)
            if kind == "id":
                ids += 1
            elif kind == "facts":
                facts.update(entry[0])
            else:
                answers[entry[0]] = execute(entry[1])
    os.ftruncate(journal, size)
    os.fsync(journal)


def learn(new):
    new = {name: value for name, value in new.items() if name not in facts}
    if new:
        store("facts", new)
        facts.update(new)


def gossip():
    for peer, names in unsent.items():
        if names:
            send(peer, {"type": "gossip", "facts": {name: facts[name] for name in sorted(names)}, "total": total})
        if BUG == "lost-broadcast":
            names.clear()


def spread(name, value):
    global total
    if name not in facts and BUG == "lost-update":
        total += value
    learn({name: value})
    for names in unsent.values():
        names.add(name)
    gossip()


def run_step(f, key, value):
    if f == "r":
        if key in data and BUG in ("list-for-value", "value-for-list"):
            return [f, key, [data[key]] if BUG == "list-for-value" else data[key][-1]]
        return [f, key, data.get(key)]
    data[key] = value if f == "w" else data.get(key, []) + [value]
    return [f, key, value]


def execute(body):
    kind, key = body["type"], body.get("key")
    if kind == "txn":
        return {"txn": [run_step(*step) for step in body["txn"]]}
    if kind == "send":
        assert key == str(int(key)), "Maelstrom's keys are numbers in strings"
        data.setdefault(key, []).append(body["msg"])
        return {"offset": len(data[key]) - 1}
    if kind == "poll":
        skip = BUG == "skipped-message"
        return {"msgs": {k: list(enumerate(data.get(k, [])))[at + skip:] for k, at in body["offsets"].items()}}
    if kind == "commit_offsets":
        offsets = {k: at for k, at in body["offsets"].items() if k not in committed or BUG != "offset-first"}
        committed.update({k: max(at, committed.get(k, 0)) for k, at in offsets.items()})
        return {}
    if kind == "list_committed_offsets":
        ahead = 2 if BUG == "offset-ahead" else 0
        return {"offsets": {k: committed[k] + ahead for k in body["keys"] if k in committed and BUG != "offset-lost"}}
    if kind != "write" and key not in data:
        return {"type": "error", "code": 20, "text": "no such key"}
    if kind == "read":
        return {"value": data[key]}
    if kind == "cas" and data[key] != body["from"]:
        return {"type": "error", "code": 22, "text": "the value differs"}
    data[key] = body["to" if kind == "cas" else "value"]
    return {}


def execute_once(name, body):
    if body["type"] in ("read", "poll", "list_committed_offsets"):
        return execute(body)
    if name not in answers:
        store("request", name, body)
        answers[name] = execute(body)
    return answers[name]


def read_facts():
    values = [list(facts.values())] if BUG == "nested-set" else list(facts.values())
    if BUG == "silent-read":
        return None
    if BUG == "refused-read" and me == nodes[-1]:
        return {"type": "error", "code": 11, "text": "not now"}
    if WORKLOAD in ("g-counter", "pn-counter"):
        return {"value": total if BUG == "lost-update" else sum(values)}
    return {"value" if WORKLOAD == "g-set" else "messages": values}


def workloads_of(body):
    kind = body["type"]
    if kind == "txn":
        steps = {step[0] for step in body["txn"]}
        return [name for name, other in (("txn-list-append", "w"), ("txn-rw-register", "append")) if other not in steps]
    if kind == "add":
        return ["g-set"] if "element" in body else ["g-counter", "pn-counter"]
    if kind == "read" and "key" not in body:
        return ["broadcast", "g-set", "g-counter", "pn-counter"]
    return {"echo": ["echo"], "generate": ["unique-ids"], "broadcast": ["broadcast"], "topology": ["broadcast"],
            "read": ["lin-kv"], "write": ["lin-kv"], "cas": ["lin-kv"], "send": ["kafka"], "poll": ["kafka"],
            "commit_offsets": ["kafka"], "list_committed_offsets": ["kafka"]}.get(kind, [])


def serve(client, body):
    """Returns the fields of the reply, or None if the reply comes later."""
    global me, nodes, ids
    kind, name, served = body["type"], "%s-%s" % (client, body["msg_id"]), workloads_of(body)
    if kind == "init":
        me, nodes = body["node_id"], body["node_ids"]
        recover()
        unsent.update({peer: set(facts) for peer in nodes if peer != me})
        return {}
    if not served or WORKLOAD not in served + [None]:
        return {"type": "error", "code": 10, "text": "not supported"}
    if kind == "topology":
        return {}
    if kind == "echo":
        return {"echo": body["echo"][:-1] if BUG == "wrong-echo" else body["echo"]}
    if kind == "generate":
        ids += 1
        if BUG != "duplicate-id":
            store("id")
        return {"id": "%s-%d" % (me, ids)}
    if kind in ("broadcast", "add"):
        spread(name, next(body[field] for field in ("message", "element", "delta") if field in body))
        return {}
    if kind == "read" and "key" not in body:
        return read_facts()
    if me == nodes[0] or BUG == "local-txn":
        return execute_once(name, body)
    send(nodes[0], {"type": "forward", "name": name, "client": client, "request": body})
    if kind == "read" and BUG == "stale-read":
        waiting[name] = (time.monotonic(), client, body)
    return None


def reply(client, request, fields):
    send(client, {"type": request["type"] + "_ok", "in_reply_to": request["msg_id"], **fields})


def receive(src, body):
    global total
    kind = body["type"]
    if kind == "gossip":
        learn(body["facts"])
        total = max(total, body["total"])
        send(src, {"type": "gossip_ok", "names": list(body["facts"])})
    elif kind == "gossip_ok":
        unsent[src].difference_update(body["names"])
    elif kind == "forward":
        send(src, {**body, "type": "forward_ok", "fields": execute_once(body["name"], body["request"])})
    elif kind == "forward_ok":
        if waiting.pop(body["name"], None):
            cache[body["request"]["key"]] = body["fields"]
        reply(body["client"], body["request"], body["fields"])
    elif (fields := serve(src, body)) is not None:
        reply(src, body, fields)


def tick():
    gossip()
    for name, (since, client, request) in list(waiting.items()):
        if time.monotonic() > since + RETRY_S / 2:
            del waiting[name]
            if request["key"] in cache:
                reply(client, request, cache[request["key"]])


def main():
    if BUG and BUG not in BUGS:
        sys.exit("there is no bug %s; the bugs are %s" % (BUG, ", ".join(BUGS)))
    rest, next_tick = b"", 0
    while True:
        busy = waiting or any(unsent.values())
        if select.select([0], [], [], max(0, next_tick - time.monotonic()) if busy else None)[0]:
            chunk = os.read(0, 65536)
            if not chunk:
                return
            *lines, rest = (rest + chunk).split(b"\n")
            for message in map(json.loads, lines):
                receive(message["src"], message["body"])
        if not busy or time.monotonic() >= next_tick:
            next_tick = time.monotonic() + RETRY_S
            if busy:
                tick()


main()
