"""Every sentence of `harrow tradeoffs`, with its predicate.

The runs are too large to repeat, so the truth is the JSON of each run. The command runs only once, for two protocols.
The JSON has the answers that --verbose prints.
"""
import re

from compare_sentences import CLAIMS, EVERYWHERE, THRESHOLD, medians
from comparison import Comparison, check_cells, key_of, read_json
from history import harrow
from reading import NAME, Reader, constants, is_note, shows, split, terminal, undrawn

ONLY_SHOWN = {"mostly reads, 3 nodes", "mostly reads, 7 nodes", "slow follower, p99", "slow leader, p99",
              "five regions, p99", "messages for a write at full load"}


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


def count_winners(study, count, total):
    losers = [c.losers(key) for label, (c, key) in study.evidence.items() if label not in ONLY_SHOWN]
    return (int(count), int(total)) == (sum(map(bool, losers)), len(losers))


def label_of(title):
    return re.sub(r"(, ms|, ops/s|, %)? \[\d+\]", "", title)


def scaling(study, text):
    few, many = (study.evidence[f"mostly reads, {nodes} nodes"][0] for nodes in (3, 7))
    return all(shows(factor, many.median(name, "throughput") / few.median(name, "throughput"))
               for factor, name in (item.split(" for ") for item in split(text)))


def workload(study, number, scenario, settings):
    command = study.comparisons[int(number) - 1].json["again"]
    return scenario == command.split()[2] and settings.split() == re.findall(r"--set (?!time=)(\S+)", command)


SENTENCES = {
    **EVERYWHERE, **CLAIMS, **THRESHOLD,
    "The protocols clearly differ in <n> of <n> ranked metrics": count_winners,
    "no clear winner, at <VALUE>": lambda s, text: not s.losers(s.key) and medians(s, text, ", ".join(s.names), s.key),
    "not ranked, because ([^.]+)": lambda s, reason: reason in s.reasons_not_to_rank(s.key),
    "From 3 to 7 nodes, throughput changes by a factor of <list>": scaling,
    r"\[(\d+)\] (\S+) (.*)": workload,

    "No protocol is ranked: .*|some runs are not valid, so the metrics are not comparable": undrawn,
    "it takes at least 4 seeds to tell a difference from noise": undrawn,
    rf"{NAME} is not ranked: its reads are sequential, not linearizable|{NAME}, .* \[\d+\]: <n>": undrawn,  # of Zab
    **constants(
        "Each answer holds for its workload, and other workloads can rank the protocols differently:",
        "The simulator is a model", "--verbose and the page give the methods and the causes",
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
        elif paragraph not in fixed and not is_note(paragraph.removeprefix("note "), result):
            reader.read(study, paragraph)

    for paragraph in paragraphs + "".join(q["answer"] for q in result["questions"]).splitlines():
        read(paragraph)
    prose = set(reader.page.prose())
    for element in reader.page.all("h1", "p", "small", "footer", ".replay"):
        if element in prose:
            if "td" in element.parent.names:
                study.turn_to(label_of(element.parent.text(".note")))
            read(element.text())
        elif number := re.match(r"Replay \[(\d+)\]", element.text()):
            study.current = study.comparisons[int(number[1]) - 1]

    for title, *cells in rows[1:] + next(reader.page.all("#glance")).rows(".note")[1:]:
        c, key = study.evidence[label_of(title)]
        check_cells(reader, c, key, zip(c.names, cells))
    return reader.wrong
