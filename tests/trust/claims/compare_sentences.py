"""Every sentence of a comparison, with its predicate. reading.py explains the patterns."""
import re
import statistics

from comparison import (BANDS, Comparison, cards, check_bars, check_cells, check_fault_charts, check_metrics, key_of,
                        labelled, read_json, shows_parts, sign)
from history import MS, harrow
from reading import (NAME, PLACEHOLDERS, VALUE, Reader, constant, constants, gravest, is_note, marks_in, shows, split,
                     terminal, undrawn)

WRITES, READS = ("latency_p50", "write", None), ("latency_p50", "read", None)
TOPICS = {
    "median latency": "latency_p50", "median latency of writes": WRITES, "median latency of reads": READS,
    "p99": "latency_p99", "throughput": "throughput", "goodput during a surge": "surge_goodput",
    "recovery after a surge": "surge_recovery",
}
FAULT_TOPICS = {"fraction served in time": "fault_served_in_time", "outage": "fault_outage"}
TOPIC = f"{'|'.join(TOPICS)}|(?:{'|'.join(FAULT_TOPICS)}) under [^.:;]+"
PLACES = {"on the network": "network", "waiting for disks": "disk", "working or waiting for a CPU": "cpu",
          "queued behind other requests": "queue", "waiting for a leader or a retry": "retry",
          "waiting for a free client": "client"}
SETTINGS = {"nodes": "{} nodes", "clients": "{} clients", "latency": "one-way delays of {} for nodes and clients",
            "sync": "syncs of {}", "election_timeout": "election timeout {}", "heartbeat": "heartbeat {}",
            "client_timeout": "clients that wait {} for a node", "reads": "read mode {}"}
BEST = f"<names> ha(?:s|ve) the (lowest|highest|shortest|fewest)(?: ({TOPIC})| time| fraction)?"
PLACE = rf"({'|'.join(PLACES)}) \(<N> ms against <N>\)"


def medians(c, text, names, key):
    return shows(text, *(c.median(name, key) for name in split(names)))


def standings(c, text, key, is_complete=True):
    """For example, "2.41 ms for raft and at least 3.10 ms for epaxos"."""
    said = re.findall(f"({VALUE}) for ({NAME})", text)
    return (not is_complete or {name for _, name in said} == set(c.ranked(key))) and all(
        medians(c, value, name, key) and marks_in(value) == gravest(c.marks_of(name, key)) - {"*"}
        for value, name in said)


def keys_of(topics):
    """For example, "outage under kill and pause; p99"."""
    for topic, _, faults in (one.partition(" under ") for one in topics.split("; ")):
        yield from [(FAULT_TOPICS[topic], None, fault) for fault in split(faults)] or [key_of(TOPICS[topic])]


def best(c, names, superlative, topic):
    keys = list(keys_of(topic)) if topic else [c.key]
    c.key, c.winners = keys[0], split(names)
    return all(c.are_best(c.winners, key) and (superlative == "highest") == (sign(key) < 0) for key in keys)


def best_against_next(c, names, superlative, topic, own, other):
    return (best(c, names, superlative, topic) and medians(c, own, names, c.key)
            and standings(c, f"{other} for {c.losers(c.key)[0]}", c.key, False))


def best_against_all(c, names, superlative, topic, own, second, seconds, last, lasts):
    return (best(c, names, superlative, topic) and medians(c, own, names, c.key) and medians(c, second, seconds, c.key)
            and c.losers(c.key)[0] in split(seconds) and set(split(seconds) + split(lasts)) <= set(c.losers(c.key))
            and (not last or medians(c, last, lasts, c.key) and c.losers(c.key)[-1] in split(lasts)))


def spends_more(c, slow, fast, *places):
    """The named parts differ most, in the band of the operations that the claim is about."""
    band = c.key[1] or c.key[0][-3:]
    more, less = c.parts(slow, band), c.parts(fast, band)
    largest = sorted(more, key=lambda part: less[part] - more[part])
    return slow in c.losers(c.key) and fast in c.winners and all(
        PLACES[place] == part and more[part] > less[part] and shows(a, more[part]) and shows(b, less[part])
        for (place, a, b), part in zip([places[:3], places[3:]], largest) if place)


