//! Detects drift: observing the target again must give the same changes, at no higher risk.

use std::io;
use std::path::Path;

use countersign_change::request::{ProposalMetadata, edit_proposal};
use countersign_core::document::denial::Denial;
use countersign_core::document::ids::Digest;
use countersign_core::error_chain::to_line;
use countersign_manifest::document::proposal::Proposal;
use countersign_plan::built::marks::with_marks_of;
use countersign_plan::{Plan, Risk, live_text, rebase};
use countersign_policy::verdict::{ApprovalRequirement, Finding, Verdict};
use countersign_project::trusted::Trusted;
use flate2::Compression;
use flate2::read::{ZlibDecoder, ZlibEncoder};

use crate::acceptance::AcceptedDenials;
use crate::observe::{self, ObserveError, PlanError, Preview, RiskIncrease, RiskMonitor};
use crate::policy::evaluate::{WorkerLimits, evaluate_own_rules, evaluate_plan};
use crate::refusal::{Refusal, StaleCause};

/// A signed plan that still fits its target.
#[derive(Debug)]
pub struct CurrentPlan {
    signed: Plan,
    /// The plan of the same edits on a newer base, if a merge has changed other fields of their files.
    carried_over: Option<Plan>,
}

impl CurrentPlan {
    /// The plan that approvals and receipts name.
    pub fn signed(&self) -> &Plan {
        &self.signed
    }

    /// The plan that has the objects and files as they are now.
    pub fn fresh(&self) -> &Plan {
        self.carried_over.as_ref().unwrap_or(&self.signed)
    }

    /// Refuses a plan that was carried over to a newer base. Only the check of a merge can tell such a
    /// base from an edit that nobody has signed.
    ///
    /// # Errors
    /// [`Refusal::Stale`].
    pub fn ensure_same_base(self) -> Result<Self, Refusal> {
        if self.carried_over.is_none() {
            return Ok(self);
        }
        let difference = "a file was edited again after it was planned; if a merge did that, `countersign ci merged` records the plan";
        Err(stale(self.signed.digest(), vec![difference.to_owned()]))
    }
}

impl From<Plan> for CurrentPlan {
    fn from(signed: Plan) -> Self {
        Self { signed, carried_over: None }
    }
}

/// Plans again against the live target and compares the result with the signed plan.
///
/// Files in a folder may have the checkout's line endings. Files already written by the attempt
/// being resumed (`resumes`) are treated as unchanged, as are edits that arrived through a merge.
/// For targets that resume object by object, this only checks the target's identity, and that
/// related objects and the text that the plan withholds give no higher risk and no new finding.
///
/// Returns the signed plan. In the meantime it is kept only as compressed bytes,
/// because two large plans would take twice the memory.
///
/// # Errors
/// [`Refusal::Stale`], which names what differs; [`Refusal::Unobservable`], [`Refusal::Unreadable`].
pub fn ensure_no_drift(
    plan: Plan,
    trusted: &Trusted,
    worker: &Path,
    live: &dyn Preview,
    resumes: bool,
) -> Result<CurrentPlan, Refusal> {
    if plan.document().effect.target.is_applied_by_merge() {
        // It writes nothing. The check of its request compares it with the merge.
        return Ok(plan.into());
    }
    let Proposal { environment, target, .. } = &plan.document().proposal;
    let declared = trusted.config.target(environment, target);
    declared.map_err(|error| Refusal::Target(Box::new(error)))?;
    if plan.document().proposal.edit().is_some() && plan.document().effect.target.folder().is_some()
    {
        return ensure_same_edits(plan, trusted, worker, live);
    }
    ensure_same_proposal(plan, trusted, worker, live, resumes).map(CurrentPlan::from)
}

