//! Opens a plan that only the records branch, the history of the checkout or a ledger has.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use countersign_change::request::{RecordSet, RemovedPlan, WorkTree, removed_plans};
use countersign_core::document::exit_code::Code;
use countersign_gate::request::is_name_of_automatic_plan;
use countersign_project::config::Limits;
use countersign_project::files::Scratch;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::shell_quote;
use countersign_verify::change::NAME_SUFFIX;
use countersign_verify::records::PLANS;

use super::folder::{self, PlanFolder};
use crate::ledger::stored_plans;
use crate::session::checkout;
use crate::{Session, history};

/// A plan's folder from Git or a ledger, which is deleted on drop.
pub(crate) struct RestoredPlan {
    pub(crate) path: PathBuf,
    /// Where it would be in the project.
    place: String,
    _files: Scratch,
}

/// The plans that paths name, each once. A change stands for its plans, also once only the records
/// branch has it.
pub(crate) fn plans_named_by(
    typed: &[PathBuf],
    trusted: Option<&Trusted>,
    session: &Session<'_>,
) -> Result<Vec<PathBuf>, WorkflowError> {
    let limit = trusted.map_or(Limits::default(), |trusted| trusted.config.limits).max_plan_bytes;
    let has_records = trusted.is_some_and(|trusted| trusted.config.keeps_records_in_refs());
    let mut plans = Vec::new();
    for path in typed {
        let Some(name) = folder::name_if_missing(path, session) else {
            plans.extend(folder::with_plans_of_changes(
                std::slice::from_ref(path),
                limit,
                session,
            )?);
            continue;
        };
        let recorded = if has_records { plans_of_recorded_change(name, session)? } else { None };
        plans.extend(recorded.unwrap_or_else(|| vec![path.clone()]));
    }
    let mut seen = BTreeSet::new();
    plans.retain(|path| seen.insert(path.clone()));
    Ok(plans)
}

/// The `-change` may be left out, as in `plans/pr-12-BRANCH`, unless a plan has that name.
fn plans_of_recorded_change(
    name: String,
    session: &Session<'_>,
) -> Result<Option<Vec<PathBuf>>, WorkflowError> {
    let Some((tree, found)) = find_in_git(&[name.clone(), name + NAME_SUFFIX], session)? else {
        return Ok(None);
    };
    let names = RecordSet::committed(&tree, &found.last_commit).plans_signed_in(&found.name)?;
    Ok(Some(names.iter().map(|name| Path::new(PLANS).join(name)).collect()))
}

/// One of the plans that a path names, for a command that takes only one. A change that also signs other
/// paths counts only if it has no plan.
pub(crate) fn only_plan(mut plans: Vec<PathBuf>) -> Result<PathBuf, WorkflowError> {
    if plans.len() > 1 {
        plans.retain(|plan| !folder::may_name_change(plan));
    }
    if let [plan] = plans.as_slice() {
        return Ok(plan.clone());
    }
    let names = Vec::from_iter(plans.iter().map(|plan| shell_quote(&plan.display().to_string())));
    Err(WorkflowError::new(Code::Error, "this change has several plans")
        .hint(format!("name one of them: {}", names.join(", "))))
}

/// Opens a plan for reading. If it is a recorded one, its folder lasts as long as the returned copy.
pub(crate) fn open_even_if_recorded(
    typed: &Path,
    trusted: &Trusted,
    session: &mut Session<'_>,
) -> Result<(PlanFolder, Option<RestoredPlan>), WorkflowError> {
    let limit = trusted.config.limits.max_plan_bytes;
    let missing = match folder::open(typed, limit, session) {
        Ok(folder) => return Ok((folder, None)),
        Err(error) => error,
    };
    let copy = if trusted.config.keeps_records_in_refs() {
        let hint = "for the plans of an open pull request, run `countersign status --requests`; `countersign log` names the applied ones";
        restore_if_removed(typed, session)?.ok_or_else(|| missing.hint(hint))?
    } else {
        restore_from_ledger(typed, session)?.ok_or(missing)?
    };
    let mut folder = folder::open(&copy.path, limit, session)?;
    // The copy is gone when somebody reads the result.
    folder.raw_path.clone_from(&copy.place);
    folder.display_path = shell_quote(&copy.place);
    Ok((folder, Some(copy)))
}

/// Copies the plan at `typed` out of Git or a ledger; `None` if it is in the work tree, or never was.
pub(crate) fn restore_if_removed(
    typed: &Path,
    session: &mut Session<'_>,
) -> Result<Option<RestoredPlan>, WorkflowError> {
    match restore_from_git(typed, session)? {
        Some(copy) => Ok(Some(copy)),
        None => restore_from_ledger(typed, session),
    }
}

fn restore_from_ledger(
    typed: &Path,
    session: &mut Session<'_>,
) -> Result<Option<RestoredPlan>, WorkflowError> {
    let name =
        folder::name_if_missing(typed, session).filter(|name| is_name_of_automatic_plan(name));
    let Some(name) = name else { return Ok(None) };
    let Some(stored) = stored_plans::find_named(&name, session)? else { return Ok(None) };
    let files = checkout::temp_folder("base", session)?;
    let place = stored_plans::write_folder(&stored, files.path())?;
    Ok(Some(RestoredPlan { path: files.path().join(&place), place, _files: files }))
}

fn restore_from_git(
    typed: &Path,
    session: &Session<'_>,
) -> Result<Option<RestoredPlan>, WorkflowError> {
    let Some(name) = folder::name_if_missing(typed, session) else { return Ok(None) };
    let Some((tree, plan)) = find_in_git(&[name], session)? else { return Ok(None) };
    let (files, place) =
        (checkout::temp_folder("base", session)?, format!("{PLANS}/{}", plan.name));
    RecordSet::committed(&tree, &plan.last_commit).export(&plan.name, &files)?;
    Ok(Some(RestoredPlan { path: files.path().join(&place), place, _files: files }))
}

/// The removed or recorded plan with the first of these names that fits any.
fn find_in_git(
    names: &[String],
    session: &Session<'_>,
) -> Result<Option<(WorkTree, RemovedPlan)>, WorkflowError> {
    let Ok(tree) = checkout::open(checkout::LOCAL_TIMEOUT, session) else { return Ok(None) };
    let Some(head) = tree.repository().head()? else { return Ok(None) };
    let mut removed = removed_plans(&tree, &head)?;
    // Pulling the protected branch does not bring the records branch along.
    if removed.iter().all(|plan| !names.contains(&plan.name))
        && history::fetch_if_used(&tree, &head).is_ok()
    {
        removed = removed_plans(&tree, &head)?;
    }
    let found = names.iter().find_map(|name| find_named(name, &removed)).cloned();
    Ok(found.map(|plan| (tree, plan)))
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
