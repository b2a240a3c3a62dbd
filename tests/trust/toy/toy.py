#!/usr/bin/python3 -S
"""A replicated store on Raft, with pre-vote and changes of one member at a time. It is correct unless the variable
`bug` names one of the defects in ../defects.txt. Defects of a single node hit n3, and n1 leads first.

    toy.py ID ADDRESS HEARTBEAT ELECTION_TIMEOUT ID=ADDRESS...   a server: JSON lines on TCP, and UDP between nodes
    toy.py                                                       a node program

Every node takes requests. It proposes each to the leader, reads included, and answers when it has applied the entry.
"""
import _socket as socket  # starts sooner than socket
import binascii
import json
import os
import select
import sys
import time

BUG = os.environ.get("bug", "none")
PORT = 7000
BATCH_ENTRIES = 50
BATCH_BYTES = 30000  # so that a message fits into a datagram
REQUEST_TIMEOUTS = 10  # a node proposes a request again for this many election timeouts
ONSET = 2  # seconds after a node's start at which its timed defect begins


def ok(value=None):
    return {"type": "ok", "value": value}


def refusal(error, kind="fail"):
    return {"type": kind, "error": error}


class Store:
    """The state machine. Its defects depend only on the log, so all nodes have them alike."""

    def __init__(self):
        self.values, self.count = {}, 0

    def execute(self, f, key, value):
        self.count += 1
        bug, old = BUG if self.count % 3 == 0 else None, self.values.get(key)
        if f == "txn":
            return self.transact(value, bug)
        if f == "generate":
            return ok(self.count)
        if f == "read":
            if bug == "reads_other_key":
                return ok(next(iter(self.values.values()), None))
            return ok(old + 10**6 if bug == "garbles_values" and old else old)
        if f == "cas" and (BUG == "cas_never_matches" or old != value[0] and BUG != "cas_always_matches"):
            return refusal("mismatch")
        if bug == "drops_changes" or (BUG, f) == ("ignores_deletes", "delete"):
            return ok(value)
        if f == "append":
            new = [value] + (old or []) if bug == "prepends" else (old or []) + [value] * (1 + (bug == "applies_twice"))
        elif f == "set-add":
            new = old if value in (old or []) else (old or []) + [value]
        elif f == "add":
            new = (old or 0) + value * (1 + (bug == "applies_twice"))
        else:
            new = value[1] if f == "cas" else value
        self.values[key] = new.split("%00")[0] if BUG == "cuts_at_nul" and isinstance(new, str) else new
        return refusal("out of space") if bug == "refuses_but_applies" else ok(value)

    def transact(self, steps, bug):
        before, answers = dict(self.values), []
        for f, key, value in steps:
            if f in ("r", "read"):
                value = (before if BUG == "hides_own_writes" else self.values).get(key)
            elif f not in ("w", "write", "append"):
                self.values = before
                return refusal(f"wrong step {len(answers) + 1}: the toy has no {f}")
            elif not (bug == "half_transactions" and answers):
                self.values[key] = (self.values.get(key) or []) + [value] if f == "append" else value
            answers.append([f, key, value])
        return ok(answers)


