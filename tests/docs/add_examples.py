"""Applies the blocks of a page such as add-a-fault.md: add_examples.py TREE DIRECTORY PAGE...

Adds the lines of its diff blocks to the files of TREE, and saves its scenarios in DIRECTORY."""
import re
import sys
from pathlib import Path

tree, directory, *pages = map(Path, sys.argv[1:])
for page in pages:
    text = page.read_text(encoding="utf-8")
    for name, context, added in re.findall(r"^--- (\S+)\n((?: .*\n)+)((?:\+.*\n)+)", text, re.MULTILINE):
        context, added = (re.sub(r"(?m)^.", "", lines) for lines in (context, added))
        source = (tree / name).read_text(encoding="utf-8")
        if source.count(context) != 1:
            sys.exit(f"{page.name}: {name} must have these lines once:\n{context}")
        (tree / name).write_text(source.replace(context, context + added), encoding="utf-8")
    for name, scenario in re.findall(r"Save this as `(\S+)`:\n\n```lua\n(.*?)```", text, re.DOTALL):
        (directory / name).write_text(scenario, encoding="utf-8")
