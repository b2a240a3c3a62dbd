"""Checks the tables of a sweep of one parameter, and its sentences on knees and limits."""
import re

import cells
import tables
from comparison import Comparison, check_metrics, key_of, read_json, with_clients
from history import S, on_wide_terminal
from reading import Page, check_sentences, shows

LIMITS = {"a CPU": ("cpu", "busiest_node"), "a link": ("link", "busiest_link"), "a disk": ("disk", "busiest_disk"),
          "conflicts": ("conflicts", "fast_path"), "queues": ("queue", None), "the clients": ("clients", None),
          "the offered load": ("load", None), "something": ("unknown", None)}
CURVE = (r"(\S+): (?:knee at (\S+) ops/s with a p50 of (\S+) ms; peak|(no knee) up to|overloaded at every value; peak) "
         r"(\S+) ops/s(, but some runs are not valid)?\. With \w+=(\d+)(?: and clients=(\d+))?, it is limited by "
         rf"({'|'.join(LIMITS)})(?:(?:, which is|: only) (\S+) %)?")


class Sweep:
    def __init__(self, result):
        self.parameter, = result["sweep"]
        self.at = {format(p["parameters"][self.parameter], "g"): Comparison(p) for p in result["points"]}
        self.points = list(self.at.values())
        self.names = self.points[0].names

    def peak(self, name):
        return max(c.median(name, "throughput") for c in self.points)

    def knee(self, name):
        return max((c for c in self.points if not is_overloaded(c, name)), default=None, key=lambda c: power(c, name))

    def keeps_rising(self, name):
        knee = self.knee(name)
        return knee and not any(is_overloaded(c, name) or power(c, name) < 0.75 * power(knee, name)
                                for c in self.points[self.points.index(knee):])

    def limit_point(self, name):
        return next((c for c in self.points if self.parameter == "rate" and is_overloaded(c, name)), self.points[-1])

    def limit(self, name):
        """Follows `harrow help sweep-limit`."""
        c = self.limit_point(name)
        cpu, link, disk = (c.median(name, "busiest_" + what) or 0 for what in ("node", "link", "disk"))
        ms = {part: c.median(name, "time_" + part) for part in ("network", "disk", "cpu")}
        busy_ms = 1000 * c.runs[name][0].options["clients"] / c.median(name, "throughput")
        light = [p.median(name, "latency_p50") for p in self.points[:self.points.index(c)]
                 if not is_overloaded(p, name)]
        return next(limit for limit, applies in [
            ("load", not c.runs[name][0].closed_loop and not is_overloaded(c, name)),
            ("cpu" if cpu >= link else "link", max(cpu, link) >= 80),
            ("unknown", c.has_faults),
            ("clients", busy_ms <= 1.25 * min(light, default=0) or sum(ms.values()) >= 0.8 * busy_ms),
            ("conflicts", c.values(name, "fast_path") and c.median(name, "fast_path") < 80),
            ("disk", disk >= 80 and ms["disk"] > ms["network"]),
            ("queue", True)] if applies)


def power(c, name):
    return c.median(name, "throughput") / c.median(name, "latency_p50")


def is_overloaded(c, name):
    behind = [run.metrics[key_of("throughput")] * (run.end - run.start) / S
              < 0.9 * sum(r.due >= run.start for r in run.requests) for run in c.runs[name] if not run.closed_loop]
    return 2 * sum(behind) >= c.seeds


def curve(s, name, rate, p50, has_no_knee, peak, has_failed, value, clients, words, percent):
    knee, c, (limit, metric) = s.knee(name), s.at[value], LIMITS[words]
    count = c.runs[name][0].options["clients"]
    is_knee = (rate and knee and shows(rate, knee.median(name, "throughput"))
               and shows(p50, knee.median(name, "latency_p50")))
    return ((is_knee and not s.keeps_rising(name) if rate else s.keeps_rising(name) if has_no_knee else not knee)
            and shows(peak, s.peak(name))
            and bool(has_failed) == any(not tables.is_fair(run, True) for point in s.points for run in point.runs[name])
            and c is s.limit_point(name) and s.limit(name) == limit and clients in (None, str(count))
            and (not metric or shows(percent, c.median(name, metric)))
            and (limit != "clients" or with_clients(c.json["again"], 2 * count).median(name, "throughput")
                 > 1.05 * c.median(name, "throughput")))


def clients_would_do(s, clients):
    again = [with_clients(c.json["again"], clients) for c in s.points if c.lacks_clients()]
    return again and all(c.is_saturated() or not c.lacks_clients() for c in again)


SENTENCES = {CURVE: curve, r"About (\d+) clients would be enough for all values": clients_would_do}


def check(*arguments):
    """Runs a sweep, and yields what is wrong with it."""
    output = on_wide_terminal("compare", *arguments, "--out", "sweep")
    result = read_json("sweep/compare.json")
    s, has_curves = Sweep(result), bool(result.get("curves"))
    sides = [tables.Side(c, name, value, is_overloaded(c, name)) for value, c in s.at.items() for name in s.names]
    for side in sides:
        side.rivals = [other for other in sides if other.c is side.c or len(s.names) == 1 and not has_curves]
        yield from cells.check(side.table + side.c.by_node[side.name], side.runs)
        if any(f.start_ns < run.start for run in side.runs for f in run.faults):
            yield f"the sweep chose a warm-up that hides a fault: {side.c.json['again']}"
    for c in s.points:
        yield from check_metrics(c)

    yield from tables.check(Page("sweep/compare.html").root, output, sides)
    yield from check_sentences(output, s, SENTENCES)
    if len(re.findall(CURVE, output)) != has_curves * len(s.names):
        yield "not each curve has a sentence on its knee and its limit"
