//! Opens a plan that only the records branch or the history of the checkout has.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use countersign_change::request::{RecordSet, RemovedPlan, removed_plans};
use countersign_project::files::Scratch;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_verify::records::{PLAN_FILE, PLANS};

use super::folder::{self, PlanFolder};
use crate::session::checkout;
use crate::{Session, history};

/// A plan's folder from Git, which is deleted on drop.
pub(crate) struct RestoredPlan {
    pub(crate) path: PathBuf,
    /// Where it would be in the project.
    place: String,
    _files: Scratch,
}

/// Opens a plan for reading. If it is a recorded one, its folder lasts as long as the returned copy.
pub(crate) fn open_even_if_recorded(
    typed: &Path,
    trusted: &Trusted,
    session: &Session<'_>,
) -> Result<(PlanFolder, Option<RestoredPlan>), WorkflowError> {
    let limit = trusted.config.limits.max_plan_bytes;
    let missing = match folder::open(typed, limit, session) {
        Err(error) if trusted.config.keeps_records_in_refs() => error,
        opened => return Ok((opened?, None)),
    };
    let copy = restore_if_removed(typed, session)?.ok_or_else(|| {
        missing.hint("for the plans of an open pull request, run `countersign status --requests`")
    })?;
    let mut folder = folder::open(&copy.path, limit, session)?;
    // The copy is gone when somebody reads the result.
    folder.raw_path.clone_from(&copy.place);
    folder.display_path = countersign_review::shell_quote(&copy.place);
    Ok((folder, Some(copy)))
}

/// Copies the plan at `typed` out of Git; `None` if it is in the work tree, or never was.
pub(crate) fn restore_if_removed(
    typed: &Path,
    session: &Session<'_>,
) -> Result<Option<RestoredPlan>, WorkflowError> {
    let path = session.path(typed);
    let folder = if path.ends_with(PLAN_FILE) { path.parent().unwrap_or(&path) } else { &path };
    if folder.exists() || !folder.parent().is_some_and(|parent| parent.ends_with(PLANS)) {
        return Ok(None);
    }
    let Ok(tree) = checkout::open(checkout::LOCAL_TIMEOUT, session) else { return Ok(None) };
    let Some(head) = tree.repository().head()? else { return Ok(None) };
    let name = folder.file_name().unwrap_or_default().to_string_lossy();
    let mut removed = removed_plans(&tree, &head)?;
    // Pulling the protected branch does not bring the records branch along.
    if removed.iter().all(|plan| plan.name != name) && history::fetch_if_used(&tree, &head).is_ok()
    {
        removed = removed_plans(&tree, &head)?;
    }
    let Some(plan) = find_named(&name, &removed) else { return Ok(None) };
    let (files, place) =
        (checkout::temp_folder("base", session)?, format!("{PLANS}/{}", plan.name));
    RecordSet::committed(&tree, &plan.last_commit).export(&plan.name, &files)?;
    Ok(Some(RestoredPlan { path: files.path().join(&place), place, _files: files }))
}

/// The newest plan of a name. Its `pr-NUMBER-` may be left out, unless several pull requests would fit.
fn find_named<'p>(name: &str, plans: &'p [RemovedPlan]) -> Option<&'p RemovedPlan> {
    let names = plans.iter().map(|plan| plan.name.as_str());
    let longer: BTreeSet<&str> = names.filter(|full| without_number(full) == Some(name)).collect();
    let find = |name: &str| plans.iter().find(|plan| plan.name == name);
    find(name).or_else(|| find(longer.first().filter(|_| longer.len() == 1)?))
}

fn without_number(name: &str) -> Option<&str> {
    let (number, rest) = name.strip_prefix("pr-")?.split_once('-')?;
    number.parse::<u64>().is_ok().then_some(rest)
}
