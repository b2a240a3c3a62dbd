"""The threshold and the outages of requests, as `harrow help normal-duration` and `harrow help outage` define them.

The references of load/ and claims/ share this. A request has `due`, `sent`, `ended`, `answered`, `kind`, `region`,
`queued`, and `starts`, the node of its try at each time. Change this file from the descriptions, not from the code.
"""
import bisect
import collections
import math

STEPS_MS = [50, 70, 100, 150, 200, 300, 500, 700, 1000, 1500, 2000, 3000, 5000, 10000, 20000, 60000]
Wait = collections.namedtuple("Wait", "begin end answer evidence resolution counts")


def normal_durations(requests, calm_until):
    """Returns {(kind, region): p90}."""
    taken = collections.defaultdict(list)
    for r in sorted(requests, key=lambda r: r.due):
        group = taken[r.kind, r.region]
        if r.answered and r.ended <= calm_until and (not group or r.sent >= group[-1].ended):
            group.append(r)
    return {key: sorted(r.ended - r.sent for r in g)[9 * (len(g) - 1) // 10] for key, g in taken.items() if len(g) > 1}


def default_threshold_ms(normal_ms):
    return next((ms for ms in STEPS_MS if ms >= 3 * normal_ms), STEPS_MS[-1])


class Service:
    def __init__(self, requests, start, end, normal, added, is_open=True):
        """`added` gives the part of a wait that only the clients' timeouts added to a failover."""
        self.requests, self.start, self.end, self.normal, self.added = requests, start, end, normal, added
        self.is_open = is_open

    def is_vain(self, time, r):
        return not r.answered or r.ended - time > 2 * self.normal

    def is_broken(self, requests, region, node, now):
        served = [r for r in requests if r.answered and r.ended <= now]
        since = max((r.ended for r in served if (r.region, r.starts[max(r.starts)]) == (region, node)), default=0)
        latest = max((r.sent for r in served), default=0)
        return any(since <= time < latest and own == node and self.is_vain(time, r)
                   for r in requests if r.region == region for time, own in r.starts.items())

    def only_broken_routes_failed(self, requests, tries):
        others = [r for time, r in tries if not self.is_vain(time, r)]
        return (self.is_open and len(tries) <= 30 and self.is_vain(*tries[0]) and others
                and not any(r.queued for r in others)
                and all(self.is_broken(requests, r.region, r.starts[time], time) for time, r in tries
                        if self.is_vain(time, r)))

    def evidence(self, tries, answer):
        vain = [time for time, r in tries if self.is_vain(time, r)]
        is_prompt = any(r.answered and r.ended == answer <= time + 2 * self.normal for time, r in tries)
        return max(vain, default=0) if is_prompt or answer == math.inf else answer - self.normal

    def waits(self, requests):
        tries = sorted(((time, r) for r in requests for time in r.starts), key=lambda pair: pair[0])
        starts, answers = [time for time, _ in tries], sorted(r.ended for r in requests if r.answered)
        for last, following in zip([0] + answers, answers + [math.inf]):
            own = tries[bisect.bisect_left(starts, last):bisect.bisect_left(starts, following)]
            if own and (begin := max(own[0][0], self.start)) < (answer := min(following, self.end)):
                end = answer - self.added(begin, answer)
                evidence = min(max(begin, self.evidence(own, following)), end)
                uncertain = max(begin - max(last, self.start), answer - evidence)
                yield Wait(begin, end, answer, evidence, self.normal + uncertain,
                           not self.only_broken_routes_failed(requests, own))

    def waits_of_classes(self, region):
        requests = [r for r in self.requests if region in (None, r.region)]
        for group in requests, [r for r in requests if r.kind == "read"], [r for r in requests if r.kind != "read"]:
            yield from self.waits(group)

    def outages(self, threshold, region=None):
        total = [w for w in self.waits(self.requests) if w.counts and w.end - w.begin > threshold]
        partial = [w for where in {None, region} for w in self.waits_of_classes(where) if w.end - w.begin > threshold
                   and w.counts
                   and any(r.answered and r.sent >= w.begin and r.ended + self.normal < w.answer for r in self.requests)
                   and not any(t.begin <= w.begin < t.end and w.evidence <= t.end for t in total)]
        merged = []
        for w in sorted(total + partial):
            if merged and w.begin < merged[-1].end:
                first = merged.pop()
                w = first._replace(end=max(first.end, w.end), resolution=max(first.resolution, w.resolution))
            merged.append(w)
        return merged

    def tested_time(self):
        waits = [w for region in {None, *(r.region for r in self.requests)} for w in self.waits_of_classes(region)]
        return max(w.answer for w in waits) - min(w.begin for w in waits)

    def availability(self, threshold, region=None):
        down = sum(w.end - w.begin for w in self.outages(threshold, region))
        return 100 - 100 * down / self.tested_time() if down else 100

    def longest_outage(self, threshold):
        return max((w.end - w.begin for w in self.outages(threshold)), default=0)

    def served_in_time(self, counted, threshold):
        decided = [r for r in counted if r.starts or r.ended < math.inf or self.end - r.due > threshold]
        if decided:
            return 100 * sum(r.answered and r.ended - r.due <= threshold for r in decided) / len(decided)
