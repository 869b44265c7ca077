//! The job of a merge: checks the merged changes again, and decides which of their plans are applied.

use std::collections::{BTreeMap, BTreeSet};

use countersign_change::request::{
    RULES_TARGET, RecordedMerges, Records, RequestError, WorkTree, protected_tip,
};
use countersign_core::document::exit_code::Code;
use countersign_gate::Author;
use countersign_gate::request::{
    CheckInputs, ExaminedPlan, Objection, PathState, RecordPlace, Stage,
};
use countersign_manifest::document::plan::PlanDocument;
use countersign_project::files::Scratch;
use countersign_project::git::ObjectId;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;

use super::decide::SignedPlan;
pub use super::queue::MergeApplier;
use super::queue::{ApplyQueue, Retry};
use super::refused::{has_only_outdated_trust, is_outdated_trust, is_refused_only_by};
use crate::Session;
use crate::check::{PullRequestCheck, check, examine_signed_again};
use crate::outstanding::{
    Merge, MergeOutcome, ProtectedBranch, State, TargetOutcome, TargetState, is_written_after_merge,
};
use crate::pull_requests::{authors, merged_records};
use crate::rules::rule_history;
use crate::session::{checkout, masker};
use crate::targets::order::{ApplyOrder, target_name};

/// The job of the merge that is checked out.
#[derive(Clone, Copy, Debug)]
pub struct MergeJob<'a> {
    /// The checkout.
    pub tree: &'a WorkTree,
    /// The commit that the protected branch was at before.
    pub base: &'a ObjectId,
    /// The rules of that commit.
    pub trusted: &'a Trusted,
    /// Who opened the pull request, if that is known.
    pub author: Option<&'a Author>,
    /// The commit whose configuration counts without approval.
    pub rules_since: Option<&'a str>,
    /// Whether receipts and written files are committed.
    pub commit: bool,
    /// The branch that gets them, if HEAD is detached.
    pub branch: Option<&'a str>,
}

/// What is to be done about the plans of a merge.
pub struct CheckedMerge {
    /// Says for each plan that passes, and is not applied by this job, why not.
    pub skipped: Vec<String>,
    /// Whether no plan passes, and nothing is refused either.
    pub is_empty: bool,
    pub(super) queue: ApplyQueue,
    order: ApplyOrder,
    pub(super) refusal: Option<WorkflowError>,
    /// They replace the hints of the check, where no signature can make a plan pass.
    pub(super) new_plan_hints: BTreeSet<String>,
    /// The directories of the plans that the check has made.
    pub(super) copies: Scratch,
}

/// What the job of a merge has done.
pub struct JobResult {
    /// What has become of each plan.
    pub targets: Vec<TargetOutcome>,
    /// The refusal of the check, or else the first failure.
    pub error: Option<WorkflowError>,
}

impl CheckedMerge {
    /// Applies the plans that are ready, each after those that it depends on.
    pub fn apply(mut self, job: &MergeJob<'_>, applier: &mut dyn MergeApplier) -> JobResult {
        let targets = self.queue.run(job, &self.order, &mut self.refusal, applier);
        JobResult { targets, error: self.refusal }
    }

    /// Notes a plan that needs no apply. `line` says why.
    pub(super) fn skip(
        &mut self,
        name: &str,
        plan: &PlanDocument,
        state: TargetState,
        line: String,
    ) {
        self.queue.report(TargetOutcome::new(target_name(&plan.proposal), name, state));
        self.skipped.push(line);
    }

    /// Notes a plan that has passed the check, and must not be applied all the same.
    pub(super) fn refuse(
        &mut self,
        name: &str,
        plan: &PlanDocument,
        error: WorkflowError,
        retry: Retry,
    ) {
        let mut outcome =
            TargetOutcome::new(target_name(&plan.proposal), name, TargetState::Failed);
        outcome.needs_new_plan = error.code() == Code::PlanStale;
        outcome.can_be_retried = retry == Retry::MayHelp;
        self.queue.report(outcome.because_of(&error));
        self.queue.block(plan, retry);
        self.refusal.get_or_insert(error);
    }

    fn add_hint(&mut self, hint: impl Into<String>) {
        self.refusal = self.refusal.take().map(|refusal| refusal.hint(hint.into()));
    }
}

