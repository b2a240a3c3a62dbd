"""laws.py HARROW bundled|etcd FIRST LAST checks these laws on a drawn comparison for each seed:

- The order of the targets changes no winner. A winner is a marked cell of the table.
- A part never exceeds its whole, and one name has one value on the page and in the terminal.
- A command that harrow advises runs, and removes the doubt.
- A target has no winner against itself.
- No winner is reversed by other seeds, ten times the clients or twice the time.

Chance can break the last two, so they may fail in as many cases as the significance of a conclusion allows.
"""
import collections
import itertools
import json
import math
import pathlib
import re
import shlex
import sys

import cases
import tables
from comparison import cards, read_json
from history import harrow, on_wide_terminal
from reading import Page, split

CLIENTS_MAX = 4096
FALSE_ALARMS = 1e-4  # of this whole test
ADVICE = "^To compare with |Run again with: "
ADVICE_STEPS_MAX = 3  # opening a loop or adding clients can reveal that a timeout matters, too
SAME_NAMES = {"writes at their median": "write p50, ms", "reads at their median": "read p50, ms",
              "all operations at the median": "latency p50, ms", "all operations at the p99": "latency p99, ms"}
WHOLES = {"fault_outage": "longest_outage", "failover_median": "failover_max", "time_cpu": "time_queue",
          "time_client": "time_queue", "region_availability": "availability"}

counts = collections.Counter()


def compare(targets, first, seeds, *options):
    return ["compare", "case.lua", "--targets", ",".join(targets), "--seeds", f"{first}..{first + seeds - 1}", "-j1",
            *options]


def result_of(arguments):
    return json.loads(harrow(*arguments, "--json"))


def wins(result):
    """Returns (row, winner, loser) for each marked cell. The conclusions name the losers, which the table does not."""
    claims = filter(None, (re.match(tables.CLAIM, sentence) for sentence in result["conclusions"]))
    return {((m[4], re.sub("within .*", "within the deadline", m[3])), winner, loser.split(" for ")[1])
            for m in claims for winner in split(m[1]) for loser in split(m[6])}


def named_values(page):
    """Yields (name, target, text) for the metrics of whole runs, in their table and beside bars."""
    table = next(next(page.all("#figures")).all("table"))
    for _, name, _, cells in tables.rows_of(table):
        yield from ((name, target, cell.text()) for target, cell in zip(tables.heads_of(table), cells))
    for _, title, bars in cards(page, "#parts"):
        yield from ((title, target, text) for target, _, text in bars)


def check_page(result, page, output):
    table = next(next(page.all("#glance")).all("table"))
    yield from tables.check_terminal(table, output)
    marked = {(title, target) for title, _, _, cells in tables.rows_of(table)
              for target, cell in zip(tables.heads_of(table), cells) if ".marked" in cell.names}
    if marked != {(title, winner) for (title, _), winner, _ in wins(result)}:
        yield f"the conclusions name other winners than the marked cells: {marked}"
    for target in result["targets"]:
        whole = {c["metric"]: c["max"] for c in target["table"] if c["kind"] == "whole"}
        for c in target["table"]:
            if c["metric"] in ("requests", "longest_outage") and c["kind"] != "region" and (
                    c["max"] > whole[c["metric"]]):
                yield f"{target['name']}: {c} exceeds the whole run"

    values = {}
    for name, target, text in named_values(page):
        number = tables.number(text)
        if values.setdefault((SAME_NAMES.get(name.lower(), name.lower()), target), number) != number:
            yield f"{name} of {target} has two values: {text}"
    for _, title, bars in cards(page, "#parts"):
        for target, text, _ in bars:
            if max(map(float, re.findall(r"[\d.]+", text))) > values[SAME_NAMES[title.lower()], target]:
                yield f"{title}: a part of {target} exceeds its whole: {text}"
    for run in (run for target in result["targets"] for run in target["runs"]):
        wholes = {f["metric"]: f["value"] for f in run["figures"]}
        for f in run["figures"]:
            if f["value"] > wholes.get(WHOLES.get(f["metric"]), math.inf) + 1e-6:
                yield f"{run['replay']}: {f} exceeds its whole"


