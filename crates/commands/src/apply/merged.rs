//! The job of a merge: checks the merged changes again, and decides which of their plans are applied.

use std::collections::BTreeSet;
use std::path::Path;

use countersign_change::request::{Records, RequestError, WorkTree, protected_config};
use countersign_core::document::exit_code::Code;
use countersign_directory::preview::drifted_files;
use countersign_gate::request::{
    CheckInputs, ExaminedPlan, PathState, RecordPlace, RequestCheck, Stage,
};
use countersign_gate::{Author, OfflineChecks, Refusal, Submission, freeze};
use countersign_manifest::document::effect::FileChange;
use countersign_manifest::document::plan::PlanDocument;
use countersign_manifest::document::receipt::Outcome;
use countersign_plan::{Plan, rebase};
use countersign_project::config::Config;
use countersign_project::files::{self, Scratch};
use countersign_project::git::ObjectId;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::shell_quote;

pub use super::queue::MergeApplier;
use super::queue::{ApplyQueue, Retry};
use super::{ApplyRequest, PlanOrigin};
use crate::Session;
use crate::check::{PullRequestCheck, check, examine_signed_again};
use crate::ledger::selection::LedgerSelection;
use crate::outstanding::{
    Merge, ProtectedBranch, State, Supersession, is_written_after_merge, new_plan_hint,
};
use crate::plan_files::unapplied::{self, Progress};
use crate::pull_requests::{authors, merged_records};
use crate::rules::rule_history;
use crate::session::checkout;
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
    queue: ApplyQueue,
    order: ApplyOrder,
    refusal: Option<WorkflowError>,
    /// The directories of the plans that the check has made.
    copies: Scratch,
}

