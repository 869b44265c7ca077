"""Section "Documents": the changes and plans of a merge, and where they pass."""

import json
from contextlib import suppress
from dataclasses import dataclass, field

from verify_history_decisions import Decision, Judge, authentic_decisions
from verify_history_formats import (
    CLASSES,
    DATA_LOSS,
    MALFORMED,
    MUTATING,
    Json,
    Tree,
    canonical,
    digest,
    parse_canonical,
    read_record,
    require,
    require_members,
)
from verify_history_rules import Rules


@dataclass(eq=False)
class Document:
    name: str
    digest: str
    ranks: dict[str, int]  # the class in each environment that it names
    sources: dict[str, Json]  # by path
    decisions: list[Decision] = field(default_factory=list)
    # Of a change: what it lists, and the environments in which it has other paths.
    plans: dict[str, Json] = field(default_factory=dict)
    with_other_paths: set[str] = field(default_factory=set)
    # Of a plan: the change whose decisions it has.
    change: "Document | None" = None

    def lists(self, plan: "Document") -> bool:
        listed = self.plans.get(plan.name, {})
        return listed.get("digest") == plan.digest and listed["environment"] in plan.ranks


def by_path(sources: list[Json]) -> dict[str, Json]:
    for source in sources:
        require_members(source, "path before after content")
    found = {source["path"]: source for source in sources}
    require(len(found) == len(sources))
    return found


def parse_change(text: str, name: str, project: str) -> Document:
    root = parse_canonical(text)
    body = root["change"]
    require(root == {"apiVersion": "countersign/v1", "kind": "Change", "change": body})
    require_members(body, "project directory name requestedBy environments plans sources")
    require((body["project"], body["directory"], body["name"]) == (project, "", name))
    change = Document(name, digest(text), {}, by_path(body["sources"]), plans=body["plans"])
    require(name.endswith("-change") and list(change.sources) == sorted(change.sources))
    for env, part in body["environments"].items():
        require_members(part, "class otherPaths")
        require(part["otherPaths"] == sorted(change.sources.keys() & part["otherPaths"]))
        change.ranks[env] = CLASSES.index(part["class"])
        require(change.ranks[env] >= MUTATING)
        if part["otherPaths"]:
            change.with_other_paths.add(env)
        else:
            require(any(plan["environment"] == env for plan in change.plans.values()))
    for plan in change.plans.values():
        require_members(plan, "environment target digest class")
        require(CLASSES.index(plan["class"]) <= change.ranks[plan["environment"]])
    return change


def parse_plan(text: str, name: str, project: str) -> Document:
    root = json.loads(text)
    proposal, effects = root["proposal"], root["effect"]["changes"]
    require(proposal["project"] == project)
    sources = by_path(proposal.get("sources", []))
    scope = root["effect"]["target"].get("scope")
    rank = max((CLASSES.index(effect["class"]) for effect in effects), default=0)
    if scope == "edits" or any("inChange" in source["content"] for source in sources.values()):
        rank = max(rank, MUTATING)
    is_unknown = any("effect-unknown" in effect.get("flags", []) for effect in effects)
    if is_unknown or scope in ("rules", "unbuilt"):
        rank = DATA_LOSS
    return Document(name, digest(text), {proposal["environment"]: rank}, sources)


def read_each(tree: Tree, names: set[str], file: str, rules: Rules) -> list[Document]:
    parse = parse_change if file == "change.json" else parse_plan
    documents = []
    for name in sorted(names):
        with suppress(*MALFORMED):
            directory = f"plans/{name}"
            document = parse(read_record(tree, f"{directory}/{file}"), name, rules.project)
            document.decisions = authentic_decisions(tree, directory, document.digest, rules.trust)
            documents.append(document)
    return documents


def attach(plan: Document, changes: list[Document]) -> None:
    """Gives a plan the decisions and contents of one of the changes that list it."""
    rejected = [each for each in changes if any(not d.approves for d in each.decisions)]
    decided = [each for each in changes if each.decisions]
    change = (rejected or decided or changes)[0]
    if change.decisions:
        plan.change = change
        plan.decisions += change.decisions
    for path in plan.sources.keys() & change.sources.keys():
        content = change.sources[path]["content"]
        if plan.sources[path]["content"] == {"inChange": digest(canonical(content))}:
            plan.sources[path]["content"] = content


def read_documents(tree: Tree, names: set[str], rules: Rules) -> list[Document]:
    """The documents in these directories of plans/, and the plans that they bring."""
    changes = read_each(tree, names, "change.json", rules)
    listed = {name for change in changes for name in change.plans}
    documents = list(changes)
    for plan in read_each(tree, names | listed, "plan.json", rules):
        listing = [change for change in changes if change.lists(plan)]
        if listing:
            attach(plan, listing)
        if listing or plan.name in names:
            documents.append(plan)
    return documents


def passes_by_itself(document: Document, judge: Judge) -> set[str]:
    return {
        env
        for env in judge.rules.trust.environments.intersection(document.ranks)
        if judge.passes(document.decisions, env, document.ranks[env], for_rule=False)
    }


def passes_in(document: Document, documents: list[Document], judge: Judge) -> set[str]:
    """The environments in which a document passes, for paths that are no rules."""
    whole = document.change or document
    named = judge.rules.trust.environments.intersection(whole.ranks)
    passing = {d.name for d in documents if whole.lists(d) and passes_by_itself(d, judge)}
    for env in named - passes_by_itself(whole, judge):
        listed = {name for name, plan in whole.plans.items() if plan["environment"] == env}
        if env in whole.with_other_paths or not listed <= passing:
            return set()
    return passes_by_itself(document, judge)


def passes_for_rules_in(document: Document, judge: Judge) -> set[str]:
    trust = judge.rules.trust
    highest = {env: trust.places(env, DATA_LOSS) for env in trust.environments}
    named = [highest.get(env) for env in document.ranks]
    return {
        env
        for env, places in highest.items()
        if places in named and judge.passes(document.decisions, env, DATA_LOSS, for_rule=True)
    }
