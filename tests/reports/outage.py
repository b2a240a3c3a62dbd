"""Computes the description of each outage from the run database and the trace, and prints what harrow's output lacks.

    outage.py RESULT.json TERMINAL.txt SHOWN.txt
"""
import html
import json
import math
import re
import sqlite3
import sys
from collections import Counter
from pathlib import Path
from typing import Any, Iterator

OUTCOMES = {"answered": "answered", "refused": "refused or failed", "timeout": "timed out",
            "unknown": "with unknown outcome", "open": "still open at the end"}

result = json.loads(Path(sys.argv[1]).read_text())
terminal, shown = (Path(name).read_text() for name in sys.argv[2:])
folder = Path(result["report"]).parent
source = (folder / "report.html").read_text()
page = html.unescape(re.sub("<[^>]*>", "", source))
db = sqlite3.connect(folder.parent / "harrow.db")


def same(what: str, said: Any, computed: Any) -> None:
    if said != computed:
        print(f"{what}: harrow says {said}, but it is {computed}")


def seconds(value: float) -> str:
    return f"{value:.{1 if value >= 9.995 else 2 if value >= 0.9995 else 3}f} s"


def share(ns: int, wait: range) -> str:
    return "throughout" if ns == len(wait) else "for " + seconds(ns / 1e9)


def roles(node: int, wait: range) -> Iterator[str]:
    changes = [(0, "running", 0)] + db.execute("""
        SELECT time_ns, CASE kind WHEN 'role' THEN role WHEN 'node-up' THEN 'running' ELSE 'down' END, term
        FROM samples WHERE node = ? AND kind IN ('role', 'node-up', 'node-down') ORDER BY sample""", [node]).fetchall()
    # A node that reports a role while it boots keeps that role.
    with_role = {time for time, role, _ in changes if role in ("leader", "follower", "candidate")}
    changes = [change for change in changes if change[1] != "running" or change[0] not in with_role]
    parts: dict[str, list[tuple[int, int]]] = {}
    for (start, role, term), stop in zip(changes, [c[0] for c in changes[1:]] + [wait.stop]):
        if ns := len(range(max(start, wait.start), min(stop, wait.stop))):
            parts.setdefault(role, []).append((ns, term))
    for role, spans in parts.items():
        terms = sorted({term for _, term in spans} - {0})
        if terms:
            role += f" in {len(terms)} terms from {terms[0]} to {terms[-1]}" if terms[1:] else f" in term {terms[0]}"
        yield f"{role} {share(sum(ns for ns, _ in spans), wait)}"


def index(node: int, wait: range) -> str:
    samples = db.execute("SELECT time_ns, text FROM samples WHERE kind = 'applied' ORDER BY sample")
    asked = [(time, json.loads(text)[node]) for time, text in samples if time in wait]
    seen = [sample for sample in asked if sample[1] is not None]
    if not seen:
        return ""
    (start, first), (stop, last) = seen[0], seen[-1]
    said = str(first) if len(seen) == 1 else f"still {first}" if first == last else f"{first} to {last}"
    when = f"at {start / 1e9:.3f} s" if len(seen) == 1 else f"from {start / 1e9:.3f} s to {stop / 1e9:.3f} s"
    return said if asked[0] in seen and asked[-1] in seen else f"{said} (seen only {when})"


def cuts(node: int, wait: range) -> dict[str, str]:
    faults = db.execute("SELECT start_ns, end_ns, links FROM faults NATURAL JOIN fault_scopes WHERE parameters = 'cut'")
    spans = [(range(start, stop), int(re.findall(r"\d+", links + " 0" * 30)[node])) for start, stop, links in faults]
    times = sorted({wait.start, wait.stop} | {t for span, _ in spans for t in (span.start, span.stop) if t in wait})
    totals = [sum(b - a for a, b in zip(times, times[1:]) if any(a in span and to >> peer & 1 for span, to in spans))
              for peer in range(result["nodes"])]
    return {f"n{peer + 1}": share(ns, wait) for peer, ns in enumerate(totals) if ns}


def requests(node: int, wait: range) -> set[tuple[str, str]]:
    return {(OUTCOMES[outcome], f"{count:,} {f}") for outcome, f, count in db.execute("""
        SELECT iif(end_ns < :stop, outcome, 'open'), f, count(*) FROM tries JOIN ops USING (op)
        WHERE tries.node = :node AND outcome != 'session' AND end_ns > :start AND start_ns < :stop GROUP BY 1, 2""",
        {"node": node, "start": wait.start, "stop": wait.stop})}


def compare_node(node: int, line: str, wait: range) -> None:
    role = line.split(" | ")[0].removeprefix(f"n{node + 1}: ")
    cells = dict(re.findall(r"\| (applied index|cut off from|requests) ([^|]*[^| ])", line))
    same("roles", role, "; ".join(roles(node, wait)))
    same("index", cells.get("applied index", ""), index(node, wait))
    groups = re.findall("(.*?) (throughout|for [^;]*)", cells.get("cut off from", ""))
    same("cuts", {name: time for names, time in groups for name in re.findall(r"n\d", names)}, cuts(node, wait))
    groups = re.findall(r"(\w[^:;]*): ([^;]*)", re.sub(r" \(such as “.*?”\)", "", cells.get("requests", "")))
    same("requests", {(how, n) for how, counts in groups for n in counts.split(", ")}, requests(node, wait))
    errors = {error for error, in db.execute("SELECT error FROM ops WHERE node = ?", [node])}
    same("other errors", set(re.findall("“(.*?)”", line)) - errors, set())
    same("the page has the row", f"n{node + 1}{role}{''.join(cells.values())}" in page, True)


