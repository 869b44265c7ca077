"""Searches for a line that divides into proved merges: the section "A valid history"."""

from collections.abc import Iterator
from functools import cache

from verify_history_beside import Entry, Repository
from verify_history_decisions import read_statements
from verify_history_git import Commit
from verify_history_lines import Lines, Step
from verify_history_merges import Merge
from verify_history_passing import Used
from verify_history_rules import Rules, rules_of


@cache
def is_valid(repository: Repository, tip: Commit) -> bool:
    rules = rules_of(repository.pinned)
    if rules is None:
        return False
    used = used_at_pin(repository, rules)
    return any(
        Division(repository, line).exists(0, used) and not bypasses(repository, line)
        for line in Lines(repository).to(tip)
    )


def used_at_pin(repository: Repository, rules: Rules) -> Used:
    pinned = repository.pinned
    said = (says for commit in pinned.history for says in read_statements(commit.tree).values())
    committed = frozenset(says.id for says in said if says.approves)
    listed = (entry.approvals for entry in repository.entries if entry.last in pinned.history)
    return Used(committed.union(*listed), pinned.time - rules.trust.longest_approval)


def bypasses(repository: Repository, line: list[Step]) -> bool:
    aside = line[-1].commit.history - repository.pinned.history - {step.commit for step in line}
    return any(
        entry.last in aside and entry.is_valid_in(entry.base) and is_valid(repository, entry.last)
        for entry in repository.entries
    )


class Division:
    """Tries every way to divide one line. A position is an index into the line."""

    def __init__(self, repository: Repository, line: list[Step]) -> None:
        self.repository, self.line = repository, line
        self.position = {step.commit: at for at, step in enumerate(line)}
        self.dead_ends: set[tuple[int, Used]] = set()
        self.spans = {
            entry: (self.position[entry.base], self.position[entry.last])
            for entry in repository.entries
            if entry.base in self.position
            and entry.last in self.position
            and self.position[entry.base] < self.position[entry.last]
            and entry.is_valid_in(entry.base)
        }

    def exists(self, base: int, used: Used) -> bool:
        """Whether the commits after `base` divide into proved merges."""
        rules = rules_of(self.line[base].commit)
        if rules is None or (base, used) in self.dead_ends:
            return False
        if base == len(self.line) - 1:
            return True
        if any(self.exists(*after) for after in self.next_steps(base, rules, used)):
            return True
        self.dead_ends.add((base, used))
        return False

    def next_steps(self, base: int, rules: Rules, used: Used) -> Iterator[tuple[int, Used]]:
        """Where the next merge or recorded range can end, and what is used then."""
        last = self.end_of_recorded_range(base)
        if last is not None:
            entries = [entry for entry, span in self.spans.items() if span == (base, last)]
            listed = frozenset[str]().union(*(entry.approvals for entry in entries))
            as_one = self.recorded_merge(base, last, entries, {used})
            one_by_one = {used}
            for at in range(base, last):
                one_by_one = self.recorded_merge(at, at + 1, entries, one_by_one)
            yield from ((last, after.plus(listed)) for after in as_one | one_by_one)
            return
        for last in range(base + 1, len(self.line)):
            commit = self.line[last].commit
            sets = [entry.files for entry in self.repository.entries if entry.last is commit]
            merge = Merge(self.line, base, last, rules, used)
            yield from ((last, after) for after in merge.as_unrecorded(sets + self.repository.refs))
            if self.end_of_recorded_range(last) is not None:
                return

    def recorded_merge(
        self, base: int, last: int, entries: list[Entry], before: set[Used]
    ) -> set[Used]:
        rules = rules_of(self.line[base].commit)
        if rules is None:
            return set()
        merges = [Merge(self.line, base, last, rules, used) for used in before]
        return {used for merge in merges for entry in entries for used in merge.as_recorded(entry)}

    def end_of_recorded_range(self, base: int) -> int | None:
        older_bases: list[int] = []
        for start, end in self.spans.values():
            if start == base:
                return None if any(base < other < end for other in older_bases) else end
            older_bases.append(start)
        return None
