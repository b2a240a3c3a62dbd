"""The metrics of a stored run, computed from its database as the manual defines them. Times are in nanoseconds.

This follows "Metrics" in docs/reference/comparisons.md, and the descriptions in history/figures.
Keep this file independent: change it from the manual, not from the code.
"""
import bisect
import collections
import contextlib
import dataclasses
import functools
import itertools
import json
import math
import os
import pathlib
import re
import shlex
import sqlite3
import statistics
import subprocess
import sys
import tempfile
import termios

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
import service_reference  # noqa: E402

MS, S, NEVER = 10**6, 10**9, math.inf
PERCENTILES = {"latency_p50": 50, "latency_p99": 99, "latency_p999": 99.9}
MISMATCH = 1  # in the table error_kinds


def harrow(*arguments):
    """Runs the program that the test got as its first argument, and returns its standard output."""
    done = subprocess.run([sys.argv[1], *map(str, arguments)], capture_output=True, text=True)
    assert done.returncode in (0, 1, 2), f"harrow {arguments} ended with {done.returncode}: {done.stderr}"
    return done.stdout


def on_wide_terminal(*arguments):
    """Returns what a command prints if no table or sentence needs to be wrapped."""
    screen, terminal = os.openpty()
    termios.tcsetwinsize(terminal, (50, 1000))
    output = b""
    with subprocess.Popen([sys.argv[1], *map(str, arguments)], stdout=terminal, stderr=subprocess.DEVNULL) as process:
        os.close(terminal)
        with open(screen, "rb", buffering=0) as file, contextlib.suppress(OSError):  # Linux ends it with EIO
            while data := file.read(65536):
                output += data
    assert process.returncode in (0, 1, 2), f"harrow {arguments} ended with {process.returncode}"
    return re.sub(r"\x1b\[[\d;?]*\w|\r", "", output.decode())


def repeat(command):
    """Returns the run of a printed `harrow run` command."""
    with tempfile.TemporaryDirectory(dir=".") as store:
        harrow(*shlex.split(command)[1:], "--no-report", "--out", store)
        return Run(store)


def rank(count, p):
    return max(1, math.ceil(count * p / 100 - 1e-9))


def percentile(values, p):
    return sorted(values)[rank(len(values), p) - 1]


def latency_ms(requests, p):
    return percentile([r.latency for r in requests], p) / MS


def nearest_possible_ms(requests, p, said):
    """Returns the percentile. If unsent requests leave a range for it, this is the value nearest to `said`."""
    low, high = (percentile([r.latency + side * r.blur for r in requests], p) / MS for side in (-1, 1))
    return min(max(low, said), high)


def select(requests, kind=None, region=None):
    return [r for r in requests if kind in (None, r.kind) and region in (None, r.region)]


def marks(requests, p):
    """Returns the marks that a percentile must have, and those that it may have."""
    value = percentile([r.latency for r in requests], p)
    lost = max((r.behind_timeout + sum(t.end_ns - t.start_ns for t in r.tries if t.outcome == "timeout")
                for r in requests if r.latency == value))
    gave_up = any(r.latency == value and not r.answered and any(t.outcome == "timeout" for t in r.tries)
                  for r in requests)
    must = {"+": percentile([r.latency if r.answered else NEVER for r in requests], p) > 1.05 * value,
            "*": p < 100 and len(requests) - rank(len(requests), p) < 20}
    may = {"^": lost > 0.1 * value or gave_up or any(r.latency == value and not r.tries for r in requests),
           "~": value > 1.1 * percentile([max(0, r.due + r.latency - r.sent) for r in requests], p)
           or value * 1.1 < percentile([NEVER if r.met_full_pool else r.latency for r in requests], p)}
    return {m for m in must if must[m]}, {m for m, holds in (must | may).items() if holds}


