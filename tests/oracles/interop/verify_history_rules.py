"""The section "Rules": who may sign, and what a changed path needs."""

import base64
import re
import tomllib
from collections import Counter
from dataclasses import dataclass
from enum import Enum, auto

from verify_history_formats import (
    MALFORMED,
    MISSING,
    File,
    Json,
    Tree,
    matches,
    parse_object,
    parse_time,
    rank,
    require,
)
from verify_history_signatures import fingerprint

HOSTS = (".github", ".gitlab", ".gitea", ".forgejo")
PAGES = ("md", "png", "jpg", "jpeg", "gif", "svg")
FORMS = ("yml", "yaml")
PAPERWORK_DIRECTORIES = (
    "discussion_template",
    "instructions",
    "issue_template",
    "issue_templates",
    "merge_request_templates",
    "pull_request_template",
)
TRUST_FIELDS = {"apiVersion", "kind", "version", "expiresAt", "limits", "principals", "quorum", "revoked"}
DECISION = r"(?:approvals|receipts)/[^/]*\.json(?:\.sig)?"
RECORD = re.compile(
    r"(?P<project>(?:.*/)?)(?:"
    rf"plans/[^/]+/(?:plan\.json|change\.json|planner\.intoto\.json|edits\.patch|{DECISION})"
    rf"|standing-approvals/[^/]+/(?:standing\.json|{DECISION}))"
)


class Rules:
    """`countersign.toml` and `trust.json` of one commit. Raises one of MALFORMED if they cannot be read."""

    def __init__(self, tree: Tree) -> None:
        require(tree["countersign.toml"].is_regular and tree["trust.json"].is_regular, "the rules must be files")
        settings = tomllib.loads(tree["countersign.toml"].text)
        for switch in ("sign-sources", "approve-rule-changes"):
            require(settings.get(switch, settings.get("edition") == 2) is True, f"{switch} must be on")
        self.project: str = settings["name"]
        self.bundles: list[str] = settings.get("policy", {}).get("bundles", [])
        self.not_deployed: list[str] = settings.get("not-deployed", [])
        self.exempt: list[str] = settings.get("requests", {}).get("exempt", [])
        self.paths: dict[str, list[str]] = {
            name: environment.get("paths", []) for name, environment in settings.get("environments", {}).items()
        }

        self.trust = parse_object(tree["trust.json"].text)
        self.version: int = self.trust["version"]
        self.expires_at = parse_time(self.trust["expiresAt"])
        self.approval_max_hours: int = self.trust["limits"]["approvalMaxHours"]
        self.revoked_ids: list[str] = self.trust["revoked"]["approvals"]
        self.revoked_keys: list[str] = self.trust["revoked"]["keys"]
        self.environments = frozenset(entry["environment"] for entry in self.trust["quorum"])
        self.roles: dict[str, list[str]] = {}
        self.people: set[str] = set()
        self.key_owners: dict[bytes, str] = {}
        for principal in self.trust["principals"]:
            name = principal["id"]
            self.roles[name] = principal["roles"]
            if not principal["machine"]:
                self.people.add(name)
            for line in principal["keys"]:
                key = base64.b64decode(line.split()[1], validate=True)
                require(self.key_owners.setdefault(key, name) == name, "a key has two owners")
        check_fields(self.trust)
        self.check_principals()
        self.check_quorums()

    def check_principals(self) -> None:
        for principal in self.trust["principals"]:
            require(principal["keys"], "a principal has no key")
            if principal["machine"]:
                require(principal["owner"] in self.people, "no person owns a machine")
            else:
                require({"planner", "applier"}.isdisjoint(principal["roles"]), "a person has a machine's role")

    def check_quorums(self) -> None:
        with_keys = {name for key, name in self.key_owners.items() if fingerprint(key) not in self.revoked_keys}
        for entry in self.trust["quorum"]:
            require(self.meet(self.people & with_keys, entry), "a quorum cannot be met")
            below = self.quorum(entry["environment"], max(rank(entry["class"]) - 1, 0))
            require(below, "no quorum for the class none")
            require(Counter(places_of(below)) <= Counter(places_of(entry)), "a higher class asks for less")

    def quorum(self, environment: str, class_rank: int) -> Json | None:
        entries = [entry for entry in entries_of(self.trust, environment) if rank(entry["class"]) <= class_rank]
        return max(entries, key=lambda entry: rank(entry["class"]), default=None)

    def highest_quorum(self, environment: str) -> Json | None:
        return self.quorum(environment, rank("data-loss"))

    def meet(self, people: set[str], quorum: Json) -> bool:
        places = places_of(quorum)
        return bool(places) and self.can_fill(people, places)

    def can_fill(self, people: set[str], places: list[str]) -> bool:
        if not places:
            return True
        candidates = [person for person in people if places[0] in self.roles[person]]
        return any(self.can_fill(people - {person}, places[1:]) for person in candidates)

    def has_role_of(self, person: str, quorum: Json) -> bool:
        return any(need["role"] in self.roles[person] for need in quorum["require"])

    def has_emergency_role(self, person: str, environment: str) -> bool:
        return any(
            entry["environment"] == environment and entry["role"] in self.roles[person]
            for entry in self.trust.get("emergencies", [])
        )

    def is_rule(self, path: str) -> bool:
        lower = path.lower()
        if lower in ("countersign.toml", "trust.json"):
            return True
        if any(lower.startswith(bundle.lower().rstrip("/") + "/") for bundle in self.bundles):
            return True
        if path.split("/")[-1] == ".gitattributes" or path in (".gitlab-ci.yml", "ci/countersign"):
            return True
        return "/" in path and path.split("/")[0] in HOSTS and not is_paperwork(lower)


