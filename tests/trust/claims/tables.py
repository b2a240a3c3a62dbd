"""Checks that a page and a terminal show the cells of the JSON, and mark the winners that the manual defines.

The page says which cell is which. The terminal must then have the same words in the same order.
"""
import re

from cells import key_of
from reading import NUMBER, check_sentences, counts, shows, split

METRICS = {"throughput": "throughput", "goodput": "surge_goodput", "longest outage": "longest_outage",
           "not answered": "unanswered", "failover": "failover_median", "recovery": "recovery"}
WAITS = ("failover_median", "longest_outage", "recovery", "surge_recovery")
SPEED_CHECKS = ("latency", "throughput", "success", "available", "new_leader")
SEEDS_MIN = 4
FAULT_BLOCKS_ON_SCREEN = 8
CLAIM = r"(.+) ha(?:s|ve) the (lowest|highest) (?:fraction )?(.+?) \((.+)\): (.+), against (.+)\.$"


def is_fair(run, is_sweep):
    """Whether the run is valid, or only missed a limit on speed. A sweep also excuses a limit that is undecided."""
    is_only_slow = all(c.verdict == "valid" or c.name in SPEED_CHECKS
                       or fields.get("not_exercised") and c.name != "faults"
                       for c, fields in zip(run.checks, run.check_fields))
    return run.row.verdict == "valid" or is_only_slow and (is_sweep or run.row.verdict == "invalid")


def number(text):
    found = re.search(NUMBER, text)
    return found and float(found[0].replace(",", ""))


def sign(cell):
    return -1 if cell["metric"] in ("throughput", "surge_goodput", "served_in_time") else 1


def find(table, title, name):
    """Returns the cell of a block and a row, such as "kill, leader" and "write p99, ms", or None."""
    name = re.sub(r",? (ms|%|ops/s)$", "", name)
    if m := re.fullmatch(r"(\w+ )?(?:p(\d+)|(\w+).*) at (?:most|least) ([\d.]+)", name.replace(": ", ":")):
        percentile = m[2] and int(m[2])
        return next((c for c in table if key_of(c)[4] == (m[3] or "latency", percentile, float(m[4]))), None)
    if m := re.fullmatch(r"(\w+) (p\d+)", name):
        metrics, operation = ["latency_" + m[2]], m[1]
    else:
        metric = "served_in_time" if name.startswith("within") else METRICS[name]
        metrics, operation = [metric, "surge_" + metric], None

    # A target without a leader has one block for all roles.
    titles = [title.removeprefix("whole run, clients in ")]
    if not any(re.search("leader|follower", c["block"]) for c in table):
        titles.append(re.sub(r", (?:(leader and )?(\d+) followers?|leader|follower)",
                             lambda m: f", {int(m[2]) + bool(m[1])} nodes" if m[2] else "", title))
    return next((c for title in titles for c in table if c["metric"] in metrics and c["operation"] == operation
                 and title == (f"{c['from']:.1f} s " if "from" in c else "") + c.get("label", c["block"])), None)


def is_doubted(cell, table, closed_loop, overloaded=False):
    if cell["metric"] == "unanswered" and cell["median"] > 0:
        return any("~" in c["marks"] for c in table if c["metric"] == "served_in_time"
                   and (c["block"], c.get("from")) == (cell["block"], cell.get("from")))
    hides_stalls = (cell["metric"] in ("latency_p99", "served_in_time", "longest_outage", "failover_median", "recovery")
                    or (cell["metric"], cell["kind"]) == ("latency_p50", "fault"))
    return bool(cell["marks"] or closed_loop and hides_stalls or overloaded and "latency" in cell["metric"])


class Side:
    """A target of a comparison, or of one point of a sweep."""

    def __init__(self, c, name, value=None, overloaded=False):
        self.c, self.name, self.value = c, name, value
        self.table, self.runs, self.rivals = c.tables[name], c.runs[name], []
        self.overloaded = overloaded and not any(run.faults or run.surges for run in self.runs)
        self.closed_loop, self.deadline = c.all_runs[0]["closed_loop"], c.json["late_after_ms"]

    def may_rank(self, cell, is_first):
        """Follows "Values that are not ranked" in the manual."""
        is_saturated = self.c.is_saturated(self.name)
        if cell["metric"] == "throughput":
            return int(self.c.setting(self.name, "clients")) >= 800 and (is_first or is_saturated)
        is_lower_bound = cell["marks"].strip("*") == "+" and not (self.overloaded and "latency" in cell["metric"])
        return not (is_doubted(cell, self.table, self.closed_loop, self.overloaded)
                    and (is_first or not is_lower_bound)
                    or is_saturated and not cell["metric"].startswith("surge")
                    or cell["metric"] == "latency_p50" and self.closed_loop and is_first
                    and (self.c.median(self.name, "fast_path") or 100) < 97)

    def margin(self, cell, best):
        """Follows `harrow help comparison-thresholds`."""
        if cell["unit"] == "%":
            return 1
        if cell["metric"] not in WAITS:
            return 0.05 * best
        return max(0.05 * best, 50, 2000 / self.c.median(self.name, "throughput"),
                   self.deadline if cell["metric"] == "longest_outage" else 0)


