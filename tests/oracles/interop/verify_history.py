"""A second verifier, written from docs/reference/specification.md and the pages it links to.

Usage: verify_history.py DIRECTORY_OF_VECTORS

It compares its verdict with each vector's `passed`. The specification does not define which
commits are blamed, so `unsigned` is not compared. A vector is a straight line of commits with
the project at the root, so neither other parents nor other directories are implemented.
"""

import json
import sys
from pathlib import Path

from verify_history_beside import read_entries
from verify_history_formats import File, Json, Tree, parse_time
from verify_history_line import Line


def as_sets(sets: list[dict[str, str]]) -> list[Tree]:
    return [{path: File("file", text) for path, text in texts.items()} for texts in sets]


def read_line(vector: Json, files: Json) -> Line:
    trees = []
    for commit in vector["commits"]:
        files = files | commit["files"]
        trees.append({path: File(**file) for path, file in files.items() if file})
    dates = [parse_time(commit["time"]) for commit in vector["commits"]]
    beside = vector.get("beside", {})
    entries = read_entries(as_sets(beside.get("records", [])), beside.get("ids", []))
    return Line(trees, dates, entries, as_sets(beside.get("refs", [])))


def main(directory: Path) -> int:
    vectors = {path.stem: json.loads(path.read_bytes()) for path in directory.glob("*.json")}
    project = vectors.pop("project")
    disagreements = [
        f"{name}: expected passed = {vector['passed']}"
        for name, vector in sorted(vectors.items())
        if read_line(vector, project).is_valid() != vector["passed"]
    ]
    print("\n".join(disagreements) or f"{len(vectors)} vectors agree")
    return 1 if disagreements else 0


if __name__ == "__main__":
    sys.exit(main(Path(sys.argv[1])))
