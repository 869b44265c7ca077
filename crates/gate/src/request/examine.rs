//! Examines one plan of a pull request: its signatures, who must not have given them, and whether it
//! has been used.

use countersign_change::request::{
    Authors, ChangeSet, RecordSet, RecordedMerges, RequestError, editors, target_of_plan,
};
use countersign_core::document::ids::Digest;
use countersign_core::trust::quorum::Editors;
use countersign_manifest::document::basis::{Basis, PushRange};
use countersign_manifest::document::receipt::Outcome;
use countersign_plan::Plan;
use countersign_project::attestations::PlanFiles;
use countersign_project::workflow_error::WorkflowError;
use countersign_verify::records::PLANS;

use super::admit::AdmissionInputs;
use super::authors::{AuthorDoubt, find_doubt};
use super::carry_over;
use super::check::{CheckInputs, Stage};
use super::early_apply::{self, PastApproval};
use super::judge::OfferedPlan;
use super::kept::{KeptChange, find_kept_change, may_keep_change};
use super::surroundings::Surroundings;
use crate::verify::verify_unused;
use crate::{OfflineChecks, Refusal, Submission, VerifyInputs, drift, verify_offline};

const REPEATED_RULES: &str = "it was merged before, and approves only one change of the configuration; make the edit without it, on a branch with a new name";

/// A plan of a pull request, and what stands against it.
#[derive(Debug)]
pub struct ExaminedPlan {
    name: String,
    /// The refusal is that of bytes which are no plan.
    checks: Result<OfflineChecks, Refusal>,
    doubt: Option<AuthorDoubt>,
    drift: Option<Refusal>,
    /// Whether it was applied before its merge or by an earlier run for the same push, and so has spent
    /// its approvals.
    is_applied: bool,
    /// How an earlier run for the same push has failed for good, after it had spent the approvals.
    final_failure: Option<Outcome>,
    is_current: bool,
    /// Whether its edits were pushed past the check. It then covers nothing of the request.
    keeps_merged_change: bool,
    has_ledger: bool,
    editors: Editors,
}

/// A reason to refuse a plan.
#[derive(Clone, Copy, Debug)]
pub enum PlanObjection<'p> {
    /// It would be refused outside a pull request too.
    Refused(&'p Refusal),
    /// One of its approvers may be the author.
    Doubt(&'p AuthorDoubt),
}

impl PlanObjection<'_> {
    /// Whether too few people have approved.
    pub fn is_below_quorum(&self) -> bool {
        matches!(self, Self::Refused(Refusal::BelowQuorum(_)))
    }
}

impl ExaminedPlan {
    fn new(name: String, checks: Result<OfflineChecks, Refusal>) -> Self {
        Self {
            name,
            checks,
            doubt: None,
            drift: None,
            is_applied: false,
            final_failure: None,
            is_current: false,
            keeps_merged_change: false,
            has_ledger: false,
            editors: Editors::default(),
        }
    }

    /// A plan that this program has made under a standing approval.
    pub(super) fn made(checks: OfflineChecks, end: Option<Outcome>) -> Self {
        let name = checks.plan().document().proposal.name.to_string();
        Self {
            is_applied: end == Some(Outcome::Applied),
            final_failure: end.filter(is_final_failure),
            is_current: true,
            has_ledger: true,
            ..Self::new(name, Ok(checks))
        }
    }

    /// The name of its folder.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// `None` if its bytes are not a valid plan.
    pub fn checks(&self) -> Option<&OfflineChecks> {
        self.checks.as_ref().ok()
    }

    /// The plan; `None` if it is not valid.
    pub fn plan(&self) -> Option<&Plan> {
        self.checks().map(OfflineChecks::plan)
    }

