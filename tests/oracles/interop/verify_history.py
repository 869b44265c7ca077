"""Checks the test vectors with a second verifier, written from the specification alone.

Usage: verify_history.py DIRECTORY_OF_THE_VECTORS

This file has the sections "History" and "Test vectors" of docs/reference/specification.md,
and the steps that "Records beside the branch" adds to the walk.
Each module verify_history_*.py has another part. Like the vectors, they know only a project
at the repository root. They need the packages `cryptography` and `rfc8785`.
"""

import argparse
import json
import sys
import time
from collections.abc import Sequence
from dataclasses import dataclass
from itertools import zip_longest
from pathlib import Path

from verify_history_beside import Beside, RecordSet, documents_with
from verify_history_decisions import Judge, decisions_in
from verify_history_formats import (
    HOUR,
    MALFORMED,
    File,
    Json,
    Tree,
    changed_paths,
    parse_time,
)
from verify_history_merge import Merge
from verify_history_rules import Rules
from verify_history_terms import terms_in_force

MAX_WAITING = 250


@dataclass(frozen=True)
class Commit:
    id: str | None  # Only entries need it.
    time: int
    tree: Tree


class WalkEnds(Exception):
    """A rule is not signed, or the rules cannot be read."""


class Walk:
    """Groups commits into merges and judges them. A commit is known by its number, and 0 is pinned."""

    def __init__(self, commits: list[Commit], beside: Beside, now: int) -> None:
        self.commits, self.beside, self.now = commits, beside, now
        self.numbers = {commit.id: number for number, commit in enumerate(commits)}
        self.last_judged = 0  # The commits after this one wait.
        self.earlier_bases: list[int] = []  # The bases of the latest merges that took no document.
        self.used_ids: set[str] = set()
        self.used_before = 0  # All approvals that were given before this time are used.
        self.refused: list[int] = []

    def passes(self) -> bool:
        try:
            self.use_pinned_approvals()
            for number in range(1, len(self.commits)):
                if number > self.last_judged:  # An entry can reach ahead.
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
        self.used_before = self.commits[0].time - rules.approval_max_hours * HOUR
        for directory in {"/".join(path.split("/")[:2]) for path in tree if path.startswith("plans/")}:
            self.used_ids |= {decision.id for decision in decisions_in(tree, directory, rules)}
        for record in self.beside.ending_at(self.commits[0].id):
            self.used_ids |= record.entry.approval_ids

    def try_merge(
        self,
        base: int,
        last: int,
        sets: Sequence[RecordSet] = (),
        *,
        at: int | None = None,
        with_documents: bool = True,
        with_terms: bool = True,
    ) -> Merge:
        """Judges at the time `at`, which usually is that of the last commit."""
        rules, old, new = self.rules(), self.commits[base].tree, self.commits[last].tree
        judge = Judge(rules, self.commits[last].time if at is None else at, frozenset(self.used_ids), self.used_before)
        terms = terms_in_force(self.commits[self.last_judged].tree, rules, judge.time) if with_terms else []
        documents = documents_with(sets, new, changed_paths(old, new), rules) if with_documents else []
        return Merge(old, new, judge, terms, documents)

    def conclude(self, base: int, last: int, merge: Merge) -> None:
        if not merge.is_proved:
            self.refused.append(last)
        if any(map(merge.rules.is_rule, merge.unsigned_paths)):
            raise WalkEnds
        self.used_ids |= merge.approval_ids
        self.earlier_bases = [] if merge.takes_a_document else [*self.earlier_bases, base]
        self.last_judged = last

    def judge_merge(self, base: int, last: int, sets: Sequence[RecordSet] = ()) -> None:
        self.judge_one_by_one(base)
        self.conclude(base, last, self.try_merge(base, last, sets))

    def judge_one_by_one(self, last: int) -> None:
        for base in range(self.last_judged, last):
            self.conclude(base, base + 1, self.try_merge(base, base + 1))

    def visit(self, number: int) -> None:
        parent = number - 1
        if self.valid_records(parent):
            self.judge_one_by_one(parent)  # That can change the rules, and so which entries are valid.
        if records := self.valid_records(parent):
            self.judge_recorded(parent, records)
        elif found := self.find_merge(number):
            base, sets = found
            self.judge_merge(base, number, sets)

    def find_merge(self, number: int) -> tuple[int, list[RecordSet]] | None:
        """The six steps. Returns the base and the sets of the merge that this commit ends, or None if it waits."""
        parent = number - 1
        alone = self.try_merge(parent, number)
        may_end_a_merge = alone.touches_a_passing_document
        if parent == self.last_judged and alone.is_proved:  # step 1
            return parent, []
        if may_end_a_merge and alone.is_whole:  # step 2
            return parent, []
        if self.try_merge(self.last_judged, number).is_proved_with_a_document:  # step 3
            return self.last_judged, []
        if unrecorded := self.find_unrecorded(number):
            return unrecorded
        if may_end_a_merge:
            for base in reversed(self.earlier_bases):  # step 4
                undoing = self.try_merge(self.last_judged, base, at=self.commits[number].time, with_documents=False)
                if undoing.is_proved and self.try_merge(base, number).is_proved_with_a_document:
                    return base, []
            for base in reversed(range(self.last_judged + 1, parent)):  # step 5
                if self.try_merge(base, number).is_whole:
                    return base, []
        return None  # step 6

    def find_unrecorded(self, number: int) -> tuple[int, list[RecordSet]] | None:
        candidates = [
            one
            for one in self.beside.ending_at(self.commits[number].id) + self.beside.refs
            if not one.is_rejected(self.rules()) and self.try_merge(number, number, [one]).passing_documents
        ]
        if not candidates:
            return None
        for base in reversed(range(self.last_judged, number)):
            for sets in [*([one] for one in candidates), candidates]:
                merge = self.try_merge(base, number, sets)
                if merge.is_proved and any(document.is_of_a_set for document in merge.taken_documents):
                    return base, sets
        return None

    def valid_records(self, base: int) -> list[RecordSet]:
        """The sets whose valid entries lead from this base to a later commit, oldest first."""
        return [
            record
            for record in self.beside.starting_at(self.commits[base].id)
            if self.numbers.get(record.entry.last, 0) > base and record.entry.is_valid(self.rules())
            if not self.spans_an_older_entry(base, record)
        ]

    def spans_an_older_entry(self, base: int, record: RecordSet) -> bool:
        between = {commit.id for commit in self.commits[base + 1 : self.numbers[record.entry.last]]}
        older = self.beside.records[: self.beside.records.index(record)]
        return any(other.entry.base in between and other.entry.is_valid(self.rules()) for other in older)

    def try_recorded(self, base: int, last: int, record: RecordSet) -> Merge:
        rules = self.rules()
        at = min(max(record.entry.time, self.commits[last].time), self.now)
        if record.is_rejected(rules):
            return self.try_merge(base, last, at=at, with_documents=False, with_terms=False)
        return self.try_merge(base, last, [record.without_unlisted_approvals(rules)], at=at)

    def first_proof(self, base: int, last: int, records: list[RecordSet]) -> Merge:
        """Without a proof, the first attempt stands for all."""
        attempts = [self.try_recorded(base, last, record) for record in records]
        return next((merge for merge in attempts if merge.is_proved), attempts[0])

    def judge_recorded(self, base: int, records: list[RecordSet]) -> None:
        last_id = records[0].entry.last
        last = self.numbers[last_id]
        records = [record for record in records if record.entry.last == last_id]
        merge = self.first_proof(base, last, records)
        if merge.is_proved and not merge.takes_a_document:
            for parent in range(base, last):
                self.conclude(parent, parent + 1, self.first_proof(parent, parent + 1, records))
        else:
            self.conclude(base, last, merge)
        for record in records:
            self.used_ids |= record.entry.approval_ids


def with_changes(tree: Tree, files: Json) -> Tree:
    kept = {path: file for path, file in tree.items() if path not in files}
    return kept | {path: File(file["kind"], file["text"]) for path, file in files.items() if file is not None}


def read_history(project: Json, vector: Json) -> Walk:
    beside = vector.get("beside", {})
    commits = []
    tree = with_changes({}, project)
    commit_time = 0
    now = int(time.time())
    for commit_id, commit in zip_longest(beside.get("ids", []), vector["commits"]):
        tree = with_changes(tree, commit["files"])
        commit_time = min(max(parse_time(commit["time"]), commit_time), now)
        commits.append(Commit(commit_id, commit_time, tree))
    return Walk(commits, Beside(beside.get("records", []), beside.get("refs", [])), now)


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
        walk = read_history(project, vector)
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
