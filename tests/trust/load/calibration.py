"""calibration.py HARROW FIRST LAST: compares latency reports with the scripts of servers/planned.c.

Unlike reference.py, this knows none of harrow's definitions, and never reads a history. The server is down when its
script says so. All times are in seconds.
"""
import json
import math
import pathlib
import random
import subprocess
import sys
import tempfile

from cases import Outage, Region

TIME = 30
POINTS = 2  # by which the availability may differ from the script's
DEVIATIONS = 5  # requests are due at random times
SURGE = 2, 3.5
CAPACITY_UNTIL = 9  # the backlog of a surge is gone by then, and no outage has begun


def table(items):
    return "{ " + ", ".join(map(str, items)) + " }"


class Script:
    def __init__(self, seed):
        r = random.Random(seed)
        self.seed, self.rate = seed, r.randint(30, 60)
        self.timeout = r.choice([1, 2])
        self.service = r.choice([0.002, 0.01, 0.04])
        self.late_after = r.choice([None, None, None, 0.4])
        self.capacity = r.choice([None, None, 3 * self.rate])  # with a surge to four times the rate
        self.few_clients = r.random() < 0.4
        rtts = [0] + [round(r.uniform(0.005, 0.06), 3) for _ in range(r.choice([0, 0, 1, 2]))]

        # Few clients are enough only while the server is well.
        seconds_of_load = 4 * (2 * self.service + max(rtts)) if self.few_clients else 4
        clients = 2 + math.ceil(self.rate * seconds_of_load / len(rtts))
        self.regions = [Region(name, clients, rtt) for name, rtt in zip("abc", rtts)]

        self.outages, self.harmless = [], []
        for begin in (10, 19):
            self.draw_outage(r, round(begin + r.random(), 3))
        if r.random() < 0.3:
            self.outages.append(Outage(r.choice(["stall", "refuse", "ignore"]), round(r.uniform(27.5, 28.5), 3), TIME))

    def draw_outage(self, r, begin):
        end = round(begin + r.uniform(1.2, 3.5), 3)
        place = r.choice(["none", "none", "is a fault", "in a fault", "after a healing", "alone"])
        if place != "none":
            kind = "pause" if place == "is a fault" else r.choice(["stall", "refuse", "ignore"])
            self.outages.append(Outage(kind, begin, end))
        if place == "in a fault":
            self.harmless.append((begin - 0.5, end + 0.5))
        if place == "after a healing":
            self.harmless.append((begin - 1, begin - r.choice([0, 0.3])))

    def plan(self):
        lines = [["from-start"], ["service", 0, self.service, 2 * self.service]]
        lines += [o for o in self.outages if o.kind != "pause"]
        lines += [["capacity", SURGE[0], CAPACITY_UNTIL, self.capacity]] if self.capacity else []
        return "".join(" ".join(map(str, line)) + "\n" for line in lines)

    def scenario(self):
        faults = [('process.pause("all")', o.begin, o.end) for o in self.outages if o.kind == "pause"]
        faults += [("network.delay { by = 0.0001 }", *when) for when in self.harmless]
        nemeses = [f"function(c) sleep({a:.3f}) c:during({fault}, {b - a:.3f}) end" for fault, a, b in faults]
        return f"""return {{
  nodes = 1, time = {TIME}, clients = {sum(r.clients for r in self.regions)},
  workload = register {{ rate = {self.rate}, keys = 20, mix = {{ read = 2, write = 1 }},
    steady = {str(bool(self.capacity)).lower()} }},
  surge = {"{ from = %s, to = %s, factor = 4 }" % SURGE if self.capacity else "nil"},
  preconnect = {str(not self.capacity).lower()}, -- its reads would use some of the capacity
  nemesis = {table(nemeses) if nemeses else "nil"},
  client = {{ timeout = {self.timeout}, late_after = {self.late_after or "nil"} }},
  network = {{ jitter = 0, regions = {{
    names = {table(repr(r.name) for r in self.regions)}, placement = {{ "a" }},
    rtt = {table(table(0 if a is b else a.rtt + b.rtt for b in self.regions) for a in self.regions)},
  }} }},
}}
"""

    def availability(self):
        return 100 - 100 * sum(o.end - o.begin for o in self.outages) / TIME

    def blinds_the_clients(self):
        """If all clients wait for requests that were lost, none can see the server return."""
        return self.few_clients and any(o.kind == "ignore" and o.end < TIME for o in self.outages)


def report_of(script):
    pathlib.Path("plan.txt").write_text(script.plan())
    pathlib.Path("script.lua").write_text(script.scenario())
    run = f"run script.lua --target ./planned.lua --seed {script.seed} --no-report"
    with tempfile.TemporaryDirectory(dir=".") as store:
        for command in run, "report --latency last":
            done = subprocess.run([HARROW, *command.split(), "--out", store, "--json"], capture_output=True, text=True)
            assert done.returncode in (0, 1, 2), done.stderr
    return json.loads(done.stdout)["latency"][0]