    /// The reasons to refuse it, most important first.
    pub fn objections(&self) -> Vec<PlanObjection<'_>> {
        let checks = match &self.checks {
            Err(refusal) => return vec![PlanObjection::Refused(refusal)],
            Ok(_) if self.is_applied => {
                return self.doubt.iter().map(PlanObjection::Doubt).collect();
            }
            Ok(checks) => checks,
        };
        let refusals = checks.refusals().iter().map(PlanObjection::Refused);
        let doubt = self.doubt.iter().map(PlanObjection::Doubt);
        refusals.chain(doubt).chain(self.drift.iter().map(PlanObjection::Refused)).collect()
    }

    /// Whether nothing stands against it.
    pub fn passes(&self) -> bool {
        self.objections().is_empty()
    }

    /// Whether it was applied before its merge, or by an earlier run for the same push.
    pub fn is_applied(&self) -> bool {
        self.is_applied
    }

    /// How an earlier run for the same push has failed for good, after it had spent the approvals.
    pub fn final_failure(&self) -> Option<Outcome> {
        self.final_failure
    }

    /// Whether its edits were pushed past the check, and it lets the quorum keep them.
    pub fn keeps_merged_change(&self) -> bool {
        self.keeps_merged_change
    }

    /// Whether its ledger is there. Only a rule change can do without.
    pub fn has_ledger(&self) -> bool {
        self.has_ledger
    }

    /// The people who made its edits.
    pub fn editors(&self) -> &Editors {
        &self.editors
    }

    /// The merge that it was made from, if it passes under a standing approval or `sign-from`. The
    /// request has no folder of such a plan.
    pub fn made_from(&self) -> Option<&PushRange> {
        self.checks()?.basis()?.merge()
    }

    /// Whether it passes under `sign-from`, with no signature at all.
    pub fn is_unsigned(&self) -> bool {
        matches!(self.checks().and_then(OfflineChecks::basis), Some(Basis::Unsigned(_)))
    }

    pub(super) fn offer(&self) -> Option<OfferedPlan<'_>> {
        let (name, is_current) = (self.name.as_str(), self.is_current);
        let plan = self.plan().filter(|_| !self.keeps_merged_change)?;
        Some(OfferedPlan { name, plan, approved: self.passes(), checks: self.checks(), is_current })
    }
}

/// Examines a plan that a request brings; `None` if it says nothing about the request's changes.
pub(super) fn examine_in_request(
    name: &str,
    files: &PlanFiles,
    editors: Editors,
    changes: &ChangeSet,
    inputs: CheckInputs<'_>,
    surroundings: &mut dyn Surroundings,
) -> Result<Option<ExaminedPlan>, WorkflowError> {
    let (mut examined, outcome) = examine(name, files, editors, inputs, surroundings)?;
    let Some(plan) = examined.plan() else { return Ok(Some(examined)) };
    if plan.only_lists_plans() {
        return Ok(None);
    }
    // It approves rules that are merged already. `ci merged` checks that under the earlier ones.
    if changes.rules.is_empty() && plan.document().effect.target.is_rules() {
        return Ok(None);
    }
    // It is here for the review of its emergency, and covers nothing.
    if outcome.is_some() && !changes.touches_plan(plan.bytes(), &inputs.trusted.config) {
        let emergencies = surroundings.ledger(target_of_plan(plan.bytes()))?.emergencies()?;
        if emergencies.iter().any(|(stored, _)| stored.plan == plan.digest()) {
            return Ok(None);
        }
    }
    let past = match outcome {
        Some(Outcome::Applied) if inputs.stage == Stage::Merged => {
            Some(PastApproval { doubt: None })
        }
        Some(Outcome::Applied) => awaits_merge(&examined, files, inputs, surroundings)?,
        Some(_) | None => None,
    };
    // No ledger has the approvals that have kept a direct push of the rules, so only the history tells.
    let is_of_rules = plan.document().effect.target.is_rules();
    let is_repeated = (past.is_some() || is_of_rules) && was_merged_before(plan, inputs)?;
    let is_applied =
        past.is_some() && !is_repeated && plan.document().proposal.name.as_str() == name;
    let has_failed = inputs.stage == Stage::Merged
        && outcome.as_ref().is_some_and(is_final_failure)
        && !was_merged_before(plan, inputs)?;
    let repetition = (is_of_rules && is_repeated)
        .then(|| drift::stale(plan.digest(), vec![REPEATED_RULES.to_owned()]));
    let kept = kept_change(name, plan, changes, inputs, surroundings)?;
    // The plan of a root module was compared with the checkout.
    let (proposal, compared) =
        (&plan.document().proposal, kept.as_ref().map_or(changes, |kept| &kept.changes));
    let is_current = proposal.tracking.release.is_none()
        || surroundings.is_current_release(proposal, compared)?;
    if let Some(kept) = kept.filter(|_| is_current) {
        (examined, _) = examine(name, files, kept.editors, inputs, surroundings)?;
        examined.keeps_merged_change = true;
    }
    if examined.drift.is_none() && !examined.keeps_merged_change {
        let carried = examined.plan();
        examined.drift = carried
            .and_then(|plan| carry_over::refusal(plan, changes, inputs.trusted, surroundings));
    }
    examined.drift = examined.drift.or(repetition);
    (examined.is_applied, examined.is_current) = (is_applied, is_current);
    examined.final_failure = outcome.filter(|_| has_failed);
    if let Some(past) = past.filter(|_| is_applied) {
        examined.doubt = past.doubt;
    }
    Ok(Some(examined))
}