def check_fields(trust: Json) -> None:
    require(trust["apiVersion"] == "countersign/v1" and trust["kind"] == "TrustRoot", "not a trust root")
    for objects, fields in (
        ([trust], TRUST_FIELDS | {"emergencies"}),
        ([trust["limits"]], {"approvalMaxHours"}),
        (trust["principals"], {"id", "keys", "machine", "owner", "roles"}),
        (trust["quorum"], {"environment", "class", "require", "requesterMayApprove"}),
        ([need for entry in trust["quorum"] for need in entry["require"]], {"role", "count"}),
        (trust.get("emergencies", []), {"environment", "role", "reviewHours"}),
        ([trust["revoked"]], {"approvals", "keys"}),
    ):
        require(all(one.keys() <= fields for one in objects), "other fields")


def places_of(quorum: Json) -> list[str]:
    return [need["role"] for need in quorum["require"] for _ in range(need["count"])]


def entries_of(trust: Json, environment: str) -> list[Json]:
    return [entry for entry in trust["quorum"] if entry["environment"] == environment]


def is_paperwork(path: str) -> bool:
    host, *directories, name = path.split("/")
    stem, _, extension = name.rpartition(".")
    is_page = extension in PAGES
    is_form = extension in FORMS and host != ".gitlab"
    if directories:
        return directories[0] in PAPERWORK_DIRECTORIES and (is_page or is_form)
    return is_page or (is_form and stem in ("funding", "issue_template"))


def is_harmless(path: str, file: File) -> bool:
    if file == MISSING:
        return True
    if not file.is_regular or not path.endswith(".json"):
        return file.is_regular
    try:
        record = parse_object(file.text)
    except MALFORMED:
        return False
    return record.get("items") is None and record.get("apiVersion") in (None, "countersign/v1")


class Kind(Enum):
    NOTHING = auto()
    IMPOSSIBLE = auto()
    HIGHEST_QUORUM_OF_EACH = auto()
    SIGNATURE_FOR_EACH = auto()
    SIGNATURE_FOR_ANY = auto()


@dataclass(frozen=True)
class Need:
    kind: Kind
    environments: frozenset[str] = frozenset()


def need_of(path: str, rules: Rules, base: Tree, last: Tree, changed: set[str]) -> Need:
    """The table of what a changed path needs, row by row."""
    if rules.is_rule(path):
        return Need(Kind.HIGHEST_QUORUM_OF_EACH, environments_for_rules(rules, base, last, changed))
    if record := RECORD.fullmatch(path):
        harmless = is_harmless(path, last.get(path, MISSING))
        if not record["project"]:
            return Need(Kind.NOTHING if harmless else Kind.IMPOSSIBLE)
        if harmless and record["project"] + "countersign.toml" in base:
            return Need(Kind.NOTHING)
    if matches(rules.not_deployed, path) or matches(rules.exempt, path):
        return Need(Kind.NOTHING)
    if not any(rules.paths.values()):
        return Need(Kind.SIGNATURE_FOR_ANY, rules.environments)
    matching = frozenset(name for name, patterns in rules.paths.items() if matches(patterns, path))
    in_both_files = rules.environments.intersection(rules.paths)
    return Need(Kind.SIGNATURE_FOR_EACH, matching or in_both_files or rules.environments)


def environments_for_rules(rules: Rules, base: Tree, last: Tree, changed: set[str]) -> frozenset[str]:
    """All environments, unless some of them only change their own quorum."""
    if {path for path in changed if rules.is_rule(path)} != {"trust.json"}:
        return rules.environments
    try:
        old, new = parse_object(base["trust.json"].text), parse_object(last["trust.json"].text)
        names = {entry["environment"] for entry in old["quorum"] + new["quorum"]}
        differing = frozenset(name for name in names if entries_of(old, name) != entries_of(new, name))
        blanked = {"quorum": None, "version": None}
        require(old | blanked == new | blanked, "something else differs")
        require(0 < new["version"] - old["version"] <= 1000, "the version must rise a little")
        require(differing and differing <= rules.environments, "a new environment needs all")
    except MALFORMED:
        return rules.environments
    return differing
