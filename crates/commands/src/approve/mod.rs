//! Approves and rejects plans: a person reviews the plan and signs its digest.

mod accept;
mod beside;
mod branch;
pub(crate) mod briefing;
mod change;
mod comparison;
mod confirm;
mod decision_store;
mod decisions;
pub(crate) mod earlier;
mod emergency;
mod opened;
pub mod preview;
mod push;
mod question;
mod reject;
pub mod request;
mod sign;
mod signature;
mod unknown_part;
mod verdict;

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use countersign_core::document::denial::AcceptableRule;
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::{Digest, Label};
use countersign_core::document::statement::{Approval, ApprovalId, Decision, Purpose};
use countersign_core::instant::Instant;
use countersign_gate::approval::ApprovalError;
use countersign_gate::{OfflineChecks, Refusal, Submission};
use countersign_ledger::Ledger;
use countersign_manifest::document::basis::Emergency;
use countersign_manifest::document::effect::Class;
use countersign_project::attestations::Attestations;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;

use crate::Session;
use crate::ledger::selection::LedgerSelection;
use crate::plan_files::changed_files;
use crate::plan_files::folder::{self, PlanFolder};
use crate::rules::rule_history::rules_before;
use crate::rules::{protected_rules, validity};
use crate::session::keys::{self, Person};

pub use beside::RequestToCheck;
pub use briefing::Briefing;
pub(crate) use confirm::show_signing_key;
pub use decisions::{DecisionState, ListedDecision};
pub use opened::SinceSignature;
pub use push::{PushedBranch, branch_with_ref, signature_branch};
pub use question::Question;
use reject::build_rejection;
pub use reject::{RejectRequest, reject};
use sign::sign;
pub(super) use signature::signature_files;
pub use verdict::{Demand, RequestVerdict};

/// The options of an approval.
#[derive(Clone, Debug, Default)]
pub struct ApproveRequest {
    /// The plan's folder. Defaults to every plan awaiting this person's approval.
    pub plan: Option<PathBuf>,
    /// Whether the plan is committed with the signature, and pushed.
    pub push: bool,
    /// A key file, or `agent:SHA256:…`; by default the one key that trust.json knows.
    pub key: Option<String>,
    /// How long the approval is valid, in seconds; 0 for as long as the project says.
    pub expires_in: i64,
    /// The reason to record in the approval.
    pub reason: String,
    /// Whether to approve alone, in an emergency.
    pub emergency: bool,
    /// The full digest of each plan. Skips the confirmation prompts.
    pub digest: Vec<Digest>,
    /// What to accept without a prompt.
    pub acknowledge: Vec<Acknowledgement>,
    /// The rules whose denials to accept without a prompt.
    pub accept: Vec<AcceptableRule>,
    /// Whether the statement is only written, to be signed by `ssh-keygen`.
    pub prepare: bool,
    /// The plans that the person has reviewed elsewhere, with their digests. Just these are signed.
    pub shown: Vec<(PathBuf, Digest)>,
    /// The same for a pull request: the digests of all its plans. If it has others, nothing is signed.
    pub reviewed: Option<BTreeSet<Digest>>,
}

/// A risk that an approver must name before signing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Acknowledgement {
    /// Changes of this class.
    Class(Class),
    /// Changes whose effect is unknown.
    EffectUnknown,
    /// A rejection whose key is revoked since.
    Rejection,
}

/// A decision that was signed or prepared for signing.
#[derive(Clone, Debug)]
pub struct SignedDecision {
    /// Approval or rejection.
    pub decision: Decision,
    /// What it was signed for.
    pub purpose: Purpose,
    /// Its id.
    pub id: ApprovalId,
    /// Who decided.
    pub principal: Label,
    /// Digest of the plan.
    pub plan: Digest,
    /// When it expires.
    pub expires: Instant,
    /// The file it was written to.
    pub file: String,
    /// The command to sign it, if it was only prepared.
    pub sign: Option<String>,
    /// The next step to display; empty if there is none.
    pub next: String,
}

/// The result of [`approve`].
#[derive(Clone, Debug, Default)]
pub struct ApproveOutcome {
    /// The new signatures; empty if all of them already existed.
    pub signed: Vec<SignedDecision>,
    /// The branch they were pushed to.
    pub pushed: Option<PushedBranch>,
    /// The pull request whose ref has them. A push to a ref starts no job, so the caller runs its check.
    pub to_check: Option<RequestToCheck>,
}