@dataclasses.dataclass(eq=False)
class Request:
    due: int
    ended: float  # when it was answered, failed, timed out or was dropped
    region: str
    sent: float = NEVER
    kind: str = None
    answered: bool = False
    row: tuple = None  # of the table ops
    tries: tuple = ()
    latency: int = None
    behind_timeout: int = 0  # if it waited for a client: its time in which only timeouts prolonged a failover
    met_full_pool: bool = False  # when it was sent, the last client of some node of its region was busy
    blur: int = 0  # the error of `due`: a row of the table unsent has only the first and the last of its times

    @functools.cached_property
    def starts(self):
        return {self.sent: self.row.node} | {t.start_ns: t.node for t in self.tries} if self.row else {}

    @property
    def queued(self):
        return self.sent > self.due + 10 * MS


@functools.cache
def row_type(columns):
    return collections.namedtuple("Row", [column[0] for column in columns], rename=True)


class Run:
    def __init__(self, store, number=1):
        with contextlib.closing(sqlite3.connect(f"{store}/harrow.db")) as db:
            def table(name, key="run_id"):
                cursor = db.execute(f"select * from {name} where {key} = {number}")
                return list(map(row_type(cursor.description)._make, cursor))

            self.database = sqlite3.connect(":memory:")
            db.backup(self.database)
            self.row, = table("runs", "id")
            self.options = json.loads(self.row.options_json)
            self.regions = self.options.get("regions") or []
            self.homes = [r["name"] for r in self.regions for _ in range(r["clients"])] or [None]
            self.surges = [(round(s["from"] * S), round(s["to"] * S))
                           for s in self.options.get("load", {}).get("surges", [])]
            self.end = self.options["time_ns"] or round(self.options["parameters"]["time"] * S)
            self.faults, self.samples, self.checks = table("faults"), table("samples"), table("checks")
            self.check_fields = [json.loads(row.fields_json) for row in table("check_fields")]
            self.fields = {c.name: fields for c, fields in zip(self.checks, self.check_fields)}
            self.measured = {name: fields["measured"] for name, fields in self.fields.items()}
            self.parts = {row.op: row for row in table("latency_parts")}
            self.closed_loop = bool(table("loads")[0].closed_loop)
            self.requests = list(self.read_requests(table))

        self.answers = sorted((r for r in self.requests if r.answered), key=lambda r: r.ended)
        for r in self.requests:
            r.latency = self.end_of_latency(r) - r.due
        self.find_full_pools()
        self.leaders = [s for s in self.samples if s.kind == "role" and s.role == "leader"]
        self.start, self.threshold = self.end_of_warmup(), self.own_threshold
        for r, (_, possible, real, _) in itertools.product(self.requests, self.failovers):
            if r.sent > r.due:
                r.behind_timeout += max(0, min(r.due + r.latency, real) - max(r.due, possible))

    def read_requests(self, table):
        homes = self.homes
        extra = {row.op for row in table("extra_reads")}
        mismatches = {row.op for row in table("error_kinds") if row.kind == MISMATCH}
        tries = collections.defaultdict(list)
        for row in table("tries"):
            tries[row.op].append(row)
        for op in table("ops"):
            if not op.final_phase and op.op not in extra:
                yield Request(op.intended_ns, op.complete_ns or NEVER, homes[op.process % len(homes)], op.invoke_ns,
                              op.f, op.status == "ok" or op.op in mismatches, op, tries[op.op])
        for row in table("unsent"):
            for i in range(row.requests):
                due = row.first_ns + (row.last_ns - row.first_ns) * i // max(1, row.requests - 1)
                yield Request(due, due + (row.waited_ns or NEVER), homes[row.client % len(homes)],
                              blur=row.last_ns - row.first_ns)

    def find_full_pools(self):
        end = 0
        for region in self.regions or [{**self.options, "name": None, "nodes": range(self.options["nodes"])}]:
            end, busy_until = end + region["clients"], 0
            for r in (r for r in select(self.requests, region=region["name"]) if r.row):
                r.met_full_pool = r.sent < busy_until
                if r.row.process % self.options["clients"] >= end - len(region["nodes"]):
                    busy_until = max(busy_until, r.ended)

    def answers_from(self, time):
        """Yields the answered requests that were sent at this time or later, the earliest answer first."""
        later = self.answers[bisect.bisect_left(self.answers, time, key=lambda a: a.ended):]
        return (a for a in later if a.sent >= time)

    def end_of_latency(self, r):
        if r.answered or r.ended == NEVER:
            return r.ended if r.answered else self.end
        retry = next((a.ended for a in self.answers_from(r.ended) if r.kind in (None, a.kind)), NEVER)
        return max(min(retry, self.end), r.ended)

    def end_of_warmup(self):
        sent = [r for r in self.requests if r.row]
        first_request, first_answer = min(r.due for r in sent), self.answers[0].ended
        time = max(r.ended for r in sent if r.due < first_answer)
        while waiting := [r.sent for r in sent if r.due <= time < r.sent]:
            time = max(waiting)
        time = min(max(time, *(r.ended for r in sent if r.sent < time)), 2 * time - first_answer)
        return min(time, first_request + (self.end - first_request) // 4,
                   first_request + 5 * S if first_answer > first_request + 5 * S else NEVER,
                   *(f.start_ns for f in self.faults if f.start_ns > first_answer))

    @functools.cached_property
    def counted(self):
        return [r for r in self.requests if min(r.sent, r.ended) > self.start or r.due >= self.start]

    def is_calm(self, r):
        return not any(r.due < f.end_ns and f.start_ns < r.due + r.latency for f in self.faults)

    def band_ms(self, band):
        """Returns the mean latency of the operations behind a bar of "Where the time went"."""
        values = sorted(r.latency for r in select(self.counted, None if band[0] == "p" else band) if r.answered)
        low, high = (98.5, 99.5) if band == "p99" else (45, 55)
        return statistics.fmean(values[int(len(values) * low / 100):rank(len(values), high)]) / MS

    def new_leader(self, since, until):
        """Returns when another node began to lead, or the same one after a restart."""
        for old, new in zip([None] + self.leaders, self.leaders):
            if since <= new.time_ns <= until and (not old or new.node != old.node or any(
                    s.kind == "node-down" and s.node == old.node and old.time_ns <= s.time_ns <= new.time_ns
                    for s in self.samples)):
                return new.time_ns

    def is_write(self, r):
        return r.kind != "read" or all(a.kind == "read" for a in self.answers)

    def possible_answer(self, fault, write):
        """Returns when the first write after a fault could have been answered, had no client waited for a timeout."""
        tries = [t for r in self.requests for t in r.tries]
        last = write.tries[-1]
        elections = [s.time_ns for s in self.leaders if fault.start_ns <= s.time_ns <= write.ended]
        ready = max(elections, default=fault.end_ns)
        failures = [t for t in tries if t.node == last.node and t.outcome not in ("answered", "session")
                    and ready <= t.start_ns < last.start_ns]
        ready = max((t.start_ns if t.outcome == "timeout" else t.end_ns for t in failures), default=ready)
        if not any(t.outcome == "timeout" and ready < t.end_ns <= last.start_ns for t in tries):
            return write.ended
        return min(write.ended, ready + last.end_ns - last.start_ns)

    def has_moved(self, fault, answered, following):
        until = max(fault.end_ns, answered) if answered <= following else answered
        limit = following if answered <= following else NEVER
        if self.leaders:
            return self.new_leader(fault.start_ns, min(until + S, limit)) is not None
        writes = [a for a in self.answers if self.is_write(a) and a.ended <= min(until, limit)]
        serving = {w.row.node for w in writes if w.ended <= fault.start_ns}
        return any(w.region == r.region and w.row.node != t.node and w.ended >= t.end_ns
                   for r in self.requests for t in r.tries
                   if t.outcome not in ("answered", "session") and t.node in serving and t.end_ns >= fault.start_ns
                   for w in writes)

    def faults_with_next_start(self):
        faults = [f for f in self.faults if f.start_ns >= self.start]
        return zip(faults, [f.start_ns for f in faults[1:]] + [NEVER])

    @functools.cached_property
    def failovers(self):
        """For each fault with a later write: its start, the possible and the real answer, and if service moved."""
        found = []
        for fault, following in self.faults_with_next_start():
            write = next((a for a in self.answers if self.is_write(a) and a.tries[-1].start_ns >= fault.start_ns), None)
            if write and write.ended <= self.end:
                is_own = not any(moved and fault.start_ns < possible for _, possible, _, moved in found)
                found.append((fault.start_ns, self.possible_answer(fault, write), write.ended,
                              is_own and self.has_moved(fault, write.ended, following)))
        return found

    @functools.cached_property
    def normal_durations(self):
        calm_until = min([self.end, *(start for start, _ in self.surges), *(f.start_ns for f in self.faults)])
        return service_reference.normal_durations(self.requests, calm_until)

    @functools.cached_property
    def default_threshold(self):
        return service_reference.default_threshold_ms(max(self.normal_durations.values(), default=0) / MS) * MS

    @property
    def own_threshold(self):
        return self.options.get("late_after_ns") or self.options.get("latency_limit_ns") or self.default_threshold

    @functools.cached_property
    def service(self):
        def added(begin, end):
            return max([0] + [min(end, real) - max(begin, possible) for _, possible, real, _ in self.failovers])

        normal = max(self.normal_durations.values(), default=0)
        return service_reference.Service(self.requests, self.start, self.end, normal, added, not self.closed_loop)

    def use_threshold(self, ns):
        """Runs that are shown together share the highest of their own thresholds."""
        self.threshold = ns
        vars(self).pop("metrics", None)

    def outages(self, region=None):
        return self.service.outages(self.threshold, region)

    def availability(self, region=None):
        return self.service.availability(self.threshold, region)

    def served_in_time(self, region=None):
        return self.service.served_in_time(select(self.counted, region=region), self.threshold)

    def totals(self):
        done = sum(self.start < a.ended <= self.end for a in self.answers)
        offered = NEVER if self.closed_loop else sum(r.due >= self.start for r in self.requests)
        delayed = [r for r in self.counted if any(t.outcome == "timeout" for t in r.tries)
                   or r.row and any(max(r.due, early) < min(r.sent, real) for _, early, real, _ in self.failovers)]
        calm = list(filter(self.is_calm, self.counted))
        totals = {
            "throughput": min(done, offered) * S / (self.end - self.start),
            "availability": self.availability(),
            "longest_outage": self.service.longest_outage(self.threshold) / MS,
            "served_in_time": self.served_in_time(),
            "first_answer": (self.answers[0].ended - min(r.due for r in self.requests)) / MS,
            "unanswered": 100 * sum(not r.answered for r in self.counted) / len(self.counted),
            "delayed_by_timeout": 100 * len(delayed) / sum(r.sent < NEVER for r in self.counted),
            "calm_latency_p50": latency_ms(calm, 50) if calm else None,
            "time_client": statistics.fmean(r.sent - r.due for r in self.counted if r.answered) / MS,
        }
        failovers = [possible - start for start, possible, _, moved in self.failovers if moved]
        elections = [time - f.start_ns for f, following in self.faults_with_next_start()
                     if (time := self.new_leader(f.start_ns, min(following, self.end)))]
        for name, times in ("failover", failovers), ("new_leader", elections):
            totals[name + "_median"] = statistics.median(times) / MS if times else None
            totals[name + "_max"] = max(times) / MS if times else None
        return totals

    @functools.cached_property
    def groups(self):
        """The requests by kind and region. An unsent request has no true kind, so it leaves those groups unknown."""
        kinds, regions = {r.kind for r in self.counted}, {r.region for r in self.counted}
        pairs = itertools.product([None] if None in kinds else [None, *kinds], {None, *regions})
        return {pair: group for pair in pairs if (group := select(self.counted, *pair))}

    @functools.cached_property
    def metrics(self):
        """{(metric, kind, region): value}, in the units of a comparison. None means that there must be no value."""
        result = {(name, None, None): value for name, value in self.totals().items()}
        for pair, group in self.groups.items():
            result |= {(name, *pair): latency_ms(group, p) for name, p in PERCENTILES.items()}
        for region in (r for r in self.regions if r["clients"]):
            distances = sorted(ms for ms, other in zip(region["rtt_ms"], self.regions) for _ in other["nodes"])
            result["quorum_round_trip", None, region["name"]] = distances[len(distances) // 2]
            result["region_availability", None, region["name"]] = self.availability(region["name"])
            result["region_served_in_time", None, region["name"]] = self.served_in_time(region["name"])
        return result
