"""Section "Standing terms": which are in force, and what they allow."""

import re
from contextlib import suppress

from verify_history_decisions import STANDING, Judge, authentic_decisions
from verify_history_diffs import split_version
from verify_history_formats import (
    CLASSES,
    HOUR,
    MALFORMED,
    Json,
    digest,
    names_below,
    parse_canonical,
    parse_time,
    read_record,
    require,
)
from verify_history_patterns import Patterns

SEPARATORS = re.compile(r"([ \t\r\n,\[\]{}=#]+)")
PLAIN = re.compile(r"""(["']?)(?=.*[A-Za-z0-9])([\w.+/:@%-]+)(?<!:)(["']?)""", re.ASCII)
TAG = r"[A-Za-z0-9][A-Za-z0-9_.+-]{0,127}"
VERSION = re.compile(f"{TAG}|({TAG}@)?sha256:[0-9a-f]{{64}}")


def are_versions(old: str, new: str) -> bool:
    if VERSION.fullmatch(old) and VERSION.fullmatch(new):
        return True
    old_name, old_version = split_version(old)
    new_name, new_version = split_version(new)
    return old_name == new_name and all(map(VERSION.fullmatch, (old_version, new_version)))


class Terms:
    def __init__(self, root: Json) -> None:
        self.environment: str = root["environment"]
        self.paths = Patterns(root["sources"]["paths"])
        self.keys = Patterns(root["sources"]["keys"])
        self.any_word = {"word": True, "version": False}[root["sources"]["values"]]

    def allow(self, path: str, old: list[str], new: list[str]) -> bool:
        return (
            self.paths.match(path) and len(old) == len(new) and all(map(self.allow_line, old, new))
        )

    def allow_line(self, old: str, new: str) -> bool:
        old_parts, new_parts = SEPARATORS.split(old), SEPARATORS.split(new)
        separators = old_parts[1::2]
        if separators != new_parts[1::2]:
            return False
        key = ""
        for word, new_word, following in zip(old_parts[::2], new_parts[::2], [*separators, ""]):
            if word != new_word:
                if not (self.keys.match(key) and self.allow_word(word, new_word)):
                    return False
            elif word.endswith(":") or following.lstrip(" \t").startswith("="):
                key = word.removesuffix(":").strip("\"'").replace("/", "_")
        return True

    def allow_word(self, old_word: str, new_word: str) -> bool:
        old, new = PLAIN.fullmatch(old_word), PLAIN.fullmatch(new_word)
        if not old or not new:
            return False
        same_quotes = old.group(1, 3) == new.group(1, 3)
        ends_agree = old[1] == old[3] and new[1] == new[3]
        return (same_quotes or ends_agree) and (self.any_word or are_versions(old[2], new[2]))


def read_if_in_force(name: str, judge: Judge) -> Terms:
    tree, trust = judge.rules.tree, judge.rules.trust
    directory = f"standing-approvals/{name}"
    text = read_record(tree, f"{directory}/standing.json")
    root = parse_canonical(text)
    expires = parse_time(root["expiresAt"])
    require(root["project"] == judge.rules.project and root["name"] == name)
    require(judge.time < min(expires, trust.expires) and root["id"] not in trust.revoked_ids)
    signers = {
        decision.person
        for decision in authentic_decisions(tree, directory, digest(text), trust)
        if decision.purpose == STANDING
        and decision.approves
        and judge.is_current_here(decision)
        and expires - decision.given <= 366 * 24 * HOUR
    }
    requester, env, rank = root["requestedBy"], root["environment"], CLASSES.index(root["class"])
    require(requester in signers)
    places = trust.places(env, rank)
    others_could = trust.can_fill(trust.able_people - {requester}, places)
    if others_could or not trust.quorum(env, rank)["requesterMayApprove"]:
        signers.remove(requester)
    require(trust.can_fill(signers, places))
    return Terms(root)


def terms_in_force(judge: Judge) -> list[Terms]:
    terms = []
    for name in names_below("standing-approvals", judge.rules.tree):
        with suppress(*MALFORMED):
            terms.append(read_if_in_force(name, judge))
    return terms
