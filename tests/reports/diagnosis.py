"""diagnosis.py HARROW FIRST LAST: plants outages and slowdowns among decoy faults, and reads what harrow says of them.

The truth is the time that a case draws. A fault of Raft acts then, or else the plan of the server `planned`, to which
all faults are harmless. The current folder must have that executable and its target file.
"""
import html
import json
import random
import re
import shutil
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

TIME = 20
DECOY = "clock.skew(1, { offset = 0.05 })"  # harmless, but too much for a slight fault
KILL = 'process.kill("leader")'
SLOW_WRITES = 'latency { p99 = 0.05, operation = "write" }'
MET = "coincided with|within [\\d.]+ s of(?: the start of)?"
NUMBER = r"(\d+\.\d{3}) s"


@dataclass
class Case:
    name: str
    check: str
    words: str  # those before the fault that is to blame, or those that say that there is none
    fault: tuple = ()  # that one: its Lua, start and end
    decoys: tuple = ()  # besides one before the trouble and two after it
    plan: str = ""
    mutant: str = ""
    fields: str = ""
    resolution: float = 0.15  # a few requests


def cases(r, at):
    end = at + 3
    outage = r.choice(["stall", "refuse", "ignore"]) + f" {at} "
    slow = "".join(f"service {t} 0.002 {s}\n"
                   for t, s in [(at, 0.004), (at + 0.001, 0.1), (end, 0.1), (end + 0.001, 0.004)])
    all_along, later = (DECOY, 1, TIME - 1), (DECOY, at + 1, end + 1)
    available, cut = "available { within = 1 }", 'partition.majority_minority { leader = "minority" }'
    return [
        Case("writes stop for good", available, "with", (KILL, at, end), [(KILL, 17, 18)],
             mutant="raft/no-writes-after-failover"),
        Case("a probe fails long after writes stopped", "linearizable()", "with", (KILL, at, end), [later],
             mutant="raft/no-writes-after-failover"),
        Case("a majority does not serve", "majority_serves { within = 1 }", "with", (cut, at, TIME),
             mutant="raft/election-livelock"),
        Case("no new leader", "new_leader { within = 1 }", "with", (cut, at, TIME),
             [("process.pause { 1, 2, 3 }", at + 2, at + 2.2)], mutant="raft/election-livelock"),
        Case("a follower stays behind", "catches_up { within = 1 }", "with|into", ('process.kill("follower")', at, end),
             [("process.pause { 1, 2, 3 }", end + 0.5, end + 0.55)], mutant="raft/follower-never-catches-up",
             fields="cluster = { snapshot_entries = 20 },", resolution=0.3),
        Case("no progress", f'progress {{ f = "write", within = 2, when = function(op) return op.invoked < {at} end }}',
             "with", (DECOY, at, end), [later]),
        Case("an outage outlasts its fault", available, "with|into", (DECOY, at, end), [later], outage + "19.5"),
        Case("an outage follows a healing", available, "after the end of", (DECOY, at - 2, at - 0.7),
             plan=outage + "22"),
        Case("an outage without a cause", available, "while no fault was in effect", (), [later], outage + "19.5"),
        Case("a slow disk, and a kill with a higher p99", SLOW_WRITES, MET,
             ('disk.slow("followers", { by = 0.06 })', at, end), [all_along, later, (KILL, 17, 18)]),
        Case("a surge", SLOW_WRITES, MET, ("", at, end), [all_along], resolution=0.5,
             fields=f"cluster = {{ apply_cost = 0.005 }}, surge = {{ from = {at}, to = {end}, factor = 6 }},"),
        Case("a slowdown follows a healing", SLOW_WRITES, "after the end of", (DECOY, at - 2, at - 0.7), plan=slow),
        Case("a slowdown without a cause", SLOW_WRITES, "while no fault was in effect", (),
             [(DECOY, end - 1, end + 1)], slow),
        Case("refused requests", "success { at_least = 0.99 }", MET, (DECOY, at, end), [all_along, later],
             f"refuse {at} {end}"),
        Case("a low throughput", "throughput { at_least = 36 }", MET, (DECOY, at, end), [all_along],
             f"refuse {at} {end}", resolution=1),
    ]


