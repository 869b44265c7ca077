"""Section "Records beside the branch": sets and their entries."""

import json
from base64 import b64decode
from contextlib import suppress

from verify_history_decisions import approval_ids, authentic_decisions
from verify_history_formats import (
    MALFORMED,
    Tree,
    digest,
    names_below,
    parse_time,
    read_record,
    require,
    require_members,
)
from verify_history_rules import Rules
from verify_history_signatures import open_envelope


def is_rejected(files: Tree, rules: Rules) -> bool:
    for name in names_below("requests", files):
        subject = digest(f"pull request {name} of {rules.project}\n")
        decisions = authentic_decisions(files, f"requests/{name}", subject, rules.trust)
        if any(not decision.approves for decision in decisions):
            return True
    return False


class Entry:
    """An entry and its set. `base` and `last` are their commits' `positions`, or -1."""

    def __init__(self, files: Tree, positions: dict[str, int]) -> None:
        self.files = files
        self.envelope = read_record(files, "merge.json")
        payload = json.loads(b64decode(json.loads(self.envelope)["payload"]))
        require_members(payload, "format project base last time requests approvals")
        require(payload["format"] == "countersign-merge/1")
        self.project: str = payload["project"]
        self.base = positions.get(payload["base"], -1)
        self.last = positions.get(payload["last"], -1)
        self.time = parse_time(payload["time"])
        self.approvals: set[str] = set(payload["approvals"])

    def is_valid(self, rules: Rules) -> bool:
        trust = rules.trust
        with suppress(*MALFORMED):
            _, key = open_envelope(self.envelope, trust.keys)
            return self.project == rules.project and "applier" in trust.roles[trust.owners[key]]
        return False

    def listed_files(self) -> Tree:
        """The set, without the approvals that the entry does not list."""
        ids = approval_ids(self.files)
        unlisted = {path for path in ids if ids[path] not in self.approvals}
        return {path: file for path, file in self.files.items() if path not in unlisted}


def read_entries(sets: list[Tree], positions: dict[str, int]) -> list[Entry]:
    entries = []
    for files in sets:
        with suppress(*MALFORMED):
            entries.append(Entry(files, positions))
    return entries
