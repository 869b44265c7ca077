"""What the whole specification builds on: files, digests, JSON, times and patterns."""

import hashlib
import json
import re
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any

import rfc8785

CLASSES = ["none", "additive", "mutating", "disruptive", "outage", "data-loss"]
HOUR = 3600
DAY = 24 * HOUR

# What reading a malformed input can raise. Whatever is malformed signs nothing.
MALFORMED = (ValueError, LookupError, TypeError, AttributeError)

Json = dict[str, Any]


@dataclass(frozen=True)
class File:
    """What is at a path. A missing file has no kind and an empty text."""

    kind: str | None
    text: str

    @property
    def is_regular(self) -> bool:
        return self.kind in ("file", "executable")


MISSING = File(None, "")

# All files of a commit, by their paths.
Tree = dict[str, File]


def changed_paths(old: Tree, new: Tree) -> set[str]:
    return {path for path in old.keys() | new.keys() if old.get(path) != new.get(path)}


def require(condition: object, problem: str) -> None:
    if not condition:
        raise ValueError(problem)


def digest(content: str | bytes) -> str:
    return hashlib.sha256(content.encode() if isinstance(content, str) else content).hexdigest()


def read_record(tree: Tree, path: str) -> bytes:
    require(tree[path].is_regular, "a record must be a file")
    return tree[path].text.replace("\r\n", "\n").encode()


def parse_object(content: str | bytes) -> Json:
    value = json.loads(content)
    require(isinstance(value, dict), "not a JSON object")
    return value


def parse_canonical(content: bytes, ending: bytes = b"\n") -> Json:
    value = parse_object(content)
    require(rfc8785.dumps(value) + ending == content, "not canonical")
    return value


def parse_time(text: str) -> int:
    """Returns the seconds since 1970."""
    require(re.fullmatch(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ", text, re.ASCII), "not a time")
    return int(datetime.fromisoformat(text).astimezone(UTC).timestamp())


def rank(class_name: str) -> int:
    return CLASSES.index(class_name)


def split_lines(text: str) -> list[str]:
    """Splits after each line feed, and nowhere else."""
    return re.findall(r"[^\n]*\n|[^\n]+", text)


def matches(patterns: list[str], path: str) -> bool:
    """As in a .gitignore, the last pattern that fits decides, and a directory covers all below it."""
    names = path.split("/")
    for length in range(1, len(names) + 1):
        for pattern in reversed(patterns):
            if pattern_fits(pattern.removeprefix("!"), "/".join(names[:length]), length < len(names)):
                if not pattern.startswith("!"):
                    return True
                break
    return False


def pattern_fits(pattern: str, path: str, is_directory: bool) -> bool:
    pattern = re.sub(r"(?<!\\) +$", "", pattern)
    if not pattern or pattern.startswith("#") or (pattern.endswith("/") and not is_directory):
        return False
    pattern = pattern.removesuffix("/")
    pattern = pattern.removeprefix("/") if "/" in pattern else "**/" + pattern
    return re.fullmatch(as_regex(pattern), path, re.ASCII | re.IGNORECASE | re.DOTALL) is not None


def as_regex(pattern: str) -> str:
    wildcards = {"**/": "(?:.*/)?", "/**": "/.+", "*": "[^/]*", "?": "[^/]"}
    regex = ""
    open_braces = 0
    for token in re.findall(r"(?<![^/])\*\*/|/\*\*$|\\.|\[[!^]?.[^\]]*\]|.", pattern):
        if token in wildcards:
            regex += wildcards[token]
        elif token == "{":
            open_braces += 1
            regex += "(?:"
        elif token == "," and open_braces:
            regex += "|"
        elif token == "}" and open_braces:
            open_braces -= 1
            regex += ")"
        elif token.startswith("[") and len(token) > 1:
            regex += "(?!/)" + re.sub(r"^\[!", "[^", token)
        else:
            regex += re.escape(token[-1])
    return regex
