"""Reads pages, terminal output and the data of charts, and checks their sentences against a table.

A table maps a pattern to a predicate, which gets the subject and the groups of the pattern. A pattern is a regular
expression for one or more sentences without the last full stop. It may use the placeholders below. The numbers of a
placeholder in capitals must also appear in a table or beside a bar on the page.
"""
import collections
import copy
import functools
import html.parser
import math
import pathlib
import re

NUMBER = r"\d+(?:,\d{3})*(?:\.\d+)?"
NAME = r"(?:raft|multipaxos|epaxos|paxos|vr|zab|chain|pbft|etcd)(?::\w+=[\w.]*\w)?"
AND = "(?:, | and )"
VALUE = rf"(?:at least )?{NUMBER}(?: m?s| µs| %| ops/s)?(?: to {NUMBER})?(?: m?s| µs| ns| %| ops/s)?(?: \([a-z', ]+\))?"
PLACEHOLDERS = {"n": NUMBER, "value": VALUE, "name": NAME, "names": f"{NAME}(?:{AND}{NAME})*",
                "standings": f"{VALUE} for {NAME}(?:{AND}{VALUE} for {NAME})*", "list": r"(?:[^.]|\.\d)+"}
FREE_NUMBER = re.compile(rf"(?<![\w.=]){NUMBER}")  # not the one in "p99" or in the name of a target
UNITS_MS = {"s": 1000, "ms": 1, "µs": 1e-3, "ns": 1e-6}
MARK_WORDS = {"+": "at least", "^": "set by the clients' timeout", "~": "too few clients", "*": "from few operations"}

uses = collections.Counter()  # of each pattern
falsified = collections.Counter()  # the number of changed sentences that were "rejected" and "accepted"


def is_note(text, result):
    """Whether the text is a note of the result, with its number of runs."""
    return any(text == n["text"] if not n["runs"] else text.startswith(f"{n['text']} ({n['runs']} run")
               for n in result.get("notes", []))


def constant(*_):
    """The predicate of an explanation that says nothing about the runs."""
    return True


def constants(*sentences):
    return {re.escape(sentence): constant for sentence in sentences}


def undrawn(*_):
    """The predicate of a sentence whose condition no drawn case meets, such as a second world. It must not appear."""
    return False


def split(words):
    return re.split(AND, words) if words else []


def is_close(a, b, resolution=1e-5):
    return a == b if None in (a, b) else math.isclose(a, b, rel_tol=2e-5, abs_tol=resolution)


def shows(text, *values):
    """Whether "2.41", "1.2 s" or "3 to 4 ms" is the rounded range of the values. Times are in milliseconds."""
    found = re.findall(rf"({NUMBER})(?: (s|ms|µs|ns)\b)?", text)
    if not found or None in values:
        return not found and values == (None,)
    return all(abs(float(number.replace(",", "")) - value / UNITS_MS.get(unit, 1))
               <= 0.5001 / 10 ** len(number.partition(".")[2])
               for (number, unit), value in [(found[0], min(values)), (found[-1], max(values))])


def milliseconds(text):
    number, unit = re.search(rf"({NUMBER}) (\w+)", text).groups()
    return float(number) * UNITS_MS[unit]


def marks_in(text):
    return {mark for mark, words in MARK_WORDS.items() if mark in text or words in text}


def gravest(marks):
    return set(sorted(marks, key="~^+*".index)[:1])


def is_one_mark(text, must, may):
    """Whether the text has only the gravest of the marks that apply."""
    return marks_in(text) == gravest(must | marks_in(text)) <= may


class Element:
    def __init__(self, tag="", attributes=(), parent=None):
        attributes = dict(attributes)
        self.names = {tag, "#" + attributes.get("id", ""), *("." + c for c in attributes.get("class", "").split())}
        self.parent, self.children = parent, []

    def all(self, *names):
        """Yields the descendants with one of these names, such as "p", ".note" or "#limits"."""
        for child in self.children:
            if not isinstance(child, str):
                if not child.names.isdisjoint(names):
                    yield child
                yield from child.all(*names)

    def text(self, *without):
        return " ".join(" ".join(c if isinstance(c, str) else c.text(*without) for c in self.children
                                 if isinstance(c, str) or c.names.isdisjoint(without)).split())

    def rows(self, *without):
        return [[cell.text(*without) for cell in row.all("td", "th")] for row in self.all("tr")]

    def prose(self):
        """Yields the headline, the paragraphs, and the notes beside titles."""
        for e in self.all("h1", "p", "small", "footer", "section"):
            if "small" in e.names:
                is_prose = e.parent.names & {"h2", "summary", "figcaption"}
            elif "section" in e.names:
                is_prose = any(isinstance(child, str) for child in e.children)
            else:
                is_prose = not e.names & {".legend", ".over"} and ".bars" not in e.parent.names
            if is_prose:
                yield e