def ranking(rivals, cell_of):
    """Returns the winners and the losers of a row. With up to 8 seeds, every run must beat every run of a loser."""
    cells = {side: cell for side in rivals if (cell := cell_of(side))}
    runs = [run for side in rivals for run in side.runs]
    if (len(cells) < 2 or (row := next(iter(cells.values())))["metric"] in ("limit", "unanswered")
            or not all(is_fair(run, rivals[0].value) for run in runs)):
        return [], []
    is_mixed = row["kind"] in ("surge", "region", "whole") and any(run.faults or run.surges for run in runs)
    if (is_mixed and row["metric"] != "surge_goodput" and ("latency" in row["metric"] or row["unit"] != "ms")
            or len({side.deadline for side in rivals}) > 1 and "latency" not in row["metric"]):
        return [], []

    def ends(side):
        return sorted(sign(row) * cells[side][end] for end in ("min", "max"))

    order = sorted(cells, key=lambda side: (sign(row) * cells[side]["median"], ends(side)[1], side.name))
    first, best = order[0], cells[order[0]]["median"]
    ranked = [side for side in order if side.may_rank(cells[side], side is first)]
    gaps = {side: abs(cells[side]["median"] - best) for side in ranked}
    losers = [side for side in ranked if ends(side)[0] > ends(first)[1] and gaps[side] > side.margin(row, best)
              and min(cells[side]["runs"], cells[first]["runs"]) >= SEEDS_MIN]
    winners = [side for side in ranked if side not in losers
               and gaps[side] <= max(side.margin(row, best), 0 if row["unit"] == "%" else 0.25 * best)]
    return (winners, losers) if losers and first in ranked else ([], [])


def rows_of(table):
    """Yields the title of the block, the label, the remark and the cells of each row of a table on a page."""
    for body in table.all("tbody"):
        title = "".join(head.text("sup", "small") for head in body.all("th"))
        for label, *cells in filter(None, (list(row.all("td")) for row in body.all("tr"))):
            yield title, label.text("sup", "small"), "".join(e.text() for e in label.all("small")), cells


def heads_of(table):
    return [head.text("sup") for head in next(table.all("thead")).all("th")][1:]


def check_terminal(table, output):
    """The terminal may leave out blocks if it says so."""
    words, blocks = " ".join(re.sub(r"\[[\d,]+\]", "", output).split()) + " ", {}
    for title, label, remark, cells in rows_of(table):
        texts = [cell.text() + " <" * (".marked" in cell.names) for cell in cells]
        blocks.setdefault(title, [title]).extend([label, *texts, remark])
    missing = [text for block in blocks.values() if (text := " ".join(filter(None, block))) + " " not in words]
    cut = re.search(r"the page have all (\d+)", output)
    if len(missing) != (int(cut[1]) - FAULT_BLOCKS_ON_SCREEN if cut else 0):
        yield f"the terminal lacks: {missing[:1]}"


def check_cell(shown, cell, doubted, is_best):
    counts.update({"shown cells": 1, "marked winners": is_best})
    text = shown.text()
    if not shows(text, cell and cell["median"]) or shown.title and not shows(shown.title, cell["min"], cell["max"]):
        yield f"{text} ({shown.title}) stands for {cell}"
    if text.startswith("(") != doubted:
        yield f"{text} has the wrong parentheses for {cell}"
    if (".marked" in shown.names) != is_best:
        yield f"{text} {'is' if is_best else 'is not'} a winner: {cell}"


def check_complete(table, shown):
    for cell in table:
        is_due = (re.match("limit|latency|failover|surge", cell["metric"]) and cell["kind"] != "whole"
                  or cell["kind"] == "fault" and cell["metric"] in ("longest_outage", "served_in_time"))
        if is_due and not any(cell is other for other in shown):
            yield f"the page lacks {cell}"


def check_report(page, output, report):
    table, shown = next(next(page.all("#glance")).all("table")), []
    for _, label, _, cells in rows_of(table):
        if label.startswith("to "):  # a part of the fault above
            own = [c for c in report["by_node"]
                   if label == "to " + (c["node"] if c["kind"] == "node" else "other nodes")]
        else:
            own, title = report["table"], label
        for name, text in zip(heads_of(table), cells, strict=True):
            shown.append(cell := find(own, title, name))
            doubted = bool(cell) and is_doubted(cell, own, report["closed_loop"])
            yield from check_cell(text, cell, doubted, False)
    yield from check_complete([c for c in report["table"] + report["by_node"] if c["metric"] != "limit"], shown)
    yield from check_terminal(table, output)


