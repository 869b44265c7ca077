"""Reads the rules of a commit: countersign.toml and trust.json."""

import tomllib
from functools import cache

from verify_history_formats import MALFORMED, require, strings, typed
from verify_history_git import Commit, File
from verify_history_patterns import Patterns
from verify_history_trust import Trust


class Rules:
    def __init__(self, configuration: File, trust: File) -> None:
        require(configuration.is_regular and trust.is_regular)
        settings = tomllib.loads(configuration.content.decode())
        by_default = settings.get("edition") == 2
        require(settings.get("sign-sources", by_default) is True)
        require(settings.get("approve-rule-changes", by_default) is True)
        self.trust = Trust(trust.content)
        self.project = typed(settings["name"], str)
        self.project_id: str | None = settings.get("id")
        self.bundles = strings(settings.get("policy", {}).get("bundles", []))
        self.not_deployed = Patterns(strings(settings.get("not-deployed", [])))
        self.exempt = Patterns(strings(settings.get("requests", {}).get("exempt", [])))
        environments = settings.get("environments", {})
        self.environments = frozenset(environments)
        self.paths = {
            name: Patterns(strings(environment["paths"]))
            for name, environment in environments.items()
            if environment.get("paths")
        }


def rules_of(commit: Commit) -> Rules | None:
    """None if they are not readable."""
    return read_rules(commit.tree.get("countersign.toml"), commit.tree.get("trust.json"))


@cache
def read_rules(configuration: File | None, trust: File | None) -> Rules | None:
    try:
        return Rules(configuration, trust) if configuration and trust else None
    except MALFORMED:
        return None
