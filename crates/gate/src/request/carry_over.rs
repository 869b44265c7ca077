//! Lets an approval survive when the protected branch changes other fields in the same file. The
//! verifier proves that the signed diffs still fit; this checks that the objects are no riskier.

use countersign_change::request::{ChangeSet, ProposalMetadata};
use countersign_plan::built::records::binding_files;
use countersign_plan::{Plan, rebase};
use countersign_project::trusted::Trusted;

use super::surroundings::Surroundings;
use crate::{Refusal, drift};

/// Why a plan does not hold for the objects that the merge would give; `None` if it does, or if it is
/// not about those edits at all, which the coverage then says.
pub(super) fn refusal(
    plan: &Plan,
    changes: &ChangeSet,
    trusted: &Trusted,
    surroundings: &mut dyn Surroundings,
) -> Option<Refusal> {
    let document = plan.document();
    if !changes.confirms_secrets_of(document) {
        let reason = "the values of a Secret do not compare as the plan says".to_owned();
        return Some(drift::stale(plan.digest(), vec![reason]));
    }
    if !rebase::may_be_carried_over(document) {
        return None;
    }
    let names = ProposalMetadata::from_proposal(&document.proposal);
    let target = (names.environment.clone(), names.target.clone());
    let mut edits = changes.edits(&trusted.config, &|name| *name == target).ok()?.pop()?;
    let planned = Vec::from_iter(binding_files(&document.effect).cloned());
    edits.files.retain(|file| planned.iter().any(|own| own.path == file.path));
    let is_same = edits.files.len() == planned.len()
        && std::iter::zip(&planned, &edits.files).all(|(own, now)| rebase::is_same_edit(own, now));
    if !is_same || edits.files == planned {
        return None;
    }
    match surroundings.plan_edits(names, &edits) {
        Ok(fresh) => drift::ensure_no_riskier(plan, &fresh, trusted, surroundings.worker()).err(),
        Err(error) => Some(drift::stale(plan.digest(), vec![error.message().to_owned()])),
    }
}
