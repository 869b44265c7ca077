"""Section "Rules": what a changed path needs."""

import json
import posixpath
import re
import tomllib
from contextlib import suppress
from dataclasses import dataclass

from verify_history_formats import MALFORMED, Tree, changed_paths, read_record, require
from verify_history_patterns import Patterns
from verify_history_trust import Trust

HOSTS = (".github", ".gitlab", ".gitea", ".forgejo")
PAGE = r"\.(md|png|jpg|jpeg|gif|svg)"
FORM = r"\.(yml|yaml)"
TEMPLATE = (
    "(discussion_template|instructions|issue_templates?"
    "|merge_request_templates|pull_request_template)/.*"
)
STATEMENT = r"(approvals|receipts)/[^/]*\.json(\.sig)?"
RECORD = re.compile(
    rf"plans/[^/]+/((plan|change|planner\.intoto)\.json|edits\.patch|{STATEMENT})"
    rf"|standing-approvals/[^/]+/(standing\.json|{STATEMENT})"
)


@dataclass
class Need:
    """Signatures for each of some environments, or for any one of them."""

    environments: set[str]
    any_one: bool = False

    def is_met(self, signed: set[str]) -> bool:
        return bool(self.environments & signed) if self.any_one else self.environments <= signed


IMPOSSIBLE = Need(set(), any_one=True)


def is_paperwork(host: str, path: str) -> bool:
    is_page = re.fullmatch(f"([^/]*|{TEMPLATE}){PAGE}", path)
    is_form = re.fullmatch(f"(funding|issue_template|{TEMPLATE}){FORM}", path)
    return bool(is_page or (is_form and host != ".gitlab"))


def is_harmless(tree: Tree, path: str) -> bool:
    with suppress(*MALFORMED):
        text = read_record(tree, path)
        record = json.loads(text) if path.endswith(".json") else {}
        return record.get("items") is None and record.get("apiVersion") in (None, "countersign/v1")
    return path not in tree


class Rules:
    """The rules of one commit. Unreadable ones raise one of MALFORMED."""

    def __init__(self, tree: Tree) -> None:
        config = tomllib.loads(tree["countersign.toml"].text)
        for switch in ("sign-sources", "approve-rule-changes"):
            require(config.get(switch, config.get("edition") == 2) is True)
        self.tree = tree
        self.trust = Trust(tree["trust.json"].text)
        self.project: str = config["name"]
        self.project_id: str | None = config.get("id")
        bundles = config.get("policy", {}).get("bundles", [])
        self.bundles = tuple(posixpath.normpath(bundle).lower() + "/" for bundle in bundles)
        self.not_deployed = Patterns(config.get("not-deployed", []))
        self.exempt = Patterns(config.get("requests", {}).get("exempt", []))
        self.environments = config.get("environments", {})
        self.paths = {
            name: Patterns(environment["paths"])
            for name, environment in self.environments.items()
            if environment.get("paths")
        }

    def is_rule(self, path: str) -> bool:
        host, _, below = path.partition("/")
        return (
            path.lower() in ("countersign.toml", "trust.json")
            or (path.lower() + "/").startswith(self.bundles)
            or posixpath.basename(path) == ".gitattributes"
            or path in (".gitlab-ci.yml", "ci/countersign")
            or (host in HOSTS and not is_paperwork(host, below.lower()))
        )

    def is_record_of_another(self, path: str) -> bool:
        return any(
            path[: slash.end()] + "countersign.toml" in self.tree
            and RECORD.fullmatch(path[slash.end() :])
            for slash in re.finditer("/", path)
        )

    def need(self, path: str, old: Tree, new: Tree) -> Need | None:
        everywhere = self.trust.environments
        if self.is_rule(path):
            if set(filter(self.is_rule, changed_paths(old, new))) == {"trust.json"}:
                with suppress(*MALFORMED):
                    return Need(self.trust.must_sign(Trust(new["trust.json"].text)))
            return Need(everywhere)
        if RECORD.fullmatch(path):
            return None if is_harmless(new, path) else IMPOSSIBLE
        if self.is_record_of_another(path) and is_harmless(new, path):
            return None
        if self.not_deployed.match(path) or self.exempt.match(path):
            return None
        if not self.paths:
            return Need(everywhere, any_one=True)
        matching = {name for name, patterns in self.paths.items() if patterns.match(path)}
        return Need(matching or everywhere.intersection(self.environments) or everywhere)


def readable_rules(trees: list[Tree]) -> dict[int, Rules]:
    """The rules by the index of their tree, where they are readable."""
    rules = {}
    for index, tree in enumerate(trees):
        with suppress(*MALFORMED):
            rules[index] = Rules(tree)
    return rules
