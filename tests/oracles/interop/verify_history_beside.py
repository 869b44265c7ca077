"""The section "Records beside the branch": sets and their entries. The walk says when they count."""

import base64
import re
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass

from verify_history_decisions import decisions_in, read_decision
from verify_history_documents import (
    Document,
    documents_of_merge,
    is_touched,
    with_listed,
)
from verify_history_formats import (
    MALFORMED,
    File,
    Tree,
    digest,
    parse_object,
    parse_time,
    read_record,
    require,
)
from verify_history_rules import Rules
from verify_history_signatures import fingerprint, open_envelope

ENTRY_MEMBERS = {"format", "project", "base", "last", "time", "requests", "approvals"}


@dataclass(frozen=True)
class Entry:
    """What a `merge.json` claims, whoever signed it."""

    envelope: bytes
    project: str
    base: str
    last: str
    time: int
    approval_ids: frozenset[str]

    def is_valid(self, rules: Rules) -> bool:
        try:
            _, key = open_envelope(self.envelope, rules.key_owners)
        except MALFORMED:
            return False
        signer = rules.key_owners[key]
        return (
            self.project == rules.project
            and signer not in rules.people
            and "applier" in rules.roles[signer]
            and fingerprint(key) not in rules.revoked_keys
        )


def read_entry(envelope: bytes) -> Entry:
    entry = parse_object(base64.b64decode(parse_object(envelope)["payload"], validate=True))
    require(entry.keys() == ENTRY_MEMBERS and entry["format"] == "countersign-merge/1", "not an entry")
    require(isinstance(entry["requests"], list) and isinstance(entry["approvals"], list), "not a list")
    texts = [entry["project"], entry["base"], entry["last"], *entry["requests"], *entry["approvals"]]
    require(all(isinstance(text, str) for text in texts), "not a string")
    return Entry(
        envelope=envelope,
        project=entry["project"],
        base=entry["base"],
        last=entry["last"],
        time=parse_time(entry["time"]),
        approval_ids=frozenset(entry["approvals"]),
    )


@dataclass(frozen=True)
class RecordSet:
    files: Tree
    entry: Entry | None = None  # A ref has none.

    def is_rejected(self, rules: Rules) -> bool:
        names = {found[1] for path in self.files if (found := re.match(r"requests/([^/]+)/approvals/", path))}
        return any(
            not decision.approves and decision.subject == digest(f"pull request {name} of {rules.project}\n")
            for name in names
            for decision in decisions_in(self.files, f"requests/{name}", rules)
        )

    def without_unlisted_approvals(self, rules: Rules) -> "RecordSet":
        files = dict(self.files)
        for path in self.files:
            with suppress(*MALFORMED):
                decision = read_decision(self.files, path, rules)
                if decision.approves and decision.id not in self.entry.approval_ids:
                    del files[path]
        return RecordSet(files, self.entry)


def documents_of_set(one: RecordSet, last: Tree, changed: set[str], rules: Rules) -> list[Document]:
    """The set's documents, and the merge's changes that list one of them, with their other plans."""
    documents = documents_of_merge(one.files | last, changed | set(one.files), rules)
    own = with_listed([document for document in documents if is_touched(document, set(one.files))], documents)
    for document in own:
        document.is_of_a_set = True
    return with_listed(own + [change for change in documents if any(map(change.lists, own))], documents)


def documents_with(sets: Sequence[RecordSet], last: Tree, changed: set[str], rules: Rules) -> list[Document]:
    """The documents of a merge with these sets. A set adds to the committed files, and replaces none."""
    of_sets = [document for one in sets for document in documents_of_set(one, last, changed, rules)]
    covered = {document.directory for document in of_sets}
    committed = documents_of_merge(last, changed, rules)
    return of_sets + [document for document in committed if document.directory not in covered]


class Beside:
    """All sets of a project. A commit of the records branch that has no entry never counts."""

    def __init__(self, records: list[dict[str, str]], refs: list[dict[str, str]]) -> None:
        self.refs = [RecordSet(as_tree(texts)) for texts in refs]
        self.records: list[RecordSet] = []  # oldest first
        for files in map(as_tree, records):
            with suppress(*MALFORMED):
                self.records.append(RecordSet(files, read_entry(read_record(files, "merge.json"))))

    def starting_at(self, base: str | None) -> list[RecordSet]:
        return [record for record in self.records if record.entry.base == base]

    def ending_at(self, last: str | None) -> list[RecordSet]:
        return [record for record in self.records if record.entry.last == last]


def as_tree(texts: dict[str, str]) -> Tree:
    return {path: File("file", text) for path, text in texts.items()}
