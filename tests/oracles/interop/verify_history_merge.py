"""The section "Proof of a merge": whether each changed path has what it needs."""

from verify_history_decisions import Judge
from verify_history_diffs import outcomes
from verify_history_documents import Document, is_touched
from verify_history_formats import MISSING, Json, Tree, changed_paths
from verify_history_rules import Kind, Need, need_of
from verify_history_terms import allows


class Merge:
    """The way from a base to a last commit. Judging it changes nothing."""

    def __init__(self, base: Tree, last: Tree, judge: Judge, terms: list[Json], documents: list[Document]) -> None:
        self.base, self.last, self.judge, self.terms = base, last, judge, terms
        self.rules = judge.rules
        self.changed = changed_paths(base, last)
        self.documents = documents
        self.void: set[Document] = set()
        while newly_void := self.find_void():
            self.void |= newly_void
        self.unsigned_paths = {path for path in self.changed if not self.has_what_it_needs(path)}

    @property
    def is_proved(self) -> bool:
        return not self.unsigned_paths

    @property
    def passing_documents(self) -> list[Document]:
        return [document for document in self.documents if self.passes_somewhere(document)]

    @property
    def taken_documents(self) -> list[Document]:
        return [
            document
            for path in self.changed
            for environment in self.need(path).environments
            if self.is_signed(path, environment)
            for document in self.signing_documents(path, environment)
        ]

    @property
    def takes_a_document(self) -> bool:
        return bool(self.taken_documents)

    @property
    def is_proved_with_a_document(self) -> bool:
        return self.is_proved and self.takes_a_document

    @property
    def is_whole(self) -> bool:
        return self.is_proved_with_a_document and all(
            path in self.changed for document in self.documents for path in self.paths_in_need(document)
        )

    @property
    def touches_a_passing_document(self) -> bool:
        return any(is_touched(document, self.changed) for document in self.passing_documents)

    @property
    def approval_ids(self) -> set[str]:
        """What the merge uses up. A document of a set that it does not take may belong to another merge."""
        documents = self.taken_documents + [
            document for document in self.documents if not document.is_of_a_set or is_touched(document, self.changed)
        ]
        return {decision.id for document in documents for decision in document.decisions if decision.approves}

    def need(self, path: str) -> Need:
        return need_of(path, self.rules, self.base, self.last, self.changed)

    def paths_in_need(self, document: Document) -> list[str]:
        return [source["path"] for source in document.sources if self.need(source["path"]).kind != Kind.NOTHING]

    def passes(self, document: Document, environment: str, for_rule: bool) -> bool:
        return self.passes_alone(document, environment, for_rule) and all(
            for_rule or self.passes_alone(change, environment, False) or self.passes_by_plans(change, environment)
            for change in document.decided_changes
        )

    def passes_by_plans(self, change: Document, environment: str) -> bool:
        listed = {name for name, entry in change.plans.items() if entry["environment"] == environment}
        passing = {
            plan.name
            for plan in self.documents
            if change.lists(plan) and self.passes_alone(plan, environment, False)
        }
        return not change.other_paths.get(environment) and listed <= passing

    def passes_alone(self, document: Document, environment: str, for_rule: bool) -> bool:
        if for_rule:
            return self.judge.passes_for_rule(document.decisions, environment, list(document.class_ranks))
        class_rank = document.class_ranks.get(environment)
        return class_rank is not None and self.judge.passes(document.decisions, environment, class_rank)

    def passes_somewhere(self, document: Document) -> bool:
        return any(
            self.passes(document, environment, for_rule)
            for environment in self.rules.environments
            for for_rule in (False, True)
        )

    def signing_documents(self, path: str, environment: str) -> list[Document]:
        return [
            document
            for document in self.documents
            if document not in self.void
            and any(source["path"] == path for source in document.sources)
            and self.passes(document, environment, self.rules.is_rule(path))
        ]

    def is_signed(self, path: str, environment: str, left_out: Document | None = None) -> bool:
        documents = [document for document in self.signing_documents(path, environment) if document is not left_out]
        sources = [source for document in documents for source in document.sources if source["path"] == path]
        terms = [terms for terms in self.terms if terms["environment"] == environment and not self.rules.is_rule(path)]
        old, new = self.base.get(path, MISSING), self.last.get(path, MISSING)
        return any(
            outcome == new or any(allows(one, path, outcome, new) for one in terms)
            for outcome in outcomes(sources, old, old, new)
        )

    def fits_in(self, document: Document, path: str, environment: str) -> bool:
        if self.is_signed(path, environment):
            return True
        culprits = [
            other for other in self.signing_documents(path, environment) if self.is_signed(path, environment, other)
        ]
        return bool(culprits) and document not in culprits

    def fits(self, document: Document, path: str) -> bool:
        for_rule = self.rules.is_rule(path)
        environments = [name for name in self.rules.environments if self.passes(document, name, for_rule)]
        if not environments:
            # A change can lack its quorum while a plan that it lists has one. That alone does not make it void.
            return path in self.changed and not self.passes_somewhere(document)
        return path in self.changed and any(self.fits_in(document, path, name) for name in environments)

    def find_void(self) -> set[Document]:
        return {
            document
            for document in self.documents
            if document not in self.void
            and (
                any(change in self.void for change in document.decided_changes)
                or not all(self.fits(document, path) for path in self.paths_in_need(document))
            )
        }

    def has_what_it_needs(self, path: str) -> bool:
        need = self.need(path)
        if need.kind == Kind.NOTHING:
            return True
        signed = [self.is_signed(path, environment) for environment in need.environments]
        return any(signed) and (need.kind == Kind.SIGNATURE_FOR_ANY or all(signed))
