//! Judges the merges whose records are beside the branch. An entry of the applier says which commits
//! belong together, and when it saw them. It signs no path.

use super::{Offer, Verdict, Walk};
use crate::document::{Circumstances, Document};
use crate::git::{Commit, GitError};
use crate::history::documents::{OpenSet, may_sign};
use crate::history::fetched::Recorded;
use crate::proof::{Cause, Signed};

impl<'w> Walk<'w> {
    /// Judges the merge that the `commits` begin with, if it has an entry. Returns the commits after it.
    pub(super) fn take_recorded(
        &mut self,
        commits: &'w [Commit],
    ) -> Result<Option<&'w [Commit]>, GitError> {
        let mut found = self.find_entries(commits);
        if found.is_some() && !self.waiting.is_empty() {
            self.judge_one_by_one(self.waiting.len())?;
            if self.report.stopped.is_some() {
                return Ok(Some(commits));
            }
            // Those commits may have removed the applier.
            found = self.find_entries(commits);
        }
        let Some((count, versions)) = found else { return Ok(None) };
        let (merge, rest) = commits.split_at(count);
        for commit in merge {
            self.add_waiting(commit)?;
        }
        let verdict = self.prove_recorded(self.newest(), &versions)?;
        // The range is one merge only if a signed document covers it. Otherwise the applier alone could
        // hide a push and its revert.
        if self.commits_per_merge > 1 && verdict.as_ref().map_or(true, Signed::uses_document) {
            self.record(count, verdict)?;
        } else {
            for commit in merge {
                if self.report.stopped.is_none() {
                    let verdict = self.prove_recorded(commit, &versions)?;
                    self.record(1, verdict)?;
                }
            }
        }
        for version in versions {
            self.documents.use_up(version.entry.approvals.clone());
        }
        Ok(Some(rest))
    }

    /// How many of the `commits` are one recorded merge, and the versions of its records. The oldest entry
    /// decides about the commits, so that a key which is stolen later cannot divide the past anew.
    fn find_entries(&self, commits: &[Commit]) -> Option<(usize, Vec<&'w Recorded>)> {
        let rules = &self.project.rules;
        let mut versions = self.fetched.signed_after(self.newest(), rules);
        let (count, last) = versions.iter().find_map(|version| {
            let (count, last) =
                (1..).zip(commits).find(|(_, commit)| commit.id == version.entry.last)?;
            let inner_bases = commits.iter().take(count - 1);
            let mut inside = inner_bases.flat_map(|base| self.fetched.signed_after(base, rules));
            inside.all(|other| other.position > version.position).then_some((count, last))
        })?;
        versions.retain(|version| version.entry.last == last.id);
        Some((count, versions))
    }

    /// The first proof that a version gives of all up to `last`, or else why the newest gives none.
    fn prove_recorded(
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

    /// Looks for records whose diffs fit the last waiting commits, and reports those as one merge.
    /// Returns whether any fitted, so that the commits before them are judged.
    pub(super) fn take_unrecorded(&mut self, last: &Commit) -> Result<bool, GitError> {
        let offers = self.approved_unrecorded(last)?;
        let bases = [&[self.judged], self.waiting.as_slice()].concat();
        // The shortest range comes first, so that a push and its revert are no part of a squash.
        for (earlier, base) in bases.into_iter().enumerate().rev().skip(1) {
            if self.prove_unrecorded(base, last, &offers)?.is_none() {
                continue;
            }
            self.judge_one_by_one(earlier)?;
            // Those commits may have used up the approvals, or changed the rules.
            let offers = self.approved_unrecorded(last)?;
            if self.report.stopped.is_none()
                && let Some(signed) = self.prove_unrecorded(base, last, &offers)?
            {
                self.record(self.waiting.len(), Ok(signed))?;
                if let Some(merge) = self.report.merges.last_mut() {
                    merge.unrecorded = true;
                }
            }
            return Ok(true);
        }
        Ok(false)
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
    pub(super) fn open_unrecorded(&mut self, last: &Commit) -> Result<Vec<OpenSet>, GitError> {
        let rules = &self.project.rules;
        let claimed = self.fetched.ending_at(last);
        let mut opened = self.documents.open_unrejected(self.repository, claimed, rules)?;
        opened.extend(self.documents.open_refs(self.repository, self.fetched, rules)?);
        Ok(opened)
    }
}
