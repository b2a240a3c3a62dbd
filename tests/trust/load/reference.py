"""The true metrics of a case, computed without harrow, as slowly and literally as the manual defines them.

`play` follows "The schedule" in docs/reference/workloads.md, and `metrics` follows "Metrics", "Latency" and "Downtime
and failover" in docs/reference/comparisons.md, with the details in the descriptions in history/figures.
`checked_values` follows the comments in harness/run/judge/service/performance.c.
Keep this file independent: change it from the manual, not from the code.
"""
import collections
import dataclasses
import fractions
import itertools
import math
import pathlib
import sys

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
import service_reference  # noqa: E402

PERCENTILES = {"latency_p50": "50", "latency_p99": "99", "latency_p999": "99.9"}
CATCH_UP_S = 0.000004  # after a stall, the server makes about four system calls for each request that it has held


@dataclasses.dataclass
class Request:
    due: float
    region: str
    kind: str = None
    sent: float = None
    ended: float = math.inf  # when it was answered, failed, timed out or was dropped
    answered: bool = False
    timed_out: bool = False

    @property
    def starts(self):
        return {} if self.sent is None else {self.sent: 0}

    @property
    def queued(self):
        return self.sent > self.due + 0.01


@dataclasses.dataclass
class Client:
    free_at: float = 0
    connected: bool = False


class Server:
    """What servers/planned.c does, on the run's clock."""

    def __init__(self, case, first_request):
        self.services = [s._replace(at=s.at + first_request) for s in case.services]
        self.outages = pauses(case) + [o._replace(begin=o.begin + first_request, end=o.end + first_request)
                                       for o in case.outages if o.kind != "pause"]
        self.held = collections.Counter()  # by the end of the stall

    def outage(self, time, *kinds):
        return next((o for o in self.outages if o.kind in kinds and o.begin <= time < o.end), None)

    def when_running(self, time):
        while outage := self.outage(time, "stall", "pause"):
            time = outage.end
        return time

    def service_time(self, time, kind):
        for a, b in zip(self.services, self.services[1:]):
            if time < b.at:
                return getattr(a, kind) + (getattr(b, kind) - getattr(a, kind)) * (time - a.at) / (b.at - a.at)
        return getattr(self.services[-1], kind)

    def reply(self, arrival, kind):
        """Returns when the reply leaves, and whether it is a success."""
        time = self.when_running(arrival)
        if time > arrival:
            self.held[time] += 1
            time += self.held[time] * CATCH_UP_S
        if self.outage(time, "ignore"):
            return math.inf, False
        return self.when_running(time + self.service_time(time, kind)), not self.outage(time, "refuse")


def pauses(case):
    return [o._replace(end=min(o.end, case.time)) for o in case.outages if o.kind == "pause"]


def play(case, schedule, noise=lambda region: 0):
    """Returns what becomes of each (due, region) of the schedule. `noise` gives a further delay of each message."""
    requests = [Request(due, region) for due, region in schedule]
    rtt = {r.name: r.rtt for r in case.regions}
    clients = {r.name: [Client() for _ in range(r.clients)] for r in case.regions}
    kinds = itertools.cycle(case.kinds)

    first = min(r.due + 1.5 * rtt[r.region] + noise(r.region) for r in requests)
    server = Server(case, next((p.end for p in pauses(case) if p.begin <= first < p.end), first))

    def gets_client_at(request):
        return max(request.due, min(c.free_at for c in clients[request.region]))

    queues = [[r for r in requests if r.region == name] for name in rtt]
    while any(queues):
        request = min(filter(None, queues), key=lambda queue: gets_client_at(queue[0])).pop(0)
        now = gets_client_at(request)
        if request.due + case.timeout <= min(now, case.time):
            request.ended = request.due + case.timeout
        elif now < case.time:
            client = next(c for c in clients[request.region] if c.free_at <= now)
            request.sent, request.kind = now, next(kinds)
            one_way = rtt[request.region] / 2
            arrival = now + one_way * (1 if client.connected else 3) + noise(request.region)
            leaves, success = server.reply(arrival, request.kind)
            back = leaves + one_way + noise(request.region)
            request.timed_out = back >= now + case.timeout
            client.connected = not request.timed_out
            client.free_at = request.ended = min(back, now + case.timeout)
            request.answered = success and not request.timed_out
    return requests


def end_of_start(case, requests):
    sent = [r for r in requests if r.sent is not None]
    first_request = requests[0].due
    first_answer = min(r.ended for r in sent if r.answered)

    time = max(r.ended for r in sent if r.due < first_answer)
    while waiting := [r for r in sent if r.due <= time < r.sent]:
        time = min(r.sent for r in waiting)
    time = min(max(time, *(r.ended for r in sent if r.sent < time)), 2 * time - first_answer)

    limits = [p.begin for p in pauses(case) if p.begin > first_answer]
    limits.append(first_request + (case.time - first_request) / 4)
    if first_answer > first_request + 5:
        limits.append(first_request + 5)
    return min(time, *limits)


def end_of_start_of_checks(case, requests):
    """If reads or writes fail at first, checks also leave out the time until they work, within the start's limits."""
    first_request = requests[0].due
    limit = min([first_request + min(5, (case.time - first_request) / 4)] + [p.begin for p in pauses(case)])
    ends = [end_of_start(case, requests)]
    for kind in set(case.kinds):
        sent = sorted((r for r in requests if r.kind == kind), key=lambda r: r.sent)
        first = next((r for r in sent if r.answered), None)
        if first and first is not sent[0] and first.ended < limit:
            ends.append(first.ended)
    return max(ends)