def differs(name, value, truth, tolerance):
    if abs(value - truth) > tolerance:
        yield f"{name} is {value:.3f}, not {truth:.3f} ± {tolerance:.3f}"


def check_outages(script, report):
    points = max(POINTS, report["availability_resolution"]) if script.blinds_the_clients() else POINTS
    yield from differs("availability", report["figures"]["availability"], script.availability(), points)

    found = report["outages"]
    if len(found) != len(script.outages):
        yield f"the outages are {found}"
    for o, truth in zip(found, script.outages):
        yield from differs("a start", o["from"], truth.begin, o["resolution_ms"] / 1000)
        yield from differs("a length", o["ms"] / 1000, truth.end - truth.begin, o["resolution_ms"] / 1000)
        if not script.few_clients and o["resolution_ms"] > 1000:
            yield f"{o} has a useless resolution"


def check_served(script, report):
    """A request that the server holds is still in time if it was due just before the end of the outage."""
    lost = 1 - script.availability() / 100
    chance = DEVIATIONS * math.sqrt(lost * (1 - lost) / (script.rate * TIME))
    edges = len(script.outages) * report["late_after_ms"] / 1000 / TIME
    yield from differs("served_in_time", report["figures"]["served_in_time"], 100 - 100 * lost, 100 * (chance + edges))


def check_surge(script, report):
    """Requests are in time again when the queue is as short as the threshold allows."""
    figures, slowest = report["figures"], 2 * script.service + max(r.rtt for r in script.regions)
    length, spare = SURGE[1] - SURGE[0], script.capacity - script.rate
    yield from differs("surge_goodput", figures["surge_goodput"], script.capacity, 0.1 * script.capacity)

    backlog = (4 * script.rate - script.capacity) * length
    tolerable = script.capacity * (report["late_after_ms"] / 1000 - slowest)
    truth, tolerance = max(0, backlog - tolerable) / spare, 0.1 + slowest

    # An outage that precedes all faults is a relapse.
    fault = min([TIME] + [o.begin for o in script.outages if o.kind == "pause"] + [a for a, _ in script.harmless])
    if relapses := [o.end for o in script.outages if o.begin < fault]:
        truth, tolerance = relapses[-1] - SURGE[1], tolerance + report["late_after_ms"] / 1000
    yield from differs("surge_recovery", figures["surge_recovery"] / 1000, truth, tolerance)


def check_laws(script, report):
    figures = report["figures"]
    if (100 - figures["availability"]) / 100 * TIME < figures["longest_outage"] / 1000:
        yield "the downtime is shorter than the longest outage"
    if figures["longest_outage"] != max([0] + [o["ms"] for o in report["outages"]]):
        yield "the longest outage is not the longest of the outages"
    if script.late_after and report["late_after_ms"] != 1000 * script.late_after:
        yield "late_after was ignored"
    for region, truth in zip(report["regions"], script.regions, strict=True):
        if region["availability"] > figures["availability"]:
            yield f"{region} exceeds the whole"
        if not script.outages and not script.capacity:
            yield from differs(f"the availability in {truth.name}", region["availability"], 100, 0)
            median = next(g["ms"]["p50"] for g in report["groups"] if g["name"] == f"read in {truth.name}")
            yield from differs(f"a read in {truth.name}", median, 1000 * (script.service + truth.rtt), 0.1)


def check_longer_outage(script, report):
    longer = Script(script.seed)
    longer.outages[0] = longer.outages[0]._replace(end=longer.outages[0].end + 2)
    other = report_of(longer)
    for name in "availability", "served_in_time":
        if other["figures"][name] >= report["figures"][name]:
            yield f"an outage that is 2 s longer changes {name} to {other['figures'][name]}"
    if other["late_after_ms"] != report["late_after_ms"]:
        yield f"an outage that is 2 s longer changes the threshold to {other['late_after_ms']}"


def passes(script):
    report = report_of(script)
    checks = [check_outages, check_laws]
    if not script.few_clients:
        checks.append(check_surge if script.capacity else check_served)
    if script.seed % 4 == 0 and script.outages and script.outages[0].end < TIME:
        checks.append(check_longer_outage)

    wrong = [line for check in checks for line in check(script, report)]
    error = report["figures"]["availability"] - script.availability()
    print("not ok" if wrong else "ok", f"script {script.seed} is measured as written; availability {error:+.2f} points"
          + (", with blind clients" if script.blinds_the_clients() else ""))
    for line in wrong + (script.scenario() + script.plan()).splitlines() if wrong else []:
        print("   ", line)
    return not wrong


if __name__ == "__main__":
    HARROW, FIRST, LAST = sys.argv[1:]
    sys.exit(not all([passes(Script(seed)) for seed in range(int(FIRST), int(LAST) + 1)]))
