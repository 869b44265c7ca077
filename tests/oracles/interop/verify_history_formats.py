"""The specification's basic terms: files, digests, canonical JSON, times and classes."""

import hashlib
import json
from datetime import datetime
from typing import Any, NamedTuple

import rfc8785
from cryptography.exceptions import InvalidSignature

CLASSES = ["none", "additive", "mutating", "disruptive", "outage", "data-loss"]
MUTATING = CLASSES.index("mutating")
DATA_LOSS = CLASSES.index("data-loss")
HOUR = 3600
# What reading a malformed record raises. Such a record signs nothing.
MALFORMED = (ValueError, LookupError, TypeError, AttributeError, InvalidSignature)


class File(NamedTuple):
    kind: str | None
    text: str


MISSING = File(None, "")
Json = dict[str, Any]
Tree = dict[str, File]


def require(condition: object) -> None:
    if not condition:
        raise ValueError("malformed")


def require_members(value: Json, names: str, optional: str = "") -> None:
    require(value.keys() - set(optional.split()) == set(names.split()))


def digest(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()


def canonical(value: Json) -> str:
    """The RFC 8785 form, without a line feed."""
    return rfc8785.dumps(value).decode()


def parse_canonical(text: str, ending: str = "\n") -> Json:
    value = json.loads(text)
    require(canonical(value) + ending == text)
    return value


def parse_time(text: str) -> float:
    require(text.endswith("Z"))
    return datetime.strptime(text, "%Y-%m-%dT%H:%M:%S%z").timestamp()


def read_record(tree: Tree, path: str) -> str:
    require(tree[path].kind in ("file", "executable"))
    return tree[path].text.replace("\r\n", "\n")


def changed_paths(old: Tree, new: Tree) -> set[str]:
    return {path for path in old | new if old.get(path) != new.get(path)}


def names_below(directory: str, paths: Tree | set[str]) -> set[str]:
    """Each NAME for which a path is in `directory/NAME/`."""
    split = (path.split("/") for path in paths)
    return {parts[1] for parts in split if len(parts) > 2 and parts[0] == directory}
