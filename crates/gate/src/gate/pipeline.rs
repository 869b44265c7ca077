//! Decides when the owner of a planner may approve its plan: a pipeline made it for a pull request,
//! and the required check excludes the author whom the forge names.

use countersign_core::document::ids::Label;
use countersign_core::document::statement::PlannerPredicate;
use countersign_core::trust::principal::PLANNER;
use countersign_core::trust::root::TrustRoot;

use super::trusted::{Route, Trusted};

/// Whether a planner can be a pipeline's. `init` names the ones on people's own machines.
pub fn is_shared_planner(root: &TrustRoot, planner: &Label) -> bool {
    root.principal(planner).is_some_and(|found| {
        let name = planner.as_str();
        name != PLANNER && !name.starts_with(&format!("{}-{PLANNER}", found.person()))
    })
}

/// Whether the planner's owner counts like anybody else. `planned` is the verified statement.
pub(super) fn is_by_pipeline(planned: Option<&PlannerPredicate>, trusted: &Trusted) -> bool {
    let shared = planned.filter(|one| is_shared_planner(&trusted.root, &one.principal));
    shared.and_then(|one| one.request_author.as_ref()).is_some_and(|author| match trusted.route {
        Route::Request => true,
        Route::UnnamedAuthor => !author.is_empty(),
        Route::Direct => false,
    })
}
