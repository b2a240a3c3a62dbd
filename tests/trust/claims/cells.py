"""Computes the cells of stored runs with blocks.sql, and compares them with `table` and `by_node` of harrow's JSON.

The key of a cell is (kind of block, title, start of a single fault in ms, metric, kind of operation).
"""
import collections
import contextlib
import pathlib
import re
import sqlite3
import statistics

from history import MS, NEVER
from reading import counts, is_close

SQL = pathlib.Path(__file__).with_name("blocks.sql").read_text()
SINGLE_FAULTS_MAX = 11
LIMIT_SCALES = {"seconds": 1000, "fraction": 100}
VERDICTS = ["valid", "unknown", "invalid"]


def inputs(run, has_single_faults):
    """Returns {table: rows} with what SQL cannot reasonably compute."""
    return {
        "run (warmup, finish, normal, default_deadline, deadline, closed_loop, has_single_faults)":
            [(run.start, run.end, run.service.normal, run.default_threshold, run.threshold, run.closed_loop,
              has_single_faults)],
        "homes (client INTEGER PRIMARY KEY, region)": enumerate(run.homes),
        "estimates (op INTEGER UNIQUE, home, due, dropped, latency)":
            [(r.row and r.row.op, r.region, r.due, None if r.ended == NEVER else r.ended, r.latency)
             for r in run.requests if not r.answered],
        "outages (region, start, stop)":
            [(region, o.begin, o.end) for region in {None, *run.homes} for o in run.outages(region)],
        "failovers (start, length)": [(start, end - start) for start, end, _, moved in run.failovers if moved],
        "surges (start, stop)": run.surges,
    }


def of_run(run, has_single_faults):
    """Returns {key: (lowest, highest possible value)}."""
    with contextlib.closing(sqlite3.connect(":memory:")) as db:
        run.database.backup(db)
        for table, rows in inputs(run, has_single_faults).items():
            db.execute(f"CREATE TEMP TABLE {table}")
            db.executemany(f"INSERT INTO {table.split()[0]} VALUES (?{', ?' * table.count(',')})", rows)
        db.executescript(SQL)
        return {(kind, title, since and round(since / MS), metric, operation): (low, high)
                for kind, title, since, metric, operation, low, high in db.execute("SELECT * FROM cells")}


def limits_of(run):
    """Yields the check, the percentile, the limit, the value and the verdict of each limit.

    These are the judge's, which tests/trust/judge/ tests.
    """
    for check, fields in zip(run.checks, run.check_fields):
        m, scale = fields["measured"], LIMIT_SCALES.get(fields["measured"]["unit"], 1)
        for one in fields.get("limits", []):
            yield check.name, one["percent"], scale * one["limit"], scale * one["seconds"], VERDICTS[one["verdict"]]
        is_listed = f"{check.name} {{" in run.row.scenario_text
        if is_listed and m["unit"] and not ("limits" in fields or fields.get("not_exercised")):
            value = m["least"] if m.get("is_minimum") or m["greatest"] is None else m["greatest"]
            yield check.name, None, scale * m["limit"], scale * value, check.verdict


def limit_key(check_name, percentile, limit):
    return "limits", "limits", None, "limit", (check_name, percentile, round(limit, 6))


def key_of(cell):
    if cell["metric"] == "limit":
        return limit_key(cell["check"], cell.get("percentile"), cell["limit"])
    since = round(1000 * cell["from"]) if "from" in cell else None
    return cell["kind"], cell["block"], since, cell["metric"], cell["operation"]


def check(table, runs, is_report=False):
    """Yields what is wrong with a column."""
    truths, said = collections.defaultdict(list), {key_of(cell): cell for cell in table}
    verdicts = collections.Counter()
    for run in runs:
        for *name, value, verdict in limits_of(run):
            truths[limit_key(*name)].append((value, value))
            verdicts[limit_key(*name), verdict] += 1
        for key, bounds in of_run(run, is_report and len(run.faults) <= SINGLE_FAULTS_MAX).items():
            truths[key].append(bounds)
    target = runs[0].row.target

    for key in truths.keys() | said.keys():
        if key not in said or key not in truths:
            yield f"{target}: only {'harrow' if key in said else 'SQL'} has {key}"
            continue
        lows, highs = zip(*truths[key])
        counts["limits" if key[0] == "limits" else "exact cells" if lows == highs else "bounded cells"] += 1
        if (said[key].get("missed", 0), said[key].get("undecided", 0)) != (verdicts[key, "invalid"],
                                                                           verdicts[key, "unknown"]):
            yield f"{target}: {said[key]} has other verdicts than its runs"
        for name, function in ("median", statistics.median), ("min", min), ("max", max), ("runs", len):
            value, low, high = said[key][name], function(lows), function(highs)
            if not is_close(value, min(max(low, value), high)):
                yield f"{target}: the {name} of {key} is {value}, not {low}" + (f" to {high}" if high > low else "")
                break

    # A percentile has the requests of all runs, so this sum needs no median.
    in_blocks = sum(cell["requests"] for cell in table
                    if cell["metric"] == "latency_p50" and cell["kind"] in ("calm", "fault", "surge"))
    counts["sums of blocks"] += 1
    if in_blocks != (total := sum(len(run.counted) for run in runs)):
        yield f"{target}: the blocks have {in_blocks} requests, not {total}"
