"""drawn.py HARROW WORLD FIRST LAST: compares harrow's metrics with those of reference.py, on the cases of these seeds.

The current folder must have servers/planned.lua and the executable `planned`.
"""
import contextlib
import copy
import json
import math
import pathlib
import random
import sqlite3
import subprocess
import sys
import tempfile
import time

import cases
import reference

TOLERANCE = 0.02

# A small delay can decide which of two requests gets a client, or meets an outage. So the reference also plays a case
# with messages that are late by up to NOISE_S. In simulated time, that is the cost of the server's system calls, and
# all metrics must agree with one play. In real time, each must agree with the range of the plays.
NOISE_S = {"sim": 0.00001, "local": 0.005}
PLAYS = 40
ATTEMPTS = 3  # in real time, a case fails if it differs so often, and this process was never later than NOISE_S


def harrow(*arguments):
    """Returns the JSON of a command, and the longest time for which the machine delayed this process meanwhile."""
    sleep_s, late_s = 0.002 if WORLD == "local" else 0.02, 0
    with tempfile.TemporaryFile("w+") as out, tempfile.TemporaryFile("w+") as err:
        process = subprocess.Popen([HARROW, *map(str, arguments), "--json"], stdout=out, stderr=err)
        last = time.monotonic()
        while process.poll() is None:
            time.sleep(sleep_s)
            now = time.monotonic()
            late_s, last = max(late_s, now - last - sleep_s), now
        out.seek(0)
        err.seek(0)
        if process.returncode not in (0, 1, 2):
            sys.exit(f"not ok harrow {arguments}: {err.read()}")
        return json.load(out), late_s


def schedule_of(case):
    """Returns (due, region) of each request. This is all that the reference takes from harrow.

    It comes from another run: on Raft, without faults, and with many times the clients. So a schedule that depends on
    the system or on the clients shows as a difference.
    """
    idle = copy.copy(case)
    factor = math.ceil(100 / sum(r.clients for r in case.regions))
    idle.regions = [r._replace(clients=r.clients * factor) for r in case.regions]
    idle.outages, idle.timeout = [], 10
    pathlib.Path("idle.lua").write_text(idle.scenario())
    with tempfile.TemporaryDirectory(dir=".") as store:
        harrow("run", "idle.lua", "--seed", case.seed, "--no-report", "--out", store)
        with contextlib.closing(sqlite3.connect(f"{store}/harrow.db")) as db:
            rows = db.execute("SELECT intended_ns / 1e9, process FROM ops WHERE NOT final_phase ORDER BY 1").fetchall()

    if case.workload == "steady register":
        first = rows[0][0]
        return [(first + i / case.rate, "a") for i in range(math.ceil((case.time - first) * case.rate))]
    region_of = [r.name for r in idle.regions for _ in range(r.clients)]
    return [(due, region_of[process % len(region_of)]) for due, process in rows]


def wrong_shares(case, schedule):
    """The number of a region's requests has a Poisson distribution. Five standard deviations are no accident."""
    for region in case.regions:
        mean = case.rate * case.time * region.clients / sum(r.clients for r in case.regions)
        count = sum(name == region.name for _, name in schedule)
        if abs(count - mean) > 5 * math.sqrt(mean):
            yield f"{count} requests are due in {region.name}, not about {mean:.0f}"


def plays(case, schedule):
    """Yields the requests of each play. The first has no noise."""
    r = random.Random(case.seed)
    yield reference.play(case, schedule)
    for _ in range(PLAYS):
        most = {region.name: r.choice([0, r.uniform(0, NOISE_S[WORLD])]) for region in case.regions}
        yield reference.play(case, schedule, lambda region: r.uniform(0, most[region]))


def true_metrics(case, schedule, measured):
    """The threshold is the one that harrow states, since the second target has a part in it."""
    return (reference.metrics(case, requests, measured["late_after_ms"] / 1000) for requests in plays(case, schedule))


def measure(case):
    """A comparison needs a second target, and Raft is the cheapest."""
    pathlib.Path("plan.txt").write_text(case.plan())
    pathlib.Path("case.lua").write_text(case.scenario())
    warmup = ["--warmup", case.warmup] if case.warmup else []
    result, late_s = harrow("compare", "case.lua", "--targets", "./planned.lua,raft", "--seeds", case.seed,
                            "--world", WORLD, "-j", 2 if WORLD == "local" else 1, *warmup)
    figures = result["targets"][0]["runs"][0]["figures"]
    measured = {(f["metric"], f["operation"], f["region"]): f["value"] for f in figures}
    return measured | {"late_after_ms": result["late_after_ms"]}, late_s


