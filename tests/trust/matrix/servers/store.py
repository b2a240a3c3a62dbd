#!/usr/bin/python3 -S
"""A store that supports every workload, with the defects of ../cells.py. Its nodes share one journal, as if on a shared
disk, so it is correct by construction. They use the network only to find out who leads.

    store.py NAME ADDRESS...   a server: JSON lines on TCP, and heartbeats on UDP; NAME is an index of the addresses
    store.py                   a node program

The variable `defect` names the defect, and `onset` says how many seconds after the first request it begins. Each time
it acts, a line in the file `record` says for how long it has lasted. The journal is beside that file.
"""
import _json  # the modules json and socket take longer to load than a run takes
import _socket as socket
import os
import select
import sys
import time

DEFECT, ONSET, RECORD = os.environ["defect"], float(os.environ["onset"]), os.environ["record"]
PORT, HEARTBEAT, SILENCE = 7000, 0.4, 0.9
READS = {"r", "read", "compare", "else", "revision", "range", "changes", "past", "poll", "list_committed_offsets"}
PLAIN_WRITES = {"w", "write", "delete", "append", "add", "set-add", "send"}
MISSING = {"value": None, "changed": 0, "created": 0, "version": 0, "lease": 0}


class Options:
    strict, object_hook, object_pairs_hook, parse_float, parse_int, parse_constant = True, None, None, float, int, float


scan = _json.make_scanner(Options)
chunks = _json.make_encoder(None, None, _json.encode_basestring_ascii, None, ":", ",", False, False, True)


def decode(line):
    return scan(line.decode(), 0)[0]


def encode(value):
    return "".join(chunks(value, 0)).encode() + b"\n"


def record_action(seconds):
    with open(RECORD, "a") as file:
        file.write(f"{seconds:.3f}\n")


class Store:
    """Executes transactions with the steps of docs/reference/workloads.md, and those of Maelstrom's kafka."""

    def __init__(self):
        self.rows, self.events, self.leases, self.committed = {}, [], {}, {}
        self.revision, self.compacted = 1, 0

    def row(self, key):
        return self.rows.get(key, MISSING)

    def put(self, key, value):
        old, revision = self.rows.pop(key, None), self.revision + 1
        if value is not None:
            self.rows[key] = dict(MISSING, value=value, changed=revision, created=old["created"] if old else revision,
                                  version=old["version"] + 1 if old else 1)
        if old or value is not None:
            self.events.append([revision, key, value])

    def commit(self):
        self.revision = self.events[-1][0] if self.events else 1

    def end_lease(self, name):
        for key in sorted(key for key, row in self.rows.items() if row["lease"] == name):
            self.put(key, None)
        self.commit()
        return int(self.leases.pop(name, None) is not None)

    def holds(self, f, key, argument):
        operand, rule = argument if f == "compare" and isinstance(argument, list) else (argument, "=")
        what, how = rule.rstrip(" !=<>") or "value", rule.split()[-1]
        found, operand = self.row(key)[what], operand[0] if f == "cas" else operand
        return found < operand if how == "<" else found > operand if how == ">" else (found == operand) != (how == "!=")

    def read(self, f, key, argument):
        if f == "range":
            rows = [[k, r["value"], r["changed"], r["created"], r["version"]] for k, r in sorted(self.rows.items())]
            return [row for row in rows if row[0].startswith(key)][: argument or None]
        if f == "changes" and argument < self.compacted:
            return ["compacted", self.compacted]
        if f == "changes":
            return [self.revision, [e for e in self.events if e[0] >= argument and e[1].startswith(key)]]
        if f == "past":
            return next((e[2] for e in reversed(self.events) if e[1] == key and e[0] <= argument), None)
        if f == "poll":
            return {k: list(enumerate(self.row(k)["value"] or []))[first:] for k, first in argument.items()}
        if f == "list_committed_offsets":
            return {k: self.committed[k] for k in argument if k in self.committed}
        return self.row(key)["value"]

    def write(self, f, key, argument, is_lost):
        old = self.row(key)["value"]
        new = argument[1] if f == "cas" else (old or 0) + argument if f == "add" else argument
        if f in ("append", "set-add", "send"):
            new = old if f == "set-add" and argument in (old or []) else (old or []) + [argument]
        if not is_lost or f == "cas":
            self.put(key, new)
        return len(new) - 1 if f == "send" else argument

    def step(self, f, key, argument, now, is_lost):
        if f in READS:
            return self.read(f, key, argument)
        if f in PLAIN_WRITES or f == "cas":
            return self.write(f, key, argument, is_lost)
        if f == "revoke":
            return self.end_lease(key)
        if f == "grant" or f == "keepalive" and key in self.leases:
            ttl = argument if f == "grant" else self.leases[key][0]
            self.leases[key] = ttl, now + ttl / 1000 + 0.1
            return ttl
        if f == "attach" and key in self.rows:
            self.rows[key]["lease"] = argument
        if f == "compact":
            self.compacted = max(self.compacted, min(argument, self.revision))
        if f == "commit_offsets":
            self.committed.update({k: max(offset, self.committed.get(k, 0)) for k, offset in argument.items()})
        return {"keepalive": 0, "generate": now, "echo": argument}.get(f)

    def refusal(self, number, f, argument):
        if f in ("lock", "unlock"):
            return f"wrong step {number}: there is no lock service"
        if f == "attach" and argument not in self.leases:
            return "there is no such lease"
        if f == "past" and not self.compacted <= argument <= self.revision:
            return "compacted" if argument < self.compacted else "future revision"

    def execute(self, steps, now, is_lost):
        """Returns the answer of each step, or the reason for a refusal."""
        for name in [name for name, (_, end) in self.leases.items() if end < now]:
            self.end_lease(name)
        names = [step[0] for step in steps]
        fork = names.index("else") if "else" in names else len(steps)
        matches = all(self.holds(*step) for step in steps[:fork] if step[0] in ("compare", "cas"))
        if not matches and fork == len(steps):
            return "mismatch"
        taken = range(fork) if matches else range(fork + 1, len(steps))
        for reason in filter(None, (self.refusal(i + 1, names[i], steps[i][2]) for i in taken)):
            return reason

        answers = [argument if f in PLAIN_WRITES or f == "cas" else None for f, _, argument in steps]
        for i in taken:
            answers[i] = self.step(*steps[i], now, is_lost)
        self.commit()
        special = {"else": None if matches else 1, "revision": self.revision}
        return [special.get(f, a) for f, a in zip(names, answers)]


