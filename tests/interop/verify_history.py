"""Checks the test vectors with a second verifier, written from the specification alone.

Usage: verify_history.py DIRECTORY_OF_THE_VECTORS

This file has the sections "History" and "Test vectors" of docs/reference/specification.md.
Each module verify_history_*.py has another part. Like the vectors, they know only a project
at the repository root. They need the packages `cryptography` and `rfc8785`.
"""

import argparse
import json
import sys
import time
from dataclasses import dataclass
from pathlib import Path

from verify_history_decisions import Judge, decisions_in
from verify_history_formats import MALFORMED, File, Json, Tree, parse_time
from verify_history_merge import Merge
from verify_history_rules import Rules
from verify_history_terms import terms_in_force

MAX_WAITING = 250


@dataclass(frozen=True)
class Commit:
    time: int
    tree: Tree


class WalkEnds(Exception):
    """A rule is not signed, or the rules cannot be read."""


class Walk:
    """Groups commits into merges and judges them. A commit is known by its number, and 0 is pinned."""

    def __init__(self, commits: list[Commit]) -> None:
        self.commits = commits
        self.last_judged = 0  # The commits after this one wait.
        self.earlier_bases: list[int] = []  # The bases of the latest merges that took no document.
        self.used_ids: set[str] = set()
        self.refused: list[int] = []

    def passes(self) -> bool:
        try:
            self.use_pinned_approvals()
            for number in range(1, len(self.commits)):
                self.visit(number)
                if number - self.last_judged >= MAX_WAITING:
                    self.judge_one_by_one(number)
            self.judge_one_by_one(len(self.commits) - 1)
            self.rules()
        except WalkEnds:
            return False
        return not self.refused

    def rules(self) -> Rules:
        try:
            return Rules(self.commits[self.last_judged].tree)
        except MALFORMED as error:
            raise WalkEnds from error

    def use_pinned_approvals(self) -> None:
        tree, rules = self.commits[0].tree, self.rules()
        for directory in {"/".join(path.split("/")[:2]) for path in tree if path.startswith("plans/")}:
            self.used_ids |= {decision.id for decision in decisions_in(tree, directory, rules)}

    def try_merge(self, base: int, last: int, at: int | None = None, with_documents: bool = True) -> Merge:
        """Judges at the time of the commit `at`, which usually is the last one."""
        judge = Judge(self.rules(), self.commits[last if at is None else at].time, frozenset(self.used_ids))
        terms = terms_in_force(self.commits[self.last_judged].tree, judge.rules, judge.time)
        return Merge(self.commits[base].tree, self.commits[last].tree, judge, terms, with_documents)

    def judge_merge(self, base: int, last: int) -> None:
        merge = self.try_merge(base, last)
        if not merge.is_proved:
            self.refused += range(self.last_judged + 1, last + 1)
        if any(map(merge.rules.is_rule, merge.unsigned_paths)):
            raise WalkEnds
        self.used_ids |= merge.approval_ids
        self.earlier_bases = [] if merge.takes_a_document else [*self.earlier_bases, base]
        self.last_judged = last

    def judge_one_by_one(self, last: int) -> None:
        while self.last_judged < last:
            self.judge_merge(self.last_judged, self.last_judged + 1)

    def visit(self, number: int) -> None:
        base = self.find_base(number)
        if base is not None:
            self.judge_one_by_one(base)
            self.judge_merge(base, number)

    def find_base(self, number: int) -> int | None:
        """The six steps. Returns the base of the merge that this commit ends, or None if the commit waits."""
        parent = number - 1
        alone = self.try_merge(parent, number)
        may_end_a_merge = alone.touches_a_passing_document
        if parent == self.last_judged and alone.is_proved:  # step 1
            return parent
        if may_end_a_merge and alone.is_whole:  # step 2
            return parent
        if self.try_merge(self.last_judged, number).is_proved_with_a_document:  # step 3
            return self.last_judged
        if may_end_a_merge:
            for base in reversed(self.earlier_bases):  # step 4
                undoing = self.try_merge(self.last_judged, base, at=number, with_documents=False)
                if undoing.is_proved and self.try_merge(base, number).is_proved_with_a_document:
                    return base
            for base in reversed(range(self.last_judged + 1, parent)):  # step 5
                if self.try_merge(base, number).is_whole:
                    return base
        return None  # step 6


def with_changes(tree: Tree, files: Json) -> Tree:
    kept = {path: file for path, file in tree.items() if path not in files}
    return kept | {path: File(file["kind"], file["text"]) for path, file in files.items() if file is not None}


def read_commits(project: Json, vector: Json) -> list[Commit]:
    commits = []
    tree = with_changes({}, project)
    commit_time = 0
    now = int(time.time())
    for commit in vector["commits"]:
        tree = with_changes(tree, commit["files"])
        commit_time = min(max(parse_time(commit["time"]), commit_time), now)
        commits.append(Commit(commit_time, tree))
    return commits


def main() -> int:
    parser = argparse.ArgumentParser(description="Verifies each test vector by the specification.")
    parser.add_argument("vectors", type=Path, help="the directory of the vectors")
    directory: Path = parser.parse_args().vectors
    project_file = directory / "project.json"
    vector_files = sorted(set(directory.glob("*.json")) - {project_file})
    if not project_file.is_file() or not vector_files:
        parser.error(f"{directory} must have project.json and at least one vector")
    project = json.loads(project_file.read_bytes())
    agreeing = 0
    for file in vector_files:
        vector = json.loads(file.read_bytes())
        walk = Walk(read_commits(project, vector))
        passed = walk.passes()
        if (passed, walk.refused) == (vector["passed"], vector["unsigned"]):
            agreeing += 1
        else:
            print(
                f"{file.name}: expected passed={vector['passed']} unsigned={vector['unsigned']},"
                f" found passed={passed} unsigned={walk.refused}"
            )
    print(f"{agreeing} vectors agree")
    return 0 if agreeing == len(vector_files) else 1


if __name__ == "__main__":
    sys.exit(main())
