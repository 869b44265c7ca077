//! The ways in which a commit can move the walk on. Each asks the gate about a pair of trees.

use std::collections::BTreeSet;

use countersign_change::request::{Authors, split_plan_path};
use countersign_core::collect::CollectMap as _;
use countersign_core::document::statement::ApprovalId;
use countersign_gate::request::Admission;
use countersign_project::git::{Difference, ObjectId};
use countersign_project::workflow_error::WorkflowError;

use super::AdmittedTree;
use crate::Session;
use crate::publish::hold::{Cause, EmergencyObstacle};
use crate::publish::judge::Question;
use crate::publish::own_commits::commit_emergency;
use crate::publish::record::{Publication, RuleChange, UsedApprovals, Waiting};
use crate::publish::step::{Step, planned_paths};

impl AdmittedTree<'_> {
    /// Tries some differences of a commit on top of what is admitted. Returns the plans among those of
    /// the commit that are approved as an emergency.
    pub(super) fn try_part(
        &mut self,
        step: &Step<'_>,
        part: &[Difference],
        is_whole: bool,
        session: &mut Session<'_>,
    ) -> BTreeSet<String> {
        let mut emergencies = BTreeSet::new();
        let mut attempt = || {
            let commit = step.waiting.commit.clone();
            let after = if is_whole { commit } else { self.with(&self.admitted, part)? };
            let admission = self.ask_about(step, &after, step.authors_of_part(), session)?;
            emergencies.extend(admission.offered_emergencies().map(|plan| plan.name().to_owned()));
            self.follow(step, admission)
        };
        if let Some(cause) = attempt().unwrap_or_else(|error| Some(Cause::Fault(error))) {
            self.refusals.add_part(step, part, cause);
        }
        emergencies.retain(|name| step.plans.contains(name));
        emergencies
    }

    /// Tries the rules of a commit together with its other edits, since a signed change counts only as a
    /// whole. If that fails, the caller tries them apart, and notes why.
    pub(super) fn try_together(
        &mut self,
        step: &Step<'_>,
        part: &[Difference],
        session: &mut Session<'_>,
    ) -> Result<bool, WorkflowError> {
        let after = self.with(&self.admitted, part)?;
        match self.ask_about(step, &after, step.authors_of_part(), session) {
            // Only an emergency that is tried apart can go ahead of what waits.
            Ok(admission) if admission.offered_emergencies().next().is_none() => {
                Ok(self.follow(step, admission)?.is_none())
            }
            Ok(_) | Err(_) => Ok(false),
        }
    }

    /// Notes why a part of a pull request is refused, and admits none of it. A rule may allow one commit,
    /// but people have signed only the result of all.
    pub(super) fn try_unfinished(
        &mut self,
        step: &Step<'_>,
        part: &[Difference],
        is_whole: bool,
        session: &mut Session<'_>,
    ) {
        let before = (self.admitted.clone(), self.approvals.clone(), self.open_plans.clone());
        self.try_part(step, part, is_whole, session);
        (self.admitted, self.approvals, self.open_plans) = before;
        self.unfinished_paths.clone_from(&step.paths);
    }

    /// Tries all that a commit has beyond what is admitted. After a revert, that is nothing but plans.
    pub(super) fn try_whole(
        &mut self,
        step: &Step<'_>,
        session: &mut Session<'_>,
    ) -> Result<bool, WorkflowError> {
        let commit = &step.waiting.commit;
        if self.tree.repository().differences(&self.admitted, commit)?.is_empty() {
            return Ok(true);
        }
        let admission = self.ask_about(step, commit, &step.authors, session);
        let refusal = admission.and_then(|admission| self.follow(step, admission));
        let Some(cause) = refusal.unwrap_or_else(|error| Some(Cause::Fault(error))) else {
            return Ok(true);
        };
        self.refusals.add_whole(commit, cause);
        Ok(false)
    }

    /// Tries the commit's own plans for all that differs from the last published commit, which is what
    /// `plan --base` makes. The accepted rules judge, and stay.
    pub(super) fn try_difference(
        &mut self,
        step: &Step<'_>,
        session: &mut Session<'_>,
    ) -> Result<bool, WorkflowError> {
        let (repository, commit) = (self.tree.repository(), &step.waiting.commit);
        let before = &self.with_accepted_rules(&self.reached.position.source)?;
        let is_asked = step.plans.is_empty() || step.plans == self.open_plans;
        if is_asked && repository.differences(before, &self.admitted)?.is_empty() {
            return Ok(false);
        }
        if !self.altered_emergency_paths(commit)?.is_empty() {
            return Ok(false);
        }
        let (rules, plans, is_used) = (&self.rules, &step.plans, &|id: &_| self.is_used(id, step));
        let question =
            Question { step, before, after: commit, rules, plans, authors: &step.authors, is_used };
        let admission = self.judge.ask(question, session)?;
        let check = &admission.check;
        let is_planned = check.judgement.coverage().uncovered.iter().all(|file| file.planned);
        let is_difference = is_planned && check.plans.iter().any(|plan| plan.made_from().is_none());
        let differences = check.changes.differences.clone();
        let Some(cause) = self.follow(step, admission)? else { return Ok(true) };
        // People have planned the whole difference, so they need to know what that plan lacks.
        if is_difference {
            self.refusals.add_part(step, &differences, cause);
        }
        Ok(false)
    }

    /// The files of published emergencies that a commit has neither as published nor as admitted.
    ///
    /// An emergency is published beyond `source`. So the difference from there would not show that it is
    /// taken back, also not if it has another edit of the same file.
    pub(super) fn altered_emergency_paths(
        &self,
        commit: &ObjectId,
    ) -> Result<BTreeSet<String>, WorkflowError> {
        let position = &self.reached.position;
        let mut paths = BTreeSet::new();
        if position.emergencies.is_empty() {
            return Ok(paths);
        }
        let repository = self.tree.repository();
        let ahead = repository.differences(&position.source, &position.published)?;
        paths.extend(ahead.into_iter().map(|one| one.path));
        paths.retain(|path| self.tree.is_source(path, &self.rules.config));
        for allowed in [&position.published, &self.admitted] {
            let differences = repository.differences(allowed, commit)?;
            paths.retain(|path| differences.iter().any(|one| one.path == *path));
        }
        Ok(paths)
    }

    /// Tries the emergencies of a commit on top of what is published, without anything that waits.
    pub(super) fn try_emergency(
        &mut self,
        step: &Step<'_>,
        plans: &BTreeSet<String>,
        session: &mut Session<'_>,
    ) -> Result<Option<Publication>, WorkflowError> {
        let (tree, commit, position) = (self.tree, &step.waiting.commit, &self.record.position);
        // A later walk starts from what this one has reached.
        if self.reached.position != *position || position.emergencies.contains(commit) {
            return Ok(None);
        }
        let planned: BTreeSet<String> = plans
            .iter()
            .flat_map(|name| planned_paths(name, &step.with_records, &self.rules, tree))
            .collect();
        let is_own = |path: &String| {
            let plan = path.strip_prefix(tree.prefix()).and_then(split_plan_path);
            planned.contains(path) || plan.is_some_and(|(name, _)| plans.contains(name))
        };
        let before = &self.with_accepted_rules(&position.published)?;
        let mut part = tree.repository().differences(before, commit)?;
        part.retain(|difference| is_own(&difference.path));
        let after = &self.with(before, &part)?;
        let (rules, is_used) = (&self.rules, &|id: &_| self.is_used(id, step));
        let question =
            Question { step, before, after, rules, plans, authors: &step.authors, is_used };
        let admission = self.judge.ask(question, session)?;
        // A standing approval must not take another edit of the same file along.
        let is_alone = admission.emergencies().count() == admission.check.plans.len();
        let Some(approvals) = used_by(&admission, commit).filter(|all| is_alone && !all.is_empty())
        else {
            self.refusals.add_emergency(commit, plans, EmergencyObstacle::WaitingChange);
            return Ok(None);
        };
        let files = match self.publishable_emergency(after, &part) {
            Ok(files) => files,
            Err(unmet) => {
                self.refusals.add_emergency(commit, plans, EmergencyObstacle::Requirement(unmet));
                return Ok(None);
            }
        };
        let (mut position, date) = (position.clone(), step.waiting.first_seen);
        match commit_emergency(self.judge.repositories, &files, commit, &position.published, date) {
            Ok(published) => position.published = published,
            Err(error) => {
                self.refusals.add_emergency(commit, plans, EmergencyObstacle::NoCommit(error));
                return Ok(None);
            }
        }
        position.emergencies.insert(commit.clone());
        Ok(Some(Publication { position, approvals }))
    }

    /// The files to publish for an emergency, whose differences are `part`. The accepted rules go along,
    /// unless they miss a requirement.
    fn publishable_emergency(
        &self,
        with_rules: &ObjectId,
        part: &[Difference],
    ) -> Result<ObjectId, WorkflowError> {
        if self.ensure_met(with_rules, &self.rules).is_ok() {
            return Ok(with_rules.clone());
        }
        let published = &self.record.position.published;
        let alone = self.with(published, part)?;
        self.ensure_met(&alone, &self.judge.repositories.rules(published)?)?;
        Ok(alone)
    }

    /// Takes over the accepted rule files of a commit that could not be judged to its end.
    pub(super) fn restore_rules_of(&mut self, waiting: &Waiting) -> Result<(), WorkflowError> {
        if waiting.accepted_rules.is_empty() {
            return Ok(());
        }
        let mut accepted = self.tree.repository().differences(&self.admitted, &waiting.commit)?;
        accepted.retain(|difference| waiting.accepted_rules.contains(&difference.path));
        self.restore_rules(&accepted)
    }

    /// Takes over the rule files that an earlier round has accepted.
    pub(super) fn restore_rules(&mut self, accepted: &[Difference]) -> Result<(), WorkflowError> {
        if accepted.is_empty() {
            return Ok(());
        }
        let after = self.with(&self.admitted, accepted)?;
        self.change_rules(&after, accepted.iter().map(|rule| rule.path.clone()))?;
        self.admitted = after;
        Ok(())
    }

    fn ask_about(
        &self,
        step: &Step<'_>,
        after: &ObjectId,
        authors: &Authors,
        session: &mut Session<'_>,
    ) -> Result<Admission, WorkflowError> {
        let (before, rules, plans) = (&self.admitted, &self.rules, &self.open_plans);
        let is_used = &|id: &_| self.is_used(id, step) || self.approvals.contains_key(id);
        self.judge.ask(Question { step, before, after, rules, plans, authors, is_used }, session)
    }

    /// Whether an approval has admitted another commit, which is published or about to be.
    fn is_used(&self, id: &ApprovalId, step: &Step<'_>) -> bool {
        self.record.approvals.get(id).is_some_and(|commit| *commit != step.waiting.commit)
            || self.reached.approvals.contains_key(id)
    }

    /// Moves past a change if the gate admits it. Otherwise returns why it does not.
    fn follow(
        &mut self,
        step: &Step<'_>,
        admission: Admission,
    ) -> Result<Option<Cause>, WorkflowError> {
        let commit = &step.waiting.commit;
        let Some(approvals) = used_by(&admission, commit) else {
            return Ok(Some(Cause::of_refusal(admission)));
        };
        let changes = &admission.check.changes;
        if !changes.rules.is_empty() {
            self.change_rules(&changes.after, changes.rules.iter().cloned())?;
            let (commit, paths) = (commit.clone(), changes.rules.iter().cloned().collect());
            self.rule_changes.push(RuleChange { commit, paths, approvals: approvals.clone() });
        }
        for plan in admission.check.plans.iter().filter(|plan| plan.passes()) {
            self.open_plans.remove(plan.name());
        }
        self.approvals.extend(approvals);
        self.admitted = changes.after.clone();
        Ok(None)
    }

    fn change_rules(
        &mut self,
        after: &ObjectId,
        paths: impl Iterator<Item = String>,
    ) -> Result<(), WorkflowError> {
        self.rules = self.judge.repositories.rules(after)?;
        self.rule_paths.extend(paths);
        Ok(())
    }

    fn with_accepted_rules(&self, files: &ObjectId) -> Result<ObjectId, WorkflowError> {
        let mut rules = self.tree.repository().differences(files, &self.admitted)?;
        let is_accepted = |path: &String| {
            self.rule_paths.contains(path) || self.tree.is_rule(path, &self.rules.config)
        };
        rules.retain(|difference| is_accepted(&difference.path));
        self.with(files, &rules)
    }

    fn with(&self, files: &ObjectId, part: &[Difference]) -> Result<ObjectId, WorkflowError> {
        if part.is_empty() {
            return Ok(files.clone());
        }
        let scratch = self.judge.repositories.scratch()?;
        Ok(self.tree.repository().tree_with_differences(files, part, &scratch)?)
    }
}

fn used_by(admission: &Admission, commit: &ObjectId) -> Option<UsedApprovals> {
    Some(admission.approvals()?.into_iter().map(|id| (id, commit.clone())).collect_map())
}
