//! Finds the commits that belong to one merge, and has each merge proved.

mod beside;

use std::collections::{BTreeSet, VecDeque};

use countersign_core::error_chain;
use countersign_core::instant::Instant;

use super::documents::Documents;
use super::fetched::FetchedRecords;
use super::project::Project;
use crate::document::{Circumstances, Document};
use crate::git::{Commit, Difference, GitError, Repository};
use crate::path_change::PathChange;
use crate::proof::{self, Question, Signed, Unsigned};
use crate::report::{Merge, Report, UnsignedPath};
use crate::rules::Need;

type Verdict = Result<Signed, Vec<Unsigned>>;

/// The documents that a proof may use.
#[derive(Clone, Copy)]
enum Offer<'d> {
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

/// A walk between two commits. Its commits are, in this order: `earlier`, `judged` and `waiting`.
pub(super) struct Walk<'w> {
    repository: &'w mut Repository,
    project: Project,
    documents: Documents,
    fetched: &'w FetchedRecords,
    report: Report,
    commits_per_merge: usize,
    /// The commits since which all passed without a document. A rebased pull request may turn out to
    /// begin after one of them.
    earlier: VecDeque<&'w Commit>,
    /// The last commit that is judged. Its rules are in force.
    judged: &'w Commit,
    /// The commits that no proof includes yet.
    waiting: Vec<&'w Commit>,
    /// The waiting commits that brought a quorum in vain, each with the groups of those documents.
    in_vain: Vec<(&'w Commit, BTreeSet<String>)>,
}

impl<'w> Walk<'w> {
    pub(super) fn new(
        repository: &'w mut Repository,
        project: Project,
        documents: Documents,
        fetched: &'w FetchedRecords,
        report: Report,
        pinned: &'w Commit,
        commits_per_merge: usize,
    ) -> Self {
        Self {
            repository,
            project,
            documents,
            fetched,
            report,
            commits_per_merge,
            earlier: VecDeque::new(),
            judged: pinned,
            waiting: Vec::new(),
            in_vain: Vec::new(),
        }
    }

    pub(super) fn through(mut self, commits: &'w [Commit]) -> Result<Report, GitError> {
        let mut rest = commits;
        while let Some((commit, later)) = rest.split_first() {
            rest = match self.take_recorded(rest)? {
                Some(after_the_merge) => after_the_merge,
                None => {
                    self.take(commit)?;
                    later
                }
            };
            if self.waiting.len() == self.commits_per_merge {
                self.judge_one_by_one(self.waiting.len())?;
            }
            if self.report.stopped.is_some() {
                break;
            }
        }
        self.judge_one_by_one(self.waiting.len())?;
        Ok(self.report)
    }

