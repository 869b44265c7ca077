//! Decides when the owner of a planner may approve its plan: a pipeline made it for a pull request,
//! and the required check excludes the author whom the forge names.

use countersign_core::document::ids::Label;
use countersign_core::trust::principal::PLANNER;
use countersign_core::trust::root::TrustRoot;
use countersign_manifest::document::planner::PlannerPredicate;

use crate::submission::Submission;

/// Whether a planner can be a pipeline's. `init` names the ones on people's own machines.
pub fn is_shared_planner(root: &TrustRoot, planner: &Label) -> bool {
    root.principal(planner).is_some_and(|found| {
        let name = planner.as_str();
        name != PLANNER && !name.starts_with(&format!("{}-{PLANNER}", found.person()))
    })
}

/// Whether the planner's owner counts like anybody else. `planned` is the verified statement.
pub(super) fn is_by_pipeline(
    planned: Option<&PlannerPredicate>,
    root: &TrustRoot,
    submission: &Submission,
) -> bool {
    let shared = planned.filter(|statement| is_shared_planner(root, &statement.principal));
    let Some(planned_for) = shared.and_then(|statement| statement.request_author.as_ref()) else {
        return false;
    };
    match submission {
        Submission::Direct { resumes, .. } => *resumes,
        Submission::Request { author: None, .. } => !planned_for.is_empty(),
        Submission::Request { author: Some(_), .. }
        | Submission::Draft
        | Submission::Merged { .. }
        | Submission::Standing(_)
        | Submission::Unsigned(_) => true,
    }
}
