//! An object that leaves a build may never have been deployed, or may stay deployed by another target.

use std::collections::BTreeSet;

use super::ChangeContext;
use super::plan_changes::PlanChanges;
use super::unread::had_broken_files;
use crate::verb::Verb;

/// Says so in the rows of such deletions. They keep their class.
pub(super) fn add_conditions(plans: &mut [PlanChanges<'_>], context: ChangeContext<'_>) {
    // Without a project, nothing tells whether two targets of an environment are one cluster.
    let mut added = BTreeSet::new();
    for plan in plans.iter().filter(|_| context.environments_are_guessed) {
        let environment = &plan.page.plan.proposal.environment;
        let new = plan.objects.iter().filter(|object| object.description.verb == Verb::Create);
        added.extend(new.map(|object| (environment, object.id.clone())));
    }
    for plan in plans {
        let environment = &plan.page.plan.proposal.environment;
        let was_broken = had_broken_files(&plan.page.plan.effect);
        for object in
            plan.objects.iter_mut().filter(|object| object.description.verb == Verb::Delete)
        {
            if added.contains(&(environment, object.id.clone())) {
                object.make_conditional(
                    "unless the target that adds it takes it over in the same cluster",
                );
            } else if was_broken {
                object.make_conditional(
                    "if it was ever applied, since a build failed before this change",
                );
            }
        }
    }
}
