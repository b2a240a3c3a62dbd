"""Plays harrow's side against a program in programs/, whose command is given after the name of its language."""

import json
import socket
import subprocess
import sys
import tempfile
from decimal import Decimal
from typing import Any

language, *command = sys.argv[1:]
PATIENCE_S = 300  # only a broken library takes this long
WIDE = 2**127 - 1
NUMBERS = f"[0, -1, {2**53 + 1}, {-2**63}, {2**63}, {WIDE}, 12.50, 0.1234567890123456789012345678901, 1e400, -2.5E-7]"
TEXT = 'é 漢 😀 \u2028 \x00 \x1f \b\f\n\r\t " \\ / ]},:'
failures = 0


def expect(what: str, actual: object, expected: object) -> None:
    global failures
    if repr(actual) == repr(expected):  # unlike ==, this tells 12.50 from 12.5, and 1 from True
        print(f"ok {language}: {what}")
    else:
        print(f"not ok {language}: {what}\n    expected {expected!r:.500}\n    got {actual!r:.500}")
        failures += 1


def decode(text: str | bytes) -> Any:
    return json.loads(text, parse_float=Decimal, object_pairs_hook=lambda pairs: dict(sorted(pairs)))


class Program:
    def __init__(self) -> None:
        self.channel, theirs = socket.socketpair()
        self.channel.settimeout(PATIENCE_S)
        self.lines = self.channel.makefile("rb")
        self.log = tempfile.TemporaryFile("a+")
        self.process = subprocess.Popen(command, stdin=theirs.fileno(), stdout=self.log, stderr=self.log)
        theirs.close()
        self.last_id = 0

    def send(self, f: str, value: str = "null", key: str = "") -> int:
        self.last_id += 1
        fields = dict(id=self.last_id, f=f, key=key, node=2, address="10.0.0.2", timeout=1000.5, client=3, later=1)
        self.channel.sendall(f'{json.dumps(fields)[:-1]}, "value": {value}}}\n'.encode())
        return self.last_id

    def receive(self) -> Any:
        return decode(self.lines.readline())

    def ask(self, f: str, value: str = "null", key: str = "") -> Any:
        sent = self.send(f, value, key)
        answer = self.receive()
        assert answer.pop("id") == sent
        return answer

    def read_log(self) -> str:
        self.log.seek(0)
        return self.log.read()


def try_outcomes(program: Program) -> None:
    expect("it says that it is ready", program.receive(), {"type": "ready"})
    expect(
        "a function gets the request", program.ask("fields", key="k")["value"], ["fields", "k", 2, "10.0.0.2", 3, True]
    )
    expect("ok, with the id of a node", program.ask("ok"), {"node": 1, "type": "ok"})
    expect("fail, with an address", program.ask("fail"), {"error": "mismatch", "node": "10.0.0.1", "type": "fail"})
    expect("retry", program.ask("retry"), {"error": "refused", "type": "retry"})
    if language == "java":
        expect("a record is an object", program.ask("record")["value"], {"f": "record", "node": [2]})
    expect("unknown", program.ask("unknown"), {"error": "lost", "type": "info"})
    for f in "missing", "toString":
        expected = {"error": f"no function for '{f}'", "type": "fail", "unsupported": True}
        expect(f"there is no function {f}", program.ask(f), expected)

    answer = program.ask("throw")
    expect("an exception has its text in one line", answer.pop("error").endswith("first second"), True)
    expect("and its stack", "conformance" in answer.pop("stack").lower(), True)
    expect("it is an unknown outcome", answer, {"exception": True, "type": "info"})
    expect("the log has its trace", "conformance" in program.read_log().lower(), True)
    for f, what in ("nothing", "a missing outcome"), ("nan", "a result that is not JSON"):
        expect(f"{what} is an exception", program.ask(f).get("exception"), True)
    expect("standard output does not disturb", program.ask("chatter"), {"type": "ok"})
    expect("it goes to the log at once", "chatter on standard output" in program.read_log(), True)


def try_values(program: Program) -> None:
    for what, text in {
        "numbers": NUMBERS,
        "escaped strings": json.dumps({TEXT: TEXT}),
        "plain strings": json.dumps(TEXT, ensure_ascii=False),
        "nested values": '{"a": [[], {}, null, true, false, ""], "__proto__": {"b": null}}',
        "false values": "false",
        "zeros": "0",
        "long lines": json.dumps("é😀" * 100_000, ensure_ascii=False),
    }.items():
        expect(f"{what} come back unchanged", program.ask("echo", text).get("value"), decode(text))
    expect("a wide integer is a number", program.ask("increment", str(WIDE - 1))["value"], WIDE)


def try_concurrency(program: Program) -> None:
    waiting = [program.send("wait", json.dumps(str(i) * 10_000)) for i in range(50)]
    expect("a request overtakes 50 that wait", program.ask("echo", "1")["value"], 1)
    release = program.send("release")
    answers = {answer["id"]: answer.get("value") for answer in (program.receive() for _ in range(51))}
    expected = {release: None} | {sent: str(i) * 10_000 for i, sent in enumerate(waiting)}
    expect("each of them gets its own answer", answers == expected, True)

    program.send("hang")
    program.channel.shutdown(socket.SHUT_WR)
    expect("it exits at the end of input, although a function hangs", program.process.wait(PATIENCE_S), 0)
    expect("it has sent nothing else", program.lines.read(), b"")


def run(arguments: list[str], text: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(command + arguments, input=text, capture_output=True, encoding="utf-8", timeout=PATIENCE_S)


def try_checks() -> None:
    first = dict(index=1, process=0, node=2, f="add", key="k", argument=WIDE, result=None, status="ok", error=None)
    first |= dict(intended=1, invoked=1.000000001, completed=2.5, final=False)
    second = first | dict(index=2, node=None, status="info", error="é\u2028", intended=None, completed=None, final=True)
    history = "".join(json.dumps(operation, ensure_ascii=False) + "\n" for operation in (first, second))
    expected = {"cause": "lost update", "message": f"add {WIDE} é\u2028", "operations": [2], "verdict": "invalid"}
    expect("a check reads the history, and prints only its verdict", decode(run(["check"], history).stdout), expected)
    expect("a check of an empty history", decode(run(["check"], "").stdout), {"verdict": "valid"})


program = Program()
try:
    try_outcomes(program)
    try_values(program)
    try_concurrency(program)
except Exception:
    print(program.read_log())
    raise
finally:
    program.process.kill()
try_checks()
refused = run([], "")
expect("without the socket, it says what to do", refused.returncode != 0 and "shared = true" in refused.stderr, True)
sys.exit(failures > 0)
