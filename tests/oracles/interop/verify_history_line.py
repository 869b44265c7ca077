"""Section "A valid history": tries every division of a line into merges."""

import time
from collections.abc import Iterator
from dataclasses import dataclass, replace
from itertools import accumulate, combinations

from verify_history_beside import Entry, is_rejected
from verify_history_decisions import Judge, approval_ids
from verify_history_formats import Tree, names_below
from verify_history_merge import Merge
from verify_history_rules import Rules, readable_rules

LONGEST_MERGE = 250


@dataclass(frozen=True)
class State:
    """What the proved merges up to a commit leave to the next."""

    at: int
    used: frozenset[str]
    earlier_bases: tuple[int, ...] = ()  # those since which no merge took a document

    def after(self, merge: Merge, last: int) -> "State":
        bases = () if merge.taken else (*self.earlier_bases, self.at)
        return State(last, self.used | merge.used(), bases)


class Line:
    """Commits are known by their position. The pinned one is 0."""

    def __init__(
        self,
        trees: list[Tree],
        dates: list[float],
        entries: list[Entry],
        refs: list[Tree],
        skips: set[int],
    ) -> None:
        self.trees, self.entries, self.refs, self.skips = trees, entries, refs, skips
        self.now = time.time()
        self.times = [min(date, self.now) for date in accumulate(dates, max)]
        self.rules = readable_rules(trees)

    def is_valid(self) -> bool:
        recorded = [entry.approvals for entry in self.entries if entry.last == 0]
        used = frozenset(approval_ids(self.trees[0]).values()).union(*recorded)
        states = {State(0, used)}
        while states := {state for state in states if state.at in self.rules}:
            if any(state.at == len(self.trees) - 1 for state in states):
                return True
            states = {following for state in states for following in self.successors(state)}
        return False

    def judge(self, state: State, last: int, recorded_at: float = 0) -> Judge:
        moment = min(max(self.times[last], recorded_at), self.now)
        used_before = self.times[0] - self.rules[0].trust.longest_approval
        return Judge(self.rules[state.at], moment, state.used, used_before)

    def merge(self, state: State, base: int, last: int, beside: Tree) -> Merge:
        return Merge(self.judge(state, last), self.trees[base], self.trees[last], beside)

    def needs_no_document(self, judge: Judge, old: int, new: int) -> bool:
        return Merge(judge, self.trees[old], self.trees[new], {}, with_documents=False).is_proved

    def successors(self, state: State) -> Iterator[State]:
        rules = self.rules[state.at]
        if entries := self.range_from(state.at, rules):
            if self.skips.isdisjoint(range(state.at + 1, entries[0].last + 1)):
                yield from self.recorded_range(state, entries)
            return
        for last in range(state.at + 1, len(self.trees))[:LONGEST_MERGE]:
            if last == state.at + 1 or not self.swallows_another(state, last):
                merges = list(self.committed(state, last))
                if self.skips.isdisjoint(range(state.at + 1, last + 1)):
                    merges += self.unrecorded(state, last)
                else:
                    merges = [merge for merge in merges if merge.taken]
                yield from (state.after(merge, last) for merge in merges)
            if self.range_from(last, rules):
                break

    def range_from(self, base: int, rules: Rules) -> list[Entry]:
        """The valid entries of the recorded range with this base, if there is one."""
        valid = [entry for entry in self.entries if entry.is_valid(rules)]
        for age, entry in enumerate(valid):
            is_ignored = any(base < older.base < entry.last for older in valid[:age])
            if entry.base == base < entry.last and not is_ignored:
                return [each for each in valid if (each.base, each.last) == (base, entry.last)]
        return []

    def recorded_range(self, start: State, entries: list[Entry]) -> Iterator[State]:
        end = entries[0].last
        singly = {start}
        for last in range(start.at + 1, end + 1):
            singly = {after for state in singly for after in self.recorded(state, last, entries)}
        listed = [entry.approvals for entry in entries]
        for state in singly.union(self.recorded(start, end, entries)):
            yield replace(state, used=state.used.union(*listed))

    def recorded(self, state: State, last: int, entries: list[Entry]) -> Iterator[State]:
        old, new = self.trees[state.at], self.trees[last]
        for entry in entries:
            judge = self.judge(state, last, entry.time)
            counts = not is_rejected(entry.files, judge.rules)
            files = entry.listed_files()
            merge = Merge(judge, old, new, files, with_documents=counts, with_terms=counts)
            if merge.is_proved and last in self.rules and (merge.taken or last == state.at + 1):
                yield state.after(merge, last)

    def swallows_another(self, state: State, last: int) -> bool:
        """Whether the last of several commits is complete, or a proved run before it."""
        runs = combinations(range(state.at, last), 2)
        earlier = (self.merge(state, base, end, {}) for base, end in runs)
        alone = self.merge(state, last - 1, last, {})
        return is_complete(alone) or any(run.is_proved and is_complete(run) for run in earlier)

    def committed(self, state: State, last: int) -> Iterator[Merge]:
        first = state.at + 1
        if last > first and self.needs_no_document(self.judge(state, first), state.at, first):
            return
        for base in (state.at, *state.earlier_bases):
            if self.needs_no_document(self.judge(state, last), state.at, base):
                merge = self.merge(state, base, last, {})
                if merge.is_proved and (merge.taken or last == base + 1):
                    yield merge

    def unrecorded(self, state: State, last: int) -> Iterator[Merge]:
        sets = self.refs + [entry.files for entry in self.entries if entry.last == last]
        sets = [files for files in sets if not is_rejected(files, self.rules[state.at])]
        for beside in unions(sets) if last == state.at + 1 else sets:
            merge = self.merge(state, state.at, last, beside)
            shorter = (self.merge(state, base, last, beside) for base in range(state.at + 1, last))
            is_shortest = not any(takes_from(each, beside) for each in shorter)
            if merge.is_proved and takes_from(merge, beside) and is_shortest:
                yield merge


def unions(sets: list[Tree]) -> Iterator[Tree]:
    for count in range(1, len(sets) + 1):
        for chosen in combinations(sets, count):
            yield {path: file for files in chosen for path, file in files.items()}


def takes_from(merge: Merge, beside: Tree) -> bool:
    return any(document.name in names_below("plans", beside) for document in merge.taken)


def is_complete(merge: Merge) -> bool:
    return bool(merge.taken) and merge.paths_in_need(merge.documents) <= merge.changed
