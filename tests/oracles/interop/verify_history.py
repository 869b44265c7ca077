"""A second verifier, written from docs/reference/specification.md and the pages it links to.

Usage: verify_history.py DIRECTORY_OF_VECTORS

It compares its verdict with each vector's `passed`. The specification does not define which
commits are blamed, so `unsigned` is not compared. A vector has its project at the root, so
other directories are not implemented.
"""

import json
import sys
from itertools import combinations
from pathlib import Path

from verify_history_beside import read_entries
from verify_history_formats import File, Json, Tree, parse_time
from verify_history_line import Line
from verify_history_route import bypassed, find_line, may_skip
from verify_history_rules import readable_rules


def as_sets(sets: list[dict[str, str]]) -> list[Tree]:
    return [{path: File("file", text) for path, text in texts.items()} for texts in sets]


def read_trees(commits: list[Json], parents: list[list[int]], project: Json) -> list[Tree]:
    listings: list[Json] = []
    for commit, own in zip(commits, parents):
        listings.append((listings[own[0]] if own else project) | commit["files"])
    return [{path: File(**file) for path, file in files.items() if file} for files in listings]


def is_divisible(vector: Json, project: Json, tip: int, checks_bypass: bool) -> bool:
    """Whether one of the lines that end with a commit divides into proved merges."""
    commits, beside = vector["commits"][: tip + 1], vector.get("beside", {})
    parents = [commit.get("parents", [n - 1] if n else []) for n, commit in enumerate(commits)]
    trees = read_trees(commits, parents, project)
    records = as_sets(beside.get("records", []))
    ids = beside.get("ids", [])[: tip + 1]
    entries = read_entries(records, {name: n for n, name in enumerate(ids)})
    rules = readable_rules(trees)
    ends = {entry.last for entry in entries}
    possible = [n for n in range(tip + 1) if may_skip(n, parents, trees, ends)]
    for skips in (set(some) for n in range(len(possible) + 1) for some in combinations(possible, n)):
        ordered = [own[::-1] if n in skips else own for n, own in enumerate(parents)]
        numbers = find_line(ordered, entries, rules)
        positions = {ids[n]: position for position, n in enumerate(numbers) if n < len(ids)}
        line = Line(
            trees=[trees[n] for n in numbers],
            dates=[parse_time(commits[n]["time"]) for n in numbers],
            entries=read_entries(records, positions),
            refs=as_sets(beside.get("refs", [])),
            skips={position for position, n in enumerate(numbers) if n in skips},
        )
        sides = bypassed(parents, numbers, entries, rules) if checks_bypass else []
        if line.is_valid() and not any(is_divisible(vector, project, n, False) for n in sides):
            return True
    return False


def passes(vector: Json, project: Json) -> bool:
    return is_divisible(vector, project, len(vector["commits"]) - 1, True)


def main(directory: Path) -> int:
    vectors = {path.stem: json.loads(path.read_bytes()) for path in directory.glob("*.json")}
    project = vectors.pop("project")
    disagreements = [
        f"{name}: expected passed = {vector['passed']}"
        for name, vector in sorted(vectors.items())
        if passes(vector, project) != vector["passed"]
    ]
    print("\n".join(disagreements) or f"{len(vectors)} vectors agree")
    return 1 if disagreements else 0


if __name__ == "__main__":
    sys.exit(main(Path(sys.argv[1])))
