//! Adds what a reviewer cannot see in a change's values: where an object comes from, when it is
//! read, and that the plan is partial.

use countersign_core::document::ids::Pointer;
use countersign_manifest::document::effect::{Certainty, Class, Flag};
use countersign_manifest::document::operation::Action;
use countersign_manifest::document::proposal::Proposal;
use countersign_manifest::document::root_module::{EXTERNAL, RootModule};
use countersign_risk::objects::assessment::{Assessment, ChangeView, Reason};

pub(super) fn annotate(
    proposal: &Proposal,
    module: &RootModule,
    changes: &[ChangeView<'_>],
    assessments: &mut [Assessment],
) {
    let Some(Action::Module(body)) = proposal.operations.first().map(|one| &one.action) else {
        return;
    };
    for (change, assessment) in changes.iter().zip(assessments) {
        let position = module.planned.binary_search_by(|one| one.resource.cmp(&change.id));
        let Some(planned) = position.ok().and_then(|at| module.planned.get(at)) else { continue };
        if body.refresh_only || !body.targets.is_empty() {
            assessment.flags.insert(Flag::PartialPlan);
        }
        let mut add = |rule: &str, says: String| {
            assessment.reasons.push(Reason {
                rule: rule.to_owned(),
                class: Class::None,
                certainty: Certainty::Certain,
                path: Pointer::default(),
                says,
            });
        };
        if !planned.moved_from.is_empty() {
            add("module.moved-from", format!("was {}", planned.moved_from));
        }
        if planned.actions == ["read"] && change.resource.kind != EXTERNAL {
            add("module.read", "is read during the apply, with these arguments".to_owned());
        }
        if body.refresh_only {
            add("module.refresh-only", "changes only in the state".to_owned());
        }
    }
}
