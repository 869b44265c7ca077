//! Detects drift: observing the target again must produce the same plan, byte for byte.

use std::io::{self, Read as _};

use flate2::Compression;
use flate2::read::{ZlibDecoder, ZlibEncoder};

use super::refusal::Refusal;
use super::trusted::Trusted;
use crate::document::ids::Digest;
use crate::document::proposal::Proposal;
use crate::error_chain::to_line;
use crate::plan::{self, Plan, PlanError, RiskIncrease};
use crate::target::{ObserveError, PendingObservation, Preview};

/// Plans again against the live target and compares the result byte for byte.
///
/// Files in a folder may have the checkout's line endings. Files already written by the attempt
/// being resumed (`resumes`) are treated as unchanged, as are edits that arrived through a merge.
/// For targets that resume object by object, this only checks the target's identity and that
/// related objects have not increased the plan's risk.
///
/// Returns the rederived plan. In the meantime the original is kept only as compressed bytes,
/// because two large plans would take twice the memory.
///
/// # Errors
/// [`Refusal::Stale`], which names what differs; [`Refusal::Unobservable`], [`Refusal::Unreadable`].
pub fn ensure_no_drift(
    plan: Plan,
    trusted: &Trusted,
    live: &dyn Preview,
    resumes: bool,
) -> Result<Plan, Refusal> {
    let Proposal { environment, target, .. } = &plan.document().proposal;
    let declared = trusted.config.target(environment, target);
    declared.map_err(|error| Refusal::Target(Box::new(error)))?;
    if plan.document().proposal.edit().is_some() && plan.document().effect.target.folder().is_some()
    {
        return ensure_same_edits(plan, live);
    }
    if resumes && live.resumes_by_object() {
        ensure_resumable(&plan, live)?;
        return Ok(plan);
    }
    let begun = live.observe_again(&plan.document().effect.files, resumes);
    if plan.uses_older_rules() {
        return ensure_same_state(plan, begun, live, resumes);
    }
    let digest = plan.digest();
    let (bytes, proposal) = plan.into_proposal();
    let packed = CompressedPlan::compress(&bytes);
    drop(bytes);
    let again = plan_again(proposal, begun, live);
    match again {
        Ok(again) if again.digest() == digest => Ok(again),
        Ok(again) => {
            let unsaid = |error: String| stale(digest, vec![error]);
            let bytes = packed.and_then(|packed| packed.decompress());
            let bytes = bytes.map_err(|error| unsaid(to_line(&error)))?;
            let then = Plan::open(bytes).map_err(|error| unsaid(to_line(&error)))?;
            let (then, now) = (then.document(), again.document());
            Err(match plan::newly_unreadable(then, now) {
                unread if unread.is_empty() => stale(digest, plan::differences(then, now)),
                unread => Refusal::Unreadable(unread),
            })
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
            let told = |path| format!("{path} is not what it was when planned");
            Err(stale(digest, others.into_iter().map(told).collect()))
        }
    }
}

/// Each file must have its original text or, once the pull request is merged, the edited text.
/// Anything else is someone else's edit.
fn ensure_same_edits(plan: Plan, live: &dyn Preview) -> Result<Plan, Refusal> {
    let digest = plan.digest();
    let edits = plan.document().effect.files.clone();
    let others = live.unexpected_files(&edits, true);
    let others = others.map_err(|error| observe_error_to_refusal(digest, error))?;
    if !others.is_empty() {
        let told = |path| format!("{path} has neither the text before the edit nor the edited one");
        return Err(stale(digest, others.into_iter().map(told).collect()));
    }
    let observed = live.observe_edits(plan.document().proposal.clone(), edits);
    match observed
        .map_err(PlanError::from)
        .and_then(|observed| plan::plan_from_observed(observed, live))
    {
        Ok(again) if again.digest() == digest => Ok(again),
        Ok(again) => Err(stale(digest, plan::differences(plan.document(), again.document()))),
        Err(error) => Err(plan_error_to_refusal(digest, error)),
    }
}

fn plan_again(
    proposal: Proposal,
    begun: PendingObservation<'_>,
    live: &dyn Preview,
) -> Result<Plan, PlanError> {
    plan::plan_from_observed(begun(proposal)?, live)
}

/// A plan made by older rules cannot be reproduced byte for byte. Instead, the observed state must
/// be unchanged and the current rules must find no higher risk. The signed plan itself is applied.
fn ensure_same_state(
    plan: Plan,
    begun: PendingObservation<'_>,
    live: &dyn Preview,
    resumes: bool,
) -> Result<Plan, Refusal> {
    let digest = plan.digest();
    let again = plan_again(plan.document().proposal.clone(), begun, live);
    let again = again.map_err(|error| plan_error_to_refusal(digest, error))?;
    let mut differences = plan::differences_from_older(plan.document(), again.document());
    let changed = live.unexpected_files(&plan.document().effect.files, resumes);
    let changed = changed.map_err(|error| observe_error_to_refusal(digest, error))?;
    let told = |path| format!("{path}: its text is not what it was when planned");
    differences.extend(changed.into_iter().map(told));
    if differences.is_empty() { Ok(plan) } else { Err(stale(digest, differences)) }
}

/// A plan's compressed bytes, needed again only to describe drift.
struct CompressedPlan(Vec<u8>);

impl CompressedPlan {
    fn compress(bytes: &[u8]) -> io::Result<Self> {
        let mut packed = Vec::new();
        ZlibEncoder::new(bytes, Compression::fast()).read_to_end(&mut packed)?;
        Ok(Self(packed))
    }

    fn decompress(&self) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        ZlibDecoder::new(self.0.as_slice()).read_to_end(&mut bytes)?;
        Ok(bytes)
    }
}

/// Checks that a partially applied cluster plan may be resumed.
fn ensure_resumable(plan: &Plan, live: &dyn Preview) -> Result<(), Refusal> {
    live.identify().map_err(|error| observe_error_to_refusal(plan.digest(), error))?;
    match plan.risk_increase_now(live) {
        Ok(RiskIncrease { known, unread }) => match (known.is_empty(), unread.is_empty()) {
            (true, true) => Ok(()),
            (true, false) => Err(Refusal::Unreadable(unread)),
            (false, _) => Err(stale(plan.digest(), RiskIncrease { known, unread }.lines())),
        },
        Err(error) => {
            Err(stale(plan.digest(), vec![format!("it cannot be evaluated again: {error}")]))
        }
    }
}

fn plan_error_to_refusal(plan: Digest, error: PlanError) -> Refusal {
    match error {
        PlanError::Observe(error) => observe_error_to_refusal(plan, error),
        PlanError::Make(error) => stale(plan, vec![format!("it cannot be planned again: {error}")]),
    }
}

fn stale(plan: Digest, differences: Vec<String>) -> Refusal {
    Refusal::Stale { plan, differences, readable: true }
}

fn observe_error_to_refusal(plan: Digest, error: ObserveError) -> Refusal {
    if error.is_target_mismatch() {
        return Refusal::OtherTarget(Box::new(error));
    }
    if !error.is_state_conflict() {
        return Refusal::Unobservable(Box::new(error));
    }
    let readable = error.is_operation_error();
    Refusal::Stale { plan, differences: error.lines(), readable }
}
