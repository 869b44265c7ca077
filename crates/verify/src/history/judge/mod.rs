//! Decides about each proposed merge: whether its commits may be taken together, and whether they are
//! proved. Every merge begins where the last one has ended, so no commit is left out.

mod proofs;

use std::collections::{BTreeSet, VecDeque};

use countersign_core::error_chain;

use self::proofs::{Offer, Verdict};
use super::documents::Documents;
use super::fetched::{FetchedRecords, Recorded};
use super::project::Project;
use crate::approval::CLOCK_SKEW_SECONDS;
use crate::git::{Commit, GitError, Repository};
use crate::proof::Signed;
use crate::report::{Late, Merge, Report, UnsignedPath};
use crate::rules::Need;

/// The commits to judge.
pub(super) struct Line {
    pub(super) pinned: Commit,
    /// Oldest first.
    pub(super) commits: Vec<Commit>,
}

/// Which of the waiting commits are the next merge, and what signs them.
#[derive(Clone, Copy)]
pub(super) enum Proposal<'w> {
    /// The first one. It is a merge whether it passes or not.
    First,
    /// All of them, as the applier's entry says.
    Recorded,
    /// All of them, with the documents that they commit.
    Committed,
    /// The same, compared with a commit before the last merges, which needed no document.
    CommittedSince(&'w Commit),
    /// All of them, with records beside the branch that have no valid entry.
    Unrecorded,
}

/// The commits that an applier has recorded as one merge.
#[derive(Clone)]
pub(super) struct RecordedRange<'w> {
    /// How many of them are not judged yet.
    pub(super) commits: usize,
    /// The versions of their records, oldest first.
    versions: Vec<&'w Recorded>,
}

/// The commits of the line are, in this order: judged, waiting, and not read yet.
pub(super) struct Judge<'w> {
    repository: &'w mut Repository,
    project: Project,
    documents: Documents,
    fetched: &'w FetchedRecords,
    report: Report,
    commits_per_merge: usize,
    /// The commits since which all passed without a document, oldest first.
    earlier: VecDeque<&'w Commit>,
    /// The last commit that is judged. Its rules are in force.
    judged: &'w Commit,
    unjudged: &'w [Commit],
    /// How many of those are read, so that their documents are known.
    waiting: usize,
    /// The recorded range that the first of them belongs to.
    recorded: Option<RecordedRange<'w>>,
}

impl<'w> Judge<'w> {
    pub(super) fn new(
        repository: &'w mut Repository,
        project: Project,
        documents: Documents,
        fetched: &'w FetchedRecords,
        report: Report,
        line: &'w Line,
        commits_per_merge: usize,
    ) -> Self {
        let mut judge = Self {
            repository,
            project,
            documents,
            fetched,
            report,
            commits_per_merge,
            earlier: VecDeque::new(),
            judged: &line.pinned,
            unjudged: &line.commits,
            waiting: 0,
            recorded: None,
        };
        judge.recorded = judge.recorded_after(0);
        judge
    }

    /// Judges a proposal. Returns whether its commits are a merge now, which may have failed.
    pub(super) fn judge(&mut self, proposal: Proposal<'w>) -> Result<bool, GitError> {
        let commits = if matches!(proposal, Proposal::First) { 1 } else { self.waiting };
        let last = self.waiting().iter().take(commits).next_back();
        let Some(last) = last.filter(|_| !self.has_stopped()) else { return Ok(false) };
        let verdict = match (proposal, self.recorded.clone()) {
            (Proposal::First, Some(range)) => Some(self.prove_recorded(last, &range.versions)?),
            (Proposal::First, None) => {
                Some(match self.prove(self.judged, last, last.time, Offer::Brought)? {
                    Ok(signed) => Ok(signed),
                    Err(unsigned) => Err(self.explain(last)?.unwrap_or(unsigned)),
                })
            }
            (Proposal::Recorded, Some(range)) if range.commits == commits => {
                Some(self.prove_recorded(last, &range.versions)?)
            }
            (Proposal::Committed, None) => {
                self.prove(self.judged, last, last.time, Offer::Brought)?.ok().map(Ok)
            }
            (Proposal::CommittedSince(base), None) => self.prove_since(base, last)?.map(Ok),
            (Proposal::Unrecorded, None) => self
                .shortest_unrecorded()?
                .filter(|(before, _)| *before == 0)
                .map(|(_, signed)| Ok(signed)),
            // An entry decides about its commits, because its records may have a rejection.
            (Proposal::Recorded, _) | (_, Some(_)) => None,
        };
        let Some(verdict) = verdict else { return Ok(false) };
        if commits > 1 && !self.may_take_together(&verdict, proposal)? {
            return Ok(false);
        }
        self.conclude(commits, verdict, proposal)?;
        Ok(true)
    }