class Node:
    def __init__(self, me, count, send):
        self.me, self.count, self.send, self.beat_due = me, count, send, 0
        self.heard = dict.fromkeys(range(count), time.monotonic())
        self.store, self.cache, self.first, self.latest = Store(), {}, None, 0
        self.journal = open(RECORD + ".journal", "a+b", 0)
        self.journal.seek(0)
        lines = self.journal.readall().splitlines()
        if lines and time.monotonic() < decode(lines[0])[0]:  # harrow has started the run again
            self.journal.truncate(0)
            open(RECORD, "w").close()
        self.offset = 0

    def leader(self):
        """Returns the first node that it hears, if it hears a majority."""
        alive = [n for n, heard in self.heard.items() if n == self.me or time.monotonic() < heard + SILENCE]
        return alive[0] if 2 * len(alive) > self.count else None

    def beat(self):
        """Returns the seconds until the next heartbeat."""
        if time.monotonic() >= self.beat_due:
            self.beat_due = time.monotonic() + HEARTBEAT
            for node in range(self.count):
                if node != self.me:
                    self.send(node, "append_entries" if self.leader() == self.me else "heartbeat")
        return max(0, self.beat_due - time.monotonic()) + 0.001

    def apply(self, now, steps):
        """Returns the answer, and whether the defect has acted. Both depend only on the journal."""
        self.first, self.latest = self.first or now, max(self.latest, now)
        defect = DEFECT if self.latest >= self.first + ONSET else None
        is_read = all(step[0] in READS for step in steps)
        if defect == "stops":
            return None, True
        if defect == ("refuses_reads" if is_read else "refuses_writes"):
            return "not now", True
        answer = self.store.execute(steps, now, defect == "loses_writes")
        if isinstance(answer, list) and defect == "serves_stale" and is_read and steps[0][0] != "changes":
            cached = self.cache.setdefault(repr(steps), answer)
            return cached, cached != answer
        is_lost = defect == "loses_writes" and any(step[0] in PLAIN_WRITES for step in steps)
        return answer, is_lost and isinstance(answer, list)

    def request(self, steps):
        """Returns the answers of the steps, the reason for a refusal, or None for silence."""
        leader, now = self.leader(), time.monotonic()
        if leader is None:
            return "no leader"
        if DEFECT == "never_fails_over" and leader > 0:
            record_action(now - self.heard[0] - SILENCE)
            return "no leader"
        own = encode([now, steps, self.me])
        self.journal.write(own)
        unread_bytes = os.fstat(self.journal.fileno()).st_size - self.offset
        for line in os.pread(self.journal.fileno(), unread_bytes, self.offset).splitlines(True):
            self.offset += len(line)
            answer, has_acted = self.apply(*decode(line)[:2])
            if line == own:
                break
        if has_acted:
            record_action(self.latest - self.first - ONSET)
        return answer


