"""Every sentence of a sweep of one parameter, with its predicate. reading.py explains the patterns."""
import re

from compare_sentences import ABOUT_RUNS, CLAIMS, THRESHOLD, TOPICS, not_valid, standings
from comparison import Comparison, check_cells, check_metrics, key_of, labelled, read_json, sign, with_clients
from history import S, harrow
from reading import Reader, constants, is_note, shows, split, terminal, undrawn

METRICS = TOPICS | {
    "failover": "failover_median", "availability": "availability",
    "fraction on the fast path": "fast_path", "fraction without an answer": "unanswered",
    "number of messages": "messages_per_op", "number of disk syncs": "syncs_per_op"}
METRIC = f"((?i:{'|'.join(METRICS)}))"
LIMITED = r"With \w+=(\d+)(?: and clients=(\d+))?, it is limited by "
VALIDITY = "(, but some runs are not valid)?"


class Sweep:
    def __init__(self, result):
        self.json, (self.parameter,) = result, result["sweep"]
        self.at = {format(p["parameters"][self.parameter], "g"): Comparison(p) for p in result["points"]}
        self.points = list(self.at.values())
        self.names, self.seeds = self.points[0].names, self.points[0].seeds
        self.reported = {name: [run for c in self.points for run in c.reported[name]] for name in self.names}
        self.all_runs = sum(self.reported.values(), [])
        self.stored = [run for c in self.points for name in self.names for run in c.runs[name]]
        self.key = self.name = self.point = self.winners = None  # what the sentences so far were about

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

    def change(self, key):
        """Returns the sum of the targets' clear changes of a metric, as fractions of the highest value or of 100 %."""
        total, metric = 0, key_of(key)[0]
        for name in self.names:
            if points := sorted((c for c in self.points if c.values(name, key)), key=lambda c: c.median(name, key)):
                low, high = points[0].median(name, key), points[-1].median(name, key)
                if (high - low > points[-1].threshold(key, low, name)
                        and min(points[-1].values(name, key)) > max(points[0].values(name, key))):
                    total += (high - low) / (100 if metric in ("availability", "unanswered", "fast_path") else high)
        return total

    def greatest_change(self):
        c = self.points[0]
        skipped = {"latency_p50": c.ranked(("latency_p50", "read", None)), "availability": not c.has_faults}
        return max(self.change(key) for key in METRICS.values() if not skipped.get(key))


def power(c, name):
    return c.median(name, "throughput") / c.median(name, "latency_p50")


def is_overloaded(c, name):
    behind = [run.metrics[key_of("throughput")] * (run.end - run.start) / S
              < 0.9 * sum(r.due >= run.start for r in run.requests) for run in c.runs[name] if not run.closed_loop]
    return 2 * sum(behind) >= c.seeds


def changes_most(s, metric, parameter):
    s.key = METRICS[metric.lower()]
    return parameter == s.parameter and s.change(s.key) == s.greatest_change() > 0


def always_best(s, names, superlative, metric):
    key, s.winners = METRICS[metric], split(names)
    return (superlative == "highest") == (sign(key) < 0) and all(c.are_best(split(names), key) for c in s.points)


def standings_at(s, value, text):
    s.point = s.at[value]
    s.point.key, s.point.winners = key_of(s.key), s.winners
    return standings(s.point, text, s.key)


def at_last_point(predicate):
    return lambda s, *groups: predicate(s.point, *groups)


def may_reach_more(s, name):
    return s.limit(name) in ("clients", "load") or s.keeps_rising(name)


def reaches(s, names, rate, is_winner):
    peak = max(map(s.peak, s.names))
    return (shows(rate, peak) and set(split(names)) == {t for t in s.names if s.peak(t) >= 0.95 * peak}
            and not (is_winner and any(may_reach_more(s, t) for t in s.names)))