fn ensure_same_proposal(
    plan: Plan,
    trusted: &Trusted,
    worker: &Path,
    live: &dyn Preview,
    resumes: bool,
) -> Result<Plan, Refusal> {
    live.expect_plan(&plan.document().effect);
    if resumes && live.resumes_by_object() {
        if live_text::is_withheld_from(&plan.document().effect) {
            ensure_resumable_with_text(&plan, trusted, worker, live)?;
        } else {
            ensure_resumable(&plan, plan.digest(), live)?;
        }
        return Ok(plan);
    }
    let begun = live.observe_again(plan.document().effect.files(), resumes);

    let digest = plan.digest();
    if live_text::is_withheld_from(&plan.document().effect) {
        // The fresh plan has the text, so its bytes are never the same.
        let observed = begun(plan.document().proposal.clone()).map_err(PlanError::from);
        let again = observed.and_then(|observed| observe::plan_from_observed(observed, live));
        let again = again.map_err(|error| plan_error_to_refusal(digest, error))?;
        return ensure_same_effect(plan, &again, trusted, worker);
    }
    let (bytes, proposal) = plan.into_proposal();
    let packed = read_all(ZlibEncoder::new(bytes.as_slice(), Compression::fast()));
    drop(bytes);
    let observed = begun(proposal).map_err(PlanError::from);
    match observed.and_then(|observed| observe::plan_from_observed(observed, live)) {
        Ok(again) if again.digest() == digest => Ok(again),
        Ok(again) => {
            let unsaid = |error: String| stale(digest, vec![error]);
            let bytes = packed.and_then(|packed| read_all(ZlibDecoder::new(packed.as_slice())));
            let bytes = bytes.map_err(|error| unsaid(to_line(&error)))?;
            let then = Plan::open(bytes).map_err(|error| unsaid(to_line(&error)))?;
            ensure_same_effect(then, &again, trusted, worker)
        }
        Err(error) => Err(plan_error_to_refusal(digest, error)),
    }
}

/// Checks that a target's source files match the plan. Reads only files; [`ensure_no_drift`] checks
/// whether the target would produce the same plan.
///
/// # Errors
/// [`Refusal::Stale`], which names the files.
pub fn ensure_files_unchanged(plan: &Plan, live: &dyn Preview) -> Result<(), Refusal> {
    let digest = plan.digest();
    let others = live.edited_since(&plan.document().effect);
    let others = others.map_err(|error| observe_error_to_refusal(digest, error))?;
    match others.is_empty() {
        true => Ok(()),
        false => {
            let told = |path| format!("{path} has changed since it was planned");
            Err(stale(digest, others.into_iter().map(told).collect()))
        }
    }
}

/// Each file must have its original text or, once the pull request is merged, the edited text.
/// Anything else is someone else's edit.
fn ensure_same_edits(
    plan: Plan,
    trusted: &Trusted,
    worker: &Path,
    live: &dyn Preview,
) -> Result<CurrentPlan, Refusal> {
    let digest = plan.digest();
    let edits = plan.document().effect.files().to_vec();
    let others = live.unexpected_files(&edits, true);
    let others = others.map_err(|error| observe_error_to_refusal(digest, error))?;
    if !others.is_empty() {
        let Some(fresh) = plan_on_newer_base(&plan, &others, live) else {
            let told = |path| format!("{path} was edited again after it was planned");
            return Err(stale(digest, others.into_iter().map(told).collect()));
        };
        ensure_no_riskier(&plan, &fresh, trusted, worker)?;
        return Ok(CurrentPlan { signed: plan, carried_over: Some(fresh) });
    }
    let observed = live.observe_edits(plan.document().proposal.clone(), edits);
    match observed
        .map_err(PlanError::from)
        .and_then(|observed| observe::plan_from_observed(observed, live))
    {
        Ok(again) if again.digest() == digest => Ok(again.into()),
        Ok(again) => ensure_same_effect(plan, &again, trusted, worker).map(CurrentPlan::from),
        Err(error) => Err(plan_error_to_refusal(digest, error)),
    }
}

