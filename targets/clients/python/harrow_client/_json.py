"""Lines of JSON with exact numbers."""

import json
from decimal import Decimal
from typing import Any

_decoder = json.JSONDecoder(parse_float=Decimal)
_encoder = json.JSONEncoder(ensure_ascii=False, allow_nan=False)


def decode(line: bytes) -> Any:
    return parse(line.decode())


def encode(value: object) -> bytes:
    return stringify(value).encode() + b"\n"


def parse(text: str) -> Any:
    """Like json.loads, but it rounds no number: one with a fraction or an exponent becomes a Decimal."""
    return _decoder.decode(text)


def stringify(value: object) -> str:
    """Like json.dumps, but it also writes a Decimal, with all its digits."""
    if isinstance(value, Decimal) and value.is_finite():
        return str(value)
    if isinstance(value, (list, tuple)):
        return "[" + ",".join(map(stringify, value)) + "]"
    if isinstance(value, dict):
        if not all(isinstance(key, (str, int)) for key in value):
            raise TypeError("the keys of a JSON object must be strings or integers")
        return "{" + ",".join(f"{stringify(str(key))}:{stringify(item)}" for key, item in value.items()) + "}"
    return _encoder.encode(value)
