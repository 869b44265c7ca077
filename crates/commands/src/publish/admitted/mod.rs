//! Judges the waiting commits in order.
//!
//! The publisher keeps a tree that has nothing but admitted changes. It starts as what is published, and
//! moves only by changes that the gate admits under the rules in that tree. Each commit's own change
//! is tried on top of it, so that approved work behind a hold keeps its approvals. A commit can be
//! published when the tree has become equal to it: by itself, after a revert, or because the quorum has
//! approved the difference.

mod attempts;

use std::collections::BTreeSet;

use countersign_change::request::{Authors, RecordSet, RequestError, WorkTree, is_plan_record};
use countersign_core::document::exit_code::Code;
use countersign_project::git::{Difference, ObjectId};
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;

use super::backlog::Backlog;
use super::hold::{Cause, Hold, Refusals};
use super::judge::Judge;
use super::record::{Position, Publication, Record, RuleChange, UsedApprovals, Waiting};
use super::repositories::Repositories;
use super::step::{OpenRecords, Step, planned_paths};
use super::{own_commits, requirements};
use crate::Session;
use crate::history;

const MAX_WALKS: usize = 4;

/// The result of a walk.
pub(super) struct Walked {
    /// The changes of the rules that were accepted in this walk.
    pub(super) rule_changes: Vec<RuleChange>,
    pub(super) end: End,
}

/// What is to be done after a walk.
pub(super) enum End {
    Publish(Publication),
    Hold(Hold),
    /// The first waiting change could not be judged.
    Fault(WorkflowError),
}

/// Judges all that waits.
pub(super) fn judge_waiting(
    record: &Record,
    backlog: &Backlog,
    repositories: &Repositories<'_>,
    tip: &ObjectId,
    session: &mut Session<'_>,
) -> Result<Walked, WorkflowError> {
    let published_rules = repositories.rules(&record.position.published)?;
    let mut judge = Judge::new(repositories, tip, session)?;
    // The newest rules count for earlier changes too, and only a walk tells which those are. Their
    // revocations can in turn undo a change of the rules.
    let mut newest = published_rules.clone();
    for _ in 0..MAX_WALKS {
        judge.add_newest_rules(&newest, session.now());
        let tree = AdmittedTree::build(record, backlog, &judge, published_rules.clone(), session)?;
        if (&tree.rules.root, &tree.rules.config) == (&newest.root, &newest.config) {
            return tree.end(tip);
        }
        newest = tree.rules;
    }
    Err(WorkflowError::new(Code::Error, "the waiting configuration changes contradict each other")
        .hint("revert them"))
}

struct AdmittedTree<'a> {
    record: &'a Record,
    backlog: &'a Backlog,
    judge: &'a Judge<'a>,
    tree: &'a WorkTree,
    /// The newest position that can be published, with the approvals that lead there.
    reached: Publication,
    /// The commit or tree with all that is admitted, and its rules.
    admitted: ObjectId,
    rules: Trusted,
    /// The approvals that lead from `reached` to `admitted`.
    approvals: UsedApprovals,
    /// The rule files that differ between those two.
    rule_paths: BTreeSet<String>,
    rule_changes: Vec<RuleChange>,
    /// The plans that the waiting commits have brought or signed, and that have admitted nothing.
    open_plans: BTreeSet<String>,
    open_records: OpenRecords,
    /// What the earlier commits of the pull request at hand have changed.
    unfinished_paths: BTreeSet<String>,
    /// The commits since `reached` that end a merge, each with the paths that were not admitted then.
    held: Vec<(ObjectId, BTreeSet<String>)>,
    /// The first emergency that can go ahead of what waits.
    emergency: Option<Publication>,
    refusals: Refusals,
}

impl<'a> AdmittedTree<'a> {
    /// Takes one commit at a time, so that a hold can name the one to revert.
    fn judge_change(
        &mut self,
        at: usize,
        step: &history::Step,
        session: &mut Session<'_>,
    ) -> Result<usize, WorkflowError> {
        let record = self.record;
        let mut remaining = record.waiting.iter().skip(at - self.first_waiting());
        let waiting = remaining.next().ok_or_else(|| RequestError::NoBase(step.id.to_string()))?;
        // A state from before an emergency that is published would take it back.
        let is_outdated = remaining.any(|one| record.position.emergencies.contains(&one.commit));
        // A commit that cannot be judged must not keep its revert from being judged.
        if let Err(error) = self.take(waiting, (at, step), is_outdated, session) {
            // Going on without rules that are in force would bring the old ones back.
            self.restore_rules_of(waiting)?;
            self.refusals.add_whole(&waiting.commit, Cause::Fault(error));
        }
        if self.reached.position.source != waiting.commit && !self.backlog.unfinished.contains(&at)
        {
            self.note_held(&waiting.commit);
        }
        Ok(at)
    }

