"""The truth about a comparison, and the checks of its metrics of whole runs and of its charts.

A metric comes from the stored runs if history.py can compute it, and from harrow's JSON otherwise.
"""
import collections
import functools
import json
import pathlib
import re
import shlex
import statistics

import history
from history import MS, PERCENTILES, S
from reading import curves, is_close, shows

BANDS = {"All operations at the median": "p50", "All operations at the p99": "p99", "Writes at their median": "write",
         "Reads at their median": "read"}
CHART_RESOLUTION = 0.0015  # the latencies are whole microseconds, and the files have six digits
PART_NAMES = {"CPU": "cpu", "no free client": "client"}
AROUND_BINS = [(-2, 2000), (-1, 1000), (2, 100), (10, 500), (30, 2000)]  # until which second they have how many ms


def key_of(metric):
    """A key is (metric, kind of operation, region or kind of fault). The name of a metric stands for all of them."""
    return (metric, None, None) if isinstance(metric, str) else metric


def by_key(figures, field):
    return {(f["metric"], f["operation"], f.get("fault", f["region"])): f.get(field) for f in figures}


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


class Comparison:
    def __init__(self, result, repeats=True):
        self.json, self.names = result, [t["name"] for t in result["targets"]]
        self.reported = {t["name"]: t["runs"] for t in result["targets"]}
        self.tables = {t["name"]: t["table"] for t in result["targets"]}
        self.by_node = {t["name"]: t["by_node"] for t in result["targets"]}
        self.all_runs = sum(self.reported.values(), [])
        self.marks = {t["name"]: by_key(t["figures"], "marks") for t in result["targets"]}
        self.seeds = len(self.reported[self.names[0]])
        self.has_faults = any(run["faults"] for run in self.all_runs)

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

    def marks_of(self, name, key):
        return set(self.marks[name].get(key_of(key)) or "")

    def lacks_clients(self):
        return any("~" in cell["marks"] for table in self.tables.values() for cell in table)

    def parts(self, name, band):
        """Divides the median in the proportions of the runs that give it."""
        key = key_of("latency_" + band) if band[0] == "p" else ("latency_p50", band, None)
        runs = sorted(self.reported[name], key=lambda run: by_key(run["figures"], "value")[key])
        sums = collections.Counter()
        for run in runs[(len(runs) - 1) // 2], runs[len(runs) // 2]:
            sums.update(run["parts_ms"][band])
        return {part: ms / sums.total() * self.median(name, key) for part, ms in sums.items()}

    def setting(self, name, setting):
        return self.reported[name][0]["settings"].get(setting)

    def is_saturated(self, *names):
        return any((self.median(t, "busiest_" + m) or 0) >= 80 for t in names or self.names for m in ("node", "link"))


def check_run(run, reported):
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
    if wrong:
        yield f"{reported['replay']}: {'; '.join(wrong[:4])}"
    if (int(reported["trace_hash"], 16), reported["verdict"]) != (run.row.trace_hash % 2**64, run.row.verdict):
        yield f"{reported['replay']} is another run"


def check_metrics(c):
    if not is_close(c.json["late_after_ms"], max(run.own_threshold for runs in c.runs.values() for run in runs) / MS):
        yield f"the deadline is not {c.json['late_after_ms']} ms"
    for name in c.names:
        for run, reported in zip(c.runs[name], c.reported[name]):
            yield from check_run(run, reported)
        for key in c.marks[name]:
            if key[0] in PERCENTILES and all(key[1:] in run.groups for run in c.runs[name]):
                must, may = zip(*(history.marks(run.groups[key[1:]], PERCENTILES[key[0]]) for run in c.runs[name]))
                allowed = {m for m in "+*^~" if sum(m in one for one in may) >= (1 if m in "+*" else c.seeds / 2)}
                if not set().union(*must) <= c.marks_of(name, key) <= allowed:
                    yield f"the marks of {key} of {name}"


def cards(page, section):
    """Yields each card with its title, and the texts of each of its bars."""
    for title in (title for found in page.all(section) for title in found.all("h3")):
        bars = next(title.parent.all(".bars")).children
        yield title.parent, title.text(), [[cell.text() for cell in bar.children] for bar in bars]


def check_bars(page, c):
    for _, title, bars in cards(page, "#parts"):
        for name, text, total in bars:
            parts = c.parts(name, BANDS[title])
            if not (shows_parts(text, parts) and shows(total, sum(parts.values()))):
                yield f"{title}: {name} {text}"


def around_bin(run, kind, offset, width):
    """Returns the answers for each fault, and the latencies, in a bin that begins this long after the faults."""
    begins = [f.start_ns + offset for f in run.faults if f.name == kind]
    begins = [begin for begin in begins if run.start <= begin <= run.end - width]
    answers = sum(begin <= a.ended < begin + width for begin in begins for a in run.answers)
    latencies = [r.latency for begin in begins for r in run.counted if begin <= r.due < begin + width]
    return answers / len(begins) if begins else None, latencies


def around(run, kind, offset, width):
    """Returns the throughput and the mean latency in an interval. Each of its bins counts the faults that have it."""
    bins, at = [], offset
    while at < offset + width:
        step = MS * next(ms for end, ms in AROUND_BINS if at < end * S)
        bins.append(around_bin(run, kind, at, step))
        at += step
    if at > offset + width or any(answers is None for answers, _ in bins):
        return {"throughput": None, "latency": None}
    latencies = [latency for _, own in bins for latency in own]
    return {"throughput": sum(answers for answers, _ in bins) * S / width,
            "latency": statistics.fmean(latencies) / MS if latencies else None}


def check_fault_charts(c, folder):
    kinds = dict.fromkeys(f.name for name in c.names for run in c.runs[name] for f in run.faults)
    for number, kind in enumerate(kinds, 1):
        charts = {m: curves(f"{folder}/compare_fault{number}_{m}.dat") for m in ("throughput", "latency")}
        for name in c.names:
            times = [point[0] for point in charts["throughput"][name]]
            width, wrong = round((times[1] - times[0]) * S), []
            blur_ms = max(r.blur for run in c.runs[name] for r in run.requests) / MS
            resolution = {"throughput": CHART_RESOLUTION, "latency": CHART_RESOLUTION + blur_ms}
            for time in times:
                if round((time - times[0]) * S) % width:
                    wrong.append(f"the interval at {time} s has another length")
                bins = [around(run, kind, round(time * S) - width // 2, width) for run in c.runs[name]]
                for metric, chart in charts.items():
                    values = [one[metric] for one in bins if one[metric] is not None] or [None]
                    truth = statistics.median(values), min(values), max(values)
                    drawn = next((point[1:4] for point in chart[name] if point[0] == time), [None] * 3)
                    if not all(is_close(a, b, resolution[metric]) for a, b in zip(drawn, truth)):
                        wrong.append(f"{metric} at {time} s is {drawn}, not {truth}")
            has_before = any(around(run, kind, -width, width)["throughput"] is not None for run in c.runs[name])
            if wrong or (times[0] < 0) != has_before or times[-1] < 0:
                yield f"around {kind}, for {name}: {wrong[:1]}"


def read_json(path):
    return json.loads(pathlib.Path(path).read_text())
