//! Plans an edit of an immutable field as a replacement, which the review shows and people approve.
//! A pipeline could not add `--allow-replace` for them.

use std::collections::BTreeSet;

use countersign_core::document::ids::Label;
use countersign_manifest::document::effect::Change;
use countersign_manifest::document::operation::Consent;
use countersign_manifest::document::proposal::Proposal;
use countersign_manifest::hook;
use countersign_plan::Plan;
use countersign_plan::unblock::Obstacle;
use countersign_project::config::Config;
use countersign_project::workflow_error::WorkflowError;
use countersign_render::annotation;
use countersign_render::will_not_apply::Origin;

/// Plans a proposal with `make`. If it is blocked for want of consent to a replacement that the
/// project lets people decide on, plans it once more with that consent.
pub(crate) fn plan_with_replacements(
    proposal: Proposal,
    config: &Config,
    make: impl FnMut(Proposal) -> Result<(Plan, Vec<String>), WorkflowError>,
) -> Result<(Plan, Vec<String>), WorkflowError> {
    plan_built_with_replacements(proposal, config, &Origin::default(), make)
}

/// The same for objects of a build. Without a project nobody decides, so those that their controller
/// recreates, or leaves as they are, are planned as replacements and not as errors.
pub(super) fn plan_built_with_replacements(
    mut proposal: Proposal,
    config: &Config,
    origin: &Origin,
    mut make: impl FnMut(Proposal) -> Result<(Plan, Vec<String>), WorkflowError>,
) -> Result<(Plan, Vec<String>), WorkflowError> {
    let (plan, notes) = make(proposal.clone())?;
    let people_decide = !config.acceptable_denials_in(&proposal.environment).is_empty();
    let (mut allowed, mut refused) = (BTreeSet::<&Label>::new(), BTreeSet::new());
    for change in plan.document().effect.changes.iter().filter(|one| awaits_consent(one)) {
        let is_forbidden = annotation(&change.after, "countersign/replace") == Some("refused");
        let is_never_sent =
            change.replace_paths.iter().all(|field| origin.never_updates(&change.after, field));
        let is_up_to_controller =
            origin.recreates(change) || (is_never_sent && !change.replace_paths.is_empty());
        let needs_no_consent = hook::is_made_anew(&change.after)
            || (config.gitops.is_discovered && is_up_to_controller);
        if !is_forbidden && (people_decide || needs_no_consent) {
            allowed.insert(&change.operation);
        } else {
            refused.insert(&change.operation);
        }
    }
    // All edits of a folder are one operation.
    allowed.retain(|operation| !refused.contains(operation));
    if allowed.is_empty() {
        return Ok((plan, notes));
    }
    for operation in proposal.operations.iter_mut().filter(|one| allowed.contains(&one.id)) {
        operation.replace = Consent::Allowed;
    }
    drop(plan);
    make(proposal)
}

fn awaits_consent(change: &Change) -> bool {
    Obstacle::of(&change.preview) == Some(Obstacle::NeedsReplacement)
}