    /// Without the note, later commits only have more authors.
    fn note_held(&mut self, commit: &ObjectId) {
        if let Ok(outstanding) = self.tree.repository().differences(&self.admitted, commit) {
            let paths = outstanding.into_iter().map(|difference| difference.path);
            self.held.push((commit.clone(), paths.collect()));
        }
    }

    /// Starts from what is published, and walks through all that waits.
    fn build(
        record: &'a Record,
        backlog: &'a Backlog,
        judge: &'a Judge<'a>,
        rules: Trusted,
        session: &mut Session<'_>,
    ) -> Result<Self, WorkflowError> {
        let position = record.position.clone();
        let mut tree = Self {
            record,
            backlog,
            judge,
            tree: &judge.repositories.tree,
            admitted: position.published.clone(),
            reached: Publication { position, approvals: UsedApprovals::new() },
            rules,
            approvals: UsedApprovals::new(),
            rule_paths: BTreeSet::new(),
            rule_changes: Vec::new(),
            open_plans: BTreeSet::new(),
            open_records: OpenRecords::default(),
            unfinished_paths: BTreeSet::new(),
            held: Vec::new(),
            emergency: None,
            refusals: Refusals::default(),
        };
        backlog.history.walk(tree.first_waiting(), session, |at, step, session| {
            tree.judge_change(at, step, session)
        })?;
        Ok(tree)
    }

    /// The position of the first commit of the backlog that this round has not published.
    fn first_waiting(&self) -> usize {
        self.backlog.history.steps.len().saturating_sub(self.record.waiting.len())
    }

    fn end(self, tip: &ObjectId) -> Result<Walked, WorkflowError> {
        let end = if self.reached.position != self.record.position {
            End::Publish(self.reached)
        } else if let Some(emergency) = self.emergency {
            End::Publish(emergency)
        } else {
            let outstanding = self.tree.repository().differences(&self.admitted, tip)?;
            let altered = self.altered_emergency_paths(tip)?;
            self.refusals.into_end(&outstanding, &altered, self.record, self.tree, &self.rules)?
        };
        Ok(Walked { rule_changes: self.rule_changes, end })
    }