def differences(truths, measured):
    for key in truths[0]:
        values, value = [truth[key] for truth in truths if key in truth], measured.get(key, math.nan)
        name = " ".join(filter(None, key))
        if name == "availability":  # 2 % of an availability near 100 % would hide whole outages
            name, values, value = "100 - availability", [100 - x for x in values], 100 - value
        low, high = min(values), max(values)
        if not low * (1 - TOLERANCE) <= value <= high * (1 + TOLERANCE):
            yield f"{name} is {value:.3f}, not {low:.3f}" + (f" to {high:.3f}" if high > low else "")


def compare_simulated(case, schedule):
    """Returns the differences, and whether a busy machine can explain them."""
    measured, _ = measure(case)
    truths = true_metrics(case, schedule, measured)
    wrong = list(differences([next(truths)], measured))
    if wrong and any(not any(differences([truth], measured)) for truth in truths):
        print(f"    case {case.seed} agrees only with late messages; without them, {wrong[0]}")
        return [], False
    return wrong, False


def measure_ranges(case, checks):
    """Returns {check: (least, greatest)}. This takes a run of its own, because a comparison does not list checks."""
    pathlib.Path("plan.txt").write_text(case.plan())
    pathlib.Path("checked.lua").write_text(case.scenario(checks))
    with tempfile.TemporaryDirectory(dir=".") as store:
        result, _ = harrow("run", "checked.lua", "--target", "./planned.lua", "--seed", case.seed, "--no-report",
                           "--out", store, "--set", "extra_reads=false")  # the reference makes no last calls
    names = {check.split()[0] for check in checks}
    ranges = [c["measured"] for c in result["checks"] if c["name"] in names]
    return {check: (m["least"], math.inf if m["greatest"] is None else m["greatest"])
            for check, m in zip(checks, ranges, strict=True)}


def range_differences(truth, ranges, is_exact, refused_after):
    for check, (least, greatest) in ranges.items():
        low, high = truth[check] * (1 - TOLERANCE), truth[check] * (1 + TOLERANCE)
        if check.startswith("available"):
            high += refused_after
        if least > high or greatest < low:
            yield f"{check} measures {least:.4f} to {greatest:.4f}, which excludes {truth[check]:.4f}"
        elif is_exact and not check.startswith("available") and (least < low or greatest > high):
            yield f"{check} measures {least:.4f} to {greatest:.4f}, although the run shows {truth[check]:.4f}"


def compare_ranges(case, schedule):
    """Each range must contain the truth of one play, and be narrow if all requests were sent at once and answered."""
    ranges, first_wrong = None, None
    for requests in plays(case, schedule):
        start = reference.end_of_start_of_checks(case, requests)
        truth = reference.checked_values(case, requests, start)
        ranges = ranges or measure_ranges(case, list(truth))
        is_exact = all(r.answered and r.sent == r.due for r in requests) and any(r.ended <= start for r in requests)
        wrong = list(range_differences(truth, ranges, is_exact, reference.final_refusals(case, requests)))
        if not wrong:
            return []
        first_wrong = first_wrong or wrong
    return first_wrong


def compare_real(case, schedule):
    was_late = False
    for _ in range(ATTEMPTS):
        measured, late_s = measure(case)
        wrong = list(differences(list(true_metrics(case, schedule, measured)), measured))
        was_late |= late_s > NOISE_S[WORLD]
        if not wrong:
            break
    return wrong, was_late


def passes(case):
    what = f"case {case.seed} has the true metrics in the {WORLD} world"
    schedule = schedule_of(case)
    wrong, was_late = list(wrong_shares(case, schedule)), False
    if not wrong:
        wrong, was_late = (compare_real if WORLD == "local" else compare_simulated)(case, schedule)
    if not wrong and WORLD == "sim":
        wrong = compare_ranges(case, schedule)
    if not wrong:
        print("ok", what)
        return True
    print(f"skip {what}: the machine stood still" if was_late else f"not ok {what}")
    for line in wrong + (case.scenario() + case.plan()).splitlines():
        print("   ", line)
    return was_late


if __name__ == "__main__":
    HARROW, WORLD, FIRST, LAST = sys.argv[1:]
    sys.exit(not all([passes(cases.Case(seed)) for seed in range(int(FIRST), int(LAST) + 1)]))
