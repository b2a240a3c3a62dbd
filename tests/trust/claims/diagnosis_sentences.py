"""The sentences of a latency report that say where a limit was missed. Their counts and times must be those of the
history. tests/reports/diagnosis.py tests whether they choose the right fault."""
import re
import statistics

from history import MS, S
from reading import milliseconds

TIME = r"\d+\.\d{3}"
FAULT = rf'the (?:fault "[^"]*"|[a-z ]+ of (?:the leader|a follower|followers),(?: n\d+)+) \({TIME} s to {TIME} s\)'
ONSET = (rf"(while no fault was in effect|(?:with|at the end of|{TIME} s (?:into|after the end of)) {FAULT}"
         r"(?:, with \d+ more in effect)?)")
MISSES = (r"(?:(\d+) of the|All|The) (\d+) "
          r"((?:\w+ )?operations? over [\d.]+ m?s|unserved requests?|intervals? of 1 s below the minimum)")


def times_in(text):
    return [round(float(time) * S) for time in re.findall(rf"({TIME}) s", re.sub('".*"', "", text))]


def fault_in(run, text):
    start, end = times_in(text)[-2:]
    return next((f for f in run.faults if abs(f.start_ns - start) <= MS and abs(f.end_ns - end) <= MS), None)


def is_onset(run, began, text):
    """The next request or interval follows within a second."""
    if text.startswith("while"):
        return not any(f.affected and f.start_ns <= began <= f.end_ns for f in run.faults)
    if not (fault := fault_in(run, text)):
        return False
    edge, delay = fault.end_ns if "the end of" in text else fault.start_ns, times_in(text)[:-2]
    return abs(edge + delay[0] - began) <= 2 * MS if delay else abs(edge - began) <= S + under_way(run)


def under_way(run):
    return 2 * statistics.median(r.ended - r.sent for r in run.answers)


def misses_of(run, what):
    """Returns the times of the misses, how many more there may be, and for how long each can meet a fault."""
    unsent = sum(not r.row for r in run.counted)  # their kinds and exact times are not stored
    if what.startswith("unserved"):
        return [r.due for r in run.counted if r.row and not r.answered], unsent, under_way(run)
    if what.startswith("interval"):
        seconds = [range(max(t, run.start), t + S) for t in range(0, run.end, S)]
        return [s.stop - S for s in seconds if 2 * len(s) >= S
                and sum(r.row.status == "ok" and r.ended in s for r in run.answers)
                < run.measured["throughput"]["limit"] * len(s) / S], 0, S
    kind, limit = what.partition("operation")[0].strip(), milliseconds(what) * MS
    return [r.due for r in run.counted if r.row and kind in ("", r.kind) and r.latency > limit], unsent, limit


def counts_hold(part, whole, times, more, start, end, blur):
    least, most = (sum(start - margin <= t <= end + margin for t in times) for margin in (-blur, blur))
    return 0 <= int(whole) - len(times) <= more and least <= int(part or whole) <= most + more


def met_fault(report, part, whole, what, text):
    (times, more, reach), fault = misses_of(report.run, what), fault_in(report.run, text)
    return fault and counts_hold(part, whole, times, more, fault.start_ns - reach, fault.end_ns, MS + reach / 20)


def near_start(report, part, whole, what, seconds, text):
    (times, more, _), fault, reach = misses_of(report.run, what), fault_in(report.run, text), float(seconds) * S
    near = fault and sum(abs(t - fault.start_ns) <= reach + MS for t in times)
    return fault and 0 <= int(whole) - len(times) <= more and int(part or whole) <= near + more


def in_period(report, part, whole, what, period, onset):
    (times, more, _), (start, end) = misses_of(report.run, what), times_in(period)
    return counts_hold(part, whole, times, more, start, end, MS) and is_onset(report.run, start, onset)


def outage_began(report, time, onset):
    run, (began,) = report.run, times_in(time)
    moments = [r.ended for r in run.answers] + [s.time_ns for s in run.samples] + [f.start_ns for f in run.faults]
    return any(abs(began - t) <= MS for t in moments) and is_onset(run, began, onset)


SENTENCES = {
    rf"{MISSES} coincided with ({FAULT})": met_fault,
    rf"{MISSES} began within (\d+\.\d) s of (?:the start of )?({FAULT})": near_start,
    rf"{MISSES} (?:lay|began) between ({TIME} s and {TIME} s), the first {ONSET}": in_period,
    rf"The trouble began at about ({TIME} s), {ONSET}": outage_began,
    rf"The check followed it until ({TIME}) s, but the metrics end with the main phase, at ({TIME}) s":
        lambda r, until, end: float(until) >= float(end) == r.run.end / S,
}