/// Examines a plan for [`super::admit()`]. No checkout and no ledger has a say.
pub(super) fn examine_for_publisher(
    name: &str,
    files: &PlanFiles,
    submission: &Submission,
    changes: &ChangeSet,
    AdmissionInputs { trusted, is_used, .. }: AdmissionInputs<'_>,
    surroundings: &mut dyn Surroundings,
) -> Result<ExaminedPlan, WorkflowError> {
    let inputs = VerifyInputs {
        plan: &files.bytes,
        attestations: &files.attestations,
        trusted,
        submission,
        ledger: None,
        worker: surroundings.worker(),
        now: surroundings.now(),
    };
    let checks = verify_unused(inputs, is_used);
    let valid = checks.as_ref().ok();
    let is_current = match valid.map(|checks| checks.plan().document()) {
        None => false,
        Some(plan) if plan.proposal.tracking.release.is_some() => {
            surroundings.is_current_release(&plan.proposal, changes)?
        }
        Some(plan) => !changes.outdates_module_of(plan),
    };
    let drift = valid.and_then(|checks| {
        let drift = surroundings.drift(checks);
        drift.or_else(|| carry_over::refusal(checks.plan(), changes, trusted, surroundings))
    });
    let editors = submission.editors().cloned().unwrap_or_default();
    Ok(ExaminedPlan { drift, is_current, editors, ..ExaminedPlan::new(name.to_owned(), checks) })
}

/// The change of the protected branch that a plan is about, if it is about none of the request.
fn kept_change(
    name: &str,
    plan: &Plan,
    changes: &ChangeSet,
    CheckInputs { tree, trusted, .. }: CheckInputs<'_>,
    surroundings: &mut dyn Surroundings,
) -> Result<Option<KeptChange>, WorkflowError> {
    if !may_keep_change(plan, changes, &trusted.config) {
        return Ok(None);
    }
    let (offered, builds) = (OfferedPlan::unchecked(name, plan), surroundings.builds()?);
    find_kept_change(offered, changes, tree, trusted, Some(&builds))
}

/// Examines a plan of an earlier push that has new approvals. The authors of that push still do not
/// count. Returns `None` if the branch never had it, or if it is about rules.
///
/// # Errors
/// Its folder, its ledger or the history cannot be read.
pub fn examine_signed_again(
    name: &str,
    inputs: CheckInputs<'_>,
    surroundings: &mut dyn Surroundings,
) -> Result<Option<ExaminedPlan>, WorkflowError> {
    let CheckInputs { tree, base, trusted, .. } = inputs;
    let repository = tree.repository();
    let Some(merge) = repository.commits_changing(base, &tree.document_paths(name))?.pop() else {
        return Ok(None);
    };
    let before = repository.resolve_revision(&format!("{merge}^"))?;
    let authors =
        Authors::of_merge(repository, before.as_ref().unwrap_or(&merge), &merge, trusted)?;
    let mut editors = editors(&authors, |path| tree.is_source(path, &trusted.config));
    let head = repository.head()?.ok_or(RequestError::Unborn)?;
    let files = surroundings.plan_files(name, &RecordSet::committed(tree, &head))?;
    // A plan that keeps a direct push came without edits. Whoever pushed them does not count.
    if let (Some(before), Ok(plan)) = (&before, Plan::open(files.bytes.clone())) {
        let plan = plan.with_diffs_of(files.attestations.change.as_deref());
        let merged = ChangeSet::between(tree, before, &merge, trusted)?;
        if let Some(kept) = kept_change(name, &plan, &merged, inputs, surroundings)? {
            editors = kept.editors;
        }
    }
    let (examined, outcome) = examine(name, &files, editors, inputs, surroundings)?;
    if examined.plan().is_some_and(|plan| plan.document().effect.target.is_rules()) {
        return Ok(None);
    }
    let is_applied = outcome == Some(Outcome::Applied);
    Ok(Some(ExaminedPlan { is_applied, doubt: examined.doubt.filter(|_| !is_applied), ..examined }))
}

