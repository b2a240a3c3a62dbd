"""The functions that mock.py calls."""

import asyncio
import sys
import threading
from typing import Any

from harrow_client import Operation, Outcome, Request, Verdict, check, fail, ok, retry, serve, unknown

released = threading.Event()


def throw(request: Request) -> Outcome:
    raise ValueError("first\nsecond")


def nothing(request: Request) -> Any:
    return None


def chatter(request: Request) -> Outcome:
    print("chatter on standard output")
    return ok()


def wait(request: Request) -> Outcome:
    released.wait()
    return ok(request.value)


async def release(request: Request) -> Outcome:
    await asyncio.sleep(0)
    released.set()
    return ok()


def judge(history: list[Operation]) -> Verdict:
    print("chatter")
    if not history:
        return Verdict("valid")
    first, second = history
    assert first.node == 2 and first.invoked > 1 and second.completed is None and second.final
    return Verdict("invalid", "lost update", f"{first.f} {first.argument} {second.error}", [second.index])


if sys.argv[1:] == ["check"]:
    check(judge)
else:
    serve(
        {
            "fields": lambda r: ok([r.f, r.key, r.node, r.address, r.client, r.timeout == 1000.5]),
            "ok": lambda r: ok(node=1),
            "fail": lambda r: fail("mismatch", node="10.0.0.1"),
            "retry": lambda r: retry("refused"),
            "unknown": lambda r: unknown("lost"),
            "throw": throw,
            "nothing": nothing,
            "nan": lambda r: ok(float("nan")),
            "chatter": chatter,
            "echo": lambda r: ok(r.value),
            "increment": lambda r: ok(r.value + 1),
            "wait": wait,
            "release": release,
            "hang": lambda r: ok(threading.Event().wait()),
        }
    )