    /// Whether all waiting commits may be one merge, of which only the result is verified.
    fn may_take_together(
        &mut self,
        verdict: &Verdict,
        proposal: Proposal<'_>,
    ) -> Result<bool, GitError> {
        // It takes a signed document. Otherwise the applier alone could hide a push and its revert.
        if self.commits_per_merge == 1
            || verdict.as_ref().is_ok_and(|signed| !signed.uses_document())
        {
            return Ok(false);
        }
        if matches!(proposal, Proposal::Recorded) {
            return Ok(true);
        }
        let [.., parent, last] = self.waiting() else { return Ok(false) };
        Ok(self.waiting <= self.commits_per_merge
            && (1..self.waiting).all(|skipped| self.recorded_after(skipped).is_none())
            // A commit with both its edits and their approvals is a squash or a merge commit.
            && !self.is_whole_merge(parent, last)?
            && (matches!(proposal, Proposal::Unrecorded) || !self.is_first_routine()?))
    }

    /// The first commits of a rebased pull request may have passed by themselves.
    fn prove_since(&mut self, base: &Commit, last: &Commit) -> Result<Option<Signed>, GitError> {
        if self.earlier.iter().all(|earlier| earlier.id != base.id) {
            return Ok(None);
        }
        let Ok(signed) = self.prove(base, last, last.time, Offer::Brought)? else {
            return Ok(None);
        };
        // Going back must not undo for free what has passed under terms that have ended since.
        let may_go_back = self.prove(self.judged, base, last.time, Offer::Nothing)?.is_ok();
        Ok(Some(signed).filter(|signed| may_go_back && signed.uses_document()))
    }