def serve(me, *addresses):
    peers, listener = socket.socket(socket.AF_INET, socket.SOCK_DGRAM), socket.socket()
    poll, clients = select.epoll(), {}

    def send(to, kind):
        try:
            peers.sendto(me.encode(), socket.MSG_DONTWAIT, (addresses[to], PORT))
        except OSError:
            pass  # like any lost datagram

    def receive(client, text):
        try:
            data = client.recv(1 << 16)
            text += data
            if text.endswith(b"\n"):
                steps = decode(text)
                text.clear()
                answer = node.request(steps) if steps else {"leader": node.leader()}
                if answer is not None:
                    client.sendall(encode(answer))
        except OSError:
            data = b""
        if not data:
            clients.pop(client.fileno())[0].close()

    node = Node(int(me), len(addresses), send)
    listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    for own in peers, listener:
        own.bind((addresses[node.me], PORT))
        poll.register(own, select.EPOLLIN)
    listener.listen(1024)
    while True:
        for fd, _ in poll.poll(node.beat()):
            if fd == peers.fileno():
                node.heard[int(peers.recv(16))] = time.monotonic()
            elif fd == listener.fileno():
                fd = listener._accept()[0]
                clients[fd] = socket.socket(fileno=fd), bytearray()
                poll.register(fd, select.EPOLLIN)
            else:
                receive(*clients[fd])


def maelstrom_step(body):
    """The workloads without keys have one set, or one counter."""
    f, key = body["type"], str(body.get("key", "one"))
    if f == "broadcast" or "element" in body:
        return ["set-add", key, body.get("message", body.get("element"))]
    fields = [body[name] for name in ("value", "delta", "msg", "offsets", "keys", "echo") if name in body]
    return [f, key, [body["from"], body["to"]] if f == "cas" else fields[0] if fields else None]


def maelstrom_reply(node, body):
    f = body["type"]
    answers = node.request(body.get("txn") or [maelstrom_step(body)])
    if not isinstance(answers, list):
        return answers and {"type": "error", "code": 22 if answers == "mismatch" else 11, "text": answers}
    answer = [step[:2] + [a] for step, a in zip(body["txn"], answers)] if f == "txn" else answers[0]
    if f == "read" and answer is None and "key" in body:
        return {"type": "error", "code": 20}
    if f == "read" and answer is None:
        answer = 0 if os.environ.get("counter") else []
    fields = {"read": ["value", "messages"], "generate": ["id"], "send": ["offset"], "poll": ["msgs"], "txn": ["txn"],
              "echo": ["echo"], "list_committed_offsets": ["offsets"]}.get(f, [])
    return dict.fromkeys(fields, f"{node.me}-{answer}" if f == "generate" else answer) | {"type": f + "_ok"}


def run_node_program():
    node, names, text, poll = None, [], b"", select.poll()
    poll.register(0, select.POLLIN)

    def send(to, body):
        os.write(1, encode({"src": names[node.me], "dest": to, "body": body}))

    while True:
        if not poll.poll(node and node.beat() * 1000):
            continue
        *lines, text = (text + (os.read(0, 1 << 16) or sys.exit())).split(b"\n")
        for m in map(decode, lines):
            body = m["body"]
            if m["src"] in names:
                node.heard[names.index(m["src"])] = time.monotonic()
                continue
            if body["type"] == "init":
                names = body["node_ids"]
                node = Node(names.index(body["node_id"]), len(names), lambda to, kind: send(names[to], {"type": kind}))
            is_setup = body["type"] in ("init", "topology")
            reply = {"type": body["type"] + "_ok"} if is_setup else maelstrom_reply(node, body)
            if reply:
                send(m["src"], reply | {"in_reply_to": body["msg_id"]})


if len(sys.argv) > 1:
    serve(*sys.argv[1:])
run_node_program()