/// Approves one plan, or all plans awaiting this person's approval.
///
/// # Errors
/// [`WorkflowError`]. Nothing is signed if a confirmation prompt is answered incorrectly.
pub fn approve(
    args: &ApproveRequest,
    session: &mut Session<'_>,
) -> Result<ApproveOutcome, WorkflowError> {
    if let Some(rules) = protected_rules::newer(args.push, session) {
        return approve(args, &mut session.with_rules(rules.path()));
    }
    let trusted = session.trusted(false)?;
    session.warn_of_expiry(&trusted.root);
    let mut named: Vec<NamedPlan> =
        args.shown.iter().map(|(plan, digest)| (plan.clone(), Some(*digest))).collect();
    let limit = trusted.config.limits.max_plan_bytes;
    let typed = folder::with_plans_of_changes(args.plan.as_slice(), limit, session)?;
    named.extend(typed.into_iter().map(|plan| (plan, None)));
    let (folders, signed) = if named.is_empty() {
        branch::approve_pending(args, &trusted, session)?
    } else {
        approve_named(&named, args, &trusted, session)?
    };
    let pushed = args.push.then(|| push::push("Approve", &folders, session)).transpose()?;
    Ok(ApproveOutcome { signed, pushed, to_check: None })
}

/// A plan's folder, and the digest that the person has reviewed elsewhere.
type NamedPlan = (PathBuf, Option<Digest>);

/// Says why a plan is not signed with the others.
fn left_out(plan: &str, refusal: &WorkflowError) -> String {
    let reasons = [&[refusal.message().to_owned()], refusal.causes()].concat();
    format!("{plan} is left out: {}", reasons.join(": "))
}

/// Signs all of these plans or none. Returns their folders and the new signatures.
fn approve_named(
    plans: &[NamedPlan],
    args: &ApproveRequest,
    trusted: &Trusted,
    session: &mut Session<'_>,
) -> Result<(Vec<PathBuf>, Vec<SignedDecision>), WorkflowError> {
    let mut desks = Vec::new();
    for (plan, shown) in plans {
        let desk = load_for_review(plan, trusted, session)?;
        ensure_unchanged_since_review(*shown, &desk)?;
        ensure_approvable(&desk)?;
        if let Some(stale) = drift_error(&desk, session) {
            return Err(stale.because("nothing was signed"));
        }
        desks.push(desk);
    }
    let rules = desks.first().map_or(trusted, |desk| &desk.trusted);
    let person = keys::load_person(args.key.as_deref(), args.prepare, rules, session)?;
    let folders = desks.iter().map(|desk| session.path(Path::new(&desk.folder.raw_path))).collect();
    let mut batch = change::Batch::default();
    let mut first_refusal = None;
    for desk in desks {
        let approval = build_approval(args, &desk, &person, session)
            .and_then(|approval| ensure_approval_counts(&desk, &approval).map(|()| approval));
        match approval {
            Ok(approval) => batch.waiting.push(branch::PendingApproval { desk, approval }),
            // A person may count in only some of the environments of a change.
            Err(refusal) if desk.change().is_some() && !args.emergency => {
                first_refusal.get_or_insert(refusal);
                batch.beside.push(desk);
            }
            Err(refusal) => return Err(refusal),
        }
    }
    if let Some(refusal) = first_refusal.filter(|_| batch.waiting.is_empty()) {
        return Err(refusal);
    }
    Ok((folders, branch::confirm_and_sign(args, batch, &person, session)?))
}

/// A plan to approve or reject, with the results of the offline checks.
struct PlanUnderReview<'t> {
    folder: PlanFolder,
    attestations: Attestations,
    trusted: Cow<'t, Trusted>,
    examined: OfflineChecks,
    /// Whether an apply has started and may have made some of the changes.
    begun: bool,
    /// The emergency in which it was applied. A signature then reviews that, and allows no apply.
    applied_in: Option<Emergency>,
    /// Who rejects its whole pull request. The checks of one plan do not see such a rejection.
    request_rejecters: BTreeSet<Label>,
}

/// A decision to be signed.
struct Unsigned {
    purpose: Purpose,
    approval: Approval,
}

impl From<Approval> for Unsigned {
    fn from(approval: Approval) -> Self {
        Self { purpose: Purpose::Apply, approval }
    }
}