impl MergeJob<'_> {
    /// Copies the records of the merge from the refs of its pull requests to the records branch, and into
    /// the work tree for the applies. `None` if the merge has committed them.
    ///
    /// # Errors
    /// They cannot be fetched or pushed.
    pub fn record(&self, session: &mut Session<'_>) -> Result<Option<Records>, WorkflowError> {
        let Self { tree, base, trusted, .. } = *self;
        if !trusted.config.keeps_records_in_refs() {
            authors::fetch_push_records(tree, session);
            return Ok(None);
        }
        let records = merged_records::record(tree, base, trusted, session)?;
        merged_records::unpack_unfinished(tree)?;
        records.unpack(tree)?;
        Ok(Some(records))
    }

    /// Checks the merge, with the `records` beside it.
    ///
    /// # Errors
    /// Nothing of it may be applied. The refusal of a single plan comes after the others are applied.
    pub fn check(
        &self,
        records: Option<&Records>,
        session: &mut Session<'_>,
    ) -> Result<CheckedMerge, WorkflowError> {
        let checked = self.check_whole(records, session)?;
        let mut merge = CheckedMerge {
            skipped: Vec::new(),
            is_empty: false,
            queue: ApplyQueue::default(),
            order: ApplyOrder::default(),
            refusal: checked.verdict().err(),
            new_plan_hints: BTreeSet::new(),
            copies: checkout::temp_folder("base", session)?,
        };
        let (changes, coverage) = (&checked.found.changes, checked.found.judgement.coverage());
        if coverage.uncovered.iter().any(|file| !file.planned) {
            // The hints of the check are for a pull request that is still open.
            merge.refusal = merge.refusal.map(WorkflowError::without_hints);
            merge.add_hint(self.revert_or_keep_hint());
        } else if !checked.found.not_standing.reasons.is_empty() {
            merge.add_hint("this merge does not pass without signatures: revert it, and bring the change again with approvals");
        }
        let (mut approved_again, mut refused_again) = (Vec::new(), None);
        // The authors of an earlier merge may be in records that were not fetched for this one.
        if records.is_some() && !changes.signed.is_subset(&changes.plans) {
            authors::fetch_push_records(self.tree, session);
        }
        for name in changes.signed.difference(&changes.plans) {
            match self.check_approved_again(name, &checked, session) {
                Ok(plan) => approved_again.extend(plan),
                Err(error) => _ = refused_again.get_or_insert(error),
            }
        }
        let plans = || checked.found.plans.iter().chain(&approved_again);
        let branch = ProtectedBranch::of_job(self.tree, &self.head()?)?;
        let mut signed = Vec::new();
        for examined in plans() {
            match self.signed_plan(examined, &branch.recorded, session)? {
                Some(plan) => signed.push(plan),
                None => self.add_refused(examined, &checked, &mut merge, session)?,
            }
        }
        if !merge.new_plan_hints.is_empty() {
            let hints = merge.new_plan_hints.iter();
            merge.refusal =
                merge.refusal.map(|error| hints.fold(error.without_hints(), WorkflowError::hint));
        }
        // If the check only misses the approvals of plans that have follow-ups or have failed, their state decides.
        if signed.len() == plans().count()
            && signed.iter().any(|plan| !plan.examined.passes())
            && coverage.uncovered.iter().all(|file| file.planned)
            && matches!(
                checked.found.judgement.mergeable(),
                Err(Objection::Uncovered | Objection::RefusedPlan)
            )
        {
            merge.refusal = None;
        }
        merge.refusal = merge.refusal.or(refused_again);
        if merge.refusal.is_some() {
            // A plan that the check makes for an auto-approval rule or `sign-from` is gone if it fails.
            let planned: BTreeSet<String> = plans()
                .filter_map(ExaminedPlan::plan)
                .map(|plan| target_name(&plan.document().proposal))
                .collect();
            for edits in changes.edits(&self.trusted.config, &|_| true).unwrap_or_default() {
                let target = format!("{}/{}", edits.environment, edits.target);
                if !planned.contains(&target) {
                    merge.queue.block_target(target, Retry::MayHelp);
                }
            }
        }
        self.add_unplanned(&coverage.unplanned, &mut merge);
        for plan in &signed {
            self.decide(plan, &checked.found, &branch, &mut merge, session)?;
        }
        merge.is_empty = merge.refusal.is_none() && signed.is_empty();
        if !merge.queue.is_empty() {
            merge.order = ApplyOrder::load(self.trusted, session)?;
        }
        Ok(merge)
    }

    /// Masks what the job has done, and notes it in the refs of the merge while something is left to do.
    ///
    /// # Errors
    /// Git fails. A push that fails is only a warning.
    pub fn outcome(
        &self,
        mut targets: Vec<TargetOutcome>,
        has_failed: bool,
        session: &mut Session<'_>,
    ) -> Result<MergeOutcome, WorkflowError> {
        let masker = masker::for_context(session);
        for target in &mut targets {
            for text in target.causes.iter_mut().chain(&mut target.next) {
                *text = masker.mask_message(text).to_string();
            }
        }
        let outcome = MergeOutcome { commit: self.head()?.to_string(), targets };
        // A job that has failed before it got to the plans knows less than the earlier note.
        if has_failed && !outcome.targets.iter().any(TargetOutcome::is_open) {
            return Ok(outcome);
        }
        for mut request in self.refs(&RecordedMerges::read(self.tree)?)? {
            if let Err(error) = outcome.store(&mut request, self.tree) {
                session.warn(&format!("The ref of the pull request lacks this outcome: {error}"));
            }
        }
        Ok(outcome)
    }

    /// The numbers of the pull requests of the merge, as far as its entry has them.
    ///
    /// # Errors
    /// Git fails.
    pub fn request_numbers(&self) -> Result<BTreeSet<u64>, WorkflowError> {
        let recorded = RecordedMerges::read(self.tree)?;
        let merge = recorded.ending_at(&self.head()?);
        let ids = merge.into_iter().flat_map(|merge| &merge.entry.requests);
        Ok(ids.filter_map(|id| id.parse().ok()).collect())
    }

    /// Deletes the refs that are finished, and warns of the merged plans that are not applied. If
    /// this job's `error` is a stale plan, that has the only way on for its own merge. Returns the new
    /// outcomes of earlier pull requests, by their numbers.
    ///
    /// # Errors
    /// The plans cannot be listed.
    pub fn settle(
        &self,
        error: Option<&WorkflowError>,
        session: &mut Session<'_>,
    ) -> Result<BTreeMap<u64, MergeOutcome>, WorkflowError> {
        let Self { tree, trusted, .. } = *self;
        let head = self.head()?;
        let branch = ProtectedBranch::of_job(tree, &head)?;
        let outstanding = branch.outstanding(&head, trusted, session)?;
        let revised = branch.revise_outcomes(&head, trusted, session).unwrap_or_else(|error| {
            session.warn(&format!("Earlier pull requests keep their outcome: {}", error.message()));
            BTreeMap::new()
        });
        if trusted.config.keeps_records_in_refs()
            && let Err(error) = merged_records::settle(tree, &outstanding, trusted, session)
        {
            session.warn(&format!(
                "The refs of merged pull requests stay for now: {}",
                error.message()
            ));
        }
        let is_stale = error.is_some_and(|error| error.code() == Code::PlanStale);
        for plan in outstanding.iter().filter(|plan| plan.state != State::Superseded) {
            if !is_stale || plan.merge.last != head {
                session.warn(&plan.to_string());
            }
        }
        Ok(revised)
    }

    pub(super) fn revert_or_keep_hint(&self) -> String {
        format!(
            "revert what no plan covers, or keep it: on a new branch, run `countersign plan --base {}`, and merge that plan with its approvals",
            self.base
        )
    }

    pub(super) fn head(&self) -> Result<ObjectId, RequestError> {
        self.tree.repository().head()?.ok_or(RequestError::Unborn)
    }

    pub(super) fn own_merge(&self) -> Result<Merge, RequestError> {
        Ok(Merge { base: Some(self.base.clone()), last: self.head()?, requests: BTreeSet::new() })
    }

    fn inputs<'i>(&'i self, place: RecordPlace<'i>) -> CheckInputs<'i> {
        let Self { tree, base, trusted, author, .. } = *self;
        CheckInputs { tree, base, trusted, stage: Stage::Merged, author, place }
    }

    /// Fails for what stops all plans: rules that are not approved, and a rejection of the pull request.
    fn check_whole(
        &self,
        records: Option<&Records>,
        session: &mut Session<'_>,
    ) -> Result<PullRequestCheck, WorkflowError> {
        let Self { tree, base, trusted, .. } = *self;
        let since = self.rules_since.map(|name| tree.base(Some(name))).transpose()?;
        // The records that are fetched already nearly always do. The whole search fetches every ref.
        if records.is_none()
            || rule_history::ensure_approved_since(tree, base, since.as_ref(), session).is_err()
        {
            rule_history::ensure_approved(tree, base, since.as_ref(), session)
                .map_err(|refusal| self.with_later_approval(refusal, since.as_ref(), session))?;
        }
        let mut checked = check(self.inputs(RecordPlace::of(records)), session)?;
        checked.merged_with_ref = records.map(Records::request_for_hints);
        let Err(refusal) = checked.verdict().map(drop) else { return Ok(checked) };
        // This rejection is beside no plan, so the plans themselves would pass.
        if let Some(records) = records
            && !records.rejections(tree, trusted)?.is_empty()
        {
            let hint = if self.takes_late_decisions()? {
                let request = records.request_for_hints();
                format!(
                    "revert the merge; or the same person withdraws the rejection with `countersign approve --pr {request}`, and you run this job again"
                )
            } else {
                self.revert_or_keep_hint()
            };
            return Err(refusal.without_hints().hint(hint));
        }
        let states = &checked.found.judgement.coverage().states;
        let mut rules = checked.found.changes.rules.iter();
        if rules.any(|path| states.get(path) == Some(&PathState::Uncovered)) {
            let cause = "nothing was applied, because the new configuration is not approved";
            let hint = format!(
                "revert it, or keep it: on a new branch, run `countersign plan --base {base} --target {RULES_TARGET}`, and merge that plan with its approvals"
            );
            return Err(refusal.because(cause).without_hints().hint(hint));
        }
        Ok(checked)
    }

    /// Gives the refusal of a configuration another way on, if this merge or a later one has mended it.
    fn with_later_approval(
        &self,
        refusal: WorkflowError,
        since: Option<&ObjectId>,
        session: &mut Session<'_>,
    ) -> WorkflowError {
        let mut is_approved = |commit: &ObjectId| {
            refusal.code() == Code::ApprovalRequired
                && rule_history::ensure_approved(self.tree, commit, since, session).is_ok()
        };
        let hint = if self.head().is_ok_and(|head| is_approved(&head)) {
            "this merge brings an approved one back, so later merges are applied again".to_owned()
        } else if protected_tip(self.tree).ok().flatten().is_some_and(|tip| is_approved(&tip)) {
            format!(
                "the configuration is approved by now, but this merge needs a new plan: on a new branch, run `countersign plan --base {}`, and merge that plan with its approvals",
                self.base
            )
        } else {
            return refusal;
        };
        let message = "the configuration before this merge was not approved; nothing was applied";
        WorkflowError::new(refusal.code(), message).because_all(refusal.causes()).hint(hint)
    }

    /// The plan with its follow-ups; `None` if the check has refused it. The approvals of a plan may have
    /// expired or been used by the time its follow-up is signed.
    fn signed_plan<'c>(
        &self,
        examined: &'c ExaminedPlan,
        recorded: &RecordedMerges,
        session: &mut Session<'_>,
    ) -> Result<Option<SignedPlan<'c>>, WorkflowError> {
        let Some(merged) = examined.checks() else { return Ok(None) };
        // Under an outdated trust.json it is never applied itself, but it can get a follow-up.
        let is_signed = examined.passes()
            || (has_only_outdated_trust(examined)
                && is_written_after_merge(merged.plan().document(), &self.trusted.config));
        let may_be_followed = is_refused_only_by(examined, |refusal| {
            refusal.awaits_approvals() || is_outdated_trust(refusal)
        });
        if !is_signed && !may_be_followed {
            return Ok(None);
        }
        let successors = self.successors(merged, examined.editors(), recorded, session)?;
        let signed = SignedPlan { examined, merged, successors };
        Ok((is_signed || signed.is_followed() || examined.final_failure().is_some())
            .then_some(signed))
    }

    /// Checks a plan of an earlier push that has new approvals. The authors of that push still do not
    /// count. Returns `None` while it waits for more approvals, or if it is about rules.
    fn check_approved_again(
        &self,
        name: &str,
        checked: &PullRequestCheck,
        session: &mut Session<'_>,
    ) -> Result<Option<ExaminedPlan>, WorkflowError> {
        let inputs = self.inputs(RecordPlace::COMMITTED);
        let Some(plan) = examine_signed_again(name, inputs, session)? else { return Ok(None) };
        let waits = |error: &WorkflowError| {
            matches!(error.code(), Code::ApprovalRequired | Code::ApprovalInvalid)
        };
        match checked.errors_of(&plan).into_iter().find(|error| !waits(error)) {
            Some(error) => Err(error),
            None => Ok(Some(plan).filter(ExaminedPlan::passes)),
        }
    }
}
