"""Checks the table, the sentences and the charts of a latency report against its run."""
import copy
import csv
import json
import pathlib
import re
from types import SimpleNamespace

import cells
import diagnosis_sentences
import tables
from comparison import key_of, shows_parts
from history import MS, NEVER, S, Run, harrow, latency_ms, marks, nearest_possible_ms, on_wide_terminal, select
from reading import VALUE, Page, check_sentences, curves, is_close, is_one_mark, marks_in, milliseconds, shows

RANKS = [50, 90, 99, 99.9, 100]
RESULTS = {"valid": "pass", "invalid": "FAIL", "unknown": "unknown"}
OUTCOMES = {"answered": "answered", "session": "opened a session", "refused": "refused or failed",
            "timeout": "timed out", "unknown": "gave no result"}
FACTS = {"availability": "availability", "longest outage": "longest_outage", "failover, median": "failover_median",
         "first answer after": "first_answer", "served in time": "served_in_time"}


class Report:
    def __init__(self, run):
        self.run, self.folder = run, pathlib.Path(f"store/{run.row.run}/latency")

    def curves(self, chart):
        return curves(self.folder / f"run1_{chart}.dat")

    def from_csv(self, kind, p):
        rows = csv.DictReader((self.folder / "latency.csv").read_text().splitlines())
        return next(float(row[f"p{p}_ms"]) for row in rows if (row["phase"], row["operation"]) == ("run", kind))


def due_in(requests, begin, end):
    return [r for r in requests if begin <= r.due < end]


def shows_percentile(text, requests, p):
    if not requests:
        return shows(text, None)
    must, may = marks(requests, p)
    return shows(text, nearest_possible_ms(requests, p, milliseconds(text))) and is_one_mark(text, must, may)


def shows_cell(text, requests, p):
    return shows(text, nearest_possible_ms(requests, p, tables.number(text)) if requests else None)


def latency_limits(run):
    """Returns {(percentile, kind): ms} from the text of the scenario."""
    return {(p, "write" if "write" in fields else None): 1000 * float(seconds)
            for fields in re.findall("latency {(.*?)}", run.row.scenario_text)
            for p, seconds in re.findall(r"p(\d+) = ([\d.]+)", fields)}


def latency_limit(report, result, p, kind, value, limit):
    """The result must follow from the two numbers, or the sentence must say why it does not."""
    run, allowed = report.run, latency_limits(report.run)[p, kind]
    if (kind, None) in run.groups:
        truth = nearest_possible_ms(select(run.counted, kind), int(p), milliseconds(value))
    else:  # harrow gave kinds to the unsent requests
        truth = report.from_csv(kind, p)
    is_open = "~" in marks_in(value) if truth > allowed else not all(r.answered for r in run.counted)
    return (shows(limit, allowed) and shows(value, truth)
            and (is_open if result == "unknown" else (result == "pass") == (truth <= allowed)))


def other_limit(report, result, name, value, word, limit):
    """The range is the judge's, which tests/trust/judge/ tests."""
    m, verdict = report.run.measured[name], next(c.verdict for c in report.run.checks if c.name == name)
    scale = cells.LIMIT_SCALES.get(m["unit"], 1)
    return (shows(value, scale * m["least"], scale * (m["greatest"] or m["least"])) and shows(limit, scale * m["limit"])
            and ("at least" in value) == (m["greatest"] is None) and result == RESULTS[verdict]
            and (word == "minimum") == (name in ("success", "throughput")))


def totals(report, requests, lost, p999, longest):
    counted = report.run.counted
    return (shows(requests, len(counted)) and shows(lost or "0", sum(not r.answered for r in counted))
            and shows_percentile(p999, counted, 99.9) and shows_percentile(longest, counted, 100))


def clients_would_do(report, clients):
    row = report.run.row
    harrow("run", row.scenario_path, "--target", row.target, "--seed", row.seed, "--no-report", "--out", "more",
           "--set", "clients=" + clients)
    said, = json.loads(harrow("report", "--latency", "last", "--out", "more", "--json"))["latency"]
    return not any("~" in cell["marks"] for cell in said["table"])


def overloaded_clients(report, late, total):
    sent = [r for r in report.run.requests if r.row]
    return shows(late, sum(r.sent - r.due > 100 * MS for r in sent)) and shows(total, len(sent))


