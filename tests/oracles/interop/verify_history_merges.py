"""Judges consecutive commits of a line as one merge: "Merges" in the section "A valid history"."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import permutations

from verify_history_beside import Entry, is_rejected_set
from verify_history_documents import Document
from verify_history_git import Tree, changed_paths
from verify_history_lines import Step
from verify_history_needs import is_record, signatures_needed
from verify_history_passing import Judge, Used
from verify_history_proof import Proof, documents_of
from verify_history_rules import Rules
from verify_history_terms import Terms, terms_in_force

MAX_COMMITS = 250


@dataclass(frozen=True)
class Merge:
    """The commits of `line` after position `base`, up to and including position `last`.

    `rules` and `used` are those at the base. Parts of the merge are judged by them too.
    """

    line: list[Step]
    base: int
    last: int
    rules: Rules
    used: Used

    def as_recorded(self, entry: Entry) -> Iterator[Used]:
        """Yields what is used afterwards, if the merge is proved with this entry."""
        if self.skipping():
            return
        time = max(entry.time, self.time(self.last))
        if is_rejected_set(entry.files, self.rules):
            proof = Proof(self.judge(time), [], [], self.tree(self.base), self.tree(self.last))
        else:
            proof = self.prove(self.base, self.last, [entry.without_unlisted_approvals()], time)
        if self.is_enough(proof):
            yield self.used_after(proof)

    def as_unrecorded(self, sets: list[Tree]) -> Iterator[Used]:
        """Yields what is used afterwards, for each choice of sets that proves the merge."""
        sets = [files for files in sets if not is_rejected_set(files, self.rules)]
        most = 0 if self.skipping() else 1 if self.has_several_commits() else len(sets)
        for count in range(most + 1):
            # The order decides between two sets that have the same file.
            for chosen in permutations(sets, count):
                proof = self.prove(self.base, self.last, chosen)
                if self.is_enough(proof) and self.belongs_together(chosen):
                    yield self.used_after(proof)

    def is_enough(self, proof: Proof) -> bool:
        must_take = self.has_several_commits() or self.skipping()
        return proof.proved and (bool(proof.taken) or not must_take)

    def used_after(self, proof: Proof) -> Used:
        documents = [*self.documents(self.base, self.last), *proof.taken]
        said = (decision.says for document in documents for decision in document.decisions)
        return self.used.plus(frozenset(says.id for says in said if says.approves))

    def belongs_together(self, sets: Sequence[Tree]) -> bool:
        return not self.has_several_commits() or (
            self.last - self.base <= MAX_COMMITS
            and not (sets and self.could_begin_later(sets))
            and not self.has_complete_part()
            and self.changes_what_skips_bring()
            and self.may_undo_first_commits()
        )

    def could_begin_later(self, sets: Sequence[Tree]) -> bool:
        proofs = (
            self.prove(start, end, sets)
            for start in range(self.base + 1, self.last)
            for end in range(start + 1, self.last + 1)
        )
        return any(proof.proved and proof.taken for proof in proofs)

    def has_complete_part(self) -> bool:
        return self.is_complete(self.last - 1, self.last) or any(
            self.is_complete(start, end)
            for end in range(self.base + 1, self.last)
            if any(document.decisions for document in self.documents(end - 1, end))
            for start in range(self.base, end)
        )

    def is_complete(self, start: int, end: int) -> bool:
        proof = self.prove(start, end)
        return (
            proof.proved
            and bool(proof.taken)
            and all(proof.changes_all_paths_of(document) for document in proof.documents)
        )

    def changes_what_skips_bring(self) -> bool:
        old, new = self.tree(self.base), self.tree(self.last)
        return not any(
            not is_record(path) and signatures_needed(self.rules, path, old, new)
            for at in self.skipping()
            for path in changed_paths(self.tree(at - 1), self.tree(at))
            if path not in changed_paths(old, new) or path in changed_paths(self.tree(at), new)
        )

    def may_undo_first_commits(self) -> bool:
        end = self.base
        while end < self.last and self.needs_no_documents(end, end + 1, self.time(end + 1)):
            end += 1
        undone = changed_paths(self.tree(end), self.tree(self.base))
        if any(is_terms_or_signature(path) for path in undone):
            return False
        return self.needs_no_documents(end, self.base, self.time(self.last))

    def needs_no_documents(self, start: int, end: int, time: int) -> bool:
        return Proof(
            self.judge(time), self.terms(time), [], self.tree(start), self.tree(end)
        ).proved

    def prove(self, start: int, end: int, sets: Sequence[Tree] = (), time: int = 0) -> Proof:
        time = max(time, self.time(end))
        documents = self.documents(start, end, sets)
        return Proof(
            self.judge(time), self.terms(time), documents, self.tree(start), self.tree(end)
        )

    def documents(self, start: int, end: int, sets: Sequence[Tree] = ()) -> list[Document]:
        return documents_of(self.rules, self.tree(start), self.tree(end), sets)

    def judge(self, time: int) -> Judge:
        return Judge(self.rules, time, self.used)

    def terms(self, time: int) -> list[Terms]:
        return terms_in_force(self.tree(self.base), self.rules, time)

    def has_several_commits(self) -> bool:
        return self.last - self.base > 1

    def skipping(self) -> list[int]:
        return [at for at in range(self.base + 1, self.last + 1) if self.line[at].skips]

    def tree(self, position: int) -> Tree:
        return self.line[position].commit.tree

    def time(self, position: int) -> int:
        # "Now" is after all times of a vector, so it limits nothing.
        return max(step.commit.time for step in self.line[: position + 1])


def is_terms_or_signature(path: str) -> bool:
    parts = path.split("/")
    return is_record(path) and parts[0] == "standing-approvals" and parts[2] != "receipts"