def places(section, sides):
    """Yields the side, the block, the name of the row and the element of each cell. Also the remark of its row, and
    whether the side has that row to itself."""
    by_head = {name: side for side in sides for name in (side.name, side.value, f"{side.value} {side.name}")}
    target = None
    for table in section.all("h3", "table"):
        if "h3" in table.names:  # the following tables have a row for each value of this target
            target = table.text()
            continue
        heads = heads_of(table)
        for title, label, remark, cells in rows_of(table):
            for head, shown in zip(heads, cells, strict=True) if title else []:
                side = by_head[f"{label} {target}" if target else head]
                own = re.search(rf"(?:^|\. ){re.escape(head)}: ([^.]*)|$", remark)[1] or "" if target else remark
                yield side, title, head if target else label, shown, (own, bool(target))


def check_remark(remark, is_own_line, side, cell):
    """For example, "missed in 5 of 5 runs of raft and 1 of 5 runs of epaxos; undecided in ..."."""
    own = re.escape("" if is_own_line else f" of {side.name}" if not side.value
                    else f" with {side.value}" if len(side.c.names) == 1 else f" of {side.name} with {side.value}")
    for key in "missed", "undecided":
        said = re.search(rf"{key} in [^;]*?(\d+) of (\d+) runs?{own}(?=[ ,;]|$)", remark)
        counts["sentences"] += bool(said)
        if (said and (int(said[1]), int(said[2]))) != ((cell[key], cell["runs"]) if cell[key] else None):
            yield f'"{remark}" is not true of {cell}'


def totals(sides, count, total, what):
    runs = [run for side in sides for run in side.runs]
    unfair = sum(not is_fair(run, sides[0].value) for run in runs)
    failed = sum(run.row.verdict != "valid" for run in runs)
    truth = ("not valid", unfair) if unfair else ("meet a limit", failed) if failed else ("valid", 0)
    return (what, int(count or 0), int(total)) == (*truth, len(runs))


TOTALS = r"(?:All|(\d+) of) (\d+) runs (?:are|is|did not) (valid|not valid|meet a limit)"
SENTENCES = {
    TOTALS: totals,
    r"Medians of (\d+) seeds": lambda sides, count: int(count) == sides[0].c.seeds,
    r"Deadline: ([\d.]+ m?s(?: to [\d.]+ m?s)?)": lambda sides, text: shows(text, *(side.deadline for side in sides)),
}


def check(page, output, sides):
    section, shown = next(page.all("#glance")), []
    for side, title, name, element, remark in places(section, sides):
        shown.append(cell := find(side.table, title, name))
        winners, _ = ranking(side.rivals, lambda rival: find(rival.table, title, name))
        doubted = bool(cell) and is_doubted(cell, side.table, side.closed_loop, side.overloaded)
        yield from check_cell(element, cell, doubted, side in winners)
        if cell and cell["metric"] == "limit":
            yield from check_remark(*remark, side, cell)
    for side in sides:
        yield from check_complete(side.table, shown)
    for table in section.all("table"):
        yield from check_terminal(table, output)

    yield from check_sentences(output, sides, SENTENCES)
    if not re.search(TOTALS, output):
        yield "the number of valid runs is missing"


def check_conclusions(page, conclusions, sides):
    """Each row with a winner has one sentence, which names the winners and the losers with their medians."""
    claims = [m for sentence in conclusions if (m := re.match(CLAIM, sentence))]
    for m in claims:
        counts["conclusions"] += 1
        names, superlative, name, title, own, others = m.groups()
        cells = {side: find(side.table, title, name) for side in sides}
        winners, losers = ranking(sides, cells.get)
        standings = [item.split(" for ") for item in split(others)]
        if not (set(split(names)) == {side.name for side in winners}
                and (superlative == "lowest") == (sign(cells[winners[0]]) > 0)
                and shows(own, *(cells[side]["median"] for side in winners))
                and [target for _, target in standings] == [side.name for side in losers]
                and all(shows(text, cells[side]["median"]) for (text, _), side in zip(standings, losers))):
            yield f"false: {m[0]}"
    rows = {cell.parent for cell in next(page.all("#glance")).all(".marked")}
    if len(claims) != len(rows):
        yield f"{len(rows)} rows have a winner, but {len(claims)} conclusions"


def check_evidence(c, metric, shown):
    """Checks a row of the tradeoffs, which has a metric of whole runs. `shown` has the element of two protocols."""
    values = {name: c.values(name, metric) for name in shown}
    order = sorted(shown, key=lambda name: sign({"metric": metric}) * (c.median(name, metric) or 0))
    for name, element in shown.items():
        counts.update({"shown cells": 1, "marked winners": ".marked" in element.names})
        if not shows(element.text(), c.median(name, metric)):
            yield f"{metric} of {name} is {element.text()}, not {c.median(name, metric)}"
    best, worst = order[0], order[-1]
    marked = [name for name in shown if ".marked" in shown[name].names]
    if marked and not (marked == [best] and abs(c.median(worst, metric) / c.median(best, metric) - 1) > 0.05
                       and (max(values[best]) < min(values[worst]) or max(values[worst]) < min(values[best]))):
        yield f"{marked} is no clear winner at {metric}: {values}"
