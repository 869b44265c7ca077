"""Section "A valid history", first paragraph: which commits are on the line.

Commits are known by their number in the vector. The pinned one is 0, and the tip is the last.
"""

from typing import NamedTuple

from verify_history_beside import Entry


class Goal(NamedTuple):
    commit: int
    entry: int  # its index, which is lower for an older entry


class Route(NamedTuple):
    commits: list[int]  # from the pinned commit to the tip
    detours: dict[int, Entry]  # what leads off a first parent, by the child's position on the line


def ancestors_of_each(parents: list[list[int]]) -> list[set[int]]:
    ancestors: list[set[int]] = []
    for own in parents:
        ancestors.append(set(own).union(*(ancestors[parent] for parent in own)))
    return ancestors


def find_route(parents: list[list[int]], entries: list[Entry]) -> Route:
    ancestors = ancestors_of_each(parents)
    goals: dict[int, Goal] = {}  # by `last`, of its oldest entry
    goal: Goal | None = None  # at first the `last` of the newest entry that counts
    for index, entry in enumerate(entries):
        if entry.last not in goals:
            goals[entry.last] = Goal(entry.base, index)
            goal = Goal(entry.last, index)

    commits = [len(parents) - 1]
    detours: dict[int, Entry] = {}
    while (commit := commits[-1]) != 0:
        # A goal that is reached is no ancestor either. Of two that lie ahead, the older wins.
        ahead = [g for g in (goal, goals.get(commit)) if g and g.commit in ancestors[commit]]
        goal = min(ahead, key=lambda each: each.entry, default=None)
        parent = parents[commit][0]
        if goal:
            parent = next(p for p in parents[commit] if goal.commit in {p, *ancestors[p]})
            if parent != parents[commit][0]:
                detours[commit] = entries[goal.entry]
        commits.append(parent)
    commits.reverse()
    return Route(commits, {commits.index(commit): entry for commit, entry in detours.items()})
