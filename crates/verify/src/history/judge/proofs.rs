//! Asks for the proof of a run of commits, with each kind of records. Nothing is concluded here.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use countersign_core::document::statement::Decision;
use countersign_core::instant::Instant;

use super::Judge;
use crate::document::{Circumstances, Document};
use crate::git::{Commit, Difference, GitError};
use crate::history::documents::{Brought, OpenRef};
use crate::history::fetched::{RecordSet, Recorded};
use crate::history::find;
use crate::path_change::are_diffs_of;
use crate::proof::{self, Cause, Question, Signed, Unsigned};
use crate::rules::Need;

pub(super) type Verdict = Result<Signed, Vec<Unsigned>>;

/// Consecutive commits that are not judged yet.
pub(super) struct Run<'w> {
    pub(super) commits: RangeInclusive<usize>,
    /// The commit before them.
    pub(super) base: &'w Commit,
    pub(super) last: &'w Commit,
    /// Sorted by path.
    pub(super) differences: Vec<Difference>,
    pub(super) brought: Brought,
    /// The documents that they add or sign.
    pub(super) committed: Vec<Document>,
}

impl Run<'_> {
    pub(super) fn changes(&self, path: &str) -> bool {
        self.differences.binary_search_by_key(&path, |difference| &difference.path).is_ok()
    }

    fn concerns(&self, document: &Document) -> bool {
        document.edits.iter().any(|edit| self.changes(&edit.path))
    }
}

