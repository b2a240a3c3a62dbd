"""Runs the matrix of gross defects: cells.py BUILD FIRST LAST [PATTERN [SAMPLE]]

A cell has a form of target, a subject and a defect. The subjects are all built-in workloads and shipped scenarios,
which harrow itself lists. The defect records whether it acted, so no expectation comes from harrow's definitions.

Each subject first runs without a defect. That run shows whether the form accepts the subject, and which checks it has.
"""
import collections
import concurrent.futures
import functools
import json
import os
import random
import re
import shlex
import subprocess
import sys
import tempfile

SERVERS = os.path.dirname(os.path.abspath(__file__)) + "/servers"
FORMS = {"bundled": None, "file": "store.lua", "program": "store.py", "services": "services.lua"}
SECONDS = 12
SLACK = 1.5  # seconds by which an outage must exceed a limit; it also includes the restart of a node
INVALID_MIN = 0.95

# The checks that promise to see a defect. `recovers` is a part of every run.
FRESH = {"linearizable", "register", "cas-register", "kv", "multi-register", "counter", "append", "linearizable-set",
         "list-append", "rw-register", "queue", "revisions"}
# `watch` requires a list to be fresh only if its request says so, and no built-in workload does that.
DURABLE = FRESH | {"set", "set-full", "g-set", "broadcast", "g-counter", "pn-counter", "log", "tasks", "leases",
                   "watch", "nothing lost"}
PROMISES = {
    "stops": {"recovers"},  # answers nothing
    "refuses_writes": {"recovers"},
    "refuses_reads": {"recovers"},
    "never_fails_over": {"majority_serves"},  # refuses everything until the lost leader is back
    "loses_writes": DURABLE,  # acknowledges them, and changes nothing
    "serves_stale": FRESH,  # repeats its first answer to each read, except to a watch, which may lag
}
# A new check must be listed above or here.
OTHERS = {"assertions", "available", "bank", "catches_up", "client_programs", "crashes", "echo", "exits",
          "expectations", "faults", "fenced-mutex", "fencing", "invariants", "kept-alive", "lag", "latency", "load",
          "logs", "long-fork", "members", "messages", "minority_refuses", "new_leader", "old-reads", "owned-mutex",
          "progress", "restored", "sessions", "settings", "stable-latency", "stable_leader", "success", "throughput",
          "throughput_recovers", "unique-ids", "write-skew"}

# A workload is two subjects: one with its own checks, and one that is only for `never_fails_over`.
WORKLOAD = """return { workload = %s {}, checks = %s,
  nemesis = function(cluster) sleep(3) cluster:during(partition.isolate("leader"), 6) end }
"""
WORKLOAD_CHECKS = {"-workload": "nil", "-failover": "{ majority_serves { within = 2 } }"}

# These make a run short. The first that the subject accepts applies.
SIZES = [["rate=12", "clients=6", "nodes=3"], ["rate=12", "clients=6"], ["clients=6", "nodes=3"], ["clients=6"], []]

build, first, last = sys.argv[1], int(sys.argv[2]), int(sys.argv[3])
Run = collections.namedtuple("Run", "checks acted command error")


def subjects():
    """Returns the scenario for each subject."""
    listed = subprocess.check_output([build + "/harrow", "scenarios", "--json"])
    found = {scenario["name"]: scenario["name"] for scenario in json.loads(listed)}
    with open(build + "/lua/harrow.lua") as file:
        workloads = re.findall(r"@return harrow.Workload\n(?:---.*\n)*function ([\w.]+)", file.read())
    assert len(found) > 80 and len(workloads) > 25
    for name in set(workloads) - {"generator", "tests"}:  # these run the user's own operations
        for suffix, checks in WORKLOAD_CHECKS.items():
            found[name + suffix] = f"{name}{suffix}.lua"
            with open(found[name + suffix], "w") as file:
                file.write(WORKLOAD % (name, checks))
    return found