    /// `outstanding` are the differences from what is admitted to the commit.
    fn read_step<'s>(
        &mut self,
        waiting: &'s Waiting,
        (at, brought): (usize, &'s history::Step),
        outstanding: &[Difference],
    ) -> Result<Step<'s>, WorkflowError> {
        let tree = self.tree;
        let commit = &waiting.commit;
        let previous = brought.parent.as_ref();
        let previous = previous.ok_or_else(|| RequestError::NoBase(commit.to_string()))?;
        let records = self.backlog.records.get(at).map(Vec::as_slice).unwrap_or_default();
        let folders = self.open_records.add(&brought.differences, records, &self.rules, tree)?;
        let with_records = match RecordSet::new(tree, commit, &self.open_records.records) {
            Err(RequestError::InTheWay(_)) => RecordSet::committed(tree, commit),
            added => added?,
        };
        let mut plans = BTreeSet::new();
        for name in &folders {
            plans.extend(with_records.plans_signed_in(name)?);
        }
        let mut paths: BTreeSet<String> =
            brought.differences.iter().map(|file| file.path.clone()).collect();
        paths.append(&mut self.unfinished_paths);
        if outstanding.iter().any(|difference| !paths.contains(&difference.path)) {
            for name in &plans {
                paths.extend(planned_paths(name, &with_records, &self.rules, tree));
            }
        }
        paths.extend(waiting.accepted_rules.iter().cloned());
        let authors_since = |base| Authors::of_merge(tree.repository(), base, commit, &self.rules);
        let authors = authors_since(&self.reached.position.source)?;
        let settled = self.held.iter().rfind(|(_, outstanding)| outstanding.is_disjoint(&paths));
        let own_authors = settled.map(|(base, _)| authors_since(base)).transpose()?;
        let rejected = self.open_records.rejected.clone();
        Ok(Step { waiting, previous, with_records, rejected, plans, paths, authors, own_authors })
    }

    fn take(
        &mut self,
        waiting: &Waiting,
        brought: (usize, &history::Step),
        is_outdated: bool,
        session: &mut Session<'_>,
    ) -> Result<(), WorkflowError> {
        let (tree, commit) = (self.tree, &waiting.commit);
        let all = tree.repository().differences(&self.admitted, commit)?;
        let step = &self.read_step(waiting, brought, &all)?;
        self.open_plans.extend(step.plans.iter().cloned());
        self.refusals.forget_emergency_among(&step.plans);

        // As in a request, the rules before a commit judge its other changes. So those come first.
        let mut own: Vec<Difference> = all.clone();
        own.retain(|difference| step.paths.contains(&difference.path));
        let mut rules = tree.changed_rules(&own, commit, &self.rules.config)?;
        own.retain(|difference| !rules.contains(difference));
        if rules.is_empty() && self.backlog.unfinished.contains(&brought.0) {
            self.try_unfinished(step, &own, own.len() == all.len(), session);
            return Ok(());
        }
        let mut emergencies = BTreeSet::new();
        if own.iter().any(|difference| !is_plan_record(tree.prefix(), &difference.path)) {
            if !rules.is_empty()
                && self.try_together(step, &[&own[..], &rules].concat(), session)?
            {
                rules.clear();
            } else {
                emergencies = self.try_part(step, &own, own.len() == all.len(), session);
            }
        }
        let accepted = rules.extract_if(.., |rule| waiting.accepted_rules.contains(&rule.path));
        self.restore_rules(&Vec::from_iter(accepted))?;
        if !rules.is_empty() {
            self.try_part(step, &rules, false, session);
        }
        if is_outdated {
            // The hold stays at the commit that has caused it.
            if !self.refusals.has_part_of(commit) {
                self.meets_requirements(commit, &self.admitted.clone());
            }
            return Ok(());
        }

        let is_judged = own.len() == all.len() && self.refusals.has_part_of(commit);
        match self.try_to_reach(step, is_judged, session) {
            Ok(true) => return Ok(()),
            Ok(false) => {}
            // An emergency does not depend on what waits before it.
            Err(error) => self.refusals.add_whole(commit, Cause::Fault(error)),
        }
        if !emergencies.is_empty() && self.emergency.is_none() {
            self.emergency = self.try_emergency(step, &emergencies, session)?;
        }
        Ok(())
    }

    /// Returns whether the commit can be published. `is_judged` says that the gate has refused it as a
    /// whole already.
    fn try_to_reach(
        &mut self,
        step: &Step<'_>,
        is_judged: bool,
        session: &mut Session<'_>,
    ) -> Result<bool, WorkflowError> {
        let commit = &step.waiting.commit;
        let is_admitted =
            (!is_judged && self.try_whole(step, session)?) || self.try_difference(step, session)?;
        if !is_admitted || !self.meets_requirements(commit, commit) {
            return Ok(false);
        }
        self.reach(step)?;
        Ok(true)
    }

    /// Checks the files that a commit leads to, and refuses the commit if they miss a requirement.
    fn meets_requirements(&mut self, commit: &ObjectId, files: &ObjectId) -> bool {
        let Err(unmet) = self.ensure_met(files, &self.rules) else { return true };
        self.refusals.add_whole(commit, Cause::Requirement(unmet));
        false
    }

    fn ensure_met(&self, files: &ObjectId, rules: &Trusted) -> Result<(), WorkflowError> {
        let from = &self.judge.repositories.route.from;
        requirements::ensure_met(self.tree, files, &rules.config, from)
    }

    /// Makes a commit the one to publish. All its differences are admitted.
    fn reach(&mut self, step: &Step<'_>) -> Result<(), WorkflowError> {
        let commit = &step.waiting.commit;
        let before = &self.record.position.published;
        let published = own_commits::commit_for(
            self.judge.repositories,
            commit,
            before,
            step.waiting.first_seen,
        )?;
        self.reached.position =
            Position { source: commit.clone(), emergencies: BTreeSet::new(), published };
        self.reached.approvals.append(&mut self.approvals);
        self.rule_paths.clear();
        self.held.clear();
        self.open_records = OpenRecords::default();
        self.refusals = Refusals::default();
        Ok(())
    }
}
