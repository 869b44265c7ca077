"""The section "Records beside the branch": sets and their entries."""

import base64
from contextlib import suppress

from verify_history_decisions import decisions_in, read_decision
from verify_history_formats import (
    MALFORMED,
    Json,
    Tree,
    digest,
    parse_object,
    read_record,
    require,
)
from verify_history_rules import Rules
from verify_history_signatures import fingerprint, open_envelope

ENTRY_MEMBERS = {"format", "project", "base", "last", "time", "requests", "approvals"}


def entry_of(records: Tree) -> Json:
    """What the entry says, valid or not. Empty if it is malformed."""
    with suppress(*MALFORMED):
        entry = parse_object(base64.b64decode(parse_object(records["merge.json"].text)["payload"]))
        require(entry.keys() == ENTRY_MEMBERS and entry["format"] == "countersign-merge/1", "not an entry")
        return entry
    return {}


def has_valid_entry(records: Tree, rules: Rules) -> bool:
    with suppress(*MALFORMED):
        _, key = open_envelope(read_record(records, "merge.json"), rules.key_owners)
        signer = rules.key_owners[key]
        require(signer not in rules.people and "applier" in rules.roles[signer], "not an applier")
        return fingerprint(key) not in rules.revoked_keys and entry_of(records)["project"] == rules.project
    return False


def is_rejected(records: Tree, rules: Rules) -> bool:
    return any(
        not decision.approves and decision.subject == digest(f"pull request {number} of {rules.project}\n")
        for number in {path.split("/")[1] for path in records if path.startswith("requests/")}
        for decision in decisions_in(records, f"requests/{number}", rules)
    )


def without_unlisted(records: Tree, rules: Rules) -> Tree:
    kept = dict(records)
    for path in records:
        with suppress(*MALFORMED):
            decision = read_decision(records, path, rules)
            if decision.approves and decision.id not in entry_of(records)["approvals"]:
                del kept[path]
    return kept
