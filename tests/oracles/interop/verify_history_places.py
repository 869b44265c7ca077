"""Finds the real place of a hunk: the lines under which it is nested."""

import re

from verify_history_versions import name_before_version

SECTION = re.compile(r"\ufeff?[ \t]*(\[[^\[\]]+\]|\[\[[^\[\]]+\]\])\s*([#;].*)?")
IMAGE = re.compile(r"""([ \t]*- image:[ \t]+["']?)([^\s"']+)["']?""")


def real_place(above: list[str], hunk: list[str]) -> list[str]:
    section: list[str] = []
    stack: list[tuple[int, str]] = []
    for line in (line.rstrip() for line in above):
        depth = depth_of(line)
        if depth is None:
            continue
        while stack and stack[-1][0] >= depth:
            stack.pop()
        if SECTION.fullmatch(line):
            section = [line]
        else:
            stack.append((depth, line))
    limit = next((depth for depth in map(depth_of, hunk) if depth is not None), 0)
    return section + [without_image_version(line) for depth, line in stack if depth < limit]


def depth_of(line: str) -> int | None:
    indentation = len(line) - len(line.lstrip(" \t"))
    text = line[indentation:].rstrip()
    if not text or text.startswith(("#", ";", "//")):
        return None
    return 2 * indentation + (text == "-" or text.startswith("- "))


def without_image_version(line: str) -> str:
    uncommented = re.sub(r"[ \t]+#.*", "", line)
    image = IMAGE.fullmatch(uncommented)
    if not image:
        return line
    name = name_before_version(image[2])
    return image[1] + name if name else uncommented