/// Plans the same edits again, if the `moved` files have them, beside changes of other fields.
fn plan_on_newer_base(plan: &Plan, moved: &[String], live: &dyn Preview) -> Option<Plan> {
    let document = plan.document();
    if !rebase::may_be_carried_over(document) {
        return None;
    }
    let mut edits = document.effect.files().to_vec();
    for edit in edits.iter_mut().filter(|edit| moved.contains(&edit.path)) {
        let mut merged = live.file_text(&edit.path)?;
        if document.effect.target.is_entry_point() {
            merged = with_marks_of(&merged, edit.after.as_ref()?).into_owned();
        }
        *edit = rebase::edit_leading_to(edit, &merged)?;
    }
    let replace = document.proposal.operations.first()?.replace;
    let names = ProposalMetadata::from_proposal(&document.proposal);
    let operations = edit_proposal(names, &edits, replace).ok()?.operations;
    let observed = live.observe_edits(Proposal { operations, ..document.proposal.clone() }, edits);
    observe::plan_from_observed(observed.ok()?, live).ok()
}

/// Compares a plan with the same edits on a newer base: no higher risk, and no new finding.
pub(crate) fn ensure_no_riskier(
    signed: &Plan,
    fresh: &Plan,
    trusted: &Trusted,
    worker: &Path,
) -> Result<(), Refusal> {
    let (then, now) = (&signed.document().effect, &fresh.document().effect);
    let mut differences = Risk::of(now).increase_over(&Risk::of(then));
    if differences.is_empty() {
        let verdict = evaluate_plan(worker, &trusted.bundle, fresh, WorkerLimits::default());
        let verdict = verdict.map_err(|error| Refusal::NoVerdict(Box::new(error)))?;
        differences = new_findings(signed, &verdict, trusted, worker)?;
    }
    if differences.is_empty() { Ok(()) } else { Err(stale(signed.digest(), differences)) }
}

fn ensure_same_effect(
    signed: Plan,
    again: &Plan,
    trusted: &Trusted,
    worker: &Path,
) -> Result<Plan, Refusal> {
    let then = signed.document();
    let now = &*live_text::as_planned(then, again.document());
    let unread = observe::newly_unreadable(then, now);
    if !unread.is_empty() {
        return Err(Refusal::Unreadable(unread));
    }
    let mut differences = observe::differences(then, now);
    if !differences.is_empty() && observe::is_only_not_admitted(&then.effect, &now.effect) {
        let cause = StaleCause::NotAdmitted;
        return Err(Refusal::Stale { plan: signed.digest(), differences, cause });
    }
    if differences.is_empty() {
        // Only a project's own policies can find something in the text that a plan withholds.
        let verdict = if live_text::is_withheld_from(&then.effect) && then.effect == now.effect {
            evaluate_own_rules(worker, &trusted.bundle, again)
        } else {
            evaluate_plan(worker, &trusted.bundle, again, WorkerLimits::default())
        };
        let verdict = verdict.map_err(|error| Refusal::NoVerdict(Box::new(error)))?;
        differences = new_findings(&signed, &verdict, trusted, worker)?;
    }
    if differences.is_empty() { Ok(signed) } else { Err(stale(signed.digest(), differences)) }
}

/// What the policies deny or require of the fresh plan, but not of the signed one. A denial that
/// people accepted is new if it has become worse.
fn new_findings(
    signed: &Plan,
    now: &Verdict,
    trusted: &Trusted,
    worker: &Path,
) -> Result<Vec<String>, Refusal> {
    if now.passes() && now.require_approval.is_empty() {
        return Ok(Vec::new());
    }
    let then = evaluate_plan(worker, &trusted.bundle, signed, WorkerLimits::default())
        .map_err(|error| Refusal::NoVerdict(Box::new(error)))?;
    let earlier: Vec<Denial> = then.deny.iter().filter_map(Finding::denial).collect();
    let accepted = AcceptedDenials::new(&earlier);
    let mut found = Vec::new();
    for finding in &now.deny {
        if !finding.denial().is_some_and(|denial| accepted.cover(&denial)) {
            found.push(format!("{} denies it now: {}", finding.rule, finding.message));
        }
    }
    for ApprovalRequirement { role, count, finding: _ } in &now.require_approval {
        if !then.require_approval.iter().any(|one| one.role == *role && one.count >= *count) {
            found.push(format!("it needs {count} × {role} now"));
        }
    }
    Ok(found)
}

