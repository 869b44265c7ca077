"""Section "Proof of a merge": whether each changed path has what it needs."""

from verify_history_decisions import Judge
from verify_history_diffs import is_text, results, split_lines
from verify_history_documents import (
    Document,
    passes_for_rules_in,
    passes_in,
    read_documents,
)
from verify_history_formats import MISSING, Tree, changed_paths, names_below
from verify_history_terms import terms_in_force


class Merge:
    """A judged merge, with the files of its sets as `beside`."""

    def __init__(
        self,
        judge: Judge,
        old: Tree,
        new: Tree,
        beside: Tree,
        *,
        with_documents: bool = True,
        with_terms: bool = True,
    ) -> None:
        self.rules, self.old, self.new = judge.rules, old, new
        self.changed = changed_paths(old, new)
        self.terms = terms_in_force(judge) if with_terms else []
        names = names_below("plans", self.changed.union(beside)) if with_documents else set()
        self.documents = read_documents(beside | new, names, self.rules)
        self.passing = {d: passes_in(d, self.documents, judge) for d in self.documents}
        self.passing_for_rules = {d: passes_for_rules_in(d, judge) for d in self.documents}

        counting = self.documents
        while void := self.find_void(counting):
            counting = [d for d in counting if d not in void and d.change not in void]

        self.is_proved = True
        self.taken: set[Document] = set()
        for path in self.changed:
            if need := self.rules.need(path, old, new):
                signed = {env for env in need.environments if self.is_signed(path, env, counting)}
                self.is_proved &= need.is_met(signed)
                self.taken.update(d for d in counting if self.signs_in(d, path) & signed)

    def used(self) -> set[str]:
        """The approvals of the documents that it commits or takes."""
        committed = read_documents(self.new, names_below("plans", self.changed), self.rules)
        return {d.id for document in [*committed, *self.taken] for d in document.decisions}

    def paths_in_need(self, documents: list[Document]) -> set[str]:
        paths = {path for document in documents for path in document.sources}
        return {path for path in paths if self.rules.need(path, self.old, self.new)}

    def signs_in(self, document: Document, path: str) -> set[str]:
        """The environments in which the document's source for a path counts."""
        passing = self.passing_for_rules if self.rules.is_rule(path) else self.passing
        return passing[document] if path in document.sources else set()

    def is_signed(self, path: str, env: str, documents: list[Document]) -> bool:
        old, new = self.old.get(path, MISSING), self.new.get(path, MISSING)
        sources = [d.sources[path] for d in documents if env in self.signs_in(d, path)]
        terms = []
        if old.kind == new.kind and is_text(old) and is_text(new) and not self.rules.is_rule(path):
            terms = [each for each in self.terms if each.environment == env]
        goal = split_lines(new.text)
        return any(
            (sources and result == goal) or any(each.allow(path, result, goal) for each in terms)
            for result in results(sources, split_lines(old.text), old, new)
        )

    def misfits(self, path: str, env: str, documents: list[Document]) -> list[Document]:
        """The documents whose source for a changed path does not fit in an environment."""
        if self.is_signed(path, env, documents):
            return []
        signing = [d for d in documents if env in self.signs_in(d, path)]
        for left_out in signing:
            if self.is_signed(path, env, [d for d in signing if d is not left_out]):
                return [left_out]
        return signing

    def find_void(self, documents: list[Document]) -> set[Document]:
        void = {d for d in documents if self.paths_in_need([d]) - self.changed}
        if void:
            return void
        for document in documents:
            for path in self.paths_in_need([document]):
                envs = self.signs_in(document, path)
                if envs and all(document in self.misfits(path, env, documents) for env in envs):
                    void.add(document)
        return void
