#!/usr/bin/env python3
"""Measures how many mechanical mutants of the protocols and the store a plain hunt catches, for docs/results.md.

    mutation.py SEED [COUNT]    draws that many mutants from the seed; default 150

A mutant negates a condition, drops a statement, moves the boundary of a comparison, or changes a quorum by one. Each
is compiled in a temporary directory, and hunted for up to 500 seeds. A mutant that does not compile is replaced by the
next one. Prints a line for each: the outcome, the place, the change, and what the hunt found. The outcomes are:

    caught      the hunt ended with a status other than 0
    survived    it ended with status 0
    hung        it did not end in time, which does not count as caught
"""
import collections
import json
import os
import random
import re
import resource
import signal
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Iterator, NamedTuple

ROOT = Path(__file__).resolve().parents[2]
SEEDS = 500
HUNT_SECONDS_MAX = 75  # five times as long as the slowest correct protocol needs
MEMORY_BYTES_MAX = 2 << 30

# The sources in targets/, and the protocols that share the seeds of their mutants.
ALL = ["raft", "multipaxos", "epaxos"]
SOURCES = {
    r"protocols/(raft/\w+|replicated_log)": ["raft"],
    r"protocols/(multipaxos/\w+|slots)": ["multipaxos"],
    r"protocols/(epaxos/\w+|repeats)": ["epaxos"],
    r"protocols/(leadership|log|backlog)": ["raft", "multipaxos"],
    r"protocols/(chunks|common|effects|quorum)|kv/\w+": ALL,
}

# What is left out: invariants and what they read, printing, and planted bugs.
OTHER_FILES = r"invariants|mutants|planted_bugs"
OTHER_FUNCTIONS = (r"\w*(describe\w*|lay_out|probe)|(log_|slots_)?check|(log|slots)_visit\w*|visit(?=\(const void)|"
                   r"refuse_pending_writes|one_too_few|keep_old_key|kv_refusal")
OTHER_STATEMENTS = r"\b(assert|_Static_assert|sometimes\w*)\("
OTHER_CONDITIONS = r"(^\(|&&\s+)(PLANTED_BUG|kv->planted)"

COMMENTS_STRINGS_MACROS = r"""/\*.*?\*/|"(\\.|[^"\\])*"|'(\\.|[^'\\])'|^#(\\\n|[^\n])*"""
DECLARATION = r"(\w+[\s*]+)+\w+\s*[=;,\[]"
BOUNDARIES = {"<": "<=", "<=": "<", ">": ">=", ">=": ">"}


class Mutant(NamedTuple):
    path: str
    protocols: list[str]
    start: int
    end: int
    replacement: str


def after_bracket(code: str, opening: int) -> int:
    """Returns the position after the bracket that closes the one at `opening`."""
    depth = 0
    for at in range(opening, len(code)):
        depth += (code[at] in "([{") - (code[at] in ")]}")
        if depth == 0:
            return at + 1
    raise ValueError("a bracket is not closed")


def after_statement(code: str, at: int) -> int:
    """Returns the position after the simple statement or the block that begins at `at`."""
    if code[at:].lstrip().startswith("{"):
        return after_bracket(code, code.index("{", at))
    while code[at] != ";":
        at = after_bracket(code, at) if code[at] in "([{" else at + 1
    return at + 1


def mutable_code(text: str) -> str:
    """Returns the bodies of the functions, with spaces in place of all that is left out."""
    code = re.sub(COMMENTS_STRINGS_MACROS, lambda m: " " * len(m[0]), text, flags=re.S | re.M)
    kept = [" "] * len(code)
    for head in re.finditer(r"^\w[^;{}()=]*?(\w+\([^;{}]*\)) \{$", code, re.M):
        if not re.match(rf"({OTHER_FUNCTIONS})\(", head[1]):
            start, end = head.end() - 1, after_bracket(code, head.end() - 1)
            kept[start:end] = code[start:end]

    left_out = [(m.start(), after_statement(code, m.start())) for m in re.finditer(OTHER_STATEMENTS, code)]
    for m in re.finditer(r"\b(if|while) \(", code):
        end = after_bracket(code, m.end() - 1)
        condition = code[m.end() - 1:end]
        if re.search(OTHER_CONDITIONS, condition) and "||" not in condition:
            left_out.append((m.start(), after_statement(code, end)))
    for start, end in left_out:
        kept[start:end] = " " * (end - start)
    return "".join(kept)


def simple_statements(code: str) -> Iterator[tuple[int, int]]:
    """Yields the start and the end of each statement that contains no other, except for declarations."""
    between = re.compile(r"([\s{};]|(else|do)\b|(case \w+|\w+):)*")
    control = re.compile(r"(if|for|while|switch|EACH_\w+) ?\(")
    at = 0
    while (skipped := between.match(code, at)) and (at := skipped.end()) < len(code):
        if head := control.match(code, at):
            at = after_bracket(code, head.end() - 1)
            continue
        start, at = at, after_statement(code, at)
        if code.startswith(("return", "goto"), start) or not re.match(DECLARATION, code[start:at]):
            yield start, at


def changes(text: str) -> Iterator[tuple[int, int, str]]:
    """Yields the start, the end and the replacement of each mutation of a source file."""
    code = mutable_code(text)
    for m in re.finditer(r"\b(if|while) \(", code):
        start, end = m.end() - 1, after_bracket(code, m.end() - 1)
        yield start, end, f"(!{text[start:end]})"
    for start, end in simple_statements(code):
        yield start, end, ";"
    for m in re.finditer(r"(?<=\s)[<>]=?(?=\s)", code):
        yield m.start(), m.end(), BOUNDARIES[m[0]]
    for m in re.finditer(r"\b(majority_of|epaxos_majority|epaxos_fast_quorum)\(", code):
        start, end = m.start(), after_bracket(code, m.end() - 1)
        yield from ((start, end, f"({text[start:end]} {sign} 1)") for sign in "+-")


