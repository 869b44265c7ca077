//! Decides about each proposed merge: whether its commits may be taken together, and whether they are
//! proved. Every merge begins where the last one has ended, so no commit is left out.

mod clues;
mod proofs;

use std::collections::{BTreeMap, HashSet};
use std::iter::repeat_n;
use std::ops::RangeInclusive;
use std::rc::Rc;

use countersign_core::error_chain;

use self::proofs::{Run, Verdict};
use super::documents::Documents;
use super::fetched::{FetchedRecords, Recorded};
use super::find::{Outline, Search};
use super::project::{Project, record_path};
use super::{HistoryError, Verifier, line, open_project};
use crate::approval::CLOCK_SKEW_SECONDS;
use crate::document::Document;
use crate::git::{Commit, Difference, GitError, Repository};
use crate::proof::{Cause, Signed, Unsigned};
use crate::records::split_standing_path;
use crate::report::{JudgedMerge, Late, Report, UnsignedPath};
use crate::rules::Need;

/// The commits to judge. Each is known by its position.
pub(super) struct Commits {
    pub(super) pinned: Commit,
    /// Oldest first.
    pub(super) all: Vec<Commit>,
    /// See [`line::Line::guessed`].
    pub(super) guessed: HashSet<String>,
}

impl Commits {
    fn before(&self, at: usize) -> &Commit {
        at.checked_sub(1).and_then(|previous| self.all.get(previous)).unwrap_or(&self.pinned)
    }

    /// The guessed commits that fail in a report, or before which it has stopped.
    pub(super) fn guesses_refuted_by(&self, report: &Report) -> Vec<String> {
        let merges = report.merges.iter();
        let passes = merges.flat_map(|merge| repeat_n(merge.unsigned.is_empty(), merge.commits));
        let failed = self.all.iter().zip(passes.chain([false])).filter(|(_, passes)| !passes);
        failed.filter_map(|(commit, _)| self.guessed.get(&commit.id)).cloned().collect()
    }

    /// The positions of the guessed ones among some commits.
    fn skips(&self, commits: &RangeInclusive<usize>) -> Vec<usize> {
        commits.clone().filter(|at| self.guessed.contains(&self.before(at + 1).id)).collect()
    }
}

/// The commits that an applier has recorded as one merge.
#[derive(Clone)]
struct RecordedRange<'w> {
    commits: RangeInclusive<usize>,
    /// The versions of their records, oldest first.
    versions: Vec<&'w Recorded>,
}

pub(super) struct Judge<'w> {
    repository: &'w mut Repository,
    /// The rules of the last judged commit.
    project: Project,
    documents: Documents,
    fetched: &'w FetchedRecords,
    report: Report,
    commits: &'w Commits,
    commits_per_merge: usize,
    /// The first commit that is not judged.
    next: usize,
    /// The recorded range that it belongs to.
    recorded: Option<RecordedRange<'w>>,
    /// Why the merges that were proposed from there on have failed, by path. This decides nothing.
    causes: BTreeMap<String, Cause>,
    /// What the search has asked about the commits that are not judged.
    outlines: BTreeMap<usize, Rc<Outline>>,
}

impl<'w> Judge<'w> {
    /// Judges every commit. One that is part of no proposal that passes is a merge of its own, and fails.
    pub(super) fn judge_all(
        verifier: &'w mut Verifier<'_>,
        commits: &'w Commits,
        report: Report,
    ) -> Result<Report, HistoryError> {
        let Verifier { repository, pinned, fetched, range, commits_per_merge } = verifier;
        let project = open_project(repository, pinned, range.prefix)?;
        let time = pinned.time.min(range.now);
        let documents = Documents::open(repository, pinned, fetched, &project.rules, time)?;
        let judge = Self {
            repository,
            project,
            documents,
            fetched,
            report,
            commits,
            commits_per_merge: *commits_per_merge,
            next: 0,
            recorded: None,
            causes: BTreeMap::new(),
            outlines: BTreeMap::new(),
        };
        Ok(judge.walk()?)
    }

