//! Handles existing plans whose edits are already committed on this branch. They keep their
//! approvals, and the next plan covers only later edits.

use std::collections::BTreeSet;

use countersign_change::request::TargetEdits;
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Label;
use countersign_manifest::document::effect::FileChange;
use countersign_plan::Plan;
use countersign_project::attestations::Attestations;
use countersign_project::files;
use countersign_project::secrets::manifest_files::{as_planned, max_file_size};
use serde_json::Value;

use super::edits::target_folder;
use super::{PlanningContext, WorkflowError};
use crate::Session;
use crate::plan_files::folder;

/// Reads the named plan, if it exists and is readable.
fn read_plan(name: &str, context: &PlanningContext<'_>) -> Option<Value> {
    let most = u64::try_from(context.trusted.config.limits.max_plan_bytes).unwrap_or(u64::MAX);
    let folder = context.root.folder(&format!("plans/{name}")).ok()?;
    countersign_plan::read_unverified(&folder.read("plan.json", most).ok()?).ok()
}

fn files_of(plan: &Value) -> Vec<FileChange> {
    let files = plan.pointer("/effect/files");
    files.and_then(|files| serde_json::from_value(files.clone()).ok()).unwrap_or_default()
}

/// The file changes in the named plan.
fn planned_files(name: &Label, context: &PlanningContext<'_>) -> Vec<FileChange> {
    read_plan(name.as_str(), context).as_ref().map(files_of).unwrap_or_default()
}

/// The plans that are not `merged`, that an enrolled planner signed, and that state their risk.
pub(super) fn valid_plans(
    merged: &BTreeSet<String>,
    context: &PlanningContext<'_>,
    session: &Session<'_>,
) -> Vec<(String, Plan)> {
    let PlanningContext { project, trusted, root, .. } = context;
    let open = |name: String| {
        let folder = folder::open(
            &project.join("plans").join(&name),
            trusted.config.limits.max_plan_bytes,
            session,
        )
        .ok()?;
        let plan = folder
            .plan()
            .ok()
            .filter(|plan| plan.understated().is_empty() && plan.as_change().is_none())?;
        let proposal = &plan.document().proposal;
        if !plan.document().effect.target.is_rules()
            && trusted.bundle.with_risk_rules(proposal.clone()) != *proposal
        {
            return None;
        }
        countersign_gate::verify_planner(
            &plan,
            &Attestations::read(&folder.folder).ok()?,
            &trusted.root,
        )
        .ok()?;
        Some((name, plan))
    };
    let folders = root.folder("plans").and_then(|plans| plans.entries()).unwrap_or_default();
    folders
        .into_iter()
        .map(|entry| entry.name)
        .filter(|name| !merged.contains(name))
        .filter_map(open)
        .collect()
}

/// Whether the named plan belongs to another target.
pub(crate) fn is_for_other_target(
    name: &Label,
    (environment, target): (&Label, &Label),
    context: &PlanningContext<'_>,
) -> bool {
    let Some(plan) = read_plan(name.as_str(), context) else { return false };
    let is = |member: &str, label: &Label| {
        plan.pointer(member).and_then(Value::as_str) == Some(label.as_str())
    };
    !is("/proposal/environment", environment) || !is("/proposal/target", target)
}

/// Whether all of the plan's edits are in the work tree and none of its files was edited again.
pub(crate) fn is_still_current(
    name: &Label,
    edits: &TargetEdits,
    context: &PlanningContext<'_>,
) -> bool {
    let planned = planned_files(name, context);
    let Some(folder) = target_folder(&context.trusted.config, edits) else { return false };
    let is_there = |file: &FileChange| {
        let path = context.project.join(folder.as_str()).join(&file.path);
        let live = files::read_path(&path, max_file_size(file)).ok();
        let live = live.as_deref().map(|live| as_planned(file, live));
        live.as_deref() == file.after.as_deref().map(str::as_bytes)
    };
    let again = |file: &FileChange| edits.files.iter().any(|edit| edit.path == file.path);
    !planned.is_empty() && planned.iter().all(|file| !again(file) && is_there(file))
}

/// Rejects edits on top of the named plan's edits. A pull request must cover each file with a
/// single change, from its base to its final contents.
pub(crate) fn ensure_no_stacked_edits(
    name: &Label,
    edits: &TargetEdits,
    context: &PlanningContext<'_>,
) -> Result<(), WorkflowError> {
    let goes_on = |file: &FileChange| {
        let same = |edit: &&FileChange| edit.path == file.path;
        let edit = edits.files.iter().find(same);
        edit.is_some_and(|edit| edit.before == file.after && file.before != file.after)
    };
    match planned_files(name, context).iter().find(|file| goes_on(file)) {
        None => Ok(()),
        Some(file) => Err(WorkflowError::new(
            Code::Error,
            format!(
                "{} was edited again since plans/{name}, and that edit is committed",
                file.path
            ),
        )
        .hint("plan all that the branch changes: `countersign plan --base main`")
        .hint("or name this plan with --name")),
    }
}
