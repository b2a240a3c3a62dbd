"""Every sentence of `harrow tradeoffs`, with its predicate.

The runs are too large to repeat, so the truth is the JSON of each run. The command runs only once, for two protocols.
The JSON has the answers that --verbose prints.
"""
import re

from compare_sentences import CLAIMS, EVERYWHERE, medians
from comparison import Comparison, check_cells, key_of, read_json
from history import harrow
from reading import NAME, Reader, constants, shows, split, terminal, undrawn

NEEDS = {  # what a reader may need, and the label of the evidence for it
    "the most writes to separate keys": "writes at full load", "a short failover": "failover",
    "the most writes to one key": "writes to one key at full load", "a low p99 across regions": "five regions, p99",
    "little load on any one node": "busiest node, messages for a write",
    "fast writes across regions": "five regions, median", "a low p99 in one data centre": "no slow node, p99",
    "fast writes to one key across regions": "five regions and one key, median",
    "short outages on a hot key": "longest outage of writes to one key",
    "a low p99 with a slow follower": "slow follower, p99", "a low p99 with a slow leader": "slow leader, p99",
    "few messages for a write": "messages for a write", "few messages for a read": "messages for a read",
}


class Study:
    """Acts as the comparison of the evidence that was named last."""

    def __init__(self, result):
        self.comparisons = [Comparison(c, repeats=False) for c in result["comparisons"]]
        self.evidence = {e["label"]: (self.comparisons[e["comparison"]], key_of(e["metric"]))
                         for question in result["questions"] for e in question["evidence"]}
        self.turn_to(next(iter(self.evidence)))

    def __getattr__(self, name):
        return getattr(self.__dict__.get("current"), name)

    def turn_to(self, label):
        self.current, self.key = self.evidence[label]
        self.winners = self.ranked(self.key)[:1]

    def wins(self):
        """Returns the winner of each piece of evidence that has one."""
        return [c.ranked(key)[0] for label, (c, key) in self.evidence.items() if label in NEEDS.values()
                and c.losers(key)]


def advice(study, name, needs, place):
    """Each need must name its own workload, in which the protocol has this place."""
    for need, number in re.findall(r"(.+?) \[(\d+)\](?:, or |$)", needs or ""):
        c, key = study.evidence[NEEDS[need]]
        if study.comparisons.index(c) + 1 != int(number) or not c.losers(key) or c.ranked(key)[place] != name:
            return False
    return True


def scaling(study, text):
    few, many = (study.evidence[f"mostly reads, {nodes} nodes"][0] for nodes in (3, 7))
    return all(shows(factor, many.median(name, "throughput") / few.median(name, "throughput"))
               for factor, name in (item.split(" for ") for item in split(text)))


def workload(study, number, scenario, settings):
    command = study.comparisons[int(number) - 1].json["again"]
    return scenario == command.split()[2] and settings.split() == re.findall(r"--set (?!time=)(\S+)", command)


SENTENCES = {
    **EVERYWHERE, **CLAIMS,
    "No protocol is best at everything": lambda s: len(set(s.wins())) > 1,
    "<name> cannot be beaten in these runs": lambda s, name: set(s.wins()) == {name},
    "<names> (?:is|are) among the best at <n> of the <n> metrics? that tell the protocols apart":
        lambda s, names, count, total: int(total) == len(s.wins())
        and all(s.wins().count(name) == int(count) for name in split(names)),
    r"Choose <name> if you need <list>(?:\. Not if you need <list>)?": lambda s, name, wins, losses:
        advice(s, name, wins, 0) and advice(s, name, losses, -1),
    r"No metric favours <name>(?:\. Not if you need <list>)?": lambda s, name, losses:
        name not in s.wins() and advice(s, name, losses, -1),
    "no clear winner, at <VALUE>": lambda s, text: not s.losers(s.key) and medians(s, text, ", ".join(s.names), s.key),
    "these runs cannot tell the protocols apart by this metric": lambda s: not s.suits(s.key),
    "there are too few clients to name a winner": lambda s: s.lacking_clients(),
    "From 3 to 7 nodes, throughput changes by a factor of <list>": scaling,
    r"\[(\d+)\] (\S+) (.*)": workload,

    "No protocol is ranked: .*|some runs are not valid, so the metrics are not comparable": undrawn,
    "it takes at least 4 seeds to tell a difference from noise": undrawn,
    rf"{NAME} is not ranked: its reads are sequential, not linearizable|{NAME}, .* \[\d+\]: <n>": undrawn,  # of Zab
    **constants(
        "Each answer holds for its workload, and other workloads can rank the protocols differently:",
        "The simulator is a model", "--verbose and the page give the methods, the causes and the caveats",
        "The simulator is a model; the page says what these metrics leave out",
        "medians of the runs; the best are marked", "Community and tools", "These are harrow's implementations",
        "Simplicity. No run can measure how hard a protocol is to understand or to implement",
        "They belong to products such as etcd and ZooKeeper, and are not measured",
        "A node has one CPU with a fixed cost for each message, byte, sync and command",
        "These costs are the same for all protocols, so work that only one of them does is free",
        "Quote ratios rather than absolute numbers", "Another implementation may batch, read or time out differently",
        "The metrics do not rank products; harrow compare can run those"),
}


def check():
    paragraphs, rows = terminal(harrow("tradeoffs", "--targets", "raft,epaxos", "--out", "tradeoffs", "-j1"))
    result = read_json("tradeoffs/tradeoffs.json")
    study, reader = Study(result), Reader(SENTENCES, "tradeoffs/tradeoffs.html")
    fixed = [q[field] for q in result["questions"] for field in ("question", "method")]  # constant explanations

    def read(paragraph):
        label, _, rest = paragraph.partition(": ")
        if label.lower() in study.evidence:
            study.turn_to(label.lower())
            reader.read(study, rest)
        elif paragraph not in fixed:
            reader.read(study, paragraph)

    for paragraph in paragraphs + "".join(q["answer"] for q in result["questions"]).splitlines():
        read(paragraph)
    prose = set(reader.page.prose())
    for element in reader.page.all("h1", "p", "small", "footer", ".replay"):
        if element in prose:
            read(element.text())
        elif number := re.match(r"Replay \[(\d+)\]", element.text()):
            study.current = study.comparisons[int(number[1]) - 1]

    for name, wins, losses in next(reader.page.all("#advice")).rows(".note")[1:]:
        reader.expect(advice(study, name, wins, 0) and advice(study, name, losses, -1), f"the advice for {name}")
    for title, *cells in rows[1:] + next(reader.page.all("#glance")).rows()[1:]:
        c, key = study.evidence[re.sub(r"(, ms|, ops/s)? \[\d+\]", "", title)]
        check_cells(reader, c, key, zip(c.names, cells))
    return reader.wrong