def region_gains_nothing(c, region, kind, text):
    key, names = ("latency_p50", kind, region), sorted(re.findall(NAME, text), key=c.winners.count)
    return (kind == c.key[1] and standings(c, text, key, False) and list(map(c.winners.count, names)) == [0, 1]
            and c.median(names[0], key) <= 1.05 * c.median(names[1], key))


def by_leader(c, name, text):
    runs = list(zip(c.leader_regions(name), c.values(name, c.key)))
    said = {region: value for value, region in (item.split(" in ") for item in split(text))}
    return said.keys() == dict(runs).keys() and all(
        shows(value, statistics.median(ms for own, ms in runs if own == region)) for region, value in said.items())


def asked(c, when):
    """Returns the metrics that answer the scenario's question."""
    keys = [key for key in c.marks[c.names[0]] if key[0].startswith(("surge_", "fault_"))]
    assert bool(keys) == bool(when)
    return keys or [*([WRITES, READS] if c.ranked(READS) else ["latency_p50"]), "latency_p99", "throughput"]


def threshold(c, text):
    """Each comparison has the highest threshold of its runs."""
    return shows(text, *(max((run.own_threshold / MS for runs in point.runs.values() for run in runs),
                             default=point.json["late_after_ms"]) for point in getattr(c, "points", [c])))


def shared_settings(c, text):
    return all(set(text.split(", ")) <= {phrase.format(c.setting(name, s)) for s, phrase in SETTINGS.items()}
               for name in c.names)


def setting_is(c, setting, text):
    groups = re.findall(f"(.+?) for ({PLACEHOLDERS['names']})(?:, |$)", text) or [(text, ", ".join(c.names))]
    return all(c.setting(name, setting) == value for value, names in groups for name in split(names))


def unequal_seeds(c, is_same):
    return sum(not all(is_same(first, run) for run in others) for first, *others in zip(*c.runs.values()))


def same_faults(a, b):
    return len(a.faults) == len(b.faults) and all(
        f.name == g.name and max(abs(f.start_ns - g.start_ns), abs(f.end_ns - g.end_ns)) <= 50 * MS
        for f, g in zip(a.faults, b.faults))


def same_load(a, b):
    return sorted(r.due for r in a.requests) == sorted(r.due for r in b.requests)


def not_valid(c):
    return [run for run in c.all_runs if run["verdict"] != "valid" and not run.get("slow")]


def count_not_valid(c, count, total):
    return (int(count), int(total)) == (len(not_valid(c)), len(c.all_runs))


def begin_band(c, title):
    c.band = BANDS[title]
    return True


CLOSED_LOOP = "The load is a closed loop, so its latencies hide stalls. Give it a rate to see them"
EVERYWHERE = {
    r"Written by harrow \S+ This page needs no network": constant,
    r"(?:page|report) \S+html": constant,
    r"note the plots in \S+ are missing: gnuplot failed .*": constant,  # drawn.sh replaces gnuplot
    **constants("A value with + is a lower bound: harrow did not see all of it",
                "A value with ^ is set by the clients' timeout or try_timeout, not by the system",
                "A value with ~ depends on the number of clients: too few were free",
                "A value with * rests on fewer than 20 operations"),
}

# Sweeps have these, too.
ABOUT_RUNS = {
    r"\S+ in the sim world, seeds <n>\.\.(\d+)(?:, <n> runs)?(?:, with (.*))?": lambda c, first, last, count, sets:
        {run["seed"] for run in c.all_runs} == set(range(int(first), int(last) + 1))
        and count in (None, str(len(c.all_runs))) and all(s in c.json["again"] for s in re.split(",? ", sets or "")),
    CLOSED_LOOP: lambda c: any(run["closed_loop"] for run in c.all_runs),
    "(harrow run .*)": lambda c, command: any(run["replay"] == command for run in c.all_runs),
    "<n> of <n> runs are not valid": count_not_valid,
    "NOT A FAIR COMPARISON: <n> of <n> runs are not valid": count_not_valid,
    "This is not a fair comparison: the metrics of these runs are not comparable": not_valid,
    r"<name>, seed (\d+): (\w+): (.*)": lambda c, name, seed, verdict, why: any(
        (run["seed"], run["verdict"], run["why"]) == (int(seed), verdict, why) for run in c.reported[name]),
    "([aA])nd <n> more(?: runs?)?": lambda c, a, count:
        len(not_valid(c)) == int(count) + (10 if a == "a" else 50),
    r"note (?!the plots)(.*)": lambda c, note: is_note(note, c.json),
    "This rate needs more clients than a run can have, so lower it": undrawn,
    "Interrupted after <n> of <n> runs?|The metrics are incomplete|interrupted; no page was written": undrawn,
    **constants("A drawn scenario", "each command writes the report of one run", "For the other runs, change --seed"),
    **EVERYWHERE,
}