fn read_all(mut reader: impl io::Read) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    reader.read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// Checks that a partially applied cluster plan may be resumed. `digest` is that of the signed plan.
fn ensure_resumable(plan: &Plan, digest: Digest, live: &dyn Preview) -> Result<(), Refusal> {
    live.identify().map_err(|error| observe_error_to_refusal(digest, error))?;
    match RiskMonitor::new(plan).risk_increase_now(live) {
        Ok(RiskIncrease { known, unread }) => match (known.is_empty(), unread.is_empty()) {
            (true, true) => Ok(()),
            (true, false) => Err(Refusal::Unreadable(unread)),
            (false, _) => Err(stale(digest, RiskIncrease { known, unread }.lines())),
        },
        Err(error) => Err(stale(digest, vec![format!("it cannot be evaluated again: {error}")])),
    }
}

/// The same for a plan that withholds text. The executor does not compare that text, so risk rules
/// and policies must see it here.
fn ensure_resumable_with_text(
    signed: &Plan,
    trusted: &Trusted,
    worker: &Path,
    live: &dyn Preview,
) -> Result<(), Refusal> {
    let (digest, effect) = (signed.digest(), &signed.document().effect);
    let unobservable = |error| observe_error_to_refusal(digest, error);
    live.identify().map_err(unobservable)?;
    let Some(cluster) = live.live_objects() else {
        return Err(stale(digest, vec!["the text that it leaves alone cannot be read".to_owned()]));
    };
    let withholding = effect.changes.iter().filter(|change| live_text::occurs_in(&change.after));
    let wanted = withholding.map(|change| change.resource.clone()).collect();
    let objects = cluster.read_masked(wanted).map_err(unobservable)?;
    let now = signed.with_live_text(&objects);
    let now = now.map_err(|error| plan_error_to_refusal(digest, error.into()))?;

    let mut differences = Risk::of(&now.document().effect).increase_over(&Risk::of(effect));
    if differences.is_empty() {
        ensure_resumable(&now, digest, live)?;
        let verdict = evaluate_own_rules(worker, &trusted.bundle, &now);
        let verdict = verdict.map_err(|error| Refusal::NoVerdict(Box::new(error)))?;
        differences = new_findings(signed, &verdict, trusted, worker)?;
    }
    if differences.is_empty() { Ok(()) } else { Err(stale(digest, differences)) }
}

fn plan_error_to_refusal(plan: Digest, error: PlanError) -> Refusal {
    match error {
        PlanError::Observe(error) => observe_error_to_refusal(plan, error),
        PlanError::Make(error) => stale(plan, vec![format!("it cannot be planned again: {error}")]),
    }
}

pub(crate) fn stale(plan: Digest, differences: Vec<String>) -> Refusal {
    Refusal::Stale { plan, differences, cause: StaleCause::Changed }
}

fn observe_error_to_refusal(plan: Digest, error: ObserveError) -> Refusal {
    if error.is_target_mismatch() {
        return Refusal::OtherTarget(Box::new(error));
    }
    if !error.is_state_conflict() {
        return Refusal::Unobservable(Box::new(error));
    }
    let cause =
        if error.is_operation_error() { StaleCause::Changed } else { StaleCause::Unreadable };
    Refusal::Stale { plan, differences: error.lines(), cause }
}
