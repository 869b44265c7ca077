"""Section "Diffs": what sources make of a file."""

import re
from collections.abc import Iterator
from contextlib import suppress

from verify_history_formats import MALFORMED, File, Json, digest, require

SECTION = re.compile(r"\ufeff?\s*(\[[^\[\]]+\]|\[\[[^\[\]]+\]\])\s*([#;].*)?")
IMAGE = re.compile(r"(\s*- image: +)(\S+)(\s+#.*)?")


def is_text(file: File) -> bool:
    return "\0" not in file.text and len(file.text.encode()) <= 4 * 1024 * 1024


def split_lines(text: str) -> list[str]:
    return re.findall(r"[^\n]*\n|[^\n]+", text)


def split_version(word: str) -> tuple[str, str]:
    """A name, and what follows the `:` or `@` that ends it."""
    end = re.search(r"[:@][^/]*$", word)
    return (word[: end.start()], end[0][1:]) if end else (word, "")


def depth(line: str) -> int | None:
    rest = line.lstrip(" \t")
    if not rest.strip() or rest.startswith(("#", ";", "//")):
        return None
    is_item = rest.startswith("- ") or rest.rstrip() == "-"
    return 2 * (len(line) - len(rest)) + is_item


def real_place(above: list[str], hunk: list[str]) -> list[str]:
    section: list[str] = []
    stack: list[tuple[int, str]] = []
    for line in map(str.rstrip, above):
        level = depth(line)
        if level is None:
            continue
        while stack and stack[-1][0] >= level:
            stack.pop()
        if SECTION.fullmatch(line):
            section = [line]
        elif image := IMAGE.fullmatch(line):
            stack.append((level, image[1] + split_version(image[2])[0]))
        else:
            stack.append((level, line))
    first = next((level for level in map(depth, hunk) if level is not None), 0)
    return section + [line for level, line in stack if level < first]


def reveal(line: str | Json, known: list[str]) -> str:
    """A line with its sign. A hidden one must be among the known lines."""
    if isinstance(line, str):
        return line
    whole = line["start"][0] + {digest(each): each for each in known}[line["sha256"]]
    require(whole.startswith(line["start"]))
    return whole


def apply_hunks(hunks: list[Json], text: list[str], known: list[str], placed: bool) -> list[str]:
    result: list[str] = []
    done = 0
    for hunk in hunks:
        lines = [reveal(line, known) for line in hunk["lines"]]
        require(all(line[0] in " -+" for line in lines))
        old = [line[1:] for line in lines if line[0] != "+"]
        [start] = [at for at in range(len(text) + 1) if text[at : at + len(old)] == old]
        require(start >= done)
        if placed:
            real = real_place(text[:start], [line[1:] for line in lines])
            require([reveal(line, real) for line in hunk["place"]] == [" " + line for line in real])
        result += text[done:start] + [line[1:] for line in lines if line[0] != "-"]
        done = start + len(old)
    return result + text[done:]


def apply_source(source: Json, text: list[str], old: File, new: File) -> list[str] | None:
    """One step on the way from the old file to the new, or None if the source does not fit."""
    with suppress(*MALFORMED):
        require((source["before"], source["after"]) == (old.kind, new.kind))
        [(form, content)] = source["content"].items()
        if form == "digests":
            before, after = (digest(file.text) if file.kind else None for file in (old, new))
            require(content == {"before": before, "after": after} and "".join(text) == old.text)
            return split_lines(new.text)
        require(form in ("hunks", "placedHunks") and is_text(old) and is_text(new))
        placed = form == "placedHunks"
        hunks = content if placed else [{"lines": lines} for lines in content]
        return apply_hunks(hunks, text, split_lines(old.text) + split_lines(new.text), placed)
    return None


def results(sources: list[Json], text: list[str], old: File, new: File) -> Iterator[list[str]]:
    """What all the sources make of a text, in each order in which they fit."""
    if not sources:
        yield text
    steps = [apply_source(source, text, old, new) for source in sources]
    for index, step in enumerate(steps):
        if step is not None and step not in steps[:index]:
            rest = [source for source, other in zip(sources, steps) if other != step]
            yield from results(rest, step, old, new)
