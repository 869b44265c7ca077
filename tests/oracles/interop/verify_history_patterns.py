"""Lists of patterns as in a .gitignore, with {a,b} for alternatives."""

import re
from collections.abc import Iterable

from verify_history_formats import require

MAX_PATTERN_BYTES = 1000
MAX_ALTERNATIVES = 1000
MAX_LIST_BYTES = 256 * 1024

INNERMOST_BRACES = re.compile(r"(?<!\\)\{((?:\\.|[^{}\\])*)\}")
TOKEN = re.compile(r"(?<![^/])\*\*/|\*+|\\.|\[[!^]?+.[^\]]*\]|.", re.DOTALL)


class Patterns:
    def __init__(self, patterns: Iterable[str]) -> None:
        lines = [line for pattern in patterns for line in expand(pattern)]
        require(sum(len(line.encode()) for line in lines) <= MAX_LIST_BYTES)
        lines = [re.sub(r"(?<!\\) +$", "", line) for line in lines if not line.startswith("#")]
        self.lines = [
            (not line.startswith("!"), translate(line.removeprefix("!"))) for line in lines if line
        ]

    def match(self, path: str) -> bool:
        # As in Git, no later line takes a file out of a directory that matches.
        directories = [path[: slash.end()] for slash in re.finditer("/", path)]
        return any(self.last_line_includes(name) for name in [*directories, path])

    def last_line_includes(self, name: str) -> bool:
        verdicts = (includes for includes, regex in reversed(self.lines) if regex.fullmatch(name))
        return next(verdicts, False)


def expand(pattern: str) -> list[str]:
    require(len(pattern.encode()) <= MAX_PATTERN_BYTES)
    braces = INNERMOST_BRACES.search(pattern)
    if not braces:
        return [pattern]
    alternatives: set[str] = set()
    for choice in re.split(r"(?<!\\),", braces[1]):
        alternatives.update(expand(pattern[: braces.start()] + choice + pattern[braces.end() :]))
        require(len(alternatives) <= MAX_ALTERNATIVES)
    return sorted(alternatives)


def translate(pattern: str) -> re.Pattern[str]:
    """An expression for the names that match, where a directory's name ends with a slash."""
    body = pattern.removesuffix("/")
    start = "" if "/" in body else "(?:.*/)?"
    middle = "".join(translate_token(token) for token in TOKEN.findall(body.removeprefix("/")))
    if body.endswith("/**"):
        middle += ".*"
    end = "/" if pattern.endswith("/") else "/?"
    try:
        return re.compile(f"{start}{middle}(?<!/){end}", re.ASCII | re.IGNORECASE | re.DOTALL)
    except re.error as error:
        raise ValueError(pattern) from error


def translate_token(token: str) -> str:
    if token == "**/":
        return "(?:.*/)?"
    if token.startswith("*"):
        return "[^/]*"
    if token == "?":
        return "[^/]"
    if token.startswith("[") and len(token) > 1:
        negation = "^" if token[1] in "!^" else ""
        members = re.escape(token[1 + len(negation) : -1]).replace(r"\-", "-")
        return f"(?!/)[{negation}{members}]"
    return re.escape(token[-1])