def check_advice(result):
    """The sweep that harrow advises for throughput takes too long here; tests/harness/cli/winners.sh runs it."""
    for _ in range(ADVICE_STEPS_MAX):
        command = next((p.partition(": ")[2] for p in result["conclusions"] if re.search(ADVICE, p)), None)
        if not command:
            break
        counts["advised commands"] += 1
        result = result_of([*shlex.split(command)[1:], "-j1"])
        for run in (run for target in result["targets"] for run in target["runs"] if run["verdict"] != "valid"):
            if "without any measurable effect" not in run["why"]:  # by chance, a short loss of packets may hit none
                yield f"{command}: {run['why']}"
    yield from (f"{result['again']}: {p}" for p in result["conclusions"]
                if re.search(f"closed loop|{ADVICE}", p))
    for c in (c for target in result["targets"] for c in target["table"]):
        if "~" in c["marks"] or "^" in c["marks"] and c["kind"] == "fault" and "latency" not in c["metric"]:
            yield f"{result['again']}: the clients still decide {c}"


def check_case(case, first, seeds):
    """Returns what breaks an exact law, the reversals, and the wins of a target against itself."""
    pathlib.Path("case.lua").write_text(case.scenario())
    base = compare(case.targets, first, seeds)
    output = on_wide_terminal(*base, "--out", "page")
    result = read_json("page/compare.json")
    won = wins(result)
    counts.update({"comparisons": 1, "with a winner": bool(won), "winners": len({topic for topic, *_ in won}),
                   "not valid": not result["all_valid"]})

    wrong = [*check_page(result, Page("page/compare.html").root, output), *check_advice(result)]
    if changed := won ^ wins(result_of(compare(case.targets[::-1], first, seeds))):
        wrong.append(f"the order of the targets changes {changed}")

    clients = min(10 * int(result["targets"][0]["runs"][0]["settings"]["clients"]), CLIENTS_MAX)
    reversals = []
    for arguments in (compare(case.targets, first + seeds, seeds), [*base, "--set", f"clients={clients}"],
                      [*base, "--time", str(2 * case.time)]):
        again = wins(result_of(arguments)) if won else set()
        counts.update({"pairs tried again": len(won), "named again": len(won & again)})
        reversals += [f"{' '.join(arguments)} reverses {topic, a, b}" for topic, a, b in won if (topic, b, a) in again]

    # Equal settings would give equal runs, which tests nothing.
    twins = [f"{case.targets[-1].partition(':')[0]}:jitter={jitter}" for jitter in (0.0005, 0.00051)]
    return wrong, reversals, list(map(str, wins(result_of(compare(twins, first, seeds)))))


def allowed_by_chance(trials, probability):
    tail = 1
    for failures in itertools.count():
        tail -= math.comb(trials, failures) * probability**failures * (1 - probability)**(trials - failures)
        if tail < FALSE_ALARMS:
            return failures


def main(kind, first, last):
    seeds, failed = 4 if kind == "etcd" else 5, [0, 0, 0]
    for seed in range(int(first), int(last) + 1):
        case = cases.EtcdCase(seed) if kind == "etcd" else cases.Case(seed)
        case.min_ops = 10
        findings = check_case(case, seed, seeds)
        failed = [count + bool(found) for count, found in zip(failed, findings)]
        if any(findings):
            print(f"    case {seed}:", *sum(findings, []), *case.scenario().splitlines(), sep="\n    ")

    chance = 2 / math.comb(2 * seeds, seeds)  # that all runs of one of two equal targets beat all of the other
    most = allowed_by_chance(counts["comparisons"], chance)
    laws = {f"pages, advice and the order of targets fail in {failed[0]} cases": failed[0] == 0,
            f"a winner is reversed in {failed[1]} cases, and chance allows {most}": failed[1] <= most,
            f"a target beats itself in {failed[2]} cases, and chance allows {most}": failed[2] <= most,
            "clear differences are named": counts["with a winner"] >= counts["comparisons"] // 2 - 5}
    for law, holds in laws.items():
        print("ok" if holds else "not ok", law)
    print("   ", ", ".join(f"{what}: {count}" for what, count in counts.items()))
    return all(laws.values())


if __name__ == "__main__":
    sys.exit(not main(*sys.argv[2:]))