def curve(s, name, peak, has_failed):
    s.name = name
    failed = [run for run in s.reported[name] if run in not_valid(s)]
    return shows(peak, s.peak(name)) and bool(has_failed) == bool(failed)


def has_knee(s, name, rate, p50, *rest):
    c = s.knee(name)
    return (curve(s, name, *rest) and c and shows(rate, c.median(name, "throughput"))
            and shows(p50, c.median(name, "latency_p50")))


def limited_by(limit, metric=None):
    def predicate(s, value, clients, percent=None):
        c = s.at[value]
        count = c.runs[s.name][0].options["clients"]
        return (c is s.limit_point(s.name) and s.limit(s.name) == limit and clients in (None, str(count))
                and (not metric or shows(percent, c.median(s.name, metric)))
                and (limit != "clients" or with_clients(c.json["again"], 2 * count).median(s.name, "throughput")
                     > 1.05 * c.median(s.name, "throughput")))
    return predicate


def too_few_clients(s, values, *advice):
    """With the advised number, only a saturated target may still lack clients."""
    points = [s.at[value] for value in values.split(",")]
    again = [with_clients(c.json["again"], advice[0] or advice[1]) for c in points]
    return all(c.lacking_clients() for c in points) and all(c.is_saturated() or not c.lacking_clients() for c in again)


def never_change(s, text):
    return all(shows(value, *(x for c in s.points for name in s.names for x in c.values(name, labelled(label))))
               for label, value in (item.rsplit(": ", 1) for item in text.split("; ")))


def raised_clients(s, text):
    return shows(text, *(run.options["clients"] for run in s.stored if "clients" in run.options["sets"]))


