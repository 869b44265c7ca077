"""Section "A valid history", first paragraph: which commits are on the line.

Commits are known by their number in the vector. The pinned one is 0, and the tip is the last.
"""

from typing import NamedTuple

from verify_history_beside import Entry
from verify_history_formats import Tree, changed_paths
from verify_history_rules import Rules

RECORD_DIRECTORIES = ("plans/", "standing-approvals/")


class Goal(NamedTuple):
    commit: int
    entry: int  # its index, which is lower for an older entry


class Detour(NamedTuple):
    first_parent: int
    taken_parent: int
    entry: int


class Route(NamedTuple):
    commits: list[int]  # from the pinned commit to the tip
    detours: list[Detour]  # from the tip back


def ancestors_of_each(parents: list[list[int]]) -> list[set[int]]:
    ancestors: list[set[int]] = []
    for own in parents:
        ancestors.append(set(own).union(*(ancestors[parent] for parent in own)))
    return ancestors


def follow_goals(parents: list[list[int]], entries: list[Entry]) -> Route:
    ancestors = ancestors_of_each(parents)
    goals: dict[int, Goal] = {}  # by `last`, of its oldest entry
    goal: Goal | None = None  # at first the `last` of the newest entry that counts
    for index, entry in enumerate(entries):
        if entry.last not in goals:
            goals[entry.last] = Goal(entry.base, index)
            goal = Goal(entry.last, index)

    commits = [len(parents) - 1]
    detours: list[Detour] = []
    while (commit := commits[-1]) != 0:
        # A goal that is reached is no ancestor either. Of two that lie ahead, the older wins.
        ahead = [g for g in (goal, goals.get(commit)) if g and g.commit in ancestors[commit]]
        goal = min(ahead, key=lambda each: each.entry, default=None)
        parent = parents[commit][0]
        if goal:
            parent = next(p for p in parents[commit] if goal.commit in {p, *ancestors[p]})
            if parent != parents[commit][0]:
                detours.append(Detour(parents[commit][0], parent, goal.entry))
        commits.append(parent)
    commits.reverse()
    return Route(commits, detours)


def skipped_by(detour: Detour, route: Route, parents: list[list[int]]) -> set[int]:
    skipped, commit = set(), detour.first_parent
    while commit not in route.commits:
        skipped.add(commit)
        commit = parents[commit][0]
    return skipped


def find_line(parents: list[list[int]], entries: list[Entry], rules: dict[int, Rules]) -> list[int]:
    route = follow_goals(parents, entries)
    for detour in route.detours:
        older, (entry, *newer) = entries[: detour.entry], entries[detour.entry :]
        both = (detour.first_parent, detour.taken_parent)
        is_valid = all(parent in rules and entry.is_valid(rules[parent]) for parent in both)
        if not is_valid or skipped_by(detour, route, parents) & {each.last for each in older}:
            return find_line(parents, older + newer, rules)
    return route.commits


def bypassed(
    parents: list[list[int]], line: list[int], entries: list[Entry], rules: dict[int, Rules]
) -> list[int]:
    """The `last` of each valid entry that the tip has and the line leaves out."""
    left_out = ancestors_of_each(parents)[-1] - set(line)
    return [
        entry.last
        for entry in entries
        if entry.last in left_out and entry.base in rules and entry.is_valid(rules[entry.base])
    ]


def may_skip(commit: int, parents: list[list[int]], trees: list[Tree], ends: set[int]) -> bool:
    """Whether a line may go to the second parent of a commit without an entry."""
    if len(parents[commit]) != 2:
        return False
    own, second = parents[commit]
    branch = ancestors_of_each(parents)[second] | {second}
    has_edits = False  # among the later commits that are left out
    while own not in branch:
        first, *merged = parents[own]
        if own in ends or not branch.issuperset(merged):
            return False
        changed = set() if merged else changed_paths(trees[first], trees[own])
        has_edits |= any(not path.startswith(RECORD_DIRECTORIES) for path in changed)
        written = changed.intersection(trees[own])
        if has_edits and any(path.startswith("plans/") and "/approvals/" in path for path in written):
            return False
        own = first
    return True
