"""The truth about a comparison, and the checks of its metrics, tables and charts.

A metric comes from the stored runs if history.py can compute it, and from harrow's JSON otherwise.
"""
import collections
import functools
import json
import math
import pathlib
import re
import shlex
import statistics

import history
from history import MS, PERCENTILES, S
from reading import curves, gravest, is_close, marks_in, shows

LABELS = {
    "committed, ops/s": "throughput", "p50 without faults, ms": "calm_latency_p50", "availability, %": "availability",
    "longest outage, ms": "longest_outage", "failover, median, ms": "failover_median", "not answered, %": "unanswered",
    "failover, longest, ms": "failover_max", "new leader, median, ms": "new_leader_median",
    "new leader, latest, ms": "new_leader_max", "recovery to half the rate, median, ms": "recovery_median",
    "recovery to half the rate, longest, ms": "recovery_max", "not recovered at the end, faults": "unrecovered",
    "mean time: network, ms": "time_network", "mean time: disk, ms": "time_disk", "mean time: queue, ms": "time_queue",
    "mean time: leader, retry, ms": "time_leader", "of the queue: cpu, ms": "time_cpu", "bytes, b/op": "bytes_per_op",
    "of the queue: no client, ms": "time_client", "messages per operation": "messages_per_op", "new leaders, a run": "leaders",
    "disk syncs per operation": "syncs_per_op", "cpu time of the host, us/op": "cpu_per_op", "elections, a run": "elections",
    "on the fast path, %": "fast_path", "delayed by a timeout, %": "delayed_by_timeout",
    "busiest node, messages per operation": "busiest_node_messages", "first answer after, ms": "first_answer",
    "busiest node, busy, %": "busiest_node", "busiest disk, busy, %": "busiest_disk",
    "busiest link, busy, %": "busiest_link", "served in time, %": "served_in_time",
    "goodput during a surge, ops/s": "surge_goodput", "recovery after a surge, ms": "surge_recovery",
}
PERCENTAGES = ("availability", "unanswered", "fast_path", "served_in_time", "fault_served_in_time")
WAITS = ("failover_median", "longest_outage", "fault_outage", "surge_recovery")
MIXTURE = "the value depends on how much of a run has faults or surges"
BANDS = {"All operations at the median": "p50", "All operations at the p99": "p99", "Writes at their median": "write",
         "Reads at their median": "read"}
CHART_RESOLUTION = 0.0015  # the latencies are whole microseconds, and the files have six digits
PART_NAMES = {"CPU": "cpu", "no free client": "client"}


def key_of(metric):
    """A key is (metric, kind of operation, region or kind of fault). The name of a metric stands for all of them."""
    return (metric, None, None) if isinstance(metric, str) else metric


def labelled(label):
    label = label.lower()
    if m := re.fullmatch(r"(?:latency|(\w+))(?: in (\w+))? (p[\d.]+), ms", label):
        return "latency_" + m[3].replace(".", ""), m[1], m[2]
    if m := re.fullmatch(r"(availability|served in time|nearest majority) in (\w+), .*", label):
        return "quorum_round_trip" if m[1] == "nearest majority" else "region_" + LABELS[m[1] + ", %"], None, m[2]
    if m := re.fullmatch(r"(.+): (served in time, %|longest outage, ms)", label):
        return "fault_" + LABELS[m[2]].removeprefix("longest_"), None, m[1]
    return key_of(LABELS[label])


def by_key(figures, field):
    return {(f["metric"], f["operation"], f.get("fault", f["region"])): f.get(field) for f in figures}


def sign(key):
    return -1 if re.search("throughput|goodput|availability|served|fast_path", key_of(key)[0]) else 1


def shows_parts(text, parts):
    """For example, "network 85.5, disk 2.20"."""
    said = {PART_NAMES.get(name, name): ms for name, ms in (part.rsplit(" ", 1) for part in text.split(", "))}
    return all(shows(said.get(name, "0.000"), ms) for name, ms in parts.items())


@functools.cache
def with_clients(command, clients):
    words = shlex.split(re.sub(r" --set clients=\d+", "", command))[1:]
    return Comparison(json.loads(history.harrow(*words, "--set", f"clients={clients}", "--json", "-j1")), False)