fn load_for_review<'t>(
    plan: &Path,
    trusted: &'t Trusted,
    session: &mut Session<'_>,
) -> Result<PlanUnderReview<'t>, WorkflowError> {
    let folder = folder::open(plan, trusted.config.limits.max_plan_bytes, session)?;
    let trusted = rules_before(&folder.bytes, trusted);
    let ledger = LedgerSelection::for_plan(&folder.bytes).open_if_reachable(&trusted, session)?;
    examine_for_review(folder, trusted, &Submission::Draft, ledger, session)
}

fn examine_for_review<'t>(
    folder: PlanFolder,
    trusted: Cow<'t, Trusted>,
    submission: &Submission,
    ledger: Option<Arc<Ledger>>,
    session: &mut Session<'_>,
) -> Result<PlanUnderReview<'t>, WorkflowError> {
    let attestations = folder.attestations(&[], &trusted.root, session)?;
    let examined = folder
        .check_offline(&attestations, &trusted, submission, ledger.as_deref(), session)
        .map_err(|refusal| refusal.to_error(&folder.display_path))?;
    let rounds = ledger.as_ref().map(|ledger| ledger.attempts(examined.plan().digest()));
    let last = rounds.and_then(Result::ok).and_then(|rounds| rounds.last().cloned());
    if let Some(round) = &last {
        let at = round.started_at;
        session.note(&format!("An apply of {} was begun at {at}.", folder.display_path));
    }
    let applied_in = emergency::applied_in(last.as_ref(), &examined, ledger.as_deref())?;
    let begun = last.is_some_and(|round| round.state.may_be_partial());
    let request_rejecters = BTreeSet::new();
    Ok(PlanUnderReview {
        folder,
        attestations,
        trusted,
        examined,
        begun,
        applied_in,
        request_rejecters,
    })
}

/// Fails if the plan differs from the one that the person reviewed.
fn ensure_unchanged_since_review(
    shown: Option<Digest>,
    reviewed: &PlanUnderReview<'_>,
) -> Result<(), WorkflowError> {
    let digest = reviewed.examined.plan().digest();
    match shown {
        Some(shown) if shown != digest => Err(WorkflowError::new(
            Code::ApprovalInvalid,
            format!(
                "{} has changed since you read it: nothing was signed",
                reviewed.folder.display_path
            ),
        )
        .because(format!("you read {shown}"))
        .because(format!("the plan is now {digest}"))
        .hint("review the current plan, then decide again")),
        Some(_) | None => Ok(()),
    }
}

/// Returns an error if the target's files changed after planning.
fn drift_error(reviewed: &PlanUnderReview<'_>, session: &mut Session<'_>) -> Option<WorkflowError> {
    if reviewed.applied_in.is_some() {
        return None;
    }
    let stale =
        changed_files::check_files(&reviewed.examined, reviewed.begun, &reviewed.trusted, session)?;
    Some(stale.to_error(&reviewed.folder.display_path))
}

/// Builds the statement to sign.
fn build_approval(
    args: &ApproveRequest,
    reviewed: &PlanUnderReview<'_>,
    person: &Person,
    session: &Session<'_>,
) -> Result<Unsigned, WorkflowError> {
    let hours = reviewed.trusted.root.approval_max_hours();
    let most = i64::from(hours).saturating_mul(3_600);
    if args.expires_in > most {
        return Err(WorkflowError::new(
            Code::Error,
            format!("trust.json does not allow approvals for longer than {hours} hours"),
        )
        .hint("choose a shorter --expires-in"));
    }
    let seconds = match args.expires_in {
        0 => i64::from(validity::approval_hours(&reviewed.trusted)) * 3_600,
        chosen => chosen,
    };
    let approval =
        build_decision(Decision::Approve, seconds, &args.reason, reviewed, person, session)?;
    let approval = Approval { accepts: reviewed.denials_to_accept().to_vec(), ..approval };
    emergency::choose_purpose(approval, args.emergency, reviewed)
}

/// Finds this person's `said` decisions that are dated after `now` because of clock skew.
fn future_dated_decisions(
    reviewed: &PlanUnderReview<'_>,
    person: &Person,
    said: Decision,
    now: Instant,
) -> Vec<ApprovalId> {
    let statements = reviewed.examined.approvals().iter().filter_map(|weighed| weighed.statement());
    let own = statements.filter(|one| one.principal == person.principal && one.decision == said);
    own.filter(|one| one.approved_at > now).map(|one| one.approval_id.clone()).collect()
}

