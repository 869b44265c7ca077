//! Shows the follow-ups of a merged pull request in place of the plans that they follow.

use countersign_gate::Submission;
use countersign_project::files::Scratch;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::shell_quote;

use super::{Origin, PullRequest, RequestPlan};
use crate::Session;
use crate::outstanding::{FollowUps, Succession};
use crate::plan_files::folder::{self, PlanFolder};
use crate::plan_files::unapplied::{self, Progress};
use crate::pull_requests::merged_records::has_same_trust;

/// Replaces each of the `plans` that has a follow-up, whose directory is copied to `copy`. While one of
/// those is not applied, the plans that are over are left out.
pub(super) fn replace_followed_plans(
    plans: &mut Vec<RequestPlan>,
    request: &PullRequest,
    Origin { tree, tip, .. }: &Origin,
    copy: &Scratch,
    session: &mut Session<'_>,
) -> Result<(), WorkflowError> {
    let (Some(beside), Some(base)) = (&request.beside, &request.merged_onto) else { return Ok(()) };
    let follow_ups = FollowUps::recorded(tree)?.with_ref(beside);
    let mut is_waiting = false;
    let mut places = Vec::new();
    for plan in plans.iter_mut() {
        let Ok(merged) = plan.folder.plan() else { continue };
        let name = &merged.document().proposal.name;
        let Succession { recorded, open } =
            follow_ups.succession(name, merged.digest(), &plan.trusted);
        let newest = open.into_iter().chain(recorded).find(|follow_up| {
            follow_up.entry.commit == request.head.as_str()
                && follow_up.derived_plan(&merged).is_some()
        });
        let Some(follow_up) = newest else { continue };
        let place = follow_up.directory();
        for (file, bytes) in &follow_up.files {
            copy.write(&format!("{place}/{file}"), bytes)?;
        }
        let limit = plan.trusted.config.limits.max_plan_bytes;
        let folder = folder::open(&copy.path().join(&place), limit, session)?;
        places.push(place.clone());
        plan.folder = PlanFolder { display_path: shell_quote(&place), raw_path: place, ..folder };
        plan.submission = Submission::Merged { editors: follow_up.entry.editors() };
        is_waiting |= !is_over(plan, session);
    }
    if is_waiting {
        plans.retain(|plan| !is_over(plan, session));
        // The job takes no late signature of a merged plan once trust.json has changed.
        if !has_same_trust(tree, base, tip)? {
            plans.retain(|plan| places.contains(&plan.folder.raw_path));
        }
    }
    Ok(())
}

fn is_over(plan: &RequestPlan, session: &mut Session<'_>) -> bool {
    unapplied::progress(&plan.folder.bytes, &plan.trusted, session) == Progress::Over
}
