"""drawn.py HARROW FIRST LAST checks the cases of these seeds. drawn.py HARROW tradeoffs checks that command."""
import contextlib
import os
import pathlib
import sys
import tempfile
import traceback

import cases
import compare_sentences
import latency_sentences
import reading
import sweep_sentences
import tradeoffs_sentences
from comparison import with_clients

FINDINGS_SHOWN_MAX = 8


def passes(what, files, check, *arguments):
    """Runs a check in a new directory with these files."""
    with tempfile.TemporaryDirectory(dir=os.getcwd()) as directory, contextlib.chdir(directory):
        with_clients.cache_clear()
        for name, text in files.items():
            pathlib.Path(name).write_text(text)
        try:
            wrong = list(dict.fromkeys(line.rstrip(". ") for line in check(*arguments)))[:FINDINGS_SHOWN_MAX]
        except Exception:  # output that the test cannot read fails only this case
            wrong = traceback.format_exc().splitlines()
    print("not ok" if wrong else "ok", what, "says only what is true")
    if wrong:
        for line in [*wrong, "arguments: " + " ".join(map(str, arguments)), *"".join(files.values()).splitlines()]:
            print("   ", line)
    return not wrong


def check_case(seed):
    case = cases.Case(seed)
    common = ["case.lua", "-j1", "--seeds", case.seeds, "--targets"]
    yield passes(f"comparison {seed}", {"case.lua": case.scenario()}, compare_sentences.check,
                 *common, ",".join(case.targets))
    if case.limits:
        yield passes(f"latency report {seed}", {"limits.lua": case.scenario(case.limits)}, latency_sentences.check,
                     case.targets, seed)
    if case.sweep:
        yield passes(f"sweep {seed}", {"case.lua": case.calm_scenario() if case.sweeps_load else case.scenario()},
                     sweep_sentences.check, *common, ",".join(case.targets[-2:]), "--sweep", *case.sweep.split())


def main(first, last=None):
    if first == "tradeoffs":
        table = tradeoffs_sentences.SENTENCES
        results = [passes("tradeoffs", {}, tradeoffs_sentences.check)]
    else:
        table = sweep_sentences.SENTENCES | compare_sentences.SENTENCES | latency_sentences.SENTENCES
        results = [result for seed in range(int(first), int(last) + 1) for result in check_case(seed)]

    can_fail = set(reading.falsified) == {"rejected"}
    print("ok" if can_fail else "not ok", f"all {reading.falsified.total()} falsified sentences are rejected")
    print(f"    {reading.uses.total()} sentences matched {len(reading.uses)} of {len(table)} patterns")
    for pattern, predicate in table.items():
        if not reading.uses[pattern] and predicate not in (reading.constant, reading.undrawn):
            print("    not exercised:", pattern)
    return can_fail and all(results)


if __name__ == "__main__":
    sys.exit(not main(*sys.argv[2:]))
