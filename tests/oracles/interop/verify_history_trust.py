"""trust.json: who has which keys and roles, and who meets a quorum."""

import json
from base64 import b64decode
from collections import Counter
from itertools import pairwise

from verify_history_formats import (
    CLASSES,
    HOUR,
    Json,
    parse_time,
    require,
    require_members,
)
from verify_history_signatures import fingerprint


class Trust:
    def __init__(self, text: str) -> None:
        self.json = root = json.loads(text)
        members = "apiVersion kind version expiresAt limits principals quorum revoked"
        require_members(root, members, optional="emergencies")
        require(root["apiVersion"] == "countersign/v1" and root["kind"] == "TrustRoot")
        self.version: int = root["version"]
        self.expires = parse_time(root["expiresAt"])
        self.longest_approval: int = root["limits"]["approvalMaxHours"] * HOUR
        self.revoked_ids = set(root["revoked"]["approvals"])
        self.environments = {entry["environment"] for entry in root["quorum"]}
        self.roles = {each["id"]: set(each["roles"]) for each in root["principals"]}
        self.people = {each["id"] for each in root["principals"] if not each["machine"]}
        self.keys: dict[str, bytes] = {}  # by fingerprint
        self.owners: dict[str, str] = {}  # by fingerprint, without revoked keys
        for principal in root["principals"]:
            self.add_principal(principal)
        self.able_people = self.people & set(self.owners.values())
        for environment in self.environments:
            quorums = [self.places(environment, rank) for rank in range(len(CLASSES))]
            require(all(Counter(low) <= Counter(high) for low, high in pairwise(quorums)))
            require(self.can_fill(self.able_people, quorums[-1]))

    def add_principal(self, principal: Json) -> None:
        require(principal["keys"])
        if principal["machine"]:
            require(principal["owner"] in self.people)
        else:
            require({"planner", "applier"}.isdisjoint(principal["roles"]))
        for line in principal["keys"]:
            key = b64decode(line.split()[1], validate=True)
            name = fingerprint(key)
            require(name not in self.keys)
            self.keys[name] = key
            if name not in self.json["revoked"]["keys"]:
                self.owners[name] = principal["id"]

    def quorums(self, environment: str) -> dict[int, Json]:
        """The environment's entries, by the rank of their class."""
        entries = (each for each in self.json["quorum"] if each["environment"] == environment)
        return {CLASSES.index(entry["class"]): entry for entry in entries}

    def quorum(self, environment: str, rank: int) -> Json:
        entries = self.quorums(environment)
        return entries[max(lowest for lowest in entries if lowest <= rank)]

    def places(self, environment: str, rank: int) -> list[str]:
        """The role of each place of a quorum."""
        needs = self.quorum(environment, rank)["require"]
        return sorted(need["role"] for need in needs for _ in range(need["count"]))

    def can_fill(self, people: set[str], places: list[str]) -> bool:
        return not places or any(
            places[0] in self.roles[person] and self.can_fill(people - {person}, places[1:])
            for person in people
        )

    def may_sign_alone(self, person: str, environment: str) -> bool:
        return any(
            entry["environment"] == environment and entry["role"] in self.roles[person]
            for entry in self.json.get("emergencies", [])
        )

    def must_sign(self, new: "Trust") -> set[str]:
        """The environments that must sign a new trust.json, if no other rule changes."""
        ignored = {"quorum": None, "version": None}
        differing = {env for env in self.environments if self.quorums(env) != new.quorums(env)}
        only_quorums = (
            self.json | ignored == new.json | ignored
            and 0 < new.version - self.version <= 1000
            and new.environments <= self.environments
        )
        return differing if differing and only_quorums else self.environments