def scenario(case):
    faults = [(DECOY, 1.5, 2.5), (DECOY, 14.5, 15), (DECOY, 15.5, 16), *case.decoys, case.fault or ("", 0, 0)]
    nemeses = "".join(f"\n    function(c) sleep({start}) c:during({lua}, {end - start}) end,"
                      for lua, start, end in faults if lua)
    return f"""return {{ nodes = {1 if case.plan else 3}, time = {TIME}, min_ops = 1, settle = 4, {case.fields}
  workload = register {{ rate = 40, steady = true, clients = 60, keys = 100, mix = {{ write = 1 }} }},
  client = {{ timeout = 1 }}, checks = {{ {case.check} }},
  nemesis = {{{nemeses} }} }}
"""


def harrow(*arguments):
    return subprocess.run([sys.argv[1], *map(str, arguments)], stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          text=True, check=False).stdout


def names_fault(case, text):
    """The first fault in the text must be the planted one."""
    first = re.search(rf'the (?:fault ".*?"|surge|kill of [\w ,]+?) \({NUMBER} to {NUMBER}\)|while no fault was in effect',
                      text)
    if not first or not case.fault:
        return bool(first) and first[0] == case.words
    return (first.groups() == tuple(f"{time:.3f}" for time in case.fault[1:])
            and re.search(f"({case.words}) $", text[:first.start()]))


def names_time(case, at, text):
    """The first time outside of a fault's parentheses must be the planted one."""
    first = re.search(rf"(?:from|at|about|after|since|between) {NUMBER}", text)
    return first and abs(float(first[1]) - at) <= case.resolution


def header(page):
    return html.unescape(re.sub("<[^>]*>", " ", page[page.index("<h1"):page.index("</header>")]))


def errors(case, at, seed):
    shutil.rmtree("store", ignore_errors=True)
    Path("plan.txt").write_text(f"service 0 0.002 0.004\n{case.plan}".strip() + "\n")
    Path("case.lua").write_text(scenario(case))
    run = harrow("run", "case.lua", "--seed", seed, "--no-report", "--target", "./planned.lua" if case.plan else "raft",
                 *(["--mutant", case.mutant] if case.mutant else []))
    if not names_fault(case, run.partition("\nwhy ")[2]):
        yield "the reason has another fault:\n" + run

    if "verdict  invalid" not in run:
        return

    explanation = harrow("explain", "last", "-j", 1, "--for", 0.01)
    opening = "\n".join(explanation.splitlines()[:3])
    if not (names_fault(case, opening) and names_time(case, at, opening)) or "closest causes" in explanation:
        yield "explain says:\n" + explanation

    page = next(Path("store").glob("*/report.html")).read_text()
    marks = json.loads(re.findall(r'"marks":(\[.*?\])', page)[0])
    if abs(marks[0]["start"] - at) > case.resolution or not names_fault(case, header(page)):
        yield f"the timeline opens at {marks}, and the page says: {header(page)}"
    if "healing" in case.name:
        yield from latency_errors(case)


def latency_errors(case):
    harrow("report", "--latency", "last")
    page = next(Path("store").glob("*/latency/latency.html")).read_text()
    if not names_fault(case, header(page)):
        yield "the latency page says: " + header(page)
    if case.check == SLOW_WRITES:
        if "missed limit of p99 of write: 50 ms" not in page[:page.index("</figure>")]:
            yield "the first chart lacks the missed limit"
        if not re.search(r"All 1(19|20|21) write operations over 50 ms", header(page)):
            yield "3 s at 40 a second are 120 slow writes, but the page says: " + header(page)
    elif not (re.search(rf"until 22\.\d+ s, but the metrics end .* at {TIME}\.000 s", header(page))
              and "This is a lower bound" in page):
        yield "the page does not say why the check's wait is longer than the longest outage: " + header(page)


def passes(seed):
    r = random.Random(seed)
    at, all_right = round(r.uniform(6, 9), 3), True
    for case in cases(r, at):
        wrong = list(errors(case, at, seed))
        print("not ok" if wrong else "ok", f"seed {seed}: {case.name}, at {at} s")
        if wrong:
            print(*wrong, scenario(case), case.plan, sep="\n")
            all_right = False
    return all_right


if __name__ == "__main__":
    sys.exit(not all([passes(seed) for seed in range(int(sys.argv[2]), int(sys.argv[3]) + 1)]))
