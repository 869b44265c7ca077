//! Step 3: verifies that the plan was signed by the planner it names.

use countersign_core::document::ids::Label;
use countersign_core::document::statement::Statement;
use countersign_core::trust::envelope::Envelope;
use countersign_core::trust::principal::PLANNER;
use countersign_core::trust::root::TrustRoot;
use countersign_manifest::document::planner::PlannerPredicate;
use countersign_plan::Plan;
use countersign_project::attestations::Attestations;

use crate::refusal::Refusal;

/// Verifies and returns the planner's statement. This is step 3 alone and grants no permission.
///
/// # Errors
/// A [`Refusal`] that says what is wrong with the statement.
pub fn verify_planner(
    plan: &Plan,
    attestations: &Attestations,
    root: &TrustRoot,
) -> Result<PlannerPredicate, Refusal> {
    let signer = plan.as_change().and_then(|_| signer_of(attestations.planner.as_ref()?, root));
    let planner = signer.as_ref().unwrap_or(&plan.document().proposal.planner);
    if plan.as_change().is_some() && attestations.planner.is_none() {
        return Err(Refusal::PlannerMissing);
    }
    let version = root.version();
    let principal =
        root.principal(planner).filter(|found| found.roles().any(|role| role.as_str() == PLANNER));
    if principal.is_none() {
        return Err(Refusal::PlannerUnknown { planner: planner.clone(), version });
    }
    let bytes = attestations.planner.as_ref().ok_or(Refusal::PlannerMissing)?;
    let unsigned =
        |source| Refusal::PlannerSignature { planner: planner.clone(), source: Box::new(source) };
    let keys = root.keys_of(planner);
    let envelope = Envelope::parse(bytes).map_err(unsigned)?;
    let verified = envelope.verify(&keys).map_err(unsigned)?;
    let statement = Statement::<PlannerPredicate>::from_bytes(verified.payload())
        .map_err(|error| Refusal::PlannerStatement(Box::new(error)))?;
    let Statement { plan: subject, predicate } = statement;
    if subject != plan.digest() {
        return Err(Refusal::PlannerSubject(subject));
    }
    if predicate.principal != *planner {
        return Err(Refusal::PlannerUnknown { planner: predicate.principal, version });
    }
    Ok(predicate)
}

/// A change does not name its planner, so that the same edits give the same bytes whoever plans them.
fn signer_of(envelope: &[u8], root: &TrustRoot) -> Option<Label> {
    let keys = root.all_keys();
    let envelope = Envelope::parse(envelope).ok()?;
    Some(root.holder_of(envelope.verify(&keys).ok()?.key())?.id().clone())
}