class Disk:
    """A file of records with checksums. Only the last record can be torn."""

    def __init__(self):
        path = "/tmp/records" if BUG == "stores_in_tmp" else "records"
        self.restarted = os.path.exists(path)
        self.file, self.records, size = open(path, "a+b", 1 << 20), [], 0
        self.file.seek(0)
        lines = self.file.readlines()
        for line in lines[: len(lines) // 2] if BUG == "replays_half" else lines:
            if line[:8] != b"%08x" % binascii.crc32(line[8:]):
                break
            self.records.append(json.loads(line[8:]))
            size += len(line)
        self.file.truncate(size)
        os.fsync(self.file.fileno())
        os.fsync(os.open(".", os.O_RDONLY))

    def write(self, record):
        line = json.dumps(record).encode() + b"\n"
        self.file.write(b"%08x" % binascii.crc32(line) + line)
        if BUG != "never_flushes":
            self.file.flush()
        if BUG != "never_syncs":
            os.fsync(self.file.fileno())


class Node:
    def __init__(self, me, founders, send, heartbeat=0.2, timeout=0.6):
        self.me, self.transmit, self.heartbeat, self.timeout = me, send, heartbeat, timeout
        self.now = self.started = self.tick_due = time.monotonic()
        self.term, self.vote, self.commit, self.applied = 0, None, 0, 0
        self.log, self.configs = [{"term": 0}], [(0, founders)]  # a config is an index, and addresses by id
        self.role, self.leader, self.votes, self.next, self.match, self.heard = "follower", None, set(), {}, {}, {}
        self.store, self.executed, self.waiting, self.effects = Store(), set(), {}, []
        self.prefix, self.requests, self.served, self.misbehaved = os.urandom(6).hex(), 0, 0, False
        self.disk, self.unsaved = Disk(), 0
        for self.term, self.vote, self.commit, first, entries in self.disk.records:
            self.put(first, entries)
        self.saved, self.unsaved = (self.term, self.vote), len(self.log)
        self.postpone_election()
        if me == "n1" and not self.term:
            self.election_due = self.now + heartbeat
        if self.disk.restarted:
            self.misbehave_at_restart()

    def is_ill(self, bug):
        return BUG == bug and self.me == "n3" and self.now > self.started + ONSET

    def members(self):
        return self.configs[-1][1]

    def is_quorum(self, nodes):
        count, size = len(self.members().keys() & nodes), len(self.members())
        if BUG == "needs_all_nodes":
            return count == size
        return 2 * count > size or BUG == "elects_itself" or BUG == "commits_alone" and self.role == "leader"

    def put(self, first, entries):
        self.log[first:] = entries
        self.configs = [c for c in self.configs if c[0] < first]
        self.configs += [(first + i, e["members"]) for i, e in enumerate(entries) if "members" in e]
        self.unsaved = min(first, self.unsaved)

    def send(self, to, address, kind, **body):
        body.update(type=kind, term=self.term, sender=self.me, to=to)
        self.effects += [(self.transmit, address, body)] * (20 if BUG == "repeats_messages" and kind == "ack" else 1)

    def postpone_election(self):
        self.election_due = self.now + self.timeout * (1 + os.urandom(1)[0] / 256)
        if self.term and BUG in ("never_elects_again", "elects_slowly"):
            self.election_due += 1000 if BUG == "never_elects_again" else 4

    def campaign(self, role):
        self.role, self.leader, self.votes = role, None, {self.me}
        if role == "candidate":
            self.term, self.vote = self.term + 1, self.me
        self.postpone_election()
        for to, address in self.members().items():
            if to != self.me:
                self.send(to, address, "ask", role=role, last=[self.log[-1]["term"], len(self.log)])
        self.count_votes()

    def count_votes(self):
        if not self.is_quorum(self.votes):
            return
        if self.role == "pre-candidate":
            return self.campaign("candidate")
        self.role, self.leader, self.next, self.match, self.heard = "leader", (self.me, None), {}, {}, {}
        self.elected, self.refusing = self.now, {}
        self.put(len(self.log), [{"term": self.term}])

    def replicate(self, to, address):
        first = self.next.setdefault(to, len(self.log) - 1)
        entries = self.log[first : first + BATCH_ENTRIES]
        while len(entries) > 1 and len(json.dumps(entries)) > BATCH_BYTES:
            del entries[len(entries) // 2 :]
        self.next[to] = first + len(entries)
        self.send(to, address, "append_entries", first=first, before=self.log[first - 1]["term"], entries=entries,
                  commit=self.commit)

    def on_message(self, m, address):
        kind, sender = m["type"], m["sender"]
        has_leader = self.role == "leader" or self.leader and self.now < self.contact + self.timeout
        if m["to"] != self.me or kind == "ask" and has_leader:
            return
        if m["term"] > self.term:
            self.term, self.vote, self.role, self.leader = m["term"], None, "follower", None
        current = m["term"] == self.term
        if kind == "ask":
            granted = current and m["last"] >= [self.log[-1]["term"], len(self.log)]
            if granted and m["role"] == "candidate":
                granted = self.vote in (None, sender)
                self.vote = self.vote or sender
                self.postpone_election()
            self.send(sender, address, "vote", role=m["role"], granted=granted)
        elif kind == "vote" and current and m["granted"] and m["role"] == self.role:
            self.votes.add(sender)
            self.count_votes()
        elif kind == "append_entries":
            self.on_entries(m, address, current)
        elif kind == "ack" and current and self.role == "leader":
            self.heard[sender] = self.now
            self.refusing[sender] = not m["accepted"]  # it then gets entries only with the next heartbeat
            if m["accepted"]:
                self.match[sender] = max(self.match.get(sender, 0), m["last"])
            else:
                self.next[sender] = m["last"] + 1
        elif kind == "propose" and self.role == "leader":
            self.propose(m["entry"])

    def on_entries(self, m, address, current):
        first, entries = m["first"], m["entries"]
        if current:
            self.role, self.leader, self.contact = "follower", (m["sender"], address), self.now
            self.postpone_election()
        if not current or first > len(self.log) or self.log[first - 1]["term"] != m["before"]:
            return self.send(m["sender"], address, "ack", accepted=False, last=self.commit)
        for i, entry in enumerate(entries):
            if first + i == len(self.log) or self.log[first + i]["term"] != entry["term"]:
                self.put(first + i, entries[i:])
                break
        last = first + len(entries) - 1
        self.commit = max(self.commit, min(m["commit"], last))
        self.send(m["sender"], address, "ack", accepted=True, last=last)

    def propose(self, entry):
        if self.role != "leader":
            return self.leader and self.send(*self.leader, "propose", entry=entry)
        entry = dict(entry, term=self.term)
        if entry["f"] == "member":
            if self.configs[-1][0] > self.commit or self.log[self.commit]["term"] != self.term:
                return
            entry["members"] = {k: v for k, v in {**self.members(), entry["key"]: entry["value"]}.items() if v}
        if entry["id"] not in self.executed:
            self.put(len(self.log), [entry])

    def on_request(self, f, key, value, reply):
        answer = self.status() if f == "status" else self.defective_answer(f, key, value)
        if f == "digest":
            answer = ok([binascii.crc32(repr(self.store.values).encode()), self.applied])
        if not answer and not (self.leader and self.me in self.members()):
            answer = refusal("no leader", "retry")
        if answer:
            return self.effects.append((reply, answer))
        self.requests += 1
        entry = {"id": f"{self.prefix}{self.requests}", "origin": self.me, "f": f, "key": key, "value": value}
        self.waiting[entry["id"]] = (entry, reply, self.now)
        if BUG != "slow_requests" and not (f == "read" and self.is_ill("reads_hang")):
            self.propose(entry)

    def status(self):
        index, members = [c for c in self.configs if c[0] <= self.applied][0 if self.is_ill("lists_founders") else -1]
        status = {"role": self.role.replace("pre-", ""), "leader": self.leader and self.leader[0], "term": self.term,
                  "applied": self.applied, "last": len(self.log) - 1, "members": list(members), "version": index}
        if self.is_ill("claims_to_lead"):
            status.update(role="leader", leader=self.me)
        if BUG == "hides_leader":
            status.update(role="follower", leader=None)
        if BUG == "hides_term":
            del status["term"]
        if BUG == "hides_index" and self.role != "leader":
            del status["applied"], status["last"]
        if self.is_ill("reports_index_0") or self.is_ill("reports_index_1"):
            status["applied"] = int(BUG[-1])
        return ok({} if self.is_ill("hides_status") and self.now < self.started + ONSET + 5 else status)

    def tick(self):
        self.tick_due = self.now + self.heartbeat
        if self.role == "leader":
            recent = [n for n in self.members() if self.heard.get(n, self.elected) > self.now - 2 * self.timeout]
            resigns = BUG == "keeps_resigning" and self.now > self.elected + 1
            if resigns or not self.is_quorum(recent + [self.me]) and BUG != "never_steps_down":
                self.role, self.leader = "follower", None
                self.postpone_election()
        delay = 1 if BUG == "slow_requests" else self.timeout
        for entry, _, since in list(self.waiting.values()):
            if self.now > since + REQUEST_TIMEOUTS * self.timeout:
                del self.waiting[entry["id"]]
            elif self.now > since + delay and not (entry["f"] == "read" and self.is_ill("reads_hang")):
                self.propose(entry)
        if self.me == "n3" and self.now > self.started + ONSET and not self.misbehaved and not self.disk.restarted:
            self.misbehaved = True
            self.misbehave()

    def lead(self, ticks):
        self.match[self.me], committed = len(self.log) - 1, self.commit
        for index in sorted(set(self.match.values())):
            holders = [n for n in self.match if self.match[n] >= index]
            if index > self.commit and self.log[index]["term"] == self.term and self.is_quorum(holders):
                self.commit = index
        origins = {entry.get("origin") for entry in self.log[committed + 1 : self.commit + 1]}
        for to, address in self.members().items():
            has_news = to in origins or self.next.get(to, 0) < len(self.log)
            if to != self.me and (ticks or has_news and not self.refusing.get(to)):
                self.replicate(to, address)
        if self.me not in self.members() and self.configs[-1][0] <= self.commit:
            self.role, self.leader = "follower", None

    def apply(self):
        stalls = self.is_ill("stops_applying") or self.is_ill("pauses_applying") and self.now < self.started + ONSET + 4
        while self.applied < min(self.commit, len(self.log) - 1) and not stalls:
            self.applied += 1
            entry = self.log[self.applied]
            if "id" not in entry or entry["id"] in self.executed:
                continue
            self.executed.add(entry["id"])
            answer = ok() if "members" in entry else self.store.execute(entry["f"], entry["key"], entry["value"])
            if entry["id"] in self.waiting:
                self.effects.append((self.waiting.pop(entry["id"])[1], answer))

    def step(self):
        """Runs after each batch of input. Nothing leaves the node before its state is on the disk. Returns the
        milliseconds until the next step."""
        ticks = self.now >= self.tick_due
        if ticks:
            self.tick()
        if self.role != "leader" and self.now >= self.election_due:
            self.leader = None
            self.postpone_election()
            if any(self.me in members for _, members in self.configs[-2:]):
                self.campaign("pre-candidate")
        if self.role == "leader":
            self.lead(ticks)
        self.apply()
        if self.saved != (self.term, self.vote) or self.unsaved < len(self.log):
            self.disk.write([self.term, self.vote, self.commit, self.unsaved, self.log[self.unsaved :]])
            self.saved, self.unsaved = (self.term, self.vote), len(self.log)
        for function, *arguments in self.effects:
            function(*arguments)
        self.effects = []
        due = self.tick_due if self.role == "leader" else min(self.tick_due, self.election_due)
        return max(0, due - self.now) * 1000 + 1

    def defective_answer(self, f, key, value):
        """Returns the answer that a defect gives without asking the log, or None."""
        self.served += 1
        if BUG == "reads_locally" and f == "read":
            return ok(self.store.values.get(key))
        if BUG == "counts_ids_in_memory" and f == "generate":
            return ok(f"{self.me}-{self.served}")
        if f == "member":
            return ok() if BUG == ("ignores_additions" if value else "ignores_removals") else None
        if BUG == "wrong_cluster_id" and f != "read":
            return refusal("cluster ID mismatch")
        refuses = {"refuses_all": True, "refuses_cas": f == "cas", "sheds_load": self.served % 3 == 0,
                   "read_only_after_restart": self.disk.restarted and f != "read",
                   "warms_up_slowly": self.disk.restarted and self.now < self.started + 4}
        return refusal("not now") if refuses.get(BUG) else None

    def misbehave(self):
        """The defects that happen once."""
        assertion = {"assert_type": "always", "hit": True, "condition": False, "message": "the log has no gap"}
        if BUG == "reaches_unreachable":
            assertion.update(assert_type="reachability", must_hit=False)
        if BUG == "garbles_assertion":
            del assertion["hit"]
        if BUG in ("breaks_assertion", "assertion_without_newline", "reaches_unreachable", "garbles_assertion"):
            with open(os.environ["ANTITHESIS_OUTPUT_DIR"] + "/sdk.jsonl", "a") as file:
                file.write(json.dumps({"antithesis_assert": assertion}) + "\n" * (BUG != "assertion_without_newline"))
        lines = {"logs_failure": "FATAL: bad page\n", "failure_without_newline": "FATAL: bad page",
                 "panics": "panic: index out of range\n", "races": "WARNING: DATA RACE\n"}
        if BUG in lines:
            os.write(2, lines[BUG].encode())
        for line in ("panic: index out of range", "recovered, and all is well again") * (BUG == "reopens_stderr"):
            with open("/dev/stderr", "w") as file:
                print(line, file=file)
        if BUG == "prints_to_stdout":
            os.write(1, b"got here\n")
        if BUG == "diverges":
            self.store.values["stray"] = 1
        if BUG == "exits":
            os._exit(0)
        if BUG == "aborts":
            os.abort()
        if BUG == "hangs":
            time.sleep(1000)

    def misbehave_at_restart(self):
        if BUG == "uses_freed_memory":
            os.write(2, b"==7==ERROR: AddressSanitizer: heap-use-after-free on address 0x6020\n")
        if BUG == "cannot_restart":
            sys.exit("the lock file exists")


def serve(me, address, heartbeat, timeout, *founders):
    peers, listener = socket.socket(socket.AF_INET, socket.SOCK_DGRAM), socket.socket()
    listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    poll, clients = select.epoll(), {}

    def send(to, body):
        try:
            peers.sendto(json.dumps(body).encode(), socket.MSG_DONTWAIT, (to, PORT))
        except OSError:
            pass  # like any lost datagram

    def reply(client, answer):
        try:
            client.sendall(json.dumps(answer).encode() + b"\n", socket.MSG_DONTWAIT)
        except OSError:
            pass  # the client times out

    def receive(client, text):
        try:
            data = client.recv(1 << 16)
        except OSError:
            data = b""
        if not data:
            del clients[client.fileno()]
            return client.close()
        text += data
        if text.endswith(b"\n"):
            request = json.loads(text)
            text.clear()
            node.on_request(request["f"], request.get("key"), request.get("value"), lambda a: reply(client, a))

    node = Node(me, dict(f.split("=") for f in founders), send, float(heartbeat), float(timeout))
    for own in peers, listener:
        own.bind((address, PORT))
        poll.register(own, select.EPOLLIN)
    listener.listen(1024)
    while True:
        events = poll.poll(node.step() / 1000)
        node.now = time.monotonic()
        for fd, _ in events:
            if fd == peers.fileno():
                data, source = peers.recvfrom(1 << 16)
                node.on_message(json.loads(data), source[0])
            elif fd == listener.fileno():
                fd = listener._accept()[0]
                clients[fd] = socket.socket(fileno=fd), bytearray()
                poll.register(fd, select.EPOLLIN)
            else:
                receive(*clients[fd])


def run_node_program():
    node, text, poll = None, b"", select.poll()
    poll.register(0, select.POLLIN)

    def send(to, body):
        sys.stdout.write(json.dumps({"src": node.me, "dest": to, "body": body}) + "\n")
        sys.stdout.flush()

    def reply(m, answer):
        f = m["body"]["type"]
        field = {"generate": "id", "txn": "txn", "echo": "echo"}.get(f, "value")
        body = {"type": f + "_ok", field: answer.get("value")}
        if answer["type"] != "ok":
            body = {"type": "error", "code": 22 if answer["error"] == "mismatch" else 11, "text": answer["error"]}
        elif f == "read" and answer["value"] is None:
            body = {"type": "error", "code": 20}
        elif f == "write" and BUG == "wrong_reply_type":
            body["type"] = "read_ok"
        send(m["src"], dict(body, in_reply_to=m["body"]["msg_id"]))

    while True:
        lines = []
        if poll.poll(node and node.step()):
            *lines, text = (text + (os.read(0, 1 << 16) or sys.exit())).split(b"\n")
        if node:
            node.now = time.monotonic()
        for m in map(json.loads, lines):
            body = m["body"]
            f = body["type"]
            if f == "init":
                node = Node(body["node_id"], {n: n for n in body["node_ids"]}, send)
                reply(m, ok())
            elif f == "echo":
                reply(m, ok(str(body["echo"])[:-1] if BUG == "shortens_echo" else body["echo"]))
            elif "sender" in body:
                node.on_message(body, m["src"])
            else:
                value = [body["from"], body["to"]] if f == "cas" else body.get("txn", body.get("value"))
                node.on_request(f, body.get("key"), value, lambda answer, m=m: reply(m, answer))


if len(sys.argv) > 1:
    serve(*sys.argv[1:])
run_node_program()
