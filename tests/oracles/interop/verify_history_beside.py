"""Sets and entries: the section "Records beside the branch"."""

from contextlib import suppress
from dataclasses import dataclass

from verify_history_decisions import decisions_about, read_statements
from verify_history_formats import (
    MALFORMED,
    digest,
    read_json,
    read_time,
    require,
    require_members,
    strings,
)
from verify_history_git import Commit, Tree, read_record, subdirectories
from verify_history_rules import Rules, rules_of
from verify_history_signatures import read_envelope


class Entry:
    """A lower `number` is older. `base` and `last` are None if there is no such commit."""

    def __init__(self, number: int, files: Tree, commits: dict[str, Commit]) -> None:
        self.number, self.files = number, files
        self.signed = read_envelope(read_record(files, "merge.json"))
        entry = read_json(self.signed.payload)
        require_members(entry, "format project base last time requests approvals")
        require(entry["format"] == "countersign-merge/1")
        self.project: str = entry["project"]
        self.base, self.last = commits.get(entry["base"]), commits.get(entry["last"])
        self.time = read_time(entry["time"])
        self.requests = strings(entry["requests"])
        self.approvals = frozenset(strings(entry["approvals"]))

    def is_valid_in(self, commit: Commit | None) -> bool:
        rules = commit and rules_of(commit)
        if not rules or rules.project != self.project:
            return False
        signer = rules.trust.signer(self.signed)
        return signer is not None and signer.machine and "applier" in signer.roles

    def without_unlisted_approvals(self) -> Tree:
        unlisted = {
            path
            for path, statement in read_statements(self.files).items()
            if statement.approves and statement.id not in self.approvals
        }
        return {path: file for path, file in self.files.items() if path not in unlisted}


@dataclass(frozen=True, eq=False)
class Repository:
    pinned: Commit
    entries: list[Entry]
    refs: list[Tree]


def read_entries(sets: list[Tree], commits: dict[str, Commit]) -> list[Entry]:
    entries = []
    for number, files in enumerate(sets):
        with suppress(*MALFORMED):
            entries.append(Entry(number, files, commits))
    return entries


def is_rejected_set(files: Tree, rules: Rules) -> bool:
    for name in subdirectories(files, "requests"):
        subject = digest(f"pull request {name} of {rules.project}\n".encode())
        decisions = decisions_about(subject, files, f"requests/{name}", rules.trust)
        if any(not decision.says.approves for decision in decisions):
            return True
    return False
