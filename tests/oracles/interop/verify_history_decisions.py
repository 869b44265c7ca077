"""Reads approvals and rejections, and finds the authentic ones."""

import re
from contextlib import suppress
from dataclasses import dataclass

from verify_history_formats import (
    MALFORMED,
    read_canonical,
    read_time,
    require,
    require_members,
    strings,
    typed,
)
from verify_history_git import Tree, read_record
from verify_history_rules import Rules
from verify_history_signatures import Signed, read_envelope, read_ssh_signature
from verify_history_trust import Principal, Trust

CLOCK_SKEW = 300
PURPOSES = {
    "urn:countersign:approval:v1": "ordinary",
    "urn:countersign:emergency-approval:v1": "emergency",
    "urn:countersign:standing-approval:v1": "standing",
}
PREDICATE = (
    "decision approvalId principal approvedAt expiresAt trustVersion reason policyDigest renderer"
)


class Statement:
    """What a decision says, whoever signed it."""

    def __init__(self, signed: Signed) -> None:
        statement = read_canonical(signed.payload, ending=b"")
        require(statement["_type"] == "https://in-toto.io/Statement/v1")
        (subject,) = statement["subject"]
        predicate = statement["predicate"]
        require_members(predicate, PREDICATE, "withdraws accepts projectId")
        require(re.fullmatch("[0-9]+", predicate["trustVersion"]))
        self.signed = signed
        self.purpose = PURPOSES[statement["predicateType"]]
        names = ["standing.json"] if self.purpose == "standing" else ["plan.json", "change.json"]
        require(subject["name"] in names)
        self.subject = typed(subject["digest"]["sha256"], str)
        self.approves = {"approve": True, "reject": False}[predicate["decision"]]
        self.id = typed(predicate["approvalId"], str)
        self.principal = typed(predicate["principal"], str)
        self.given_at = read_time(predicate["approvedAt"])
        self.expires_at = read_time(predicate["expiresAt"])
        self.trust_version = int(predicate["trustVersion"])
        self.reason = typed(predicate["reason"], str)
        self.withdraws = strings(predicate.get("withdraws", []))
        self.accepts = bool(predicate.get("accepts"))
        self.project_id: str | None = predicate.get("projectId")

    @property
    def duration(self) -> int:
        return self.expires_at - self.given_at

    def is_current(self, time: int) -> bool:
        return self.given_at <= time + CLOCK_SKEW and time < self.expires_at

    def is_for_project(self, rules: Rules) -> bool:
        return self.project_id in (None, rules.project_id)


@dataclass(frozen=True)
class Decision:
    """An authentic statement."""

    person: Principal
    says: Statement


def read_statements(tree: Tree, directory: str = ".+") -> dict[str, Statement]:
    """By path, those in `approvals/` of the directories that match the expression."""
    statements = {}
    for path in tree:
        if re.fullmatch(directory + r"/approvals/[^/]*\.json", path):
            with suppress(*MALFORMED):
                statements[path] = Statement(read_signed(tree, path))
    return statements


def read_signed(tree: Tree, path: str) -> Signed:
    if path.endswith(".intoto.json"):
        return read_envelope(read_record(tree, path))
    return read_ssh_signature(read_record(tree, path), read_record(tree, path + ".sig"))


def decisions_about(subject: str, tree: Tree, directory: str, trust: Trust) -> list[Decision]:
    decisions = []
    for statement in read_statements(tree, re.escape(directory)).values():
        if statement.subject != subject or statement.id in trust.revoked_ids:
            continue
        signer = trust.signer(statement.signed)
        if signer and signer.id == statement.principal and not signer.machine:
            decisions.append(Decision(signer, statement))
    return decisions