impl CheckedMerge {
    /// Applies the plans that are ready, each after those that it depends on.
    ///
    /// # Errors
    /// The refusal of the check, or else the first failure.
    pub fn apply(mut self, applier: &mut dyn MergeApplier) -> Result<(), WorkflowError> {
        self.queue.run(&self.order, &mut self.refusal, applier);
        self.refusal.map_or(Ok(()), Err)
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
            copies: checkout::temp_folder("base", session)?,
        };
        let (changes, coverage) = (&checked.found.changes, checked.found.judgement.coverage());
        if !checked.found.not_standing.is_empty() {
            merge.add_hint("this merge does not pass without signatures: revert it, and bring the change again with approvals");
        }
        if coverage.uncovered.iter().any(|file| !file.planned && file.plan.is_none()) {
            merge.add_hint(format!(
                "revert what no plan covers, or keep it: on a new branch, run `countersign plan --base {}`, and merge that plan with its approvals",
                self.base
            ));
        }
        let mut approved_again = Vec::new();
        // The authors of an earlier merge may be in records that were not fetched for this one.
        if records.is_some() && !changes.signed.is_subset(&changes.plans) {
            authors::fetch_push_records(self.tree, session);
        }
        for name in changes.signed.difference(&changes.plans) {
            match self.check_approved_again(name, &checked, session) {
                Ok(plan) => approved_again.extend(plan),
                Err(error) => _ = merge.refusal.get_or_insert(error),
            }
        }
        let plans = || checked.found.plans.iter().chain(&approved_again);
        for refused in plans().filter(|plan| !plan.passes()).filter_map(ExaminedPlan::plan) {
            match self.hint_if_ended(refused, session) {
                Some(hint) => {
                    merge.queue.block(refused.document(), Retry::IsUseless);
                    merge.add_hint(hint);
                }
                None => merge.queue.block(refused.document(), Retry::MayHelp),
            }
        }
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
        let branch = ProtectedBranch::of_job(self.tree, &self.head()?)?;
        for passed in plans().filter(|plan| plan.passes()) {
            self.decide(passed, &checked.found, &branch, &mut merge, session)?;
        }
        merge.is_empty = merge.refusal.is_none() && !plans().any(ExaminedPlan::passes);
        if !merge.queue.is_empty() {
            merge.order = ApplyOrder::load(self.trusted, session)?;
        }
        Ok(merge)
    }

    /// Deletes the refs that are finished, and warns of the merged plans that are not applied.
    ///
    /// # Errors
    /// The plans cannot be listed.
    pub fn settle(&self, session: &mut Session<'_>) -> Result<(), WorkflowError> {
        let Self { tree, trusted, .. } = *self;
        let head = self.head()?;
        let outstanding =
            ProtectedBranch::of_job(tree, &head)?.outstanding(&head, trusted, session)?;
        if trusted.config.keeps_records_in_refs()
            && let Err(error) = merged_records::settle(tree, &outstanding, trusted, session)
        {
            session.warn(&format!(
                "The refs of merged pull requests stay for now: {}",
                error.message()
            ));
        }
        for plan in outstanding.iter().filter(|plan| plan.state != State::Superseded) {
            session.warn(&plan.to_string());
        }
        Ok(())
    }

    fn head(&self) -> Result<ObjectId, RequestError> {
        self.tree.repository().head()?.ok_or(RequestError::Unborn)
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
            rule_history::ensure_approved(tree, base, since.as_ref(), session)?;
        }
        let checked = check(self.inputs(RecordPlace::of(records)), session)?;
        let Err(refusal) = checked.verdict().map(drop) else { return Ok(checked) };
        // This rejection is beside no plan, so the plans themselves would pass.
        if let Some(records) = records
            && !records.rejections(tree, trusted)?.is_empty()
        {
            return Err(refusal);
        }
        let states = &checked.found.judgement.coverage().states;
        let mut rules = checked.found.changes.rules.iter();
        if rules.any(|path| states.get(path) == Some(&PathState::Uncovered)) {
            let cause = "nothing was applied, because the new rules are not approved";
            return Err(refusal.because(cause));
        }
        Ok(checked)
    }

    /// Queues a plan that has passed the check, or says why this job does not apply it.
    fn decide(
        &self,
        passed: &ExaminedPlan,
        found: &RequestCheck,
        branch: &ProtectedBranch,
        merge: &mut CheckedMerge,
        session: &mut Session<'_>,
    ) -> Result<(), WorkflowError> {
        let Some(checks) = passed.checks() else { return Ok(()) };
        let (name, document) = (passed.name(), checks.plan().document());
        let Trusted { config, root, .. } = self.trusted;
        let coverage = found.judgement.coverage();
        let shown = format!("plans/{}", shell_quote(name));
        let is_text = document.effect.target.source_scope().is_some();
        let has_unplanned = coverage.uncovered.iter().any(|file| !file.planned);
        if passed.is_applied() {
            merge.skipped.push(format!("{shown} is done: it was applied already."));
        } else if document.proposal.is_saved_plan() {
            merge.skipped.push(format!(
                "{shown} is approved, and left to your own runner: `countersign apply --saved-plan`."
            ));
        } else if let Some(frozen) = self.later_freeze(checks, session)? {
            merge.queue.block(document, Retry::MayHelp);
            merge.refusal.get_or_insert(frozen.to_error(&shown));
        } else if !passed.has_ledger() || root.is_expired(session.now()) {
            merge
                .skipped
                .push(format!("{shown} is approved. The previous rules allow no receipt for it."));
        } else if has_unplanned && is_built_folder(document, config) {
            // The audit takes such a receipt for the statement that all builds were as planned.
            merge.queue.block(document, Retry::MayHelp);
            merge.skipped.push(format!(
                "{shown} gets no receipt, because the push has changes that no plan covers."
            ));
        } else if let Some(error) =
            unmerged_files_error(checks, config, session).filter(|_| !self.commit && !is_text)
        {
            merge.refusal.get_or_insert(error);
        } else if !is_text
            || coverage.covered.iter().any(|file| file.plan.as_deref() == Some(name))
            || !found.changes.plans.contains(name)
        {
            self.enqueue_unless_superseded(passed, found, branch, merge, session)?;
        }
        Ok(())
    }

    /// A job can run late or again. It must not write what later merges have changed or reverted.
    fn enqueue_unless_superseded(
        &self,
        passed: &ExaminedPlan,
        found: &RequestCheck,
        branch: &ProtectedBranch,
        merge: &mut CheckedMerge,
        session: &mut Session<'_>,
    ) -> Result<(), WorkflowError> {
        let Some(checks) = passed.checks() else { return Ok(()) };
        let (name, plan) = (passed.name(), checks.plan());
        let document = plan.document();
        let is_signed_again =
            found.changes.signed.contains(name) && !found.changes.plans.contains(name);
        let earlier = if is_signed_again { branch.merge_of(plan)? } else { None };
        let own =
            Merge { base: Some(self.base.clone()), last: self.head()?, requests: BTreeSet::new() };
        let origin = earlier.unwrap_or(own);

        let mut request = self.apply_request(passed, checks, &merge.copies, session)?;
        let supersession = branch.supersession(document, &origin, self.trusted, session);
        if let Ok(Supersession::Whole { is_applied }) = supersession {
            if !is_applied {
                merge.queue.block(document, Retry::IsUseless);
            }
            merge.skipped.push(format!(
                "plans/{} is not applied: later merges have changed or reverted all of it.",
                shell_quote(name)
            ));
            if unapplied::progress(plan.bytes(), self.trusted, session) != Progress::Begun {
                return Ok(());
            }
            // Its lock would keep the plans of those merges out.
            request.abandon = true;
            request.reason = Some("superseded by a later merge".to_owned());
        } else if let Err(error) = supersession.and_then(|part| part.refuse(document, &origin)) {
            merge.queue.block(document, Retry::IsUseless);
            merge.refusal.get_or_insert(error);
            return Ok(());
        }
        let mut covered = found.judgement.coverage().covered.iter();
        let is_made_of_edits = covered.any(|file| file.plan.as_deref() == Some(name))
            && is_written_after_merge(document, &self.trusted.config);
        let hint = is_made_of_edits.then(|| new_plan_hint(document, &origin));
        merge.queue.add(name, checks, request, hint);
        Ok(())
    }

    fn apply_request(
        &self,
        passed: &ExaminedPlan,
        checks: &OfflineChecks,
        copies: &Scratch,
        session: &Session<'_>,
    ) -> Result<ApplyRequest, WorkflowError> {
        let name = passed.name();
        if let Some(submission) = checks.basis().and_then(Submission::of_basis) {
            copies.write(&format!("{name}/plan.json"), checks.plan().bytes())?;
            let (plan, origin) = (copies.path().join(name), PlanOrigin::Merge(submission));
            return Ok(ApplyRequest { plan, origin, ..ApplyRequest::default() });
        }
        let plan = session.project()?.join("plans").join(name);
        let plan = plan.strip_prefix(&session.directory).map(Path::to_owned).unwrap_or(plan);
        let commit = self.commit && checks.plan().document().effect.target.source_scope().is_none();
        let branch = self.branch.filter(|_| commit).map(str::to_owned);
        let origin = PlanOrigin::Request(passed.editors().clone());
        Ok(ApplyRequest { plan, commit, branch, origin, ..ApplyRequest::default() })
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

    /// A job that runs again has the rules of its own merge. A freeze that was merged since holds it too.
    fn later_freeze(
        &self,
        examined: &OfflineChecks,
        session: &mut Session<'_>,
    ) -> Result<Option<Refusal>, WorkflowError> {
        let plan = examined.plan();
        let Some(newest) = protected_config(self.tree)? else { return Ok(None) };
        let now = session.now();
        let last_attempt = || {
            let ledger =
                LedgerSelection::for_plan(plan.bytes()).open(self.trusted, session).ok()?;
            ledger.attempts(plan.digest()).ok()?.pop()
        };
        Ok(freeze::refusal(plan, examined.basis(), &newest, now, last_attempt))
    }

    /// What to do about a plan whose apply is over, so that running its job again can do nothing.
    fn hint_if_ended(&self, plan: &Plan, session: &mut Session<'_>) -> Option<String> {
        let ledger = LedgerSelection::for_plan(plan.bytes()).open(self.trusted, session).ok()?;
        let what = match ledger.outcome(plan.digest())? {
            Outcome::NotReady => "was written, and did not become ready",
            Outcome::RolledBack => "failed, and was rolled back",
            Outcome::Abandoned => "was given up or superseded",
            Outcome::Applied | Outcome::FailedClean | Outcome::Partial | Outcome::Indeterminate => {
                return None;
            }
        };
        let name = shell_quote(plan.document().proposal.name.as_str());
        Some(format!(
            "plans/{name} {what}, so there is nothing to resume: see `countersign status plans/{name}`"
        ))
    }
}

