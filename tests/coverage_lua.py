"""Turns the marks of coverage_lua.c into files in gcov's format: coverage_lua.py MARKS DIRECTORY SOURCE..."""
import re
import subprocess
import sys
from pathlib import Path

NAME_BYTES, MARKS_BYTES = 128, 1024  # as in struct marks


def code_lines(source: str, lines: list[str]) -> set[int]:
    """Returns the lines for which Lua has instructions. It often adds some that cannot run to a line with only `end`."""
    listing = subprocess.run(["luac5.4", "-p", "-l", source], check=True, capture_output=True).stdout
    numbers = {int(number) for number in re.findall(rb"^\t\d+\t\[(\d+)\]\t(?!VARARGPREP)", listing, re.MULTILINE)}
    return {number for number in numbers if not re.fullmatch(r"\s*end\W*(--.*)?", lines[number - 1])}


def main(marks_file: str, directory: str, *sources: str) -> None:
    data = Path(marks_file).read_bytes()
    marks = {data[at:at + NAME_BYTES].rstrip(b"\0").decode(): data[at + NAME_BYTES:at + MARKS_BYTES]
             for at in range(0, len(data), MARKS_BYTES)}
    for source in sources:
        lines = Path(source).read_text(encoding="utf-8").split("\n")[:-1]
        code = code_lines(source, lines)
        ran = marks.get(source.replace("targets/shipped/", "targets/"), bytes(MARKS_BYTES))
        rows = [f"-:0:Source:{Path(source).resolve()}"]
        for number, line in enumerate(lines, 1):
            rows.append(f"{'-' if number not in code else 1 if ran[number] else '#####'}:{number}:{line}")
        Path(directory, source.replace("/", "#") + ".gcov").write_text("\n".join(rows) + "\n", encoding="utf-8")


main(*sys.argv[1:])
