"""Checks the test vectors with a second verifier, written from the specification.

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

from verify_history_beside import (
    entry_of,
    has_valid_entry,
    is_rejected,
    without_unlisted,
)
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

    def __init__(self, commits: list[Commit], beside: Json) -> None:
        self.numbers = {commit_id: number for number, commit_id in enumerate(beside.get("ids", []))}
        self.recorded = [as_tree(texts) for texts in beside.get("records", [])]
        self.refs = [as_tree(texts) for texts in beside.get("refs", [])]
        self.commits = commits
        self.last_judged = 0  # The commits after this one wait.
        self.earlier_bases: list[int] = []  # The bases of the latest merges that took no document.
        self.used_ids: set[str] = set()
        self.refused: list[int] = []

    def passes(self) -> bool:
        try:
            self.use_pinned_approvals()
            for number in range(1, len(self.commits)):
                if number > self.last_judged and not self.judge_recorded(number - 1):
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
        for records in self.recorded:
            if self.named(records, "last") == 0:
                self.used_ids |= set(entry_of(records)["approvals"])

    def named(self, records: Tree, member: str) -> int:
        """The commit that an entry names, or -1."""
        return self.numbers.get(entry_of(records).get(member), -1)

    def try_merge(self, base: int, last: int) -> Merge:
        return self.try_with(base, last, self.commits[last].time, [])

    def try_with(self, base: int, last: int, at: int, sets: list[Tree] | None, with_terms: bool = True) -> Merge:
        judge = Judge(self.rules(), at, frozenset(self.used_ids))
        terms = terms_in_force(self.commits[self.last_judged].tree, judge.rules, at) if with_terms else []
        return Merge(self.commits[base].tree, self.commits[last].tree, judge, terms, sets)

    def valid_sets(self, base: int) -> list[Tree]:
        sets = [
            records
            for records in self.recorded
            if self.named(records, "base") == base < self.named(records, "last")
            and has_valid_entry(records, self.rules())
        ]
        return [records for records in sets if self.named(records, "last") == self.named(sets[0], "last")]

    def judge_recorded(self, base: int) -> bool:
        if self.valid_sets(base):
            self.judge_one_by_one(base)
        if not (sets := self.valid_sets(base)):
            return False
        last = self.named(sets[0], "last")
        whole = self.try_recorded(last, sets)
        for end in range(base + 1, last + 1) if whole.is_proved and not whole.takes_a_document else [last]:
            self.judge_merge(self.last_judged, end, self.try_recorded(end, sets))
        for records in sets:
            self.used_ids |= set(entry_of(records)["approvals"])
        return True

    def try_recorded(self, last: int, sets: list[Tree]) -> Merge:
        for records in sets:
            at = min(max(parse_time(entry_of(records)["time"]), self.commits[last].time), int(time.time()))
            if is_rejected(records, self.rules()):
                merge = self.try_with(self.last_judged, last, at, None, with_terms=False)
            else:
                merge = self.try_with(self.last_judged, last, at, [without_unlisted(records, self.rules())])
            if merge.is_proved:
                break
        return merge

    def try_unrecorded(self, base: int, last: int) -> Merge | None:
        sets = [records for records in self.recorded if self.named(records, "last") == last] + self.refs
        sets = [records for records in sets if not is_rejected(records, self.rules())]
        for offer in [*([records] for records in sets), sets] if sets else []:
            merge = self.try_with(base, last, self.commits[last].time, offer)
            if merge.is_proved and merge.taken_from_sets:
                return merge
        return None

    def judge_merge(self, base: int, last: int, merge: Merge | None = None) -> None:
        merge = merge or self.try_merge(base, last)
        if not merge.is_proved:
            self.refused.append(last)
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
            merge = self.try_merge(base, number)
            self.judge_merge(base, number, merge if merge.is_proved else self.try_unrecorded(base, number))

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
        for base in reversed(range(self.last_judged, number)):
            if self.try_unrecorded(base, number):
                return base
        if may_end_a_merge:
            for base in reversed(self.earlier_bases):  # step 4
                undoing = self.try_with(self.last_judged, base, self.commits[number].time, None)
                if undoing.is_proved and self.try_merge(base, number).is_proved_with_a_document:
                    return base
            for base in reversed(range(self.last_judged + 1, parent)):  # step 5
                if self.try_merge(base, number).is_whole:
                    return base
        return None  # step 6


def as_tree(texts: dict[str, str]) -> Tree:
    return {path: File("file", text) for path, text in texts.items()}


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
        walk = Walk(read_commits(project, vector), vector.get("beside", {}))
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