# Sweeps and `tradeoffs` have these, too. After the first three, each is about the metric and the winners named before.
CLAIMS = {
    BEST: best,
    BEST + ": <VALUE> against <VALUE>": best_against_next,
    BEST + ": <VALUE>, against <VALUE> for <names>(?:, and (?:at worst )?<VALUE> for <names>)?": best_against_all,
    r"The difference from <names> \(<VALUE>\) may be noise": lambda c, names, value:
        medians(c, value, names, c.key) and not set(split(names)) & set(c.losers(c.key)),
    "This leaves out <names>, because ([^.]+)": lambda c, names, reason:
        all(reason in c.doubts(name, c.key) for name in split(names)),
    "But over the whole run, <name> serves more requests in time than <names>": lambda c, name, names: all(
        t in c.winners and c.median(name, "served_in_time") > c.median(t, "served_in_time") + 1 for t in split(names)),
    "This leaves out the start, in which <name> answers over 2 s earlier than <names>": lambda c, name, names: all(
        t in c.winners and c.median(t, "first_answer") > c.median(name, "first_answer") + 2000 for t in split(names)),
    r"This holds with the leader of <name> in (\w+)": lambda c, name, region: set(c.leader_regions(name)) == {region},
    "The leader's region varies by seed, and gives <name> <list>": by_leader,
    r"This holds for the scenario's clients \(<n>\): fewer would shield a system from the surge, and their retries add "
    "to it": lambda c, clients: setting_is(c, "clients", clients),
    r"The setting `(\w+)` is <list>": setting_is,
    f"<name> spends more time than <name> {PLACE}(?: and {PLACE})?": spends_more,
    r"But in (\w+), the median of (?:all operation|(\w+))s is <STANDINGS>": region_gains_nothing,
    "No node of <names> reports that it leads, so this is only the time until some node answers a write":
        lambda c, names: not any(c.values(t, "leaders") or any(r.leaders for r in c.runs[t]) for t in split(names)),
    "With different election timeouts, this compares settings rather than systems":
        lambda c: len({c.setting(t, "election_timeout") for t in c.names} - {None}) > 1,
    "Always 0: <list>": lambda c, labels:
        not any(any(c.values(t, labelled(label))) for t in c.names for label in labels.split("; ")),
    f"Unlike its paper, {NAME} .*": constant,
    **constants("Each bar divides a percentile like the answered operations near it, in the run with the median value",
                "A bar is missing if their mean latency is more than 25 % away from the percentile"),
}

THRESHOLD = {
    r"An answer is late, and a wait is an outage, after <value> \(--set late_after\)": threshold,
    "That is a guess, because too few answers preceded the first fault or surge":
        lambda c: any(point.json["late_after_source"] == "guessed" for point in getattr(c, "points", [c])),
}

