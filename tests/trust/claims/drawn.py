"""drawn.py HARROW FIRST LAST checks the cases of these seeds. drawn.py HARROW tradeoffs checks that command."""
import contextlib
import os
import pathlib
import sys
import tempfile
import traceback

import cases
import cells
import latency_report
import sweep
import tables
from comparison import Comparison, check_bars, check_fault_charts, check_metrics, read_json, with_clients
from history import on_wide_terminal
from reading import Page, counts

FINDINGS_SHOWN_MAX = 8


def check_comparison(*arguments):
    output = on_wide_terminal("compare", *arguments, "--out", "compare")
    c, page = Comparison(read_json("compare/compare.json")), Page("compare/compare.html").root
    sides = [tables.Side(c, name, overloaded=sweep.is_overloaded(c, name)) for name in c.names]
    for side in sides:
        side.rivals = sides
        yield from cells.check(side.table + c.by_node[side.name], side.runs)
    yield from tables.check(page, output, sides)
    yield from tables.check_conclusions(page, c.json["conclusions"], sides)
    yield from check_metrics(c)
    yield from check_bars(page, c)
    yield from check_fault_charts(c, "compare")


def check_tradeoffs():
    """The runs are too large to repeat, so the truth is the JSON of each run."""
    output = on_wide_terminal("tradeoffs", "--targets", "raft,epaxos", "--out", "tradeoffs", "-j1")
    study = read_json("tradeoffs/tradeoffs.json")
    table = next(next(Page("tradeoffs/tradeoffs.html").root.all("#glance")).all("table"))
    evidence = [e for question in study["questions"] for e in question["evidence"]]
    for e, (_, label, _, shown) in zip(evidence, tables.rows_of(table), strict=True):
        c = Comparison(study["comparisons"][e["comparison"]], repeats=False)
        yield from tables.check_evidence(c, e["metric"], dict(zip(tables.heads_of(table), shown, strict=True)))
        if not label.startswith(e["label"]):
            yield f"the row {label} stands for {e}"
    yield from tables.check_terminal(table, output)


def passes(what, scenario, check, *arguments):
    """Runs a check in a new directory, in which case.lua has the scenario."""
    with tempfile.TemporaryDirectory(dir=os.getcwd()) as directory, contextlib.chdir(directory):
        with_clients.cache_clear()
        pathlib.Path("case.lua").write_text(scenario)
        try:
            wrong = list(dict.fromkeys(check(*arguments)))[:FINDINGS_SHOWN_MAX]
        except Exception:  # output that the test cannot read fails only this case
            wrong = traceback.format_exc().splitlines()
    print("not ok" if wrong else "ok", what, "shows only what is true")
    if wrong:
        for line in [*wrong, "arguments: " + " ".join(map(str, arguments)), *scenario.splitlines()]:
            print("   ", line)
    return not wrong


def check_case(seed):
    case = cases.Case(seed)
    common, scenario = ["case.lua", "-j1", "--seeds", case.seeds, "--targets"], case.scenario(case.limits)
    yield passes(f"comparison {seed}", scenario, check_comparison, *common, ",".join(case.targets))
    yield passes(f"latency report {seed}", scenario, latency_report.check, case.targets[0], seed, bool(case.limits))
    if case.sweep:
        # A single target is ranked against itself. Its points have no command of their own to try more clients with.
        is_alone = seed % 3 == 1 and not case.sweeps_load and "clients" not in case.sweep and "120" in case.load
        targets = case.targets[-1 if is_alone else -2:]
        yield passes(f"sweep {seed}", case.calm_scenario() if case.sweeps_load else scenario, sweep.check,
                     *common, ",".join(targets), "--sweep", *case.sweep.split())


def main(first, last=None):
    if first == "tradeoffs":
        results = [passes("tradeoffs", "", check_tradeoffs)]
    else:
        results = [result for seed in range(int(first), int(last) + 1) for result in check_case(seed)]
    print("   ", ", ".join(f"{what}: {count}" for what, count in sorted(counts.items())))
    return all(results)


if __name__ == "__main__":
    sys.exit(not main(*sys.argv[2:]))
