"""Reads the test vectors, whose format crates/verify/tests/README.md describes."""

from dataclasses import dataclass
from pathlib import Path

from verify_history_beside import Repository, read_entries
from verify_history_formats import Json, read_json, read_time
from verify_history_git import Commit, File, Tree

PROJECT = "project.json"


@dataclass(frozen=True)
class Vector:
    name: str
    repository: Repository
    tip: Commit
    passed: bool


def read_vectors(directory: Path) -> list[Vector]:
    project = with_files({}, read_json((directory / PROJECT).read_bytes()))
    paths = sorted(path for path in directory.iterdir() if path.name != PROJECT)
    return [read_vector(path, project) for path in paths]


def read_vector(path: Path, project: Tree) -> Vector:
    vector = read_json(path.read_bytes())
    commits: list[Commit] = []
    for number, commit in enumerate(vector["commits"]):
        numbers = commit.get("parents", [number - 1] if number else [])
        parents = tuple(commits[parent] for parent in numbers)
        tree = with_files(parents[0].tree if parents else project, commit["files"])
        commits.append(Commit(read_time(commit["time"]), parents, tree))
    beside = vector.get("beside", {})
    by_id = dict(zip(beside.get("ids", []), commits, strict=False))
    entries = read_entries([read_set(texts) for texts in beside.get("records", [])], by_id)
    refs = [read_set(texts) for texts in beside.get("refs", [])]
    return Vector(path.stem, Repository(commits[0], entries, refs), commits[-1], vector["passed"])


def with_files(tree: Tree, files: Json) -> Tree:
    kept = {path: file for path, file in tree.items() if path not in files}
    return kept | {
        path: File(file["kind"], file["text"].encode()) for path, file in files.items() if file
    }


def read_set(texts: dict[str, str]) -> Tree:
    return {path: File("file", text.encode()) for path, text in texts.items()}