impl<'w> Judge<'w> {
    pub(super) fn read_run(&mut self, commits: RangeInclusive<usize>) -> Result<Run<'w>, GitError> {
        let base = self.commits.before(*commits.start());
        let last = self.commits.before(commits.end() + 1);
        let mut differences = self.repository.differences(&base.tree, &last.tree)?;
        differences.sort_by(|first, second| first.path.cmp(&second.path));
        let judged = self.commits.before(self.next);
        let since_judged = self.repository.differences(&judged.tree, &last.tree)?;
        let rules = &self.project.rules;
        let brought = self.documents.brought(&differences, &since_judged, rules);
        let committed = self.documents.read(self.repository, &brought, &[], rules)?;
        Ok(Run { commits, base, last, differences, brought, committed })
    }

    /// Asks for a proof of all `differences`. `documents` is `None` for a pull request that is rejected,
    /// which standing terms do not allow either.
    pub(super) fn prove(
        &mut self,
        differences: &[Difference],
        time: Instant,
        documents: Option<&[Document]>,
    ) -> Result<Verdict, GitError> {
        let rules = &self.project.rules;
        let mut changes = Vec::new();
        let mut excused = BTreeSet::new();
        for difference in differences {
            if rules.need(&difference.path) == Need::Nothing {
                continue;
            }
            let change = self.repository.read_change(difference)?;
            if self.project.is_record_of_another(&change) {
                excused.insert(change.path);
            } else {
                changes.push(change);
            }
        }
        let standing = documents.map(|_| self.project.standing_at(time)).unwrap_or_default();
        Ok(proof::prove(Question {
            rules,
            changes: &Vec::from_iter(&changes),
            excused: &excused,
            documents: &Vec::from_iter(documents.unwrap_or_default()),
            standing: &standing,
            circumstances: Circumstances {
                time: Some(time),
                is_used: &|id| self.documents.is_used(id),
            },
        }))
    }

    pub(super) fn prove_committed(&mut self, run: &Run<'_>) -> Result<Verdict, GitError> {
        self.prove(&run.differences, run.last.time, Some(&run.committed))
    }

    /// Whether some commits bring documents that sign them, and that are about no other edit.
    pub(super) fn is_complete(&mut self, commits: RangeInclusive<usize>) -> Result<bool, GitError> {
        let run = self.read_run(commits)?;
        let mut edits = run.committed.iter().flat_map(|document| &document.edits);
        let rules = &self.project.rules;
        if edits.any(|edit| !run.changes(&edit.path) && rules.need(&edit.path) != Need::Nothing) {
            return Ok(false);
        }
        Ok(self.prove_committed(&run)?.is_ok_and(|signed| signed.uses_document()))
    }

    /// The first proof that a version gives, or else why the newest gives none.
    pub(super) fn prove_recorded(
        &mut self,
        run: &Run<'_>,
        versions: &[&Recorded],
    ) -> Result<Verdict, GitError> {
        let mut refusal = Vec::new();
        for version in versions {
            match self.prove_version(run, version)? {
                Ok(signed) => return Ok(Ok(signed)),
                Err(unsigned) => refusal = unsigned,
            }
        }
        Ok(Err(refusal))
    }

    fn prove_version(&mut self, run: &Run<'_>, version: &Recorded) -> Result<Verdict, GitError> {
        let Recorded { entry, records, .. } = version;
        let rules = &self.project.rules;
        // An entry with an earlier time must not bring expired approvals back.
        let time = entry.time.max(run.last.time);
        if let Some(person) = records.rejected_by(self.repository, rules)? {
            let mut verdict = self.prove(&run.differences, time, None)?;
            for path in verdict.as_mut().err().into_iter().flatten() {
                path.cause = Cause::Rejected(person.clone());
            }
            return Ok(verdict);
        }
        // The applier had not seen the other approvals at the time of its entry.
        let committed = run.committed.iter().flat_map(Document::approval_ids);
        let known: BTreeSet<_> = committed.chain(&entry.approvals).collect();
        let mut documents =
            self.documents.read(self.repository, &run.brought, &[records], rules)?;
        for document in &mut documents {
            document.retain_decisions(|said| {
                said.decision == Decision::Reject || known.contains(&said.approval_id)
            });
        }
        self.prove(&run.differences, time, Some(&documents))
    }

    /// A proof with the records of one pull request that has no valid entry. A single commit may have
    /// those of several, as from a merge queue.
    pub(super) fn prove_unrecorded(&mut self, run: &Run<'w>) -> Result<Option<Signed>, GitError> {
        let (first, last) = run.commits.clone().into_inner();
        let sets = self.unrecorded_sets(run)?;
        let together = (first == last && sets.len() > 1).then_some(sets.as_slice());
        'sets: for sets in sets.chunks(1).chain(together) {
            let Some(signed) = self.prove_with(run, sets)? else { continue };
            // A longer run than it takes could hide a push and its revert.
            for start in (first + 1..=last).rev() {
                for end in start..=last {
                    let shorter = self.read_run(start..=end)?;
                    if self.prove_with(&shorter, sets)?.is_some() {
                        continue 'sets;
                    }
                }
            }
            return Ok(Some(signed));
        }
        Ok(None)
    }

    /// A proof that takes a document.
    fn prove_with(
        &mut self,
        run: &Run<'_>,
        sets: &[&RecordSet],
    ) -> Result<Option<Signed>, GitError> {
        let rules = &self.project.rules;
        let documents = self.documents.read(self.repository, &run.brought, sets, rules)?;
        let verdict = self.prove(&run.differences, run.last.time, Some(&documents))?;
        Ok(verdict.ok().filter(Signed::uses_document))
    }

    /// The records that may be those of a run, and whose pull requests are not rejected.
    fn unrecorded_sets(&mut self, run: &Run<'_>) -> Result<Vec<&'w RecordSet>, GitError> {
        let mut sets = Vec::new();
        for records in self.fetched.ending_at(run.last) {
            if records.rejected_by(self.repository, &self.project.rules)?.is_none() {
                sets.push(records);
            }
        }
        for OpenRef { records, documents } in self.open_refs()? {
            let signs_committed =
                records.plans.keys().any(|name| self.documents.is_committed(name, &run.brought));
            // Counting a quorum is slow, and most refs of a long history belong to another time.
            let time = run.last.time;
            let mut current =
                documents.iter().filter(|document| document.is_current_between(time, time));
            if signs_committed
                || current.any(|document| run.concerns(document) && self.may_sign(document, time))
            {
                sets.push(records);
            }
        }
        Ok(sets)
    }

    pub(super) fn open_refs(&mut self) -> Result<Vec<OpenRef<'w>>, GitError> {
        self.documents.open_refs(self.repository, self.fetched, &self.project.rules)
    }

    fn may_sign(&self, document: &Document, time: Instant) -> bool {
        let root = &self.project.rules.root;
        let circumstances =
            Circumstances { time: Some(time), is_used: &|id| self.documents.is_used(id) };
        document.environments.keys().any(|environment| {
            document.signers(environment, root, circumstances).is_ok()
                || document.highest_signers(environment, root, circumstances).is_ok()
        })
    }

    /// The verdict on a commit with its own documents. For an edit of a rebased pull request, later commits
    /// and the refs say more than that it has none.
    pub(super) fn explain(&mut self, run: &Run<'_>) -> Result<Verdict, GitError> {
        let in_refs = self.related_in_refs(run)?;
        if let Err(unsigned) = self.prove(&run.differences, run.last.time, Some(&in_refs))? {
            self.note_causes(unsigned);
        }
        let mut verdict = self.prove_committed(run)?;
        for Unsigned { path, cause } in verdict.as_mut().err().into_iter().flatten() {
            if *cause == Cause::NoDiff
                && let Some(better) = self.causes.remove(path.as_str())
            {
                *cause = better;
            }
        }
        Ok(verdict)
    }

    /// The documents of open pull requests that can tell why a commit fails. One that lacks approvals and
    /// has other edits of the same files has nothing to do with the commit.
    fn related_in_refs(&mut self, run: &Run<'_>) -> Result<Vec<Document>, GitError> {
        let mut documents = Vec::new();
        for open in self.open_refs()? {
            documents
                .extend(open.documents.iter().filter(|document| run.concerns(document)).cloned());
        }
        let at = *run.commits.start();
        let diffs = Vec::from_iter(documents.iter().map(|document| document.edits.clone()));
        let end = find::end_of_diffs(self, at, &diffs).unwrap_or(at);
        let paths = diffs.iter().flatten().map(|diff| &diff.path).collect();
        let changes = find::Branch::changes(self, at..=end, &paths);
        documents.retain(|document| {
            are_diffs_of(&document.edits, &changes) || self.may_sign(document, run.last.time)
        });
        Ok(documents)
    }
}