def all_mutants() -> Iterator[Mutant]:
    for file in sorted(ROOT.glob("targets/**/*.[ch]")):
        path = str(file.relative_to(ROOT))
        for pattern, protocols in SOURCES.items():
            if re.fullmatch(rf"targets/({pattern})\.[ch]", path) and not re.search(OTHER_FILES, path):
                yield from (Mutant(path, protocols, *change) for change in changes(file.read_text()))


def describe(mutant: Mutant) -> str:
    text = (ROOT / mutant.path).read_text()
    line, column = text.count("\n", 0, mutant.start) + 1, mutant.start - text.rfind("\n", 0, mutant.start)
    old = " ".join(text[mutant.start:mutant.end].split())
    new = " ".join(mutant.replacement.split())
    change = f"drop {old}" if new == ";" else f"negate {old}" if new.startswith("(!") else f"{old} to {new}"
    return f"{mutant.path}:{line}:{column}\t{change}"


class Builder:
    """Builds harrow once, without optimizing across files, so that a mutant needs only its own files compiled."""

    def __init__(self) -> None:
        make = ["make", "-s", "BUILD=build/mutation", "hot_sources=", "hot_object=", "LDFLAGS=-fuse-ld=lld"]
        subprocess.run([*make, "program"], cwd=ROOT, stdout=sys.stderr, check=True)
        show = "--eval=show: ; @printf '%s\\n' '$(compile)' '$(link)' '$(objects)' '$(libs)'"
        lines = subprocess.check_output([*make, show, "show"], cwd=ROOT, text=True).splitlines()
        self.compile, self.link, self.objects, self.libraries = (line.split() for line in lines)
        self.inputs = {name: (ROOT / name).with_suffix(".d").read_text().split()[1:]
                       for name in self.objects if "/targets/" in name}

    def build(self, mutant: Mutant, directory: Path) -> bool:
        text = (ROOT / mutant.path).read_text()
        (directory / mutant.path).parent.mkdir(parents=True)
        (directory / mutant.path).write_text(text[:mutant.start] + mutant.replacement + text[mutant.end:])

        objects = list(self.objects)
        for name, inputs in self.inputs.items():
            if mutant.path not in inputs:
                continue
            source = next(path for path in inputs if path.endswith(".c"))
            objects[objects.index(name)] = output = str(directory / name.replace("/", "-"))
            flags = ["-O1", "-g0", "-Werror=return-type", "-iquote", str(directory), "-c", "-o", output]
            source = str(directory / source) if source == mutant.path else source
            if subprocess.run([*self.compile, *flags, source], cwd=ROOT, capture_output=True).returncode:
                return False
        link = [*self.link, "-Wl,--strip-debug", "-o", str(directory / "harrow"), *objects, *self.libraries]
        subprocess.run(link, cwd=ROOT, check=True)
        return True


def hunt(program: Path, protocols: list[str], directory: Path) -> tuple[str, str]:
    """Returns the outcome, and what the hunt found."""
    for i, protocol in enumerate(protocols):
        seeds = f"{SEEDS * i // len(protocols) + 1}..{SEEDS * (i + 1) // len(protocols)}"
        options = ["--target", protocol, "--seeds", seeds, "--jobs", "1", "--no-shrink", "--no-report", "--json"]
        process = subprocess.Popen([program, "hunt", *options], cwd=directory, start_new_session=True,
                                   stdout=subprocess.PIPE, stderr=subprocess.DEVNULL,
                                   preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_AS, (MEMORY_BYTES_MAX,) * 2))
        try:
            output = process.communicate(timeout=HUNT_SECONDS_MAX)[0]
        except subprocess.TimeoutExpired:
            return "hung", protocol
        finally:
            if process.returncode is None:
                os.killpg(process.pid, signal.SIGKILL)
                process.wait()
        if process.returncode != 0:
            failures = json.loads(output or "{}").get("failures")
            found = "seed {seed}: {cause_id}".format(**failures[0]) if failures else f"status {process.returncode}"
            return "caught", f"{protocol}, {found}"
    return "survived", ""


def main(seed: int, count: int = 150) -> None:
    builder = Builder()
    mutants = list(all_mutants())
    random.Random(seed).shuffle(mutants)
    with tempfile.TemporaryDirectory() as directory:
        for protocols in {tuple(protocols) for protocols in SOURCES.values()}:
            outcome, found = hunt(ROOT / "build/mutation/harrow", list(protocols), Path(directory))
            if outcome != "survived":
                sys.exit(f"the hunt fails without a mutant: {found}")

    outcomes: collections.Counter[str] = collections.Counter()
    for mutant in mutants:
        with tempfile.TemporaryDirectory() as directory:
            if not builder.build(mutant, Path(directory)):
                continue
            outcome, found = hunt(Path(directory) / "harrow", mutant.protocols, Path(directory))
        print(outcome, describe(mutant), found, sep="\t", flush=True)
        outcomes[outcome] += 1
        if sum(outcomes.values()) == count:
            break
    print(f"of {len(mutants)} possible mutants:", ", ".join(f"{n} {outcome}" for outcome, n in outcomes.items()))


if __name__ == "__main__":
    if len(sys.argv) not in (2, 3) or not all(argument.isdigit() for argument in sys.argv[1:]):
        sys.exit(__doc__)
    main(*map(int, sys.argv[1:]))