SENTENCES = {
    **ABOUT_RUNS, **THRESHOLD, **{pattern: at_last_point(predicate) for pattern, predicate in CLAIMS.items()},
    rf"(?:The )?{METRIC} changes most with (\w+)": changes_most,
    r"No main metric changes clearly with \w+": lambda s: s.greatest_change() == 0,
    rf"<names> ha(?:s|ve) the (highest|lowest) {METRIC} with every \w+": always_best,
    r"With \w+=([\w.]+), it is <STANDINGS>": standings_at,

    "<names> reach(?:es| about) <N> ops/s(, the highest throughput with this workload)?": reaches,
    "Beyond this sweep, <names> may reach more": lambda s, names: all(may_reach_more(s, t) for t in split(names)),
    "<name>: knee at <N> ops/s with a p50 of <N> ms; peak <N> ops/s" + VALIDITY: has_knee,
    "<name>: no knee up to <N> ops/s" + VALIDITY: lambda s, name, *rest:
        curve(s, name, *rest) and s.keeps_rising(name),
    "<name>: overloaded at every value; peak <N> ops/s" + VALIDITY: lambda s, name, *rest:
        curve(s, name, *rest) and not s.knee(name),
    "<name>: no metrics" + VALIDITY: undrawn,
    LIMITED + "a CPU, which is <N> % busy": limited_by("cpu", "busiest_node"),
    LIMITED + "a link, which is <N> % busy": limited_by("link", "busiest_link"),
    LIMITED + "a disk, which is <N> % busy": limited_by("disk", "busiest_disk"),
    LIMITED + "conflicts: only <N> % of the commands take the fast path": limited_by("conflicts", "fast_path"),
    LIMITED + "queues and retries inside the store": limited_by("queue"),
    LIMITED + "the clients: more clients would get more": limited_by("clients"),
    LIMITED + "the offered load: raise the rate to find its own limit": limited_by("load"),
    LIMITED + "something that harrow has not measured": limited_by("unknown"),

    "With fewer than 4 seeds, a difference may be noise": lambda s: s.seeds < 4,
    r"With \w+=(\S+), there are too few clients for some metrics. (?:About (\d+) would do, unless|"
    r"Use --set clients=(\d+), or a lower rate if) the system is saturated": too_few_clients,
    "Each point is one run, so there are no confidence bands": lambda s: s.seeds == 1,
    # With few runs, the band is their range. It misses the median only if all runs lie on one side.
    "Lines are medians of <n> runs, and bands are their <n> % confidence intervals": lambda s, runs, percent:
        int(runs) == s.seeds and shows(percent, 100 - 200 / 2**s.seeds),
    "A hollow marker means overload: the target fell behind the rate":
        lambda s: any(is_overloaded(c, name) for c in s.points for name in s.names),
    "The same in all runs that have them: <list>": never_change,
    r"against (\w+)": lambda s, parameter: parameter == s.parameter,
    "note <n> runs? missed the scenario's limits on speed, which a sweep allows. The first:": undrawn,
    "they are points of the curves; their other checks passed": undrawn,

    "Each node has one CPU with the preset costs=measured, which was measured with harrow node":
        lambda s: all(run.options["sets"]["costs"] == "measured" for run in s.stored),
    "CPU time is not simulated, so no node runs out of it":
        lambda s: not any(c.ranked("busiest_node") for c in s.points),
    r"Each client starts an operation as soon as its last one has ended \(--set rate\)":
        lambda s: all(run.closed_loop for run in s.stored),
    "To keep up with the rate, the sweep uses more clients than the scenario: <value>": raised_clients,
    r"The clients start after <n> s, so that the first election is over \(--set start\)": lambda s, time: all(
        all(first.time_ns < float(time) * S for first in run.leaders[:1]) and float(time) * S <= run.requests[0].due
        for run in s.stored),
    r"The runs are too short to start the clients after the first election, so its backlog can raise the latencies. "
    r"Use --time \d+ or more": lambda s: not any("start" in run.options["sets"] for run in s.stored),
    r"After a warm-up, each run measures <value> s \(--time, --warmup\)": lambda s, seconds:
        shows(seconds, *((run.end - run.start) / S for run in s.stored)),
    **constants(
        "To change it, use --set costs=none or a cost such as message_cost", "--set clients=N fixes their number",
        "For bundled protocols, --set costs=measured gives each node a CPU",
        "Its latency then includes the wait for a client, which grows until it reaches the clients' timeout",
        "A ring marks the knee: the measured point with the highest ratio of throughput to median latency",
        "Finer steps can move the knee and the peak", "--verbose prints the tables of more metrics",
        "Each value is the median of its runs", "A value with ! comes from runs that are not all valid",
        "A value with # was measured while the target fell behind the rate",
        "This page's directory has all metrics in compare.csv and compare.json, and each chart as sweep_*.svg with "
        "its data and its gnuplot script"),
}


def check(*arguments):
    """Runs a sweep, and returns what is wrong with it."""
    paragraphs, _ = terminal(harrow("compare", *arguments, "--out", "sweep") + harrow("compare", *arguments, "-v"))
    s, reader = Sweep(read_json("sweep/compare.json")), Reader(SENTENCES, "sweep/compare.html")
    for c in s.points:
        check_metrics(reader, c)
        reader.expect(all(f.start_ns >= run.start for name in s.names for run in c.runs[name] for f in run.faults),
                      f"the sweep chose a warm-up that hides a fault: {c.json['again']}")

    tables = next(reader.page.all("#figures"))
    titles = [title.text() for title in tables.all("h3")]
    for paragraph in paragraphs + [element.text(".chip") for element in reader.page.prose()]:
        if paragraph not in titles and not is_note(paragraph.removeprefix("note "), s.json):
            reader.read(s, paragraph)
    for title, table in zip(titles, tables.all("table")):
        for value, *cells in table.rows()[1:]:
            check_cells(reader, s.at[value], labelled(title), zip(s.names, cells))
            for name, cell in zip(s.names, cells):
                reader.expect("!" in cell or ("#" in cell) == is_overloaded(s.at[value], name),
                              f"the mark of overload of {name} at {value}")
    return reader.wrong
