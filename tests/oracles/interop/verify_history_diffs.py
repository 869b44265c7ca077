"""The section "Diffs": what a source makes of a file."""

import re
from collections.abc import Iterator

from verify_history_formats import MALFORMED, File, Json, digest, require, split_lines

MAX_TEXT_BYTES = 4 * 1024 * 1024
SECTION = re.compile(r"\ufeff?[ \t]*(\[[^\[\]]+\]|\[\[[^\[\]]+\]\])\s*([#;].*)?")
TAG = r"[A-Za-z0-9][A-Za-z0-9_.+-]{0,127}"
IMAGE_DIGEST = r"sha256:[0-9a-f]{64}"
VERSION = re.compile(rf"{TAG}|{IMAGE_DIGEST}|{TAG}@{IMAGE_DIGEST}")

# A line of a hunk or of a place: a sign and a text, or a hidden line.
Line = str | dict[str, str]


def is_text(file: File) -> bool:
    return "\0" not in file.text and len(file.text.encode()) <= MAX_TEXT_BYTES


def split_version(word: str) -> tuple[str, str]:
    """Returns the name, and what follows the `:` or `@` that ends it."""
    directory, slash, last_part = word.rpartition("/")
    name, *version = re.split("[:@]", last_part, maxsplit=1)
    return directory + slash + name, "".join(version)


def depth(line: str) -> int | None:
    content = line.lstrip(" \t")
    if not content.strip() or content.startswith(("#", ";", "//")):
        return None
    is_item = content.startswith("- ") or content.rstrip() == "-"
    return 2 * (len(line) - len(content)) + is_item


def without_image_version(line: str) -> str:
    found = re.fullmatch(r"([ \t]*- image: +)(\S+)(\s+#.*)?", line)
    return found[1] + split_version(found[2])[0] if found else line


def real_place(lines_above: list[str], hunk_lines: list[str]) -> list[str]:
    section: list[str] = []
    stack: list[tuple[int, str]] = []
    for line in map(str.rstrip, lines_above):
        line_depth = depth(line)
        if line_depth is None:
            continue
        stack = [entry for entry in stack if entry[0] < line_depth]
        if SECTION.fullmatch(line):
            section = [line]
        else:
            stack.append((line_depth, line))
    hunk_depth = next((found for found in map(depth, hunk_lines) if found is not None), 0)
    return section + [without_image_version(line) for line_depth, line in stack if line_depth < hunk_depth]


def reveal(line: Line, candidates: list[str]) -> str:
    """Returns the line with its sign. A hidden line must be one of the candidates."""
    if isinstance(line, str):
        return line
    sign, beginning = line["start"][0], line["start"][1:]
    for candidate in candidates:
        if digest(candidate) == line["sha256"] and candidate.startswith(beginning):
            return sign + candidate
    raise ValueError("the hidden line does not occur")


def apply_hunks(hunks: list[Json], text: list[str], known_lines: list[str]) -> list[str]:
    result: list[str] = []
    position = 0
    for hunk in hunks:
        lines = [reveal(line, known_lines) for line in hunk["lines"]]
        require(all(line[0] in " -+" for line in lines), "a line without a sign")
        old = [line[1:] for line in lines if line[0] != "+"]
        new = [line[1:] for line in lines if line[0] != "-"]
        starts = [start for start in range(len(text) + 1) if text[start : start + len(old)] == old]
        require(len(starts) == 1 and starts[0] >= position, "the old lines must occur once, after the previous hunk")
        start = starts[0]
        if "place" in hunk:
            place = real_place(text[:start], [line[1:] for line in lines])
            require([reveal(line, place) for line in hunk["place"]] == [" " + line for line in place], "another place")
        result += text[position:start] + new
        position = start + len(old)
    return result + text[position:]


def apply_source(source: Json, current: File, old: File, new: File) -> File | None:
    """Takes one step on the way from the old file to the new one. Returns None if the source does not fit."""
    if (source["before"], source["after"]) != (old.kind, new.kind):
        return None
    content = source["content"]
    if "digests" in content:
        before, after = (digest(file.text) if file.kind else None for file in (old, new))
        return new if current == old and content["digests"] == {"before": before, "after": after} else None
    try:
        require(is_text(old) and is_text(new), "only digests sign such a file")
        if "hunks" in content:
            hunks = [{"lines": lines} for lines in content["hunks"]]
        else:
            hunks = [{"place": hunk["place"], "lines": hunk["lines"]} for hunk in content["placedHunks"]]
        lines = apply_hunks(hunks, split_lines(current.text), split_lines(old.text) + split_lines(new.text))
        require(split_lines("".join(lines)) == lines, "the line endings are wrong")
    except MALFORMED:
        return None
    return File(new.kind, "".join(lines))


def outcomes(sources: list[Json], current: File, old: File, new: File) -> Iterator[File]:
    """The files that all sources give, in every order. Sources that take the same step count once."""
    if not sources:
        yield current
    steps = [apply_source(source, current, old, new) for source in sources]
    for step in dict.fromkeys(steps):
        if step is not None:
            rest = [source for source, its_step in zip(sources, steps, strict=True) if its_step != step]
            yield from outcomes(rest, step, old, new)
