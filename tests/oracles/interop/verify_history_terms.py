"""Which standing terms are in force, and what they allow."""

import re
from contextlib import suppress
from dataclasses import dataclass

from verify_history_decisions import decisions_about
from verify_history_diffs import lines_of
from verify_history_formats import (
    CLASSES,
    HOUR,
    MALFORMED,
    Json,
    digest,
    read_canonical,
    read_time,
    require,
    strings,
)
from verify_history_git import Tree, read_record, subdirectories
from verify_history_patterns import Patterns
from verify_history_rules import Rules
from verify_history_trust import Principal, Trust
from verify_history_versions import is_version, name_before_version

LONGEST_TERMS = 366 * 24 * HOUR
SEPARATORS = re.compile(r"([ \t\r\n,\[\]{}=#]+)")
PLAIN = re.compile(r"""(["']?)([A-Za-z0-9_.+\-/:@%]+)(["']?)""")


@dataclass(frozen=True)
class Terms:
    environment: str
    paths: Patterns
    keys: Patterns
    only_versions: bool

    def allow(self, path: str, old: bytes, new: bytes) -> bool:
        try:
            pairs = list(zip(lines_of(old), lines_of(new), strict=True))
        except ValueError:
            return False
        return self.paths.match(path) and all(self.allow_line(*pair) for pair in pairs)

    def allow_line(self, old: str, new: str) -> bool:
        old_parts, new_parts = SEPARATORS.split(old), SEPARATORS.split(new)
        separators = old_parts[1::2]
        if separators != new_parts[1::2]:
            return False
        key = ""
        words = zip(old_parts[::2], new_parts[::2], [*separators, ""], strict=True)
        for before, after, following in words:
            if before != after:
                if not (self.keys.match(key) and self.allow_word(before, after)):
                    return False
            elif before.endswith(":") or following.lstrip(" \t").startswith("="):
                key = before.removesuffix(":").strip("\"'").replace("/", "_")
        return True

    def allow_word(self, old: str, new: str) -> bool:
        before, after = plain(old), plain(new)
        if not before or not after:
            return False
        same_quotes = before.group(1, 3) == after.group(1, 3)
        if not same_quotes and (before[1] != before[3] or after[1] != after[3]):
            return False
        if not self.only_versions or (is_version(before[2]) and is_version(after[2])):
            return True
        name = name_before_version(before[2])
        return name is not None and name == name_before_version(after[2])


def plain(word: str) -> re.Match[str] | None:
    """The opening quote, the text and the closing quote of a plain word."""
    parts = PLAIN.fullmatch(word)
    if parts and re.search("[A-Za-z0-9]", parts[2]) and not parts[2].endswith(":"):
        return parts
    return None


def terms_in_force(tree: Tree, rules: Rules, time: int) -> list[Terms]:
    found = []
    for name in subdirectories(tree, "standing-approvals"):
        with suppress(*MALFORMED):
            found.append(read_terms(tree, name, rules, time))
    return found


def read_terms(tree: Tree, name: str, rules: Rules, time: int) -> Terms:
    """Raises one of MALFORMED also if they are not in force."""
    directory, trust = f"standing-approvals/{name}", rules.trust
    content = read_record(tree, f"{directory}/standing.json")
    terms = read_canonical(content)
    require((terms["project"], terms["name"]) == (rules.project, name))
    expires_at = read_time(terms["expiresAt"])
    require(time < min(expires_at, trust.expires_at) and terms["id"] not in trust.revoked_ids)
    signers = {
        decision.person
        for decision in decisions_about(digest(content), tree, directory, trust)
        if decision.says.purpose == "standing"
        and decision.says.approves
        and decision.says.is_current(time)
        and decision.says.is_for_project(rules)
        and expires_at - decision.says.given_at <= LONGEST_TERMS
    }
    require(are_enough(signers, terms, trust))
    sources = terms["sources"]
    paths, keys = Patterns(strings(sources["paths"])), Patterns(strings(sources["keys"]))
    only_versions = {"version": True, "word": False}[sources["values"]]
    return Terms(terms["environment"], paths, keys, only_versions)


def are_enough(signers: set[Principal], terms: Json, trust: Trust) -> bool:
    quorum = trust.quorum(terms["environment"], CLASSES.index(terms["class"]))
    others = {person for person in trust.people if person.id != terms["requestedBy"]}
    requester_has_signed = not signers <= others
    requester_counts = quorum.requester_may_approve and not quorum.is_met_by(others)
    counted = signers if requester_counts else signers & others
    return requester_has_signed and quorum.is_met_by(counted)
