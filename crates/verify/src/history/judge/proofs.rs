//! Asks for the proof of a range of commits, with each kind of records. Nothing is concluded here.

use std::collections::BTreeSet;

use countersign_core::instant::Instant;

use super::Judge;
use crate::document::{Circumstances, Document};
use crate::git::{Commit, Difference, GitError, Repository};
use crate::history::documents::{OpenSet, may_sign};
use crate::history::fetched::Recorded;
use crate::path_change::PathChange;
use crate::proof::{self, Cause, Question, Signed, Unsigned};
use crate::rules::Need;

pub(super) type Verdict = Result<Signed, Vec<Unsigned>>;

/// The documents that a proof may use.
#[derive(Clone, Copy)]
pub(super) enum Offer<'d> {
    /// No document, and no standing terms either.
    Rejected,
    Nothing,
    /// Those that the commits in question add or sign.
    Brought,
    /// Also these, from beside the branch.
    Beside(&'d [Document]),
    /// Also those of the other commits that wait. This only explains a refusal.
    Pending(&'d [Document]),
}

impl Judge<'_> {
    /// Asks for a proof of all that changes from `base` to `last`.
    pub(super) fn prove(
        &mut self,
        base: &Commit,
        last: &Commit,
        time: Instant,
        offer: Offer<'_>,
    ) -> Result<Verdict, GitError> {
        let differences = self.repository.differences(&base.tree, &last.tree)?;
        let rules = &self.project.rules;
        let mut changes = Vec::new();
        let mut excused = BTreeSet::new();
        for difference in &differences {
            if rules.need(&difference.path) == Need::Nothing {
                continue;
            }
            let change = read_change(self.repository, difference)?;
            if self.project.is_record_of_another(&change) {
                excused.insert(change.path);
            } else {
                changes.push(change);
            }
        }
        let (mut documents, beside) = match offer {
            Offer::Rejected | Offer::Nothing => (Vec::new(), &[][..]),
            Offer::Brought => (self.documents.brought_by(&differences, rules), &[][..]),
            Offer::Beside(beside) => (self.documents.brought_by(&differences, rules), beside),
            Offer::Pending(beside) => (self.documents.about(&differences), beside),
        };
        // Those beside the branch have the committed decisions too.
        documents.retain(|committed| beside.iter().all(|other| other.name != committed.name));
        documents.extend(beside);
        let is_rejected = matches!(offer, Offer::Rejected);
        let standing = if is_rejected { Vec::new() } else { self.project.standing_at(time) };
        Ok(proof::prove(Question {
            rules,
            changes: &Vec::from_iter(&changes),
            excused: &excused,
            documents: &documents,
            standing: &standing,
            circumstances: Circumstances {
                time: Some(time),
                is_used: &|id| self.documents.is_used(id),
            },
        }))
    }

    /// Whether documents sign all from `base` to `last`, and none of them is about an earlier edit.
    pub(in crate::history) fn is_whole_merge(
        &mut self,
        base: &Commit,
        last: &Commit,
    ) -> Result<bool, GitError> {
        let differences = self.repository.differences(&base.tree, &last.tree)?;
        let rules = &self.project.rules;
        let changed: BTreeSet<&String> = differences.iter().map(|change| &change.path).collect();
        let brought = self.documents.brought_by(&differences, rules);
        let mut edits = brought.iter().flat_map(|document| &document.edits);
        if edits
            .any(|edit| !changed.contains(&edit.path) && rules.need(&edit.path) != Need::Nothing)
        {
            return Ok(false);
        }
        let verdict = self.prove(base, last, last.time, Offer::Brought)?;
        Ok(verdict.is_ok_and(|signed| signed.uses_document()))
    }

    /// Whether the first waiting commit passes without any document.
    pub(in crate::history) fn is_first_routine(&mut self) -> Result<bool, GitError> {
        let Some(first) = self.waiting().first() else { return Ok(false) };
        Ok(self.prove(self.judged, first, first.time, Offer::Nothing)?.is_ok())
    }

    /// The shortest run of the last waiting commits that records without an entry prove: how many
    /// commits wait before it, and the proof. A longer run could hide a push and its revert.
    pub(in crate::history) fn shortest_unrecorded(
        &mut self,
    ) -> Result<Option<(usize, Signed)>, GitError> {
        let Some((last, before)) = self.waiting().split_last() else { return Ok(None) };
        let offers = self.approved_unrecorded(last)?;
        let bases = Vec::from_iter(std::iter::once(self.judged).chain(before));
        for (earlier, base) in bases.into_iter().enumerate().rev() {
            if let Some(signed) = self.prove_unrecorded(base, last, &offers)? {
                return Ok(Some((earlier, signed)));
            }
        }
        Ok(None)
    }

    /// Why the documents of all waiting commits do not sign one of them either. For an edit of a
    /// rebased pull request, that says more than that the commit has no document.
    pub(super) fn explain(&mut self, commit: &Commit) -> Result<Option<Vec<Unsigned>>, GitError> {
        let time = self.waiting().last().map_or(commit.time, |last| last.time);
        let beside = self.open_unrecorded(commit)?.concat();
        Ok(self.prove(self.judged, commit, time, Offer::Pending(&beside))?.err())
    }

    /// The first proof that a version gives of all up to `last`, or else why the newest gives none.
    pub(super) fn prove_recorded(
        &mut self,
        last: &Commit,
        versions: &[&Recorded],
    ) -> Result<Verdict, GitError> {
        let mut refusal = Vec::new();
        for version in versions {
            match self.prove_version(last, version)? {
                Ok(signed) => return Ok(Ok(signed)),
                Err(unsigned) => refusal = unsigned,
            }
        }
        Ok(Err(refusal))
    }

    fn prove_version(&mut self, last: &Commit, version: &Recorded) -> Result<Verdict, GitError> {
        let Recorded { entry, records, .. } = version;
        let rules = &self.project.rules;
        // An entry with an earlier time must not bring expired approvals back.
        let time = entry.time.max(last.time);
        if let Some(person) = records.rejected_by(self.repository, rules)? {
            let mut verdict = self.prove(self.judged, last, time, Offer::Rejected)?;
            for path in verdict.as_mut().err().into_iter().flatten() {
                path.cause = Cause::Rejected(person.clone());
            }
            return Ok(verdict);
        }
        let mut documents = self.documents.open_beside(self.repository, records, rules)?;
        self.documents.remove_unlisted(&mut documents, &entry.approvals);
        self.prove(self.judged, last, time, Offer::Beside(&documents))
    }

    fn prove_unrecorded(
        &mut self,
        base: &Commit,
        last: &Commit,
        offers: &[Vec<Document>],
    ) -> Result<Option<Signed>, GitError> {
        for documents in offers {
            if let Ok(signed) = self.prove(base, last, last.time, Offer::Beside(documents))?
                && documents
                    .iter()
                    .flat_map(Document::approval_ids)
                    .any(|id| signed.approvals.contains(id))
            {
                return Ok(Some(signed));
            }
        }
        Ok(None)
    }

    /// The documents of each pull request with a quorum, and then all of them, as a merge queue has them.
    fn approved_unrecorded(&mut self, last: &Commit) -> Result<Vec<Vec<Document>>, GitError> {
        let opened = self.open_unrecorded(last)?;
        let circumstances =
            Circumstances { time: Some(last.time), is_used: &|id| self.documents.is_used(id) };
        let mut offers = Vec::new();
        for documents in opened {
            // Counting a quorum is slow, and most refs of a long history belong to another time.
            let mut current = documents.iter().filter(|document| document.is_current(last.time));
            if current.any(|document| may_sign(document, &self.project.rules, circumstances)) {
                offers.push(documents.to_vec());
            }
        }
        if let [_, _, ..] = offers.as_slice() {
            offers.push(offers.concat());
        }
        Ok(offers)
    }

    /// The documents of each pull request that may end with a commit, unless it is rejected.
    fn open_unrecorded(&mut self, last: &Commit) -> Result<Vec<OpenSet>, GitError> {
        let rules = &self.project.rules;
        let claimed = self.fetched.ending_at(last);
        let mut opened = self.documents.open_unrejected(self.repository, claimed, rules)?;
        opened.extend(self.documents.open_refs(self.repository, self.fetched, rules)?);
        Ok(opened)
    }
}

fn read_change(
    repository: &mut Repository,
    Difference { path, before, after }: &Difference,
) -> Result<PathChange, GitError> {
    let before = before.as_ref().map(|entry| repository.read(entry)).transpose()?;
    let after = after.as_ref().map(|entry| repository.read(entry)).transpose()?;
    Ok(PathChange { path: path.clone(), before, after })
}