def compare_faults(line: str, wait: range) -> None:
    faults = db.execute("SELECT start_ns, end_ns FROM faults WHERE start_ns < ?", [wait.stop - 10**6]).fetchall()
    active = [f for f in faults if f[1] >= wait.start + 10**6]
    same("faults were active", line.startswith("Faults in that time"), bool(active))
    same("faults", re.findall(r"\((\S+) s to (\S+) s\)", line),
         [(f"{a / 1e9:.3f}", f"{b / 1e9:.3f}") for a, b in active or sorted(faults, key=lambda f: f[1])[-1:]])


def compare_traffic(traffic: Any) -> None:
    said: Counter[tuple[int, int, str]] = Counter()
    for row in traffic["messages"]:
        for to in row["to"]:
            said[row["from"], to["node"], re.sub(r" \S*\d\S*", "", row["last"])] += to["sent"]
            said[row["from"], to["node"], "lost"] += to["lost"]
    trace = (folder / "trace.txt").read_text()
    sent: Counter[tuple[int, int, str]] = Counter()
    for time, node, verb, to, text in re.findall(r"(\S+)  n(\d) (sends|LOST) (?:n(\d)|client \S+): ([^[\n]*)", trace):
        if traffic["time"] <= float(time) <= traffic["end"]:
            sent[int(node), int(to or 0), re.sub(r" \S*\d\S*", "", text.strip())] += 1
            sent[int(node), int(to or 0), "lost"] += verb == "LOST"
    for time, to, node, delay in re.findall(r"(\S+)  n(\d) (?!gets).* from n(\d): .*after (\S+) s", trace):
        sent[int(node), int(to), "lost"] += traffic["time"] + float(delay) <= float(time) <= traffic["end"]
    same("messages", said - sent, sent - said)


def last_success(check: Any) -> int:
    """For other checks than these, diagnosis.py tests the judge's time against a planted one."""
    missing = re.match(r"no (\w+) .*succeeds through|.* served no (\w+)", check["detail"])
    if not missing:
        return int(check["diagnosis"]["from_ns"])
    kinds = [missing[1]] if missing[1] else {"read": ["read"], "write": ["write", "cas"]}.get(missing[2])
    served = db.execute("""SELECT f, complete_ns FROM ops WHERE (status = 'ok' OR error = 'mismatch' AND :any)
        AND complete_ns <= :start AND op NOT IN (SELECT op FROM extra_reads)""",
                        {"any": not missing[1], "start": check["from_ns"]})
    return max((ns for f, ns in served if not kinds or f in kinds), default=0)


def same_times(what: str, text: str, times: list[float]) -> None:
    same(what, re.findall(r"(?:at|by|from|to|until|since|after) ([\d.]+) s", text), [f"{ns / 1e9:.3f}" for ns in times])


def compare_outage(check: Any, all_lines: list[str], decides: bool) -> None:
    wait, m, whole = range(check["quiet_ns"] or check["from_ns"], check["to_ns"]), check["measured"], check["diagnosis"]
    lines = list(all_lines)
    onset = lines.pop(1) if whole["trouble"] else ""
    moments, _, others = lines[1].partition(" Other waits add ")
    if check["quiet_ns"]:
        times = [check["disturbed_ns"], wait.start, check["from_ns"], wait.stop]
        same("headline", [float(n) for n in re.findall(r"(\d+) %", lines[0])],
             [math.ceil(100 * m["greatest"]), 100 * m["limit"]])
        same_times("times", moments, times)
    else:
        times = [wait.start, whole["overdue_ns"] or wait.start + m["limit"] * 1e9, wait.stop]
        same_times("times", moments, sorted(times))
        rest = m["least"] - len(wait) / 1e9
        same("other waits", others, seconds(rest) + "." if rest > 0.001 else "")
        if onset:
            wait = range(last_success(check), whole["to_ns"])
            times[0] = wait.start
            same_times("last success", onset.partition("The trouble")[0], [wait.start] * bool(wait.start))
        if " served no " in check["detail"]:
            same_times("headline", lines[0], [wait.start, wait.stop])
            same("length and limit", seconds(m["least"]) in moments and f"is {m['limit']:g} s" in lines[0], True)
        else:
            same("headline", re.findall(r"[\d.]+ s", lines[0]), [seconds(m["least"]), f"{m['limit']:g} s"])
    compare_faults(lines[2], wait)
    for node in range(result["nodes"]):
        compare_node(node, lines[3 + node], wait)
    same("missing in show", [line for line in all_lines if line not in shown], [])
    same("missing in the page", [line for line in lines[:3] + [onset] if line[:-1] not in page], [])
    if not decides:
        return

    marks = json.loads(re.findall(r'"marks":(\[.*?\])', source)[0])
    same("marks", sorted(round(mark["start"], 3) for mark in marks), [round(ns / 1e9, 3) for ns in times[:-1]])
    if (folder / "trace.txt").exists():
        explanation = json.loads((folder / "explanation.json").read_text())
        same("visible", round(explanation["visible"], 3), round(times[-2] / 1e9, 3))
        same("steps of nodes", [step for step in explanation["steps"] if "node" in step], [])
        compare_traffic(explanation["traffic"])


failed = list(db.execute("SELECT fields_json, detail FROM checks NATURAL JOIN check_fields WHERE verdict = 'invalid'"))
blocks = re.findall(r"^\S.*\n    (?:The wait|.*The trouble began) .*(?:\n    .*)+", terminal, re.M)
same("outages", len(blocks), len(failed))
for number, ((fields, detail), block) in enumerate(zip(failed, blocks)):
    stored = {"quiet_ns": 0, "from_ns": 0, "detail": detail} | json.loads(fields)
    compare_outage(stored, re.split("\n +", block), number == 0)
