"""Patterns: lists as in a .gitignore, with alternatives and without regard to ASCII case."""

import re

from verify_history_formats import require

WILDCARDS = {"**/": "(?:.*/)?", "/**": "/.+", "*": "[^/]*", "?": "[^/]"}
TOKEN = re.compile(r"(?<![^/])\*\*/|/\*\*$|\[[^\]]+\]|\\.|.")


def expand(pattern: str) -> list[str]:
    braces = re.search(r"(?<!\\)\{([^{}]*)\}", pattern)
    if not braces:
        return [pattern]
    expanded: set[str] = set()
    for choice in braces[1].split(","):
        expanded.update(expand(pattern[: braces.start()] + choice + pattern[braces.end() :]))
        require(len(expanded) <= 1000)
    return sorted(expanded)


def translate(token: str) -> str:
    if token.startswith("[") and token.endswith("]"):
        return "(?!/)" + token.replace("[!", "[^", 1)
    return WILDCARDS.get(token, re.escape(token[-1]))


def compile_glob(glob: str) -> re.Pattern[str]:
    """An expression for paths, of which those of directories end with a slash."""
    start = "" if "/" in glob.rstrip("/") else "(?:.*/)?"
    middle = "".join(map(translate, TOKEN.findall(glob.strip("/"))))
    end = "/" if glob.endswith("/") else "/?"
    return re.compile(f"{start}{middle}(?<!/){end}", re.ASCII | re.IGNORECASE | re.DOTALL)


class Patterns:
    def __init__(self, patterns: list[str]) -> None:
        require(all(len(pattern.encode()) <= 1000 for pattern in patterns))
        lines = [line.rstrip(" ") for pattern in patterns for line in expand(pattern)]
        require(len("".join(lines).encode()) <= 256 * 1024)
        self.last_first = [
            (compile_glob(line.removeprefix("!")), not line.startswith("!"))
            for line in reversed(lines)
            if line and not line.startswith("#")
        ]

    def match(self, path: str) -> bool:
        directories = [path[: slash.end()] for slash in re.finditer("/", path)]
        return any(
            next((listed for glob, listed in self.last_first if glob.fullmatch(part)), False)
            for part in [*directories, path]
        )
