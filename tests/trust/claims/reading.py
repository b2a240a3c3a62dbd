"""Reads pages, terminal output and the data of charts."""
import collections
import html.parser
import math
import pathlib
import re

NUMBER = r"\d+(?:,\d{3})*(?:\.\d+)?"
VALUE = (rf"(?:at least )?{NUMBER}(?: m?s| µs| %| ops/s)?(?: to {NUMBER})?(?: m?s| µs| ns| %| ops/s)?"
         r"(?: \([a-z', ]+\))?")
UNITS_MS = {"s": 1000, "ms": 1, "µs": 1e-3, "ns": 1e-6}
MARK_WORDS = {"+": "at least", "^": "set by the clients' timeout", "~": "too few clients", "*": "from few operations"}

counts = collections.Counter()  # of what was checked


def split(words):
    return re.split(", | and ", words) if words else []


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
        self.parent, self.children, self.title = parent, [], attributes.get("title")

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


def curves(path):
    """Returns {name: rows of numbers} of a .dat file."""
    blocks = [block.splitlines() for block in pathlib.Path(path).read_text().split("# ")[1:]]
    return {name: [list(map(float, line.split())) for line in lines if line and "NaN" not in line]
            for name, *lines in blocks if lines}


def check_sentences(text, subject, predicates):
    """Yields the false sentences of a text. `predicates` maps a pattern to a test of the subject and its groups."""
    for pattern, predicate in predicates.items():
        for match in re.finditer(pattern, " ".join(text.split())):
            counts["sentences"] += 1
            if not predicate(subject, *match.groups()):
                yield f"false: {match[0]}"
