"""Section "Decisions": which are authentic and valid, and what they decide."""

import json
import posixpath
from base64 import b64decode
from contextlib import suppress
from dataclasses import dataclass

from verify_history_formats import (
    HOUR,
    MALFORMED,
    Json,
    Tree,
    parse_canonical,
    parse_time,
    read_record,
    require,
    require_members,
)
from verify_history_rules import Rules
from verify_history_signatures import open_envelope, ssh_signer
from verify_history_trust import Trust

ORDINARY = "urn:countersign:approval:v1"
EMERGENCY = "urn:countersign:emergency-approval:v1"
STANDING = "urn:countersign:standing-approval:v1"
PREDICATE = (
    "decision approvalId principal approvedAt expiresAt trustVersion reason policyDigest renderer"
)
SUBJECTS = {
    ORDINARY: ("plan.json", "change.json"),
    EMERGENCY: ("plan.json", "change.json"),
    STANDING: ("standing.json",),
}


class Decision:
    def __init__(self, text: str) -> None:
        statement = parse_canonical(text, ending="")
        [subject] = statement["subject"]
        predicate = statement["predicate"]
        require(statement["_type"] == "https://in-toto.io/Statement/v1")
        require(subject["name"] in SUBJECTS[statement["predicateType"]])
        require_members(predicate, PREDICATE, optional="withdraws accepts projectId")
        require(predicate["trustVersion"].isdecimal())
        self.subject: str = subject["digest"]["sha256"]
        self.purpose: str = statement["predicateType"]
        self.approves = {"approve": True, "reject": False}[predicate["decision"]]
        self.id: str = predicate["approvalId"]
        self.person: str = predicate["principal"]
        self.given = parse_time(predicate["approvedAt"])
        self.expires = parse_time(predicate["expiresAt"])
        self.trust_version = int(predicate["trustVersion"])
        self.reason: str = predicate["reason"]
        self.names: list[str] = predicate.get("withdraws", [])
        self.accepts: list[Json] = predicate.get("accepts", [])
        self.project_id: str | None = predicate.get("projectId")

    def withdraws(self, other: "Decision") -> bool:
        if self.person != other.person or self.approves == other.approves:
            return False
        if other.id in self.names or self.id in other.names:
            return other.id in self.names
        return self.given > other.given if self.approves else self.given >= other.given


def authentic_decisions(tree: Tree, directory: str, subject: str, trust: Trust) -> list[Decision]:
    decisions = []
    for path in tree:
        if posixpath.dirname(path) != f"{directory}/approvals" or not path.endswith(".json"):
            continue
        with suppress(*MALFORMED):
            text = read_record(tree, path)
            if path.endswith(".intoto.json"):
                text, key = open_envelope(text, trust.keys)
            else:
                key = ssh_signer(text, read_record(tree, path + ".sig"))
            decision = Decision(text)
            require(trust.owners[key] == decision.person and decision.person in trust.people)
            require(decision.subject == subject and decision.id not in trust.revoked_ids)
            decisions.append(decision)
    return decisions


def approval_ids(tree: Tree) -> dict[str, str]:
    """The id of each approval in plans/, authentic or not, by its path."""
    ids = {}
    for path in tree:
        with suppress(*MALFORMED):
            require(path.startswith("plans/"))
            text = read_record(tree, path)
            if path.endswith(".intoto.json"):
                text = b64decode(json.loads(text)["payload"]).decode()
            decision = Decision(text)
            if decision.approves:
                ids[path] = decision.id
    return ids


@dataclass
class Judge:
    """Weighs decisions at one time, by one commit's rules."""

    rules: Rules
    time: float
    used: frozenset[str]
    used_before: float

    def is_current_here(self, approval: Decision) -> bool:
        return approval.given - 300 <= self.time < approval.expires and approval.project_id in (
            None,
            self.rules.project_id,
        )

    def is_valid_approval(self, decision: Decision) -> bool:
        return (
            decision.approves
            and self.is_current_here(decision)
            and decision.expires - decision.given <= self.rules.trust.longest_approval
            and decision.id not in self.used
            and decision.given >= self.used_before
            and decision.trust_version <= self.rules.trust.version
        )

    def is_emergency(self, approval: Decision, decisions: list[Decision]) -> bool:
        rejections = [d for d in decisions if d.person == approval.person and not d.approves]
        return (
            approval.purpose == EMERGENCY
            and self.is_valid_approval(approval)
            and approval.expires - approval.given <= HOUR
            and any(character.isalnum() for character in approval.reason)
            and not approval.accepts
            and not any(approval.id in r.names or r.given >= approval.given for r in rejections)
        )

    def passes(self, decisions: list[Decision], env: str, rank: int, for_rule: bool) -> bool:
        trust = self.rules.trust
        if self.time >= trust.expires and not for_rule:
            return False
        places = trust.places(env, rank)
        ordinary = [d for d in decisions if d.purpose == ORDINARY]
        left = [d for d in ordinary if not any(other.withdraws(d) for other in ordinary)]
        if any(not d.approves and trust.roles[d.person].intersection(places) for d in left):
            return False
        if trust.can_fill({d.person for d in left if self.is_valid_approval(d)}, places):
            return True
        return not for_rule and any(
            self.is_emergency(d, decisions) and trust.may_sign_alone(d.person, env)
            for d in decisions
        )