    fn newest(&self) -> &'w Commit {
        self.waiting.last().copied().unwrap_or(self.judged)
    }

    /// Lets a commit wait. Returns the groups of the documents that it gives a quorum.
    fn add_waiting(&mut self, commit: &'w Commit) -> Result<BTreeSet<String>, GitError> {
        let differences = self.repository.differences(&self.newest().tree, &commit.tree)?;
        self.waiting.push(commit);
        self.documents.follow(self.repository, &differences, &self.project.rules, commit.time)
    }

    /// Lets a commit wait, and looks for a signed merge that ends with it.
    fn take(&mut self, commit: &'w Commit) -> Result<(), GitError> {
        let parent = self.newest();
        let is_alone = self.waiting.is_empty();
        let approved = self.add_waiting(commit)?;
        let brings_quorum = !approved.is_empty();

        // A commit with both its edits and their approvals is a squash or a merge commit. What waits
        // before it is no part of it, not even a push and its revert.
        if !is_alone && brings_quorum && self.is_whole_merge(parent, commit)? {
            return self.accept_after(parent, commit);
        }
        // Usually the pull request begins right after the last commit that is judged. Only a document
        // makes one merge of several commits.
        if (is_alone || self.documents.has_quorum())
            && let Ok(signed) = self.prove(self.judged, commit, commit.time, Offer::Brought)?
            && (is_alone || signed.uses_document())
        {
            return self.record(self.waiting.len(), Ok(signed));
        }
        if self.take_unrecorded(commit)? || !brings_quorum {
            return Ok(());
        }
        if let Some(signed) = self.prove_from_earlier_base(commit)? {
            return self.record(self.waiting.len(), Ok(signed));
        }
        if let Some(base) = self.find_later_base(commit, &approved)? {
            return self.accept_after(base, commit);
        }
        self.in_vain.push((commit, approved));
        Ok(())
    }

    /// The first commits of a rebased pull request may have passed by themselves.
    fn prove_from_earlier_base(&mut self, last: &Commit) -> Result<Option<Signed>, GitError> {
        for base in self.earlier.clone().into_iter().rev() {
            let Ok(signed) = self.prove(base, last, last.time, Offer::Brought)? else { continue };
            // Going back must not undo for free what has passed under terms that have ended since.
            let may_go_back = self.prove(self.judged, base, last.time, Offer::Nothing)?.is_ok();
            return Ok(Some(signed).filter(|signed| may_go_back && signed.uses_document()));
        }
        Ok(None)
    }

    /// Commits that are not signed may have come before a rebased pull request.
    fn find_later_base(
        &mut self,
        last: &Commit,
        approved: &BTreeSet<String>,
    ) -> Result<Option<&'w Commit>, GitError> {
        // The search ends at the approvals of another pull request. Otherwise a history in which no
        // diff fits would take hours.
        let other = self.in_vain.iter().rfind(|(_, groups)| groups.is_disjoint(approved));
        let first = other.and_then(|(commit, _)| self.position_of(commit)).unwrap_or_default();
        for base in self.waiting.clone().into_iter().skip(first) {
            if self.is_whole_merge(base, last)? {
                return Ok(Some(base));
            }
        }
        Ok(None)
    }

    /// Whether documents sign all from `base` to `last`, and none of them is about an earlier edit.
    fn is_whole_merge(&mut self, base: &Commit, last: &Commit) -> Result<bool, GitError> {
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

    /// Judges the waiting commits up to `base` one by one, and the rest as one merge.
    fn accept_after(&mut self, base: &Commit, last: &Commit) -> Result<(), GitError> {
        self.judge_one_by_one(self.position_of(base).map_or(0, |position| position + 1))?;
        // Those commits may have used up the approvals, or changed the rules.
        if self.report.stopped.is_none()
            && let Ok(signed) = self.prove(base, last, last.time, Offer::Brought)?
        {
            self.record(self.waiting.len(), Ok(signed))?;
        }
        Ok(())
    }

    fn position_of(&self, commit: &Commit) -> Option<usize> {
        self.waiting.iter().position(|waiting| waiting.id == commit.id)
    }

    /// Judges each of the first `count` waiting commits as a merge of its own.
    fn judge_one_by_one(&mut self, count: usize) -> Result<(), GitError> {
        for commit in self.waiting.clone().into_iter().take(count) {
            if self.report.stopped.is_none() {
                let verdict = match self.prove(self.judged, commit, commit.time, Offer::Brought)? {
                    Ok(signed) => Ok(signed),
                    Err(unsigned) => Err(self.explain(commit)?.unwrap_or(unsigned)),
                };
                self.record(1, verdict)?;
            }
        }
        Ok(())
    }

    /// Why the documents of all waiting commits do not sign one of them either. For an edit of a
    /// rebased pull request, that says more than that the commit has no document.
    fn explain(&mut self, commit: &Commit) -> Result<Option<Vec<Unsigned>>, GitError> {
        let time = self.waiting.last().map_or(commit.time, |last| last.time);
        let beside = self.open_unrecorded(commit)?.concat();
        Ok(self.prove(self.judged, commit, time, Offer::Pending(&beside))?.err())
    }

    /// Asks for a proof of all that changes from `base` to `last`.
    fn prove(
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

    /// Reports the first `commits` waiting commits as one merge, and makes it the base of what follows.
    fn record(&mut self, commits: usize, verdict: Verdict) -> Result<(), GitError> {
        let Some(last) = self.waiting.drain(..commits).next_back() else { return Ok(()) };
        let base = std::mem::replace(&mut self.judged, last);
        if verdict.as_ref().is_ok_and(|signed| !signed.uses_document()) {
            self.earlier.push_back(base);
        } else {
            self.earlier.clear();
        }
        if self.earlier.len() == self.commits_per_merge {
            self.earlier.pop_front();
        }

        let (Signed { signatures, approvals }, unsigned) = match verdict {
            Ok(signed) => (signed, Vec::new()),
            Err(unsigned) => (Signed::default(), unsigned),
        };
        self.documents.use_up(approvals);
        if self.waiting.is_empty() {
            self.documents.use_up_pending();
            self.in_vain.clear();
        }
        let rules = &self.project.rules;
        let has_unsigned_rule =
            unsigned.iter().any(|change| rules.need(&change.path) == Need::HighestQuorums);
        let unsigned = unsigned.into_iter().map(UnsignedPath::from).collect();
        self.report.add(Merge {
            commit: last.id.clone(),
            commits,
            unrecorded: false,
            signatures,
            unsigned,
        });
        if has_unsigned_rule {
            self.report.stop(&last.id, "its rules are not signed".to_owned());
            return Ok(());
        }
        self.follow_rules(base, last)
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
}

fn read_change(
    repository: &mut Repository,
    Difference { path, before, after }: &Difference,
) -> Result<PathChange, GitError> {
    let before = before.as_ref().map(|entry| repository.read(entry)).transpose()?;
    let after = after.as_ref().map(|entry| repository.read(entry)).transpose()?;
    Ok(PathChange { path: path.clone(), before, after })
}