RESULT, N = "(pass|FAIL|unknown) ", r"([\d,.]*\d)"
TOTALS = (rf"(?:All|Of) {N} requests(?: were answered|, {N} got no answer)\. The p99.9 is ({VALUE}), and the maximum "
          f"({VALUE})")
LIMITS = {
    rf"{RESULT}latency: p(\d+)(?: of (\w+))? is ({VALUE}); the limit is ({VALUE})": latency_limit,
    rf"{RESULT}(?!latency)(\w+): [a-z' ]+ is ({VALUE}); the (limit|minimum) is ({VALUE})": other_limit,
    rf"{RESULT}(\w+): [a-z' ]+ was not measured": lambda r, result, name:
        result != "FAIL" and r.run.fields[name].get("not_exercised"),
}
SENTENCES = {
    **LIMITS,
    TOTALS: totals,
    f"Deadline: ({VALUE})": lambda r, value: shows(value, r.run.threshold / MS),
    rf"The metrics leave out the start: {N} operations? sent in the first ({VALUE})": lambda r, count, time:
        shows(count, sum(q.sent <= r.run.start > q.due for q in r.run.requests)) and shows(time, r.run.start / MS),
    f"{N} operations? failed or timed out": lambda r, count:
        shows(count, sum(q.sent < NEVER and not q.answered for q in r.run.counted)),
    f"{N} operations? (?:was|were) never sent": lambda r, count:
        shows(count, sum(q.sent == NEVER for q in r.run.counted)),
    r"There were too few clients. Try --set clients=(\d+)": clients_would_do,
    f"the clients were overloaded, and sent {N} of {N} operations more than 0.1 s late": overloaded_clients,
}
FACTS_ON_PAGE = {
    f"({'|'.join(FACTS)}) ({VALUE})": lambda r, name, value: shows(value, r.run.metrics[key_of(FACTS[name])]),
    rf"availability in (\w+) {N} % \({N} % served in time\)": lambda r, region, value, served:
        shows(value, r.run.availability(region)) and shows(served, r.run.served_in_time(region)),
}


def check_diagnosis(run, text):
    """A diagnosis treats a surge like a fault."""
    run, text = copy.copy(run), text.replace("the surge (", 'the fault "surge" (')
    run.faults = run.faults + [SimpleNamespace(start_ns=start, end_ns=end, affected=1) for start, end in run.surges]
    if not any(re.match(pattern, text) for pattern in diagnosis_sentences.SENTENCES):
        yield f"no pattern: {text}"
    yield from check_sentences(text, Report(run), diagnosis_sentences.SENTENCES)


def check_limits(report, output):
    run, lines = report.run, re.findall(rf"(?m)^{RESULT} *(.*)(?:\n  (.*))?", output)
    for result, line, why in lines:
        if not any(re.match(pattern, f"{result} {line}") for pattern in LIMITS):
            yield f"no pattern: {line}"
        if result == "FAIL" and why:
            yield from check_diagnosis(run, why)
    if len(lines) < len(list(cells.limits_of(run))):
        yield f"a limit is missing among {lines}"

    served = sum(r.answered for r in run.counted) / len(run.counted)
    if (m := run.measured.get("success")) and all(r.row for r in run.counted) and not is_close(m["least"], served):
        yield f"the fraction served is {served}, not {m}"
    script = (report.folder / "run1_0.gp").read_text()
    drawn = set(map(float, re.findall(r"set arrow from graph 0, first (\S+)", script)))
    if drawn != {ms for (_, kind), ms in latency_limits(run).items() if not kind}:
        yield f"the chart has limits at {drawn}"


def check_details(page, run, said):
    rows = next(t for t in (table.rows("sup") for table in page.all("table")) if "max" in t[0])
    for name, *texts, answered, others in rows[1:-1]:
        if group := run.groups.get(re.fullmatch(r"(?:all|(\w+))(?: in (\w+))?", name).groups()):
            count = sum(r.answered for r in group)
            if not (all(shows_cell(text, group, p) for text, p in zip(texts, RANKS))
                    and shows(answered, count) and shows(others, len(group) - count)):
                yield f"the row {name}: {texts}"
    for o, truth in zip(said["outages"], run.outages(), strict=True):
        if not (is_close(o["from"], truth.begin / S) and is_close(o["ms"], (truth.end - truth.begin) / MS)):
            yield f"the outage {o} is {truth}"