SENTENCES = {
    **ABOUT_RUNS, **CLAIMS, **THRESHOLD,
    "Only <n> of the <n> runs of <name> had a failover": lambda c, count, seeds, name:
        int(count) == len(c.values(name, "failover_median")) < int(seeds) == c.seeds,
    "No clear winner: ([^.]+)": lambda c, topics: not any(c.losers(key) for key in keys_of(topics)),
    "Not ranked, because ([^:]+): ([^.]+)": lambda c, reason, topics:
        all(reason in c.reasons_not_to_rank(key) for key in keys_of(topics)),
    "These runs show no clear winner( under [^.]+)?": lambda c, when: not any(map(c.losers, asked(c, when))),
    "No target is ranked( under [^,]+)?, because ([^.]+)": lambda c, when, reason:
        all(reasons := list(map(c.reasons_not_to_rank, asked(c, when)))) and reason in set().union(*reasons),
    "It takes at least 4 seeds to tell a difference from noise": lambda c: c.seeds < 4,
    "Some runs are not valid, so their metrics are not comparable": not_valid,
    "To compare (?:with clients that do not decide the result|the highest throughputs|with the leader in one region):"
    "(?: harrow compare .*)?": constant,  # laws.py runs these commands

    "Method: <list>": shared_settings,
    "The (leader) is <list>": setting_is,
    "All targets get the same faults at the same times": lambda c: c.has_faults and not unequal_seeds(c, same_faults),
    "The faults differ between the targets in <n> of <n> seeds?, since they depend on the state of the cluster":
        lambda c, count, seeds: (int(count), int(seeds)) == (unequal_seeds(c, same_faults), c.seeds),
    "The load differs between the targets: a closed loop or their settings make operations due at different times":
        lambda c: unequal_seeds(c, same_load),
    f"({'|'.join(BANDS)}), ms": begin_band,
    "<name>: <N> = <LIST>": lambda c, name, total, text:
        shows(total, sum(c.parts(name, c.band).values())) and shows_parts(text, c.parts(name, c.band)),

    "The comparison was interrupted, so its metrics are incomplete": undrawn,
    "The worlds agree within <n> % in <n> of <n> cells|There are too few clients for <names>": undrawn,
    "Where two targets differ by more than <n> %, the worlds rank them alike in <n> of <n> cases?": undrawn,
    "No two targets differ by more than <n> % in either world|They disagree about <list>": undrawn,
    "The simulator runs .* as whole programs over TCP, and <names> without a kernel or TCP. .*": undrawn,
    "In the local world, messages and bytes are network frames between nodes, .*|To open the first runs:": undrawn,
    "Not shown: <list>": undrawn,  # it takes more than 12 kinds of faults

    "ms(?:: the bar is the median, and the line leads to the p99)?": constant,
    **constants(
        "excluding the start of each run, until its first answers", "The metrics leave out the start of each run",
        "each metric: median minimum..maximum of all runs",
        "These are medians. --verbose prints the method, all causes, and all metrics",
        "To open a run with its report (any seed works):", "medians, with winners in bold; thin lines span all runs",
        "the median and the range of the seeds", "the median of the runs, and their range", "● failover, ○ recovery",
        "the fraction of the operations that took at most this time",
        "ops/s: the median and the range of the runs; the darker the shade, the more runs had a fault",
        "The grey bar is the round trip from the region to the nearest majority of the nodes",
        "Time counts from the start of each fault, and the shade has their median length",
        "At most the first 200 faults of each run count",
        "Other faults may fall into the same time", "Times below 1 ms are drawn at 1 ms",
        "Failover lasts from the start of a fault until the cluster can answer a write",
        "Recovery lasts from its end until throughput reaches half its normal level",
        "In the simulator, messages and bytes are those of the protocol",
        "CPU time is that of the whole simulator, including clients, network and invariants; it is the only metric "
        "that changes when you repeat the runs"),
}


def check(*arguments):
    """Runs a comparison, and returns what is wrong with it."""
    brief, rows = terminal(harrow("compare", *arguments, "--out", "compare"))
    verbose, _ = terminal(harrow("compare", *arguments, "-v"))
    c, reader = Comparison(read_json("compare/compare.json")), Reader(SENTENCES, "compare/compare.html")
    check_metrics(reader, c)
    for paragraph in brief + verbose + c.json["conclusions"]:
        reader.read(c, paragraph)

    titles = {note: (card, title) for card, title, _ in cards(reader.page, "#glance") for note in card.prose()}
    for element in reader.page.prose():
        if element in titles:
            card, title = titles[element]
            c.key, c.winners = labelled(title), [bar.children[0].text() for bar in card.all(".marked")]
        if not is_note(element.text(), c.json):
            reader.read(c, element.text(".chip"))
    if c.has_faults and c.seeds >= 4 and not not_valid(c):
        headline = next(reader.page.all("h1")).text()
        reader.expect(" under " in headline, f"not about faults: {headline}")

    for label, *cells in rows[2:] + next(reader.page.all("#figures")).rows()[1:]:
        check_cells(reader, c, labelled(label), zip(c.names, cells))
    check_bars(reader, c)
    check_fault_charts(reader, c, "compare")
    return reader.wrong