/// A decision that is valid from now for this many seconds.
fn build_decision(
    decision: Decision,
    seconds: i64,
    reason: &str,
    reviewed: &PlanUnderReview<'_>,
    person: &Person,
    session: &Session<'_>,
) -> Result<Approval, WorkflowError> {
    let now = session.now();
    let opposite = match decision {
        Decision::Approve => Decision::Reject,
        Decision::Reject => Decision::Approve,
    };
    let withdraws = future_dated_decisions(reviewed, person, opposite, now);
    Ok(Approval {
        withdraws,
        ..new_decision(decision, seconds, reason, &reviewed.trusted, person, now)?
    })
}

fn new_decision(
    decision: Decision,
    seconds: i64,
    reason: &str,
    trusted: &Trusted,
    person: &Person,
    now: Instant,
) -> Result<Approval, WorkflowError> {
    Ok(Approval {
        decision,
        approval_id: keys::random_id()?,
        principal: person.principal.clone(),
        approved_at: now,
        expires_at: now.plus_seconds(seconds),
        policy_digest: trusted.bundle.digest(),
        trust_version: trusted.root.version().to_string(),
        renderer: countersign_review::RENDERER.to_owned(),
        reason: reason.to_owned(),
        withdraws: Vec::new(),
        project_id: trusted.config.signed_project_id(),
        accepts: Vec::new(),
    })
}

/// Fails if the plan is refused for a reason that an approval cannot fix.
fn ensure_approvable(reviewed: &PlanUnderReview<'_>) -> Result<(), WorkflowError> {
    // People may sign shortly before a freeze ends, and an emergency approval passes it.
    let approvals_mend = |refusal: &&Refusal| {
        refusal.awaits_approvals() || refusal.is_freeze() || matches!(refusal, Refusal::Rejected(_))
    };
    let mut against =
        reviewed.examined.refusals().iter().filter(|refusal| !approvals_mend(refusal));
    let Some(first) = against.next().filter(|_| reviewed.applied_in.is_none()) else {
        return Ok(());
    };
    let others = against.map(|other| format!("also: {other} [{}]", other.code()));
    Err(first.to_error(&reviewed.folder.display_path).because_all(others))
}

/// Fails if the approval would neither count towards the quorum nor withdraw a rejection. Such a
/// signature would be misleading.
fn ensure_approval_counts(
    reviewed: &PlanUnderReview<'_>,
    Unsigned { purpose, approval }: &Unsigned,
) -> Result<(), WorkflowError> {
    if *purpose != Purpose::Apply {
        // Choosing the purpose has checked that.
        return Ok(());
    }
    let standing = reviewed.examined.count_with(&reviewed.trusted, approval);
    let standing = standing.map_err(|error| {
        Refusal::Quorum(Box::new(error)).to_error(&reviewed.folder.display_path)
    })?;
    let who = &approval.principal;
    let signed_alone = reviewed.examined.is_emergency_signer(who);
    if !signed_alone && standing.counted.iter().any(|counted| counted.principal == *who) {
        return Ok(());
    }
    let before = reviewed.examined.quorum();
    if before.is_some_and(|before| before.rejected.contains(who))
        && !standing.rejected.contains(who)
    {
        return Ok(());
    }
    if standing.rejected.contains(who) {
        return Err(WorkflowError::new(Code::Error, format!("{who} rejected this plan just now"))
            .because("a rejection overrides an approval signed in the same second")
            .hint("run the same command again"));
    }
    if signed_alone {
        let why = ApprovalError::EmergencySigner(who.clone()).to_string();
        return Err(WorkflowError::new(Code::Error, why)
            .hint("if it still is an emergency, sign again with --emergency"));
    }
    if reviewed.examined.would_count_alone(&reviewed.trusted, approval) {
        return Ok(());
    }
    let wanted: Vec<_> =
        standing.required.iter().map(|d| format!("{} × {}", d.count, d.role)).collect();
    let could: BTreeSet<_> =
        standing.missing.iter().flat_map(|m| m.could.iter().map(|p| p.as_str())).collect();
    let could = could.into_iter().collect::<Vec<_>>().join(", ");
    Err(WorkflowError::new(
        Code::Error,
        format!("an approval by {who} would not count for this plan"),
    )
    .because(format!("it needs {}; who can sign: {could}", wanted.join(" and ")))
    .because("you cannot approve your own change, or a plan made with your planner key, unless trust.json allows self-approval")
    .hint("ask somebody who can sign"))
}
