"""Reads a history, and writes the answer of a check."""

import sys
from collections.abc import Callable, Sequence
from contextlib import redirect_stdout
from typing import Any, Literal, NamedTuple

from ._json import decode, encode


class Operation(NamedTuple):
    """An operation of a history. `harrow help HistoryOp` describes the fields. Times are in seconds."""

    index: int  # type: ignore[assignment]  # hides the method of tuples
    process: int
    node: int | None
    f: str
    key: str
    argument: Any
    result: Any
    status: Literal["ok", "fail", "info", "pending"]
    error: str | None
    intended: float | None
    invoked: float
    completed: float | None
    final: bool


class Verdict(NamedTuple):
    verdict: Literal["valid", "invalid", "unknown"]
    cause: str = ""  # a few words that are the same for each failure of this kind, such as "lost update"
    message: str = ""
    operations: Sequence[int] = ()  # the indexes of the operations that the report highlights


def check(judge: Callable[[list[Operation]], Verdict]) -> None:
    """Passes the history to `judge`, and gives its verdict to harrow. What `judge` prints goes to standard error."""
    history = [_operation(decode(line)) for line in sys.stdin.buffer]
    with redirect_stdout(sys.stderr):
        verdict = judge(history)
    answer = verdict._asdict() | {"operations": list(verdict.operations)}
    sys.stdout.buffer.write(encode({name: item for name, item in answer.items() if item}))
    sys.stdout.flush()


def _operation(fields: dict[str, Any]) -> Operation:
    for name in "intended", "invoked", "completed":
        if fields.get(name) is not None:
            fields[name] = float(fields[name])
    return Operation._make(map(fields.get, Operation._fields))
