"""Digests, times, classes and strict JSON."""

import hashlib
import json
import re
from collections.abc import Iterable
from datetime import datetime
from typing import Any

import rfc8785

type Json = Any

HOUR = 3600
CLASSES = ("none", "additive", "mutating", "disruptive", "outage", "data-loss")
MUTATING = CLASSES.index("mutating")
DATA_LOSS = CLASSES.index("data-loss")

# Readers index into parsed data freely, so a wrong shape shows as one of these.
MALFORMED = (ValueError, LookupError, TypeError, AttributeError)


def require(condition: object) -> None:
    if not condition:
        raise ValueError("malformed")


def typed[T](value: Json, kind: type[T]) -> T:
    require(type(value) is kind)
    return value


def strings(value: Json) -> tuple[str, ...]:
    return tuple(typed(item, str) for item in typed(value, list))


def require_members(value: Json, required: str, optional: str = "") -> None:
    """Both lists of names are separated by spaces."""
    require(typed(value, dict).keys() - set(optional.split()) == set(required.split()))


def require_unique(items: Iterable[object]) -> None:
    listed = list(items)
    require(len(set(listed)) == len(listed))


def digest(content: bytes) -> str:
    return hashlib.sha256(content).hexdigest()


def read_time(text: str) -> int:
    require(re.fullmatch(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ", text))
    return int(datetime.fromisoformat(text).timestamp())


def read_json(content: bytes) -> Json:
    def unambiguous(pairs: list[tuple[str, Json]]) -> dict[str, Json]:
        require_unique(name for name, _ in pairs)
        return dict(pairs)

    return json.loads(
        content.decode(), object_pairs_hook=unambiguous, parse_constant=lambda _: require(False)
    )


def read_canonical(content: bytes, ending: bytes = b"\n") -> Json:
    value = read_json(content)
    require(rfc8785.dumps(value) + ending == content)
    return value