def settle_percentiles(run, said):
    """Takes harrow's percentiles where the history gives only a range, if they are in it."""
    groups = {(name, *pair): (group, p) for pair, group in run.groups.items() for name, p in PERCENTILES.items()}
    groups[key_of("calm_latency_p50")] = list(filter(run.is_calm, run.counted)), 50
    for key in groups.keys() & said.keys():
        run.metrics[key] = history.nearest_possible_ms(*groups[key], said[key])


def leader_region(run):
    led = collections.Counter()
    for sample, until in zip(run.leaders, [s.time_ns for s in run.leaders[1:]] + [run.end]):
        region = next(r["name"] for r in run.regions if sample.node + 1 in r["nodes"])
        led[region] += max(0, min(until, run.end) - max(sample.time_ns, run.start))
    return max(led, key=led.get)


class Comparison:
    def __init__(self, result, repeats=True):
        self.json, self.names = result, [t["name"] for t in result["targets"]]
        self.reported = {t["name"]: t["runs"] for t in result["targets"]}
        self.all_runs = sum(self.reported.values(), [])
        self.marks = {t["name"]: by_key(t["figures"], "marks") for t in result["targets"]}
        self.seeds = len(self.reported[self.names[0]])
        self.has_faults = any(run["faults"] for run in self.all_runs)
        self.key, self.winners, self.band = None, [], None  # what the sentences so far were about

        self.runs, self.samples = collections.defaultdict(list), collections.defaultdict(list)
        for name in self.names:
            for reported in self.reported[name]:
                metrics = by_key(reported["figures"], "value")
                if repeats:
                    run = history.repeat(reported["replay"])
                    if warmup := re.search(r"--warmup (\S+)", result["again"]):
                        run.start = round(float(warmup[1]) * S)
                    run.use_threshold(round(result["late_after_ms"] * MS))
                    self.runs[name].append(run)
                    settle_percentiles(run, metrics)
                    metrics |= run.metrics
                for key, value in metrics.items():
                    self.samples[name, key] += [] if value is None else [value]

    def values(self, name, key):
        return self.samples.get((name, key_of(key)), [])

    def median(self, name, key):
        return statistics.median(self.values(name, key) or [None])

    def ranked(self, key):
        """Returns the targets that have the metric, the best first."""
        return sorted((t for t in self.names if self.values(t, key)), key=lambda t: (
            sign(key) * self.median(t, key), max(sign(key) * x for x in self.values(t, key)), t))

    def marks_of(self, name, key):
        return set(self.marks[name].get(key_of(key)) or "")

    def lacking_clients(self):
        return [t for t in self.names if any("~" in self.marks_of(t, key) for key in self.marks[t])]

    def parts(self, name, band):
        """Divides the median in the proportions of the runs that give it."""
        key = key_of("latency_" + band) if band[0] == "p" else ("latency_p50", band, None)
        runs = sorted(self.reported[name], key=lambda run: by_key(run["figures"], "value")[key])
        sums = collections.Counter()
        for run in runs[(len(runs) - 1) // 2], runs[len(runs) // 2]:
            sums.update(run["parts_ms"][band])
        return {part: ms / sums.total() * self.median(name, key) for part, ms in sums.items()}

    def leader_regions(self, name):
        return [leader_region(run) for run in self.runs[name]] or [run["leader_region"] for run in self.reported[name]]

    def setting(self, name, setting):
        return self.reported[name][0]["settings"].get(setting)

    def is_saturated(self, *names):
        return any((self.median(t, "busiest_" + m) or 0) >= 80 for t in names or self.names for m in ("node", "link"))

    def doubts(self, name, key):
        """Returns the reasons not to rank a value, by "Values that are not ranked" in the manual."""
        metric, marks, is_first = key_of(key)[0], self.marks_of(name, key), name == self.ranked(key)[0]
        is_tail, has_surge = metric in ("latency_p99", "unanswered"), self.ranked("surge_goodput")
        is_at_limit = int(self.setting(name, "clients")) >= 800 and (is_first or self.is_saturated(name))
        reasons = {
            "there are too few clients": "~" in marks,
            "the clients' timeout sets the value": "^" in marks,
            "the best value is only a lower bound": "+" in marks and is_first,
            "a closed loop has no fixed load": self.all_runs[0]["closed_loop"] and (
                re.search("p99|served|outage|availab|failover", metric)
                or metric == "latency_p50" and is_first and (self.median(name, "fast_path") or 100) < 97),
            "the clients' rate or number sets the value": not is_at_limit if metric == "throughput"
                else self.is_saturated(name) and not re.search("surge|messages|syncs", metric),
            MIXTURE: is_tail and self.has_faults or (is_tail or metric == "latency_p50") and has_surge,
            "a run has fewer than 200 answers":
                metric == "latency_p99" and any(run["committed"] < 200 for run in self.all_runs),
            "these runs do not measure it alike for all targets": len(self.ranked(key)) < 2,
        }
        return {reason for reason, applies in reasons.items() if applies}

    def depends_on_faults(self, key):
        """Whether a loser at a median latency is no slower among the requests with a fault, or those without one."""
        def median(name, is_calm):
            groups = ([r for r in history.select(run.counted, key[1]) if run.is_calm(r) == is_calm]
                      for run in self.runs[name])
            return statistics.median([history.latency_ms(group, 50) for group in groups if group] or [math.nan])

        key = key_of(key)
        return key[0] == "latency_p50" and any(median(t, is_calm) <= median(self.ranked(key)[0], is_calm)
                                               for t in self.losers(key) for is_calm in (False, True))

    def reasons_not_to_rank(self, key):
        return {MIXTURE} if self.depends_on_faults(key) else set().union(*(self.doubts(t, key) for t in self.names))

    def threshold(self, key, better, worse_target):
        metric = key_of(key)[0]
        if metric in PERCENTAGES:
            return 1
        if metric in WAITS:
            return max(0.05 * better, 50, self.json["late_after_ms"], 2000 / self.median(worse_target, "throughput"))
        return max(0.05 * better, 0.5 if "messages" in metric else 0)

    def losers(self, key):
        """Returns the targets that are worse than the best one, by "Conclusions" in the manual, for up to 8 seeds."""
        best, *others = self.ranked(key)
        own, median = self.values(best, key), self.median(best, key)
        return [t for t in others if not self.doubts(best, key) and not self.doubts(t, key)
                and min(len(own), len(self.values(t, key))) >= 4
                and all(sign(key) * (x - y) > 0 for x in self.values(t, key) for y in own)
                and abs(self.median(t, key) - median) > self.threshold(key, median, t)]

    def are_best(self, names, key):
        losers, certain = self.losers(key), [t for t in self.ranked(key) if not self.doubts(t, key)]
        return (losers and set(names) == set(certain[:len(names)]) and not set(names) & set(losers)
                and not self.depends_on_faults(key))


def check_run(reader, run, reported):
    said = by_key(reported["figures"], "value")
    pairs = [(" ".join(filter(None, key)), said.get(key), value) for key, value in run.metrics.items()
             if key in said or not key[1]]
    pairs += [(f"the sum of the parts of {band}", sum(parts.values()), run.band_ms(band))
              for band, parts in reported["parts_ms"].items()]
    pairs += [("the sum of time_*", sum(said[key_of("time_" + p)] for p in ("network", "disk", "queue", "leader")),
               statistics.fmean(r.latency for r in run.counted if r.answered) / MS),
              ("the warm-up", reported["warmup_seconds"], run.start / S),
              ("closed_loop", reported["closed_loop"], run.closed_loop),
              *((name, int(reported["settings"][name]), run.options[name]) for name in ("nodes", "clients"))]
    wrong = [f"{what} is {value}, not {truth}" for what, value, truth in pairs if not is_close(value, truth)]
    reader.expect(not wrong, f"{reported['replay']}: {'; '.join(wrong[:4])}")
    reader.expect((int(reported["trace_hash"], 16), reported["verdict"]) == (run.row.trace_hash % 2**64,
                  run.row.verdict), f"{reported['replay']} is another run")


def check_metrics(reader, c):
    for name in c.names:
        for run, reported in zip(c.runs[name], c.reported[name]):
            check_run(reader, run, reported)
        for key in c.marks[name]:
            if key[0] in PERCENTILES and all(key[1:] in run.groups for run in c.runs[name]):
                must, may = zip(*(history.marks(run.groups[key[1:]], PERCENTILES[key[0]]) for run in c.runs[name]))
                allowed = {m for m in "+*^~" if sum(m in one for one in may) >= (1 if m in "+*" else c.seeds / 2)}
                reader.expect(set().union(*must) <= c.marks_of(name, key) <= allowed, f"the marks of {key} of {name}")


def check_cells(reader, c, key, cells):
    """Each cell is a target and a median, which a range may follow."""
    for name, cell in cells:
        median, _, spread = cell.partition(" ")
        reader.expect(shows(median, c.median(name, key)) and (not spread or shows(spread, *c.values(name, key))),
                      f"the cell {key} of {name} is {cell}, not {c.median(name, key)}")
        reader.expect(marks_in(median) == (set() if median[-1] in "#!" else gravest(c.marks_of(name, key))),
                      f"the mark of the cell {key} of {name}: {cell}")


def cards(page, section):
    """Yields each card with its title, and the texts of each of its bars."""
    for title in (title for found in page.all(section) for title in found.all("h3")):
        bars = next(title.parent.all(".bars")).children
        yield title.parent, title.text(), [[cell.text() for cell in bar.children] for bar in bars]


def check_bars(reader, c):
    for _, title, bars in cards(reader.page, "#glance"):
        check_cells(reader, c, labelled(title), [(name, text) for name, _, text in bars])
    for _, title, bars in cards(reader.page, "#regions"):
        kind, region = re.fullmatch(r"(?:operation|(\w+))s from (\w+)", title.lower()).groups()
        check_cells(reader, c, ("quorum_round_trip", None, region), [(name, bars[-1][2]) for name in c.names])
        for i, metric in enumerate(["latency_p50", "latency_p99"]):
            check_cells(reader, c, (metric, kind, region), [(bar[0], bar[2].split(" / ")[i]) for bar in bars[:-1]])
    for _, title, bars in cards(reader.page, "#parts"):
        for name, text, total in bars:
            parts = c.parts(name, BANDS[title])
            reader.expect(shows_parts(text, parts) and shows(total, sum(parts.values())), f"{title}: {name} {text}")


def around(run, kind, offset, width):
    """Returns the throughput and the mean latency in a bin that begins this long after each fault of a kind."""
    begins = [f.start_ns + offset for f in run.faults if f.name == kind]
    begins = [begin for begin in begins if run.start <= begin <= run.end - width]
    answers = sum(begin <= a.ended < begin + width for begin in begins for a in run.answers)
    latencies = [r.latency for begin in begins for r in run.counted if begin <= r.due < begin + width]
    return {"throughput": answers * S / width / len(begins) if begins else None,
            "latency": statistics.fmean(latencies) / MS if latencies else None}


def check_fault_charts(reader, c, folder):
    kinds = dict.fromkeys(f.name for name in c.names for run in c.runs[name] for f in run.faults)
    for number, kind in enumerate(kinds, 1):
        charts = {m: curves(f"{folder}/compare_fault{number}_{m}.dat") for m in ("throughput", "latency")}
        for name in c.names:
            times = [point[0] for point in charts["throughput"][name]]
            edge, wrong = round((1.5 * times[0] - 0.5 * times[1]) * S), []
            blur_ms = max(r.blur for run in c.runs[name] for r in run.requests) / MS
            resolution = {"throughput": CHART_RESOLUTION, "latency": CHART_RESOLUTION + blur_ms}
            for time in times:
                width = 2 * (round(time * S) - edge)  # a point is the middle of its bin, and later bins are wider
                bins = [around(run, kind, edge, width) for run in c.runs[name]]
                edge += width
                for metric, chart in charts.items():
                    values = [one[metric] for one in bins if one[metric] is not None] or [None]
                    truth = statistics.median(values), min(values), max(values)
                    drawn = next((point[1:4] for point in chart[name] if point[0] == time), [None] * 3)
                    if not all(is_close(a, b, resolution[metric]) for a, b in zip(drawn, truth)):
                        wrong.append(f"{metric} at {time} s is {drawn}, not {truth}")
            reader.expect(times[0] < 0 < times[-1] and not wrong, f"around {kind}, for {name}: {wrong[:1]}")


def read_json(path):
    return json.loads(pathlib.Path(path).read_text())
