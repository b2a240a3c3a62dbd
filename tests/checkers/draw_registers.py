"""Prints a random history of registers as JSON lines: draw_registers.py SEED OPERATIONS CLIENTS KEYS VALUES WRONG

A correct store executes each operation at some time between its invocation and its end. Some operations fail, and some
have an unknown outcome; those take effect at once, later or never. WRONG is the fraction of operations that see an
older value. Such a history may still be linearizable. With 0 for VALUES, no value is written twice."""

import json
import random
import sys
from typing import Any

FAILED, UNKNOWN = 0.03, 0.02

seed, count, clients, keys, values = map(int, sys.argv[1:6])
wrong = float(sys.argv[6])
draw = random.Random(seed)
versions: list[list[Any]] = [[None] for _ in range(keys)]
processes = list(range(clients))
active: dict[int, dict[str, Any]] = {}
late: list[dict[str, Any]] = []
started = now = 0


def emit(client: int, op: dict[str, Any], kind: str, **fields: Any) -> None:
    event = {"process": processes[client], "type": kind, "f": op["f"], "key": f"k{op['key']}", "value": op["value"]}
    print(json.dumps({**event, "time": now, **fields}, separators=(",", ":")))


def invent() -> dict[str, Any]:
    key, f = draw.randrange(keys), draw.choice(["read", "read", "write", "cas"])
    new = draw.randrange(values) if values else started
    value = {"read": None, "write": new, "cas": [draw.choice(versions[key][-2:]), new]}[f]
    return {"f": f, "key": key, "value": value}


def execute(op: dict[str, Any]) -> dict[str, Any]:
    """Returns the fields of the completion."""
    known = versions[op["key"]]
    seen = draw.choice(known[-4:]) if draw.random() < wrong else known[-1]
    if op["f"] == "read":
        return {"kind": "ok", "value": seen}
    if op["f"] == "cas" and seen != op["value"][0]:
        return {"kind": "fail"} if seen is None else {"kind": "fail", "error": "mismatch", "result": seen}
    known.append(op["value"][1] if op["f"] == "cas" else op["value"])
    return {"kind": "ok"}


while started < count or active:
    now += 1000
    client = draw.randrange(clients)
    if late and draw.random() < 0.05:
        execute(late.pop())
    op = active.get(client)
    if op is None:
        if started < count:
            started += 1
            active[client] = invent()
            emit(client, active[client], "invoke")
    elif "end" in op:
        emit(client, op, **op["end"])
        processes[client] += clients * (op["end"]["kind"] == "info")
        del active[client]
    elif (fate := draw.random()) < FAILED:
        op["end"] = {"kind": "fail", "error": "refused"}
    elif fate < FAILED + UNKNOWN:
        op["end"] = {"kind": "info"}
        when = draw.choice(["now", "later", "never"])
        if when == "now":
            execute(op)
        elif when == "later":
            late.append(op)
    else:
        op["end"] = execute(op)