/// Also returns how the plan's latest apply ended, if it has.
fn examine(
    name: &str,
    files: &PlanFiles,
    editors: Editors,
    inputs: CheckInputs<'_>,
    surroundings: &mut dyn Surroundings,
) -> Result<(ExaminedPlan, Option<Outcome>), WorkflowError> {
    let is_rule_change = || {
        Plan::open(files.bytes.clone()).is_ok_and(|plan| plan.document().effect.target.is_rules())
    };
    let ledger = match surroundings.ledger(target_of_plan(&files.bytes)) {
        // The change may be the one that names a usable ledger.
        Err(_) if is_rule_change() => None,
        ledger => Some(ledger?),
    };
    let outcome = ledger.as_ref().and_then(|ledger| ledger.outcome(Digest::of(&files.bytes)));
    let submission = inputs.submission(editors.clone());
    surroundings.progress("examining the plan");
    let checks = verify_offline(VerifyInputs {
        plan: &files.bytes,
        attestations: &files.attestations,
        trusted: inputs.trusted,
        submission: &submission,
        ledger: ledger.as_deref(),
        worker: surroundings.worker(),
        now: surroundings.now(),
    });
    let valid = checks.as_ref().ok();
    let examined = ExaminedPlan {
        doubt: valid.and_then(|checks| find_doubt(checks, inputs.author?, inputs.trusted)),
        drift: valid.and_then(|checks| surroundings.drift(checks)),
        has_ledger: ledger.is_some(),
        editors,
        ..ExaminedPlan::new(name.to_owned(), checks)
    };
    Ok((examined, outcome))
}

/// `None` unless a plan was applied before its merge, from the files that the request still has.
fn awaits_merge(
    examined: &ExaminedPlan,
    files: &PlanFiles,
    inputs: CheckInputs<'_>,
    surroundings: &mut dyn Surroundings,
) -> Result<Option<PastApproval>, WorkflowError> {
    let Some(checks) = examined.checks().filter(|_| examined.drift.is_none()) else {
        return Ok(None);
    };
    let ledger = surroundings.ledger(target_of_plan(&files.bytes))?;
    early_apply::awaits_merge(checks, &files.attestations, &ledger, inputs, surroundings.worker())
}

fn is_final_failure(outcome: &Outcome) -> bool {
    outcome.is_final() && *outcome != Outcome::Applied
}

/// Whether another merge has had this plan, under any name. An old one must not cover its edit twice.
fn was_merged_before(
    plan: &Plan,
    CheckInputs { tree, base, place, .. }: CheckInputs<'_>,
) -> Result<bool, RequestError> {
    let repository = tree.repository();
    let head = repository.head()?.ok_or(RequestError::Unborn)?;
    let recorded =
        place.is_ref().then(|| RecordedMerges::read(tree)).transpose()?.unwrap_or_default();
    let directory = format!("{}{PLANS}", tree.prefix());
    // A document is one line, and is read with either line ending.
    let with_crlf = [plan.bytes().trim_ascii_end(), b"\r\n"].concat();
    let blobs = [repository.blob_id(plan.bytes().to_vec())?, repository.blob_id(with_crlf)?];
    let others = recorded.all().iter().filter(|merge| merge.entry.last != head.as_str());
    let mut documents = others.flat_map(|merge| merge.records.documents().into_values());
    Ok(documents.any(|document| blobs.contains(document))
        || repository.has_had_any(base, &directory, &blobs)?)
}