def latency(case, request, answers):
    if request.answered:
        return request.ended - request.due
    if request.ended == math.inf:
        return case.time - request.due
    retry = min([a.ended for a in answers if a.sent >= request.ended and request.kind in (None, a.kind)] + [case.time])
    return max(request.ended, retry) - request.due


def percentile(values, p):
    return sorted(values)[math.ceil(len(values) * fractions.Fraction(p) / 100) - 1]


def is_calm(case, begin, end):
    return not any(begin < p.end and p.begin < end for p in pauses(case))


def possible_answers(case, requests):
    """Yields when the first write after a fault would have had its answer without timeouts, and when it had it."""
    kind = "write" if "write" in case.kinds else "read"
    for pause in pauses(case):
        later = [r for r in requests if r.answered and r.kind == kind and r.sent >= pause.begin]
        first = min(later, key=lambda r: r.ended, default=None)
        if not first or first.sent <= pause.end:
            continue
        if any(r.timed_out and pause.end < r.ended <= first.sent for r in requests):
            yield pause.end + first.ended - first.sent, first.ended


def normal_duration(case, requests):
    calm_until = min([case.time] + [p.begin for p in pauses(case)])
    return max(service_reference.normal_durations(requests, calm_until).values(), default=0)


def metrics(case, requests, threshold):
    """Returns {(metric, kind or None, region or None): value}, in the units of `harrow compare`."""
    start = case.warmup or end_of_start(case, requests)
    answers = [r for r in requests if r.answered]
    counted = [r for r in requests if (r.ended if r.sent is None else r.sent) > start]
    latencies = [(r, latency(case, r, answers)) for r in counted]

    possible = list(possible_answers(case, requests))
    service = service_reference.Service(
        requests, start, case.time, normal_duration(case, requests),
        lambda begin, end: max([0] + [min(end, real) - max(begin, early) for early, real in possible]))
    totals = {
        "availability": service.availability(threshold),
        "longest_outage": 1000 * service.longest_outage(threshold),
        "served_in_time": service.served_in_time(counted, threshold),
        "first_answer": 1000 * (min(a.ended for a in answers) - requests[0].due),
        "throughput": min(sum(start < a.ended < case.time for a in answers), sum(r.due >= start for r in requests))
        / (case.time - start),
        "unanswered": 100 * sum(not r.answered for r in counted) / len(counted),
    }
    if calm := [x for r, x in latencies if is_calm(case, r.due, r.due + x)]:
        totals["calm_latency_p50"] = 1000 * percentile(calm, 50)
    result = {(name, None, None): value for name, value in totals.items()}

    kinds = set(case.kinds) if len(case.kinds) > 1 else []
    regions = [r.name for r in case.regions] if len(case.regions) > 1 else []
    for kind, region in itertools.product([None, *kinds], [None, *regions]):
        group = [(r, x) for r, x in latencies if region in (None, r.region)]
        if kind and any(r.sent is None for r, _ in group):
            continue  # an unsent request has no true kind
        if values := [x for r, x in group if kind in (None, r.kind)]:
            result.update({(name, kind, region): 1000 * percentile(values, p) for name, p in PERCENTILES.items()})
    return result


def longest_outage(case, requests):
    longest, first_answer = 0, min(r.ended for r in requests if r.answered)
    for kind in [None, *set(case.kinds)]:
        sent = [r for r in requests if r.sent is not None and kind in (None, r.kind)]
        answers, last = [r.ended for r in sent if r.answered], max(r.ended for r in sent)
        for request in sent:
            end = min((time for time in answers if time > request.sent), default=last)
            longest = max(longest, end - max(request.sent, first_answer))
    return longest


def final_refusals(case, requests):
    """Returns how long final reads may still fail after the workload. They are not played, but prolong a wait."""
    sent = [r for r in requests if r.sent is not None]
    last, server = max(r.ended for r in sent), Server(case, min(r.sent for r in sent))
    outage = server.outage(last, "refuse")
    return server.reply(outage.end, "read")[0] - last if outage else 0


def checked_values(case, requests, start):
    """Returns {check in Lua: the true value of what it measures}."""
    answers = [r for r in requests if r.answered]
    values = {"available { during = true }": longest_outage(case, requests)}
    for begin, end, window in [(0, case.time, ""), (*case.window, ", from = {}, to = {}".format(*case.window))]:
        counted = [r for r in requests if begin <= r.due < end and (r.ended if r.sent is None else r.sent) > start]
        latencies = [latency(case, r, answers) for r in counted]
        for p in "50", "90", "99":
            values[f"latency {{ p{p} = 1{window} }}"] = percentile(latencies, p)

        ended = [r for r in counted if r.ended < math.inf]
        values[f"success {{ at_least = 0.9{window} }}"] = sum(r.answered for r in ended) / len(ended)

        begin = max(begin, start)
        done = min(sum(begin < a.ended < end for a in answers), sum(begin <= r.due < end for r in requests))
        values[f"throughput {{ at_least = 5{window} }}"] = done / (end - begin)
    return values