def check_slowest(page, run):
    sent = {r.row.op: r for r in run.counted if r.row}
    longest = sorted((r.latency for r in sent.values()), reverse=True)[:10]
    for row, truth in zip(next(page.all(".slowest")).rows()[1:], longest, strict=True):
        latency, due, operation, tries, outcome = row
        number, kind, key, *_ = operation.split()
        r = sent[int(number[1:])]
        holds = (r.latency == truth and shows(latency, truth / MS) and ("+" in latency) != r.answered
                 and shows(due, r.due / MS) and (kind, key) == (r.kind, r.row.key)
                 and operation.endswith(r.region or ""))

        summary, _, listed = tries.rpartition(" more ")
        steps = re.findall(rf"n(\d+) ([a-z ]+) after ({VALUE})", listed)
        holds &= len(steps) == min(100, len(r.tries)) and all(
            (int(node), words) == (t.node + 1, OUTCOMES[t.outcome]) and shows(time, (t.end_ns - t.start_ns) / MS)
            for (node, words, time), t in zip(steps, r.tries))
        holds &= not summary or (summary.startswith(f"{len(r.tries)} tries at ")
                                 and set(re.findall(r"n\d+", summary)) == {f"n{t.node + 1}" for t in r.tries})

        if r.answered:
            ns = {name[:-3]: value for name, value in run.parts[r.row.op]._asdict().items() if name.endswith("_ns")}
            holds &= (sum(ns.values()) == truth and ns["client"] == r.sent - r.due
                      and ns["retry"] >= r.tries[-1].start_ns - r.sent
                      and shows_parts(outcome, {name: value / MS for name, value in ns.items()}))
        else:
            holds &= outcome == "never ended" if r.ended == NEVER else shows(outcome, (r.ended - r.due) / MS)
        if not holds:
            yield f"among the slowest operations: {row}"


def check_charts(report):
    run, heat = report.run, next(iter(report.curves("heat").values()))
    wrong = [(begin, low) for begin, end, low, high, count, _ in heat
             if count != sum(low <= r.latency / MS < high for r in due_in(run.requests, begin * S, end * S))]
    if wrong or sum(cell[4] for cell in heat) != len(run.requests):
        yield f"the heat map at {wrong[:3]}"

    width = heat[0][1] - heat[0][0]
    events = {"answered": [r.ended for r in run.answers], "due": [r.due for r in run.requests],
              "failed, timed out or dropped": [r.ended for r in run.requests if not r.answered]}
    for name, points in report.curves("throughput").items():
        if wrong := [(x, y) for x, y, *_ in points if x * S < run.end
                     and not is_close(y * width, sum(abs(time / S - x) < width / 2 for time in events[name]))]:
            yield f'the curve "{name}" at {wrong[:3]}'
    for name, points in report.curves("percentiles").items():
        group = [r for r in run.counted if name == "all operations" or run.is_calm(r) == ("no fault" in name)]
        wrong = [(x, y) for x, y, *_ in points[:-1] if not is_close(y, nearest_possible_ms(group, 100 - 100 / x, y))]
        if wrong or not is_close(points[-1][1], latency_ms(group, 100)):
            yield f'the curve "{name}": {wrong[:3]}'


def check(target, seed, has_limits):
    """Runs case.lua, and yields what is wrong with its report. The details do not depend on the blocks."""
    harrow("run", "case.lua", "--target", target, "--seed", seed, "--no-report")
    said, = json.loads(harrow("report", "--latency", "last", "--json"))["latency"]
    output, run = on_wide_terminal("report", "--latency", "last"), Run("store")
    report = Report(run)
    page = Page(report.folder / "latency.html").root

    yield from cells.check(said["table"] + said["by_node"], [run], is_report=True)
    yield from tables.check_report(page, output, said)
    yield from check_sentences(output, report, SENTENCES)
    if not re.search(TOTALS, output):
        yield "the totals are missing"
    if has_limits:
        yield from check_sentences(" ".join(facts.text() for facts in page.all("dl")), report, FACTS_ON_PAGE)
        yield from check_limits(report, output)
        yield from check_details(page, run, said)
        yield from check_slowest(page, run)
        yield from check_charts(report)
