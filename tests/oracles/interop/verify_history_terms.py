"""The section "Standing terms": which are in force, and what they allow."""

import re
from contextlib import suppress

from verify_history_decisions import STANDING, decisions_in
from verify_history_diffs import VERSION, is_text, split_version
from verify_history_formats import (
    DAY,
    MALFORMED,
    File,
    Json,
    Tree,
    digest,
    matches,
    parse_canonical,
    parse_time,
    rank,
    read_record,
    split_lines,
)
from verify_history_rules import Rules

SEPARATORS = re.compile(r"([ \t\r\n,\[\]{}=#]+)")
QUOTES = ('"', "'")


def terms_in_force(tree: Tree, rules: Rules, time: int) -> list[Json]:
    in_force = []
    for path in tree:
        if found := re.fullmatch(r"standing-approvals/([^/]+)/standing\.json", path):
            with suppress(*MALFORMED):
                content = read_record(tree, path)
                terms = parse_canonical(content)
                if is_well_formed(terms, found[1], rules) and is_in_force(terms, digest(content), tree, rules, time):
                    in_force.append(terms)
    return in_force


def is_well_formed(terms: Json, name: str, rules: Rules) -> bool:
    sources = terms["sources"]
    return (
        terms["name"] == name
        and terms["project"] == rules.project
        and sources["values"] in ("version", "word")
        and all(isinstance(pattern, str) for pattern in sources["paths"] + sources["keys"])
    )


def is_in_force(terms: Json, terms_digest: str, tree: Tree, rules: Rules, time: int) -> bool:
    expires_at = parse_time(terms["expiresAt"])
    quorum = rules.quorum(terms["environment"], rank(terms["class"]))
    if quorum is None or time >= min(expires_at, rules.expires_at) or terms["id"] in rules.revoked_ids:
        return False
    signers = {
        decision.signer
        for decision in decisions_in(tree, f"standing-approvals/{terms['name']}", rules)
        if (decision.subject_name, decision.subject) == ("standing.json", terms_digest)
        and decision.purpose == STANDING
        and decision.approves
        and decision.is_current(time)
        and expires_at - decision.given_at <= 366 * DAY
    }
    requester = terms["requestedBy"]
    requester_counts = quorum["requesterMayApprove"] and not rules.meet(rules.people - {requester}, quorum)
    return requester in signers and rules.meet(signers if requester_counts else signers - {requester}, quorum)


def allows(terms: Json, path: str, old: File, new: File) -> bool:
    sources = terms["sources"]
    old_lines, new_lines = split_lines(old.text), split_lines(new.text)
    return (
        old.kind == new.kind
        and old.is_regular
        and is_text(old)
        and is_text(new)
        and matches(sources["paths"], path)
        and len(old_lines) == len(new_lines)
        and all(allows_line(sources, *pair) for pair in zip(old_lines, new_lines, strict=True))
    )


def allows_line(sources: Json, old_line: str, new_line: str) -> bool:
    # Words and separators take turns in these lists. The first and the last word may be empty.
    old_parts, new_parts = SEPARATORS.split(old_line), SEPARATORS.split(new_line)
    if old_parts[1::2] != new_parts[1::2]:
        return False
    key = ""
    for old, new, separator in zip(old_parts[::2], new_parts[::2], [*old_parts[1::2], ""], strict=True):
        if old != new:
            if not (matches(sources["keys"], key) and allows_word(sources["values"], old, new)):
                return False
        elif old.endswith(":") or separator.lstrip(" \t").startswith("="):
            key = old.removesuffix(":").strip("\"'").replace("/", "_")
    return True


def split_quotes(word: str) -> tuple[str, str, str]:
    opening = word[0] if word.startswith(QUOTES) else ""
    rest = word.removeprefix(opening)
    closing = rest[-1] if rest.endswith(QUOTES) else ""
    return opening, rest.removesuffix(closing), closing


def is_plain(word: str) -> bool:
    has_only_plain_characters = re.fullmatch(r"[A-Za-z0-9_.+/:@%-]+", word) is not None
    return has_only_plain_characters and any(map(str.isalnum, word)) and not word.endswith(":")


def allows_word(values: str, old_word: str, new_word: str) -> bool:
    old_opening, old, old_closing = split_quotes(old_word)
    new_opening, new, new_closing = split_quotes(new_word)
    same_quotes = (old_opening, old_closing) == (new_opening, new_closing)
    ends_agree = old_opening == old_closing and new_opening == new_closing
    if not (is_plain(old) and is_plain(new) and (same_quotes or ends_agree)):
        return False
    if values == "word" or are_versions(old, new):
        return True
    (old_name, old_version), (new_name, new_version) = split_version(old), split_version(new)
    return old_name == new_name and are_versions(old_version, new_version)


def are_versions(*words: str) -> bool:
    return all(VERSION.fullmatch(word) for word in words)
