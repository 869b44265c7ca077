"""Finds all lines that lead from a tip back to the pinned commit."""

from collections.abc import Iterator
from dataclasses import dataclass

from verify_history_beside import Entry, Repository
from verify_history_git import Commit, changed_paths
from verify_history_needs import is_record

MAX_LEFT_OUT = 250


@dataclass(frozen=True)
class Step:
    commit: Commit
    skips: bool = False


@dataclass(frozen=True)
class Heading:
    entry: Entry
    goal: Commit | None


class Lines:
    def __init__(self, repository: Repository) -> None:
        self.pinned = repository.pinned
        self.oldest_with_last: dict[Commit | None, Entry] = {}
        for entry in repository.entries:
            self.oldest_with_last.setdefault(entry.last, entry)

    def to(self, tip: Commit) -> Iterator[list[Step]]:
        """Each line begins with the pinned commit."""
        guides = [entry for entry in self.oldest_with_last.values() if not self.misleads(entry)]
        headings = [Heading(entry, entry.last) for entry in guides]
        usable = [heading for heading in headings if self.can_follow(heading, tip)]
        return self.walk(tip, usable[-1:])

    def walk(self, commit: Commit, headings: list[Heading]) -> Iterator[list[Step]]:
        """The last of `headings` guides; the others wait until its goal is reached."""
        if commit is self.pinned:
            yield [Step(commit)]
            return
        headings = [heading for heading in headings if self.is_on_the_way(heading, commit)]
        entry = self.oldest_with_last.get(commit)
        if entry and (not headings or entry.number < headings[-1].entry.number):
            to_base = Heading(entry, entry.base)
            if self.is_on_the_way(to_base, commit):
                headings.append(to_base)
        if headings:
            choices = [(parent_towards(headings[-1].goal, commit), False)]
        else:
            choices = [(parent, False) for parent in commit.parents[:1]]
            if self.may_skip(commit):
                choices.append((commit.parents[1], True))
        for parent, skips in choices:
            for line in self.walk(parent, headings):
                yield [*line, Step(commit, skips)]

    def misleads(self, entry: Entry) -> bool:
        """Whether the way from its `last` to its `base` leaves a first parent that it may not."""
        if entry.last is None or entry.base not in entry.last.history:
            return False
        return not self.can_follow(Heading(entry, entry.base), entry.last)

    def is_on_the_way(self, heading: Heading, commit: Commit) -> bool:
        return heading.goal is not commit and self.can_follow(heading, commit)

    def can_follow(self, heading: Heading, commit: Commit) -> bool:
        if heading.goal not in commit.history:
            return False
        while commit is not heading.goal:
            parent = parent_towards(heading.goal, commit)
            if parent is not commit.parents[0] and not self.may_lead(heading.entry, commit, parent):
                return False
            commit = parent
        return True

    def may_lead(self, entry: Entry, commit: Commit, parent: Commit) -> bool:
        passed_by = (self.oldest_with_last.get(one) for one in left_out(commit, parent))
        return (
            entry.is_valid_in(commit.parents[0])
            and entry.is_valid_in(parent)
            and not any(other and other.number < entry.number for other in passed_by)
        )

    def may_skip(self, commit: Commit) -> bool:
        if len(commit.parents) != 2:
            return False
        second = commit.parents[1]
        skipped = left_out(commit, second)
        return (
            len(skipped) <= MAX_LEFT_OUT
            and all(second.history.issuperset(one.parents[1:]) for one in skipped)
            and not any(one in self.oldest_with_last for one in skipped)
            and only_records_follow_approvals(skipped)
        )


def parent_towards(goal: Commit | None, commit: Commit) -> Commit:
    return next(parent for parent in commit.parents if goal in parent.history)


def left_out(commit: Commit, parent: Commit) -> list[Commit]:
    """The first parents of `commit` that `parent` lacks, oldest first."""
    commits = []
    while commit.parents and commit.parents[0] not in parent.history:
        commit = commit.parents[0]
        commits.append(commit)
    return commits[::-1]


def only_records_follow_approvals(commits: list[Commit]) -> bool:
    approved = False
    for commit in commits:
        if len(commit.parents) == 1:
            changed = changed_paths(commit.parents[0].tree, commit.tree)
            approved |= any(is_in_approvals(path) for path in changed & commit.tree.keys())
            if approved and not all(is_record(path) for path in changed):
                return False
    return True


def is_in_approvals(path: str) -> bool:
    parts = path.split("/")
    return len(parts) > 3 and parts[0] == "plans" and parts[2] == "approvals"