def run(form, subject, size, defect, seed):
    """A wrong value needs later operations that show it, but an outage may begin at the last moment."""
    latest = {"loses_writes": SECONDS / 2, "serves_stale": SECONDS / 2, "never_fails_over": 1}.get(defect, SECONDS)
    onset = round(random.Random(f"{subject} {defect} {seed}").uniform(1, latest), 2)
    with tempfile.TemporaryDirectory() as directory:
        settings = {"defect": defect, "onset": onset, "record": directory + "/record"}
        if form == "program" and "counter" in subject:
            settings["counter"] = 1
        assignments = [f"{name}={value}" for name, value in settings.items()]
        command = ["env", *assignments, build + "/tests/defective-harrow", "run"]
        if FORMS[form]:
            command = [build + "/harrow", "run", "--target", ":".join([f"{SERVERS}/{FORMS[form]}", *assignments])]
        command += [SCENARIOS[subject], "--seed", str(seed), "--time", str(SECONDS), "--no-report"]
        command += [f"--set={setting}" for setting in ["min_ops=1", "latency=0.01", *size]]
        done = subprocess.run(command + ["--json", "--out", directory], capture_output=True, text=True)
        with open(settings["record"], "a+") as file:
            file.seek(0)
            times = [float(line) for line in file]
    # A wrong value counts only in the main phase, because no check of the history sees the probes.
    acted = max((t for t in times if latest == SECONDS or onset + t < SECONDS), default=None)
    assert done.returncode in (0, 1, 2, 254), f"{shlex.join(command)}: {done.stderr}"
    checks = None if done.returncode == 254 else json.loads(done.stdout)["checks"]
    return Run(checks, acted, shlex.join(command), done.stderr.strip())


@functools.cache
def control(form, subject):
    for size in SIZES:
        result = run(form, subject, size, "none", first)
        if result.checks:
            break
    return size, result


def promising(checks, defect):
    """Plain serializability lets a transaction read the past."""
    return [check for check in checks if check["name"] in PROMISES[defect]
            and not (defect == "serves_stale" and check["detail"].startswith("serializable"))]


def try_cell(form, subject, defect, seed):
    """Returns what became of the cell, and the evidence."""
    size, correct = control(form, subject)
    if not correct.checks:
        return "refused", correct.error
    unlisted = {check["name"] for check in correct.checks} - OTHERS.union(*PROMISES.values())
    if unlisted:
        return "wrong", f"say in cells.py what these checks promise: {unlisted}"
    if not promising(correct.checks, defect):
        return "not promised", ""
    for check in promising(correct.checks, defect):
        if check["verdict"] == "invalid":
            return "wrong", f"the correct store fails {check['name']}: {check['detail']}\n    {correct.command}"

    result = run(form, subject, size, defect, seed)
    if not result.checks:
        return "wrong", f"{result.error}\n    {result.command}"
    checks = promising(result.checks, defect)
    if defect == "never_fails_over" and result.acted:
        checks = [check for check in checks if check["measured"] and result.acted > check["measured"]["limit"] + SLACK]
    if result.acted is None or not checks:
        return "did not act", ""
    if all(check["verdict"] == "valid" for check in checks):
        # The defect may have stalled the workload instead, or refused a kind of request from its first use on.
        passed = {check["name"] for check in correct.checks if check["verdict"] == "valid"}
        checks += [check for check in result.checks if check["name"] in passed & {"recovers", "load"}]
    worst = max(checks, key=lambda check: ["valid", "unknown", "invalid"].index(check["verdict"]))
    return worst["verdict"], f"{worst['name']}: {worst['detail']}\n    {result.command}"


def is_cell(form, subject, defect):
    is_for_form = form == "program" or not subject.startswith("maelstrom.")
    return is_for_form and (defect == "never_fails_over" or not subject.endswith("-failover"))


def try_cells(cells):
    return [(cell, *try_cell(*cell)) for cell in cells]


def main(pattern=".", sample=None):
    cells = [(form, subject, defect, seed) for form in FORMS for subject in sorted(SCENARIOS) for defect in PROMISES
             for seed in range(first, last + 1) if re.search(pattern, f"{form} {subject} {defect}")
             and is_cell(form, subject, defect)]
    if sample:
        cells = random.Random(first).sample(cells, min(int(sample), len(cells)))
    rows = collections.defaultdict(list)
    for cell in cells:
        rows[cell[:2]].append(cell)

    counts = collections.Counter()
    with concurrent.futures.ThreadPoolExecutor(1 if sample else os.cpu_count()) as pool:
        for row in pool.map(try_cells, rows.values()):
            for cell, outcome, evidence in row:
                counts[outcome] += 1
                what = "{} {} {}, seed {}: ".format(*cell) + outcome
                if outcome in ("valid", "wrong"):
                    print(f"not ok {what}\n    {evidence}")
                elif outcome in ("invalid", "unknown"):
                    print(f"ok {what}" + f"\n    {evidence}" * (outcome == "unknown"))

    print("# " + ", ".join(f"{count} {outcome}" for outcome, count in counts.most_common()))
    allowed = (1 - INVALID_MIN) * (counts["invalid"] + counts["unknown"]) + (5 if sample else 0)
    is_decided = counts["invalid"] > 0 and counts["unknown"] <= allowed
    print("ok" if is_decided else "not ok", "nearly all cells are invalid, not unknown")
    return not is_decided or counts["valid"] + counts["wrong"] > 0


SCENARIOS = subjects()
sys.exit(main(*sys.argv[4:]))