    /// The recorded range that begins after some of the unjudged commits. The oldest entry decides about
    /// its commits, so that a key which is stolen later cannot divide the past anew.
    pub(super) fn recorded_after(&self, skipped: usize) -> Option<RecordedRange<'w>> {
        let (before, following) = self.unjudged.split_at_checked(skipped)?;
        let rules = &self.project.rules;
        let mut versions = self.fetched.signed_after(before.last().unwrap_or(self.judged), rules);
        let (commits, last) = versions.iter().find_map(|version| {
            let (count, last) =
                (1..).zip(following).find(|(_, commit)| commit.id == version.entry.last)?;
            let inner_bases = following.iter().take(count - 1);
            let mut inside = inner_bases.flat_map(|base| self.fetched.signed_after(base, rules));
            inside.all(|other| other.position > version.position).then_some((count, last))
        })?;
        versions.retain(|version| version.entry.last == last.id);
        Some(RecordedRange { commits, versions })
    }

    /// Reports the first waiting commits as one merge, and makes it the base of what follows.
    fn conclude(
        &mut self,
        commits: usize,
        verdict: Verdict,
        proposal: Proposal<'_>,
    ) -> Result<(), GitError> {
        let Some(([.., last], later)) = self.unjudged.split_at_checked(commits) else {
            return Ok(());
        };
        let base = std::mem::replace(&mut self.judged, last);
        self.unjudged = later;
        self.waiting -= commits;
        if verdict.as_ref().is_ok_and(|signed| !signed.uses_document()) {
            self.earlier.push_back(base);
        } else {
            self.earlier.clear();
        }
        if self.earlier.len() == self.commits_per_merge {
            self.earlier.pop_front();
        }

        let (signed, unsigned) = match verdict {
            Ok(signed) => (signed, Vec::new()),
            Err(unsigned) => (Signed::default(), unsigned),
        };
        let has_unsigned_rule = unsigned
            .iter()
            .any(|change| self.project.rules.need(&change.path) == Need::HighestQuorums);
        self.report.add(Merge {
            commit: last.id.clone(),
            commits,
            unrecorded: matches!(proposal, Proposal::Unrecorded),
            late: self.lateness(&signed, last),
            signatures: signed.signatures,
            unsigned: unsigned.into_iter().map(UnsignedPath::from).collect(),
        });
        self.documents.use_up(signed.approvals);
        if self.waiting == 0 {
            self.documents.use_up_pending();
        }
        if has_unsigned_rule {
            self.report.stop(&last.id, "its rules are not signed".to_owned());
            return Ok(());
        }
        self.follow_rules(base, last)?;
        self.follow_entries(commits);
        Ok(())
    }

    fn lateness(&self, signed: &Signed, last: &Commit) -> Option<Late> {
        let signed_at =
            signed.signatures.iter().filter_map(|signature| signature.signers.signed_at).max()?;
        if let Some(RecordedRange { versions, .. }) = &self.recorded
            && let [first, _, ..] = versions.as_slice()
            && signed_at >= first.entry.time
            && !signed.approvals.is_subset(&first.entry.approvals)
        {
            return Some(Late::AfterMerge);
        }
        (signed_at > last.time.plus_seconds(CLOCK_SKEW_SECONDS)).then_some(Late::AfterCommit)
    }

    fn follow_rules(&mut self, base: &Commit, last: &Commit) -> Result<(), GitError> {
        let differences = self.repository.differences(&base.tree, &last.tree)?;
        match self.project.follow(self.repository, &differences)? {
            // A key or an approval may have been revoked.
            Ok(true) => self.documents.reopen(&self.project.rules),
            Ok(false) => {}
            Err(error) => self.report.stop(&last.id, error_chain::to_line(&error)),
        }
        Ok(())
    }

    /// Moves past judged commits. At the end of a recorded range, all that its entries list is used.
    fn follow_entries(&mut self, commits: usize) {
        if let Some(range) = &mut self.recorded {
            range.commits -= commits;
            if range.commits > 0 {
                return;
            }
            for version in &range.versions {
                self.documents.use_up(version.entry.approvals.clone());
            }
        }
        self.recorded = self.recorded_after(0);
    }

    /// Lets the next commit wait. Returns the groups of the documents that it gives a quorum; `None` if
    /// nothing is left to judge.
    pub(super) fn read_commit(&mut self) -> Result<Option<BTreeSet<String>>, GitError> {
        let Some(commit) = self.unjudged.get(self.waiting).filter(|_| !self.has_stopped()) else {
            return Ok(None);
        };
        let parent = self.waiting().last().unwrap_or(self.judged);
        let differences = self.repository.differences(&parent.tree, &commit.tree)?;
        self.waiting += 1;
        self.documents
            .follow(self.repository, &differences, &self.project.rules, commit.time)
            .map(Some)
    }

    pub(super) fn waiting(&self) -> &'w [Commit] {
        self.unjudged.get(..self.waiting).unwrap_or_default()
    }

    /// Whether as many commits wait as one merge without an entry can have.
    pub(super) fn is_full(&self) -> bool {
        self.waiting >= self.commits_per_merge
    }

    /// Whether a document of the waiting commits has diffs and a quorum.
    pub(super) fn has_quorum(&self) -> bool {
        self.documents.has_quorum()
    }

    /// How many commits are left of a recorded range.
    pub(super) fn recorded_commits(&self) -> Option<usize> {
        self.recorded.as_ref().map(|range| range.commits)
    }

    /// The bases that [`Proposal::CommittedSince`] can name, newest first.
    pub(super) fn earlier_bases(&self) -> Vec<&'w Commit> {
        self.earlier.iter().rev().copied().collect()
    }

    pub(super) fn has_stopped(&self) -> bool {
        self.report.stopped.is_some()
    }

    /// The report, which passes only if every commit is judged.
    pub(super) fn finish(mut self) -> Report {
        if !self.unjudged.is_empty() && !self.has_stopped() {
            self.report.stop(&self.judged.id, "the later commits belong to no merge".to_owned());
        }
        self.report
    }
}
