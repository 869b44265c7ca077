"""The section "Documents": changes and plans, and which of them belong to a merge."""

import re
from contextlib import suppress
from dataclasses import dataclass, field

import rfc8785
from verify_history_decisions import STANDING, Decision, decisions_in
from verify_history_formats import (
    MALFORMED,
    Json,
    Tree,
    digest,
    parse_canonical,
    parse_object,
    rank,
    read_record,
    require,
)
from verify_history_rules import Rules

CHANGE_MEMBERS = {"project", "directory", "name", "requestedBy", "environments", "plans", "sources"}
LEAST_CLASS_OF_SCOPE = {"edits": "mutating", "rules": "data-loss", "unbuilt": "data-loss"}


@dataclass(eq=False)
class Document:
    name: str
    digest: str
    class_ranks: dict[str, int]  # for each environment that it names
    sources: list[Json]
    plans: Json = field(default_factory=dict)  # only a change has any
    other_paths: dict[str, list[str]] = field(default_factory=dict)  # for each environment of a change
    decisions: list[Decision] = field(default_factory=list)
    decided_changes: list["Document"] = field(default_factory=list)  # the changes whose decisions a plan has
    is_of_a_set: bool = False

    @property
    def directory(self) -> str:
        return f"plans/{self.name}"

    def lists(self, plan: "Document") -> bool:
        entry = self.plans.get(plan.name)
        return entry is not None and entry["digest"] == plan.digest and entry["environment"] in plan.class_ranks


def check_sources(sources: list[Json]) -> None:
    for source in sources:
        require(source.keys() == {"path", "before", "after", "content"}, "not a source")
        require(isinstance(source["path"], str) and len(source["content"].keys()) == 1, "not a source")


def read_change(name: str, content: bytes, rules: Rules) -> Document:
    file = parse_canonical(content)
    require(file.keys() == {"apiVersion", "kind", "change"}, "other members")
    require(file["apiVersion"] == "countersign/v1" and file["kind"] == "Change", "not a change")
    change = file["change"]
    require(change.keys() == CHANGE_MEMBERS, "other members")
    require(change["project"] == rules.project and change["directory"] == "", "another project")
    require(change["name"] == name and name.endswith("-change"), "a wrong name")
    check_sources(change["sources"])
    paths = [source["path"] for source in change["sources"]]
    require(paths == sorted(set(paths)), "the sources are not sorted")
    for plan in change["plans"].values():
        require(plan.keys() == {"environment", "target", "digest", "class"}, "other members")
        require(plan["environment"] in change["environments"], "a plan of another environment")
    class_ranks, other_paths = {}, {}
    for environment, entry in change["environments"].items():
        require(entry.keys() == {"class", "otherPaths"}, "other members")
        others = other_paths[environment] = entry["otherPaths"]
        require(others == sorted(set(others) & set(paths)), "other paths are unsorted or have no source")
        plan_classes = [plan["class"] for plan in change["plans"].values() if plan["environment"] == environment]
        require(plan_classes or others, "an empty environment")
        class_ranks[environment] = rank(entry["class"])
        require(class_ranks[environment] >= max(map(rank, ["mutating", *plan_classes])), "too low a class")
    return Document(name, digest(content), class_ranks, change["sources"], change["plans"], other_paths)


def read_plan(name: str, content: bytes, rules: Rules) -> Document:
    file = parse_object(content)
    proposal, effect = file["proposal"], file["effect"]
    require(proposal["project"] == rules.project, "another project")
    sources = proposal.get("sources", [])
    check_sources(sources)
    classes = [change["class"] for change in effect["changes"]]
    classes.append(LEAST_CLASS_OF_SCOPE.get(effect["target"].get("scope"), "none"))
    if any("effect-unknown" in change.get("flags", []) for change in effect["changes"]):
        classes.append("data-loss")
    if any("inChange" in source["content"] for source in sources):
        classes.append("mutating")
    return Document(name, digest(content), {proposal["environment"]: max(map(rank, classes))}, sources)


def all_documents(tree: Tree, rules: Rules) -> list[Document]:
    documents = []
    for path in sorted(tree):
        if found := re.fullmatch(r"plans/([^/]+)/(change|plan)\.json", path):
            read = read_change if found[2] == "change" else read_plan
            with suppress(*MALFORMED):
                documents.append(read(found[1], read_record(tree, path), rules))
    return documents


def documents_of_merge(last: Tree, changed: set[str], rules: Rules) -> list[Document]:
    """The documents whose directories changed and the plans that they list, each with its decisions."""
    everything = all_documents(last, rules)
    documents = with_listed([document for document in everything if is_touched(document, changed)], everything)
    for document in documents:
        document.decisions = [
            decision
            for decision in decisions_in(last, document.directory, rules)
            if decision.subject == document.digest
            and decision.subject_name in ("plan.json", "change.json")
            and decision.purpose != STANDING
        ]
    for plan in documents:
        changes = [change for change in documents if change.lists(plan)]
        changes.sort(key=lambda change: (all(said.approves for said in change.decisions), not change.decisions))
        changes = changes[:1]
        plan.sources = [with_content(source, changes) for source in plan.sources]
        plan.decided_changes = [change for change in changes if change.decisions]
        plan.decisions += [decision for change in changes for decision in change.decisions]
    return documents


def with_listed(chosen: list[Document], among: list[Document]) -> list[Document]:
    return [document for document in among if document in chosen or any(change.lists(document) for change in chosen)]


def is_touched(document: Document, changed: set[str]) -> bool:
    return any(path.startswith(document.directory + "/") for path in changed)


def with_content(source: Json, changes: list[Document]) -> Json:
    """Replaces `inChange` by what it stands for. If no change has that, it stays, and fits no file."""
    for change in changes:
        for other in change.sources:
            reference = {"inChange": digest(rfc8785.dumps(other["content"]))}
            if other["path"] == source["path"] and source["content"] == reference:
                return source | {"content": other["content"]}
    return source
