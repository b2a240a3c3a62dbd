"""Lines of JSON with exact numbers."""

import json
from decimal import Decimal
from typing import Any

_decoder = json.JSONDecoder(parse_float=Decimal)
_encoder = json.JSONEncoder(ensure_ascii=False, allow_nan=False)


def decode(line: bytes) -> Any:
    return _decoder.decode(line.decode())


def encode(value: object) -> bytes:
    return _text(value).encode() + b"\n"


def _text(value: object) -> str:
    """The module json cannot write a Decimal as a number."""
    if isinstance(value, Decimal) and value.is_finite():
        return str(value)
    if isinstance(value, (list, tuple)):
        return "[" + ",".join(map(_text, value)) + "]"
    if isinstance(value, dict):
        if not all(isinstance(key, (str, int)) for key in value):
            raise TypeError("the keys of a JSON object must be strings or integers")
        return "{" + ",".join(f"{_text(str(key))}:{_text(item)}" for key, item in value.items()) + "}"
    return _encoder.encode(value)
