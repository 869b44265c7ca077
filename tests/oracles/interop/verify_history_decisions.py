"""The section "Decisions": which ones are authentic, and whether they let a document pass."""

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
)
from verify_history_rules import Rules
from verify_history_signatures import fingerprint, open_envelope, ssh_signer

ORDINARY = "urn:countersign:approval:v1"
EMERGENCY = "urn:countersign:emergency-approval:v1"
STANDING = "urn:countersign:standing-approval:v1"
CLOCK_TOLERANCE = 300


@dataclass(frozen=True)
class Decision:
    subject: str
    subject_name: str
    purpose: str
    approves: bool
    id: str
    signer: str
    given_at: int
    expires_at: int
    trust_version: int
    reason: str
    withdrawn_ids: tuple[str, ...]
    has_accepts: bool

    def is_current(self, time: int) -> bool:
        return self.given_at <= time + CLOCK_TOLERANCE and time < self.expires_at

    def withdraws(self, other: "Decision") -> bool:
        are_ordinary = self.purpose == other.purpose == ORDINARY
        if not are_ordinary or self.signer != other.signer or self.approves == other.approves:
            return False
        is_later = self.given_at > other.given_at or (self.given_at == other.given_at and not self.approves)
        return other.id in self.withdrawn_ids or (is_later and self.id not in other.withdrawn_ids)


def read_decision(tree: Tree, path: str, rules: Rules) -> Decision:
    """Raises one of MALFORMED unless the decision is authentic."""
    content = read_record(tree, path)
    if path.endswith(".intoto.json"):
        content, key = open_envelope(content, rules.key_owners)
    else:
        key = ssh_signer(content, read_record(tree, path + ".sig"))
    statement = parse_canonical(content, ending=b"")
    require(statement["_type"] == "https://in-toto.io/Statement/v1", "not a statement")
    require(statement["predicateType"] in (ORDINARY, EMERGENCY, STANDING), "an unknown purpose")
    (subject,) = statement["subject"]
    predicate = statement["predicate"]
    require({"policyDigest", "renderer"} <= predicate.keys(), "a member is missing")
    require(predicate["trustVersion"].isdecimal(), "not a version")
    decision = Decision(
        subject=subject["digest"]["sha256"],
        subject_name=subject["name"],
        purpose=statement["predicateType"],
        approves={"approve": True, "reject": False}[predicate["decision"]],
        id=predicate["approvalId"],
        signer=predicate["principal"],
        given_at=parse_time(predicate["approvedAt"]),
        expires_at=parse_time(predicate["expiresAt"]),
        trust_version=int(predicate["trustVersion"]),
        reason=predicate["reason"],
        withdrawn_ids=tuple(predicate.get("withdraws", [])),
        has_accepts=bool(predicate.get("accepts")),
    )
    require(rules.key_owners[key] == decision.signer and decision.signer in rules.people, "not this person's key")
    require(fingerprint(key) not in rules.revoked_keys and decision.id not in rules.revoked_ids, "revoked")
    return decision


def decisions_in(tree: Tree, directory: str, rules: Rules) -> list[Decision]:
    """The authentic decisions beside a document, whatever they are about."""
    decisions = []
    for path in tree:
        if path.rpartition("/")[0] == f"{directory}/approvals" and path.endswith(".json"):
            with suppress(*MALFORMED):
                decisions.append(read_decision(tree, path, rules))
    return decisions


@dataclass(frozen=True)
class Judge:
    """Weighs decisions at one time, by one set of rules."""

    rules: Rules
    time: int
    used_ids: frozenset[str]
    used_before: int

    def is_valid_approval(self, decision: Decision) -> bool:
        return (
            decision.approves
            and decision.is_current(self.time)
            and decision.expires_at - decision.given_at <= self.rules.approval_max_hours * HOUR
            and decision.id not in self.used_ids
            and decision.given_at >= self.used_before
            and decision.trust_version <= self.rules.version
        )

    def passes(self, decisions: list[Decision], environment: str, class_rank: int) -> bool:
        quorum = self.rules.quorum(environment, class_rank)
        if quorum is None or self.time >= self.rules.expires_at or self.is_rejected(decisions, quorum):
            return False
        return self.is_approved(decisions, quorum) or self.is_emergency(decisions, environment)

    def passes_for_rule(self, decisions: list[Decision], environment: str, named: list[str]) -> bool:
        quorum = self.rules.highest_quorum(environment)
        if quorum is None or self.is_rejected(decisions, quorum) or not self.is_approved(decisions, quorum):
            return False
        named_quorums = [self.rules.highest_quorum(name) for name in named]
        return any(other and other["require"] == quorum["require"] for other in named_quorums)

    def is_rejected(self, decisions: list[Decision], quorum: Json) -> bool:
        return any(
            not decision.approves and self.rules.has_role_of(decision.signer, quorum)
            for decision in not_withdrawn(decisions)
        )

    def is_approved(self, decisions: list[Decision], quorum: Json) -> bool:
        signers = {
            decision.signer
            for decision in not_withdrawn(decisions)
            if decision.purpose == ORDINARY and self.is_valid_approval(decision)
        }
        return self.rules.meet(signers, quorum)

    def is_emergency(self, decisions: list[Decision], environment: str) -> bool:
        return any(
            decision.purpose == EMERGENCY
            and self.is_valid_approval(decision)
            and self.rules.has_emergency_role(decision.signer, environment)
            and decision.expires_at - decision.given_at <= HOUR
            and any(character.isalnum() for character in decision.reason)
            and not decision.has_accepts
            and not is_ended_by_signer(decision, decisions)
            for decision in decisions
        )


def not_withdrawn(decisions: list[Decision]) -> list[Decision]:
    return [decision for decision in decisions if not any(other.withdraws(decision) for other in decisions)]


def is_ended_by_signer(emergency: Decision, decisions: list[Decision]) -> bool:
    return any(
        not other.approves
        and other.signer == emergency.signer
        and (emergency.id in other.withdrawn_ids or other.given_at >= emergency.given_at)
        for other in decisions
    )