/// Whether a controller deploys what the plan's target builds, so that an apply only records it.
fn is_built_folder(plan: &PlanDocument, config: &Config) -> bool {
    let target = config.target(&plan.proposal.environment, &plan.proposal.target);
    target.is_ok_and(|one| one.as_directory().is_some_and(|folder| folder.render.is_some()))
}

/// Returns an error if the plan's files are not merged. Writes to this checkout would be lost.
fn unmerged_files_error(
    examined: &OfflineChecks,
    config: &Config,
    session: &Session<'_>,
) -> Option<WorkflowError> {
    let document = examined.plan().document();
    let proposal = &document.proposal;
    let target = config.target(&proposal.environment, &proposal.target).ok()?;
    let target = target.as_directory().filter(|folder| folder.render.is_none())?;
    let project = session.project().ok()?;
    let missing = document.effect.files().iter().find(|file| {
        let written = FileChange { before: file.after.clone(), ..FileChange::clone(file) };
        let found = drifted_files(&project, target, (&[written], false));
        // The base may have changed other fields in the same file.
        let has_edit = || {
            let path = project.join(target.path.as_str()).join(&file.path);
            let bytes = files::read_path(&path, config.limits.max_read_bytes()).ok()?;
            rebase::edit_leading_to(file, &String::from_utf8(bytes).ok()?)
        };
        found.is_ok_and(|found| !found.is_empty())
            && !(rebase::may_be_carried_over(document) && has_edit().is_some())
    })?;
    let message = format!("plans/{} has {}, which is not merged", proposal.name, missing.path);
    Some(WorkflowError::new(Code::NotApplyable, message).hint(
        "let this job commit what it writes: `countersign ci merged --commit`; the approvals are not used yet",
    ))
}