    fn walk(mut self) -> Result<Report, GitError> {
        self.move_to(0);
        'merges: while self.next < self.commits.all.len() && self.report.stopped.is_none() {
            let mut search = Search::new(self.next);
            while let Some(end) = search.next_end(&mut self) {
                if self.judge(end)? {
                    continue 'merges;
                }
            }
            // The search is not trusted to have proposed the commit alone.
            if !self.judge(self.next)? {
                let run = self.read_run(self.next..=self.next)?;
                let verdict = self.explain(&run)?;
                self.conclude(run, verdict, false)?;
            }
        }
        Ok(self.report)
    }

    /// Judges the commits up to `end` as the next merge. Returns whether they are one, which may have failed.
    fn judge(&mut self, end: usize) -> Result<bool, GitError> {
        let commits = self.next..=end;
        let is_alone = end == self.next;
        if !is_alone && !self.may_be_one_merge(&commits) {
            return Ok(false);
        }
        let run = self.read_run(commits)?;
        // An entry decides about its commits, because its records may have a rejection.
        if let Some(range) = self.recorded.clone() {
            let verdict = self.prove_recorded(&run, &range.versions)?;
            // It takes a signed document. Otherwise the applier alone could hide a push and its revert.
            if !is_alone && verdict.as_ref().is_ok_and(|signed| !signed.uses_document()) {
                return Ok(false);
            }
            return self.conclude(run, verdict, false).map(|()| true);
        }
        let (signed, is_unrecorded) = match self.prove_committed(&run)? {
            Ok(signed) => (signed, false),
            Err(unsigned) => {
                self.note_causes(unsigned);
                let Some(signed) = self.prove_unrecorded(&run)? else { return Ok(false) };
                (signed, true)
            }
        };
        if !is_alone
            && (!signed.uses_document() || self.hides_merges(&run)? || self.undoes_skipped(&run)?)
        {
            return Ok(false);
        }
        self.conclude(run, Ok(signed), is_unrecorded).map(|()| true)
    }

    /// Whether the entries and the options let several commits be one merge.
    fn may_be_one_merge(&self, commits: &RangeInclusive<usize>) -> bool {
        if let Some(range) = &self.recorded {
            return range.commits == *commits && self.commits_per_merge > 1;
        }
        (self.next..self.next + self.commits_per_merge).contains(commits.end())
            && *commits.end() < self.commits.all.len()
            && commits.clone().skip(1).all(|inner| self.recorded_from(inner).is_none())
    }

    /// Whether some of the commits are merges by themselves. A push and its revert must not hide around a
    /// signed merge, nor before a squash.
    fn hides_merges(&mut self, run: &Run<'w>) -> Result<bool, GitError> {
        let (first, last) = run.commits.clone().into_inner();
        for end in first..last {
            let committed = self.read_run(end..=end)?.committed;
            if committed.iter().any(|document| document.weightiest_decision().is_some()) {
                for start in first..=end {
                    if self.is_complete(start..=end)? {
                        return Ok(true);
                    }
                }
            }
        }
        Ok(self.is_complete(last..=last)? || self.undoes_for_free(run)?)
    }

    /// Asks [`line::undoes_skipped`] about the paths that need a signature.
    fn undoes_skipped(&mut self, run: &Run<'w>) -> Result<bool, GitError> {
        let skips = self.commits.skips(&run.commits);
        line::undoes_skipped(&run.commits, &skips, |commits| {
            let mut files = self.differences(commits)?;
            let rules = &self.project.rules;
            files.retain(|file| {
                !matches!(rules.need(&file.path), Need::Nothing | Need::HarmlessContent)
            });
            Ok(files.into_iter().map(|file| file.path).collect())
        })
    }

    fn differences(&mut self, commits: RangeInclusive<usize>) -> Result<Vec<Difference>, GitError> {
        let base = self.commits.before(*commits.start());
        let last = self.commits.before(commits.end() + 1);
        self.repository.differences(&base.tree, &last.tree)
    }

    /// Whether the first commits pass without documents, and taking them back would need one. They may be
    /// merges of their own, under terms that have ended since.
    fn undoes_for_free(&mut self, run: &Run<'w>) -> Result<bool, GitError> {
        let mut routine_until = run.base;
        for commit in self.commits.all.get(run.commits.clone()).unwrap_or_default() {
            let differences = self.repository.differences(&routine_until.tree, &commit.tree)?;
            if self.prove(&differences, commit.time, Some(&[]))?.is_err() {
                break;
            }
            routine_until = commit;
        }
        let undoing = self.repository.differences(&routine_until.tree, &run.base.tree)?;
        let prefix = &self.project.rules.prefix;
        let mut records = undoing.iter().filter_map(|file| record_path(&file.path, prefix));
        let changes_terms = records.any(|path| split_standing_path(path).is_some());
        Ok(changes_terms || self.prove(&undoing, run.last.time, Some(&[]))?.is_err())
    }

    /// The recorded range that begins with a commit. The oldest entry decides about its commits, so that a
    /// key which is stolen later cannot divide the past anew.
    fn recorded_from(&self, at: usize) -> Option<RecordedRange<'w>> {
        let following = self.commits.all.get(at..)?;
        let rules = &self.project.rules;
        let mut versions = self.fetched.signed_after(self.commits.before(at), rules);
        let (count, last) = versions.iter().find_map(|version| {
            let (count, last) =
                (1..).zip(following).find(|(_, commit)| commit.id == version.entry.last)?;
            let inner_bases = following.iter().take(count - 1);
            let mut inside = inner_bases.flat_map(|base| self.fetched.signed_after(base, rules));
            inside.all(|other| other.position > version.position).then_some((count, last))
        })?;
        versions.retain(|version| version.entry.last == last.id);
        Some(RecordedRange { commits: at..=at + count - 1, versions })
    }

    fn note_causes(&mut self, unsigned: Vec<Unsigned>) {
        let telling = unsigned.into_iter().filter(|path| path.cause != Cause::NoDiff);
        self.causes.extend(telling.map(|Unsigned { path, cause }| (path, cause)));
    }

    /// Reports the next commits as one merge, and makes it the base of what follows.
    fn conclude(
        &mut self,
        run: Run<'w>,
        verdict: Verdict,
        unrecorded: bool,
    ) -> Result<(), GitError> {
        let Run { commits, base, last, differences, brought, committed } = run;
        let merged = self.commits.all.get(commits.clone()).unwrap_or_default();
        let is_beside = unrecorded || self.recorded.is_some();
        if !self.commits.skips(&commits).is_empty()
            && (is_beside || verdict.as_ref().is_ok_and(|signed| !signed.uses_document()))
        {
            self.report.stop(&base.id, "no committed document signs the next merge".into());
            return Ok(());
        }
        let (signed, unsigned) = match verdict {
            Ok(signed) => (signed, Vec::new()),
            Err(unsigned) => (Signed::default(), unsigned),
        };
        let has_unsigned_rule = unsigned
            .iter()
            .any(|change| self.project.rules.need(&change.path) == Need::HighestQuorums);
        self.report.add(JudgedMerge {
            commit: last.id.clone(),
            commits: merged.len(),
            unrecorded,
            late: self.lateness(&signed, last),
            signatures: signed.signatures,
            unsigned: unsigned.into_iter().map(UnsignedPath::from).collect(),
        });
        self.documents.use_up(signed.approvals);
        self.documents.use_up(committed.iter().flat_map(Document::approval_ids).cloned());
        self.documents.follow(brought);
        if has_unsigned_rule {
            self.report.stop(&last.id, "its configuration is not signed".to_owned());
            return Ok(());
        }
        match self.project.follow(self.repository, &differences)? {
            Ok(true) => self.documents.close_refs(),
            Ok(false) => {}
            Err(error) => self.report.stop(&last.id, error_chain::to_line(&error)),
        }
        self.move_to(commits.end() + 1);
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

    /// At the end of a recorded range, all that its entries list is used.
    fn move_to(&mut self, next: usize) {
        self.next = next;
        self.causes.clear();
        self.outlines.retain(|at, _| *at >= next);
        if let Some(range) = &self.recorded {
            if range.commits.contains(&next) {
                return;
            }
            for version in &range.versions {
                self.documents.use_up(version.entry.approvals.iter().cloned());
            }
        }
        self.recorded = self.recorded_from(next);
    }
}