class Page(html.parser.HTMLParser):
    def __init__(self, path):
        super().__init__()
        self.root = self.open = Element()
        self.feed(re.sub(r"<(rect|line|circle|path)\b[^>]*></\1>", "", pathlib.Path(path).read_text()))

    def handle_starttag(self, tag, attributes):
        if tag not in ("br", "meta", "input"):
            self.open.children.append(Element(tag, attributes, self.open))
            self.open = self.open.children[-1]

    def handle_endtag(self, tag):
        self.open = self.open.parent

    def handle_data(self, data):
        self.open.children.append(data)


def terminal(output):
    """Returns the paragraphs, and the cells of the lines of tables."""
    paragraphs, rows = [], []
    for line in output.splitlines():
        if re.search(r"\S  +\S|^ {10}", line) and not re.match("(note|page|report|pass|FAIL|unknown|each) ", line):
            rows.append(re.split("  +", line.strip()))
        elif re.match(r"  (?! |harrow run|\S+: \S+ = |\S+, seed |and \d+ more)", line):
            paragraphs[-1] += " " + line
        elif line:
            paragraphs.append(line)
    return paragraphs, rows


def curves(path):
    """Returns {name: rows of numbers} of a .dat file."""
    blocks = [block.splitlines() for block in pathlib.Path(path).read_text().split("# ")[1:]]
    return {name: [list(map(float, line.split())) for line in lines if line and "NaN" not in line]
            for name, *lines in blocks if lines}


@functools.cache
def compiled(pattern):
    expanded = re.sub(r"<(\w+)>", lambda m: f"(?P<{m[1]}_{m.start()}>{PLACEHOLDERS[m[1].lower()]})", pattern)
    return re.compile(rf"(?:{expanded})(?:\. |\.?$)")


class Reader:
    """Collects what is wrong with the output of one command."""

    def __init__(self, table, page):
        self.table, self.page, self.wrong = table, Page(page).root, []
        self.shown = {n for e in self.page.all("td", "dd", ".bars") for n in FREE_NUMBER.findall(e.text(".note"))}

    def expect(self, holds, what):
        if not holds:
            self.wrong.append(what)

    def read(self, subject, paragraph):
        rest = " ".join(paragraph.split())
        while rest:
            matches = [(m, pattern) for pattern in self.table if (m := compiled(pattern).match(rest))]
            if not matches:
                return self.wrong.append(f"no pattern: {rest}")
            match, pattern = max(matches, key=lambda pair: pair[0].end())
            rest, before = rest[match.end():], copy.copy(subject)
            uses[pattern] += 1
            if self.table[pattern](subject, *match.groups()):
                self.falsify(before, match, self.table[pattern])
            else:
                self.wrong.append(f"false: {match[0]}")
            cited = " ".join(text for name, text in match.groupdict("").items() if name.isupper())
            for number in set(FREE_NUMBER.findall(cited)) - self.shown - {"0"}:  # a page leaves out what is 0
                self.wrong.append(f"the page does not show {number}: {match[0]}")

    def falsify(self, subject, match, predicate):
        """A true sentence must become false if any number in a placeholder changes, or if a loser is the winner."""
        sentence = match[0]
        lies = [f"{sentence[:n.start()]}{int(float(n[0].replace(',', '')) * 1.1) + 2}{sentence[n.end():]}"
                for name in match.groupdict() for n in FREE_NUMBER.finditer(sentence, *match.span(name))]
        if names := re.match(rf"({NAME}) has the .* for ({NAME})", sentence):
            lies.append(names[2] + sentence[names.end(1):names.start(2)] + names[1] + sentence[names.end():])
        for lie in lies:
            accepted = predicate(copy.copy(subject), *match.re.match(lie).groups())
            falsified["accepted" if accepted else "rejected"] += 1
            self.expect(not accepted, f"the test accepts a falsified sentence: {lie}")
