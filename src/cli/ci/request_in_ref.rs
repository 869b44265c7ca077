//! `ci request` where the records of a pull request are in its ref. Nothing is pushed to its branch.

use std::collections::BTreeSet;

use countersign_change::request::{
    ChangeSet, RecordedMerges, Records, RemoteBranches, RequestError, RequestRef, RequestSummary,
    WorkTree, config_at, fetch_beside, merge_result, split_plan_path, with_their_changes,
};
use countersign_commands::check::{PullRequestCheck, check};
use countersign_commands::pull_requests::merged_records;
use countersign_core::document::exit_code::Code;
use countersign_gate::request::{CheckInputs, NamedBase, Stage, choose_base};
use countersign_project::git::ObjectId;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::shell_quote;
use countersign_terminal::session::Session;
use countersign_verify::beside::REQUEST_REFS;
use countersign_verify::records::PLAN_FILE;

use super::event::CiEvent;
use super::{CiContext, RequestArgs, request};

/// The base for the job of a pull request. A job that runs again gets its old event and its old checkout,
/// and keys may have been revoked since. So this checks out the merge with the newest commit instead.
pub(super) fn follow_protected_branch(
    tree: &WorkTree,
    event: &CiEvent,
    base: ObjectId,
) -> Result<ObjectId, WorkflowError> {
    let repository = tree.repository();
    let (Some(branch), Some(head)) = (&event.merges_into, &event.head) else { return Ok(base) };
    // The project may have switched since the event.
    let fetched = repository.resolve_revision(&repository.tracking_ref(branch)?)?;
    let mut uses_refs = false;
    for commit in fetched.iter().chain([&base]) {
        uses_refs |= config_at(tree, commit)?.is_some_and(|config| config.keeps_records_in_refs());
    }
    if !uses_refs {
        return Ok(base);
    }
    let named = NamedBase { option: None, request_head: None, branch: Some(branch), commit: None };
    let tip = choose_base(tree, named)?;
    if !repository.is_ancestor(&tip, &repository.head()?.ok_or(RequestError::Unborn)?)? {
        let head: ObjectId = head.parse()?;
        let merged = merge_result(repository, &tip, head.clone())?;
        let date = repository.committed_at(&tip)?.max(repository.committed_at(&head)?);
        repository.switch_to(&repository.commit_of_tree(
            &merged,
            &[&tip, &head],
            "Merge",
            date,
        )?)?;
    }
    Ok(tip)
}

pub(super) fn plan_and_check(
    args: &RequestArgs,
    step: &CiContext,
    session: &mut Session<'_, '_>,
) -> Result<PullRequestCheck, WorkflowError> {
    let CiContext { tree, base, trusted, event, .. } = step;
    // The check builds the pull request's files, so a commit that was not allowed must stop here.
    request::is_allowed(args, step)?;
    request::ensure_build_allowed(args, step)?;
    fetch_beside(tree.repository())?;
    if event.is_queue {
        return check_with(&merged_records::of_checkout(tree, base, trusted)?, step, session);
    }
    let branch = request::required_branch(args, step)?;
    let beside = match event.number {
        Some(number) => RequestRef::read(tree, number.into())?,
        None => RemoteBranches::list(tree)?.ref_of(tree, &branch)?,
    };
    let head = request::head_commit(step)?;
    let merged = merge_result(tree.repository(), base, head.clone())?;
    // After the merge, a late job would find no edits, and delete the plans before they are recorded.
    if tree.repository().differences(base, &merged)?.is_empty() {
        return check_with(
            &beside.records.only(|path| split_plan_path(path).is_none()),
            step,
            session,
        );
    }
    if !request::can_plan(step, session)? {
        return check_with(&beside.records, step, session);
    }
    Planning { args, step, branch, head, beside }.run(session)
}

fn check_with(
    records: &Records,
    step: &CiContext,
    session: &mut Session<'_, '_>,
) -> Result<PullRequestCheck, WorkflowError> {
    merged_records::unpack_unfinished(&step.tree)?;
    let inputs = step.inputs(if step.event.is_queue { Stage::Queued } else { Stage::Open });
    let mut checked =
        check(CheckInputs { records: Some(records), ..inputs }, &mut session.workflow())?;
    checked.number_with_ref = step.event.number;
    Ok(checked)
}

/// A job that has the planner key.
struct Planning<'a> {
    args: &'a RequestArgs,
    step: &'a CiContext,
    branch: String,
    head: ObjectId,
    beside: RequestRef,
}

impl Planning<'_> {
    fn run(mut self, session: &mut Session<'_, '_>) -> Result<PullRequestCheck, WorkflowError> {
        let step = self.step;
        let CiContext { tree, trusted, .. } = step;
        let mut covered = Vec::new();
        let mut reasons = Vec::new();
        // What passes without signatures gets no plan. Errors show in the last check.
        if (!trusted.standing.is_empty() || trusted.config.passes_unsigned_changes())
            && let Ok(unplanned) = check(step.inputs(Stage::Open), &mut session.workflow())
        {
            let has_own_plans = unplanned.found.plans.iter().any(|plan| plan.made_from().is_none());
            if unplanned.verdict().is_ok() && !has_own_plans && self.args.allow.is_none() {
                self.push(&BTreeSet::new(), &unplanned.found.changes, session)?;
                if self.beside.records.rejections(tree, trusted)?.is_empty() {
                    return Ok(unplanned);
                }
                return check_with(&self.beside.records, step, session);
            }
            covered = request::covered_targets(&unplanned);
            reasons = unplanned.found.not_standing;
        }

        // A plan that has been merged has spent its approvals.
        let recorded = RecordedMerges::read(tree)?;
        let merged: BTreeSet<&str> =
            recorded.all().iter().flat_map(|merge| merge.records.plan_names()).collect();
        let mut own = self.beside.records.missing_from(tree, &tree.base(None)?)?;
        own =
            own.only(|path| split_plan_path(path).is_some_and(|(name, _)| !merged.contains(name)));
        own.unpack(tree)?;
        let plans = own
            .paths()
            .filter_map(|path| split_plan_path(path).filter(|(_, file)| *file == PLAN_FILE));
        let plans = Vec::from_iter(plans.map(|(name, _)| name));
        let name = match self.beside.id.number() {
            Some(number) => format!("pr-{number}-{}", self.branch),
            None => self.branch.clone(),
        };
        let outcome = request::plan_edits(self.args, step, &name, &covered, &plans, session)?;
        // What no longer fits is gone from the work tree.
        let mut names = outcome.names.clone();
        names.extend(own.plan_names().into_iter().map(str::to_owned));
        let names = with_their_changes(tree, &names)?;
        if let Some(changes) = &outcome.changes {
            self.push(&names, changes, session)?;
        }
        outcome.error.map_or(Ok(()), Err)?;
        ensure_committed_plans_fit(tree, &outcome.names)?;

        let mut checked = check_with(&self.beside.records, step, session)?;
        ensure_none_superseded(&checked, tree, &outcome.names)?;
        checked.number_with_ref = self.beside.id.number();
        if checked.found.not_standing.is_empty() && checked.verdict().is_err() {
            checked.found.not_standing = reasons;
        }
        Ok(checked)
    }

    fn push(
        &mut self,
        names: &BTreeSet<String>,
        changes: &ChangeSet,
        session: &mut Session<'_, '_>,
    ) -> Result<(), WorkflowError> {
        let tree = &self.step.tree;
        if request::pull_request_head(self.step).is_some() {
            let newest = RemoteBranches::list(tree)?.branch(&self.branch).map(|branch| branch.head);
            if newest.as_ref() != Some(&self.head) {
                session
                    .note("The branch has moved on or is gone, so its plans are left as they are.");
                return Ok(());
            }
        }
        let summary = RequestSummary::new(&self.branch, &self.head, changes);
        let before = self.beside.records.clone();
        self.beside.push_plans(tree, names, &summary)?;
        if self.beside.records.documents() != before.documents() {
            session
                .note(&format!("Pushed the plans to {REQUEST_REFS}/{}", self.beside.id.as_str()));
        }
        Ok(())
    }
}

/// Fails if planning has replaced a plan that the branch has. Only the author can remove it there.
fn ensure_committed_plans_fit(tree: &WorkTree, kept: &[String]) -> Result<(), WorkflowError> {
    let head = tree.repository().head()?.ok_or(RequestError::Unborn)?;
    let plans = format!("{}plans", tree.prefix());
    let mut stale = BTreeSet::new();
    for file in tree.repository().work_tree_changes(&head, Some(&plans))? {
        if let Some((name, _)) = file.path.strip_prefix(tree.prefix()).and_then(split_plan_path)
            && file.before.is_some()
        {
            let mut names = tree.plans_signed_in(&head, name)?;
            names.retain(|listed| !kept.contains(listed));
            names.push(name.to_owned());
            stale.extend(names.iter().map(|name| shell_quote(&format!("{plans}/{name}"))));
        }
    }
    ask_for_removal(stale)
}

/// Fails if the branch has a stale plan from before the switch to refs, whose target has a new one.
fn ensure_none_superseded(
    checked: &PullRequestCheck,
    tree: &WorkTree,
    kept: &[String],
) -> Result<(), WorkflowError> {
    let head = tree.repository().head()?.ok_or(RequestError::Unborn)?;
    let (new, old): (Vec<_>, Vec<_>) =
        checked.found.plans.iter().partition(|plan| kept.iter().any(|name| name == plan.name()));
    let mut stale = BTreeSet::new();
    for plan in old {
        let documents = tree.document_paths(plan.name());
        if request::is_stale(plan, checked)
            && new.iter().any(|new| request::target_of(new) == request::target_of(plan))
            && checked.found.changes.differences.iter().any(|file| documents.contains(&file.path))
        {
            let names = tree
                .change_listing(&head, plan.name())?
                .into_iter()
                .chain([plan.name().to_owned()]);
            stale.extend(names.map(|name| shell_quote(&format!("{}plans/{name}", tree.prefix()))));
        }
    }
    ask_for_removal(stale)
}

fn ask_for_removal(stale: BTreeSet<String>) -> Result<(), WorkflowError> {
    if stale.is_empty() {
        return Ok(());
    }
    Err(WorkflowError::new(
        Code::PlanStale,
        "the branch has committed plans that do not fit its edits",
    )
    .hint(format!(
        "the check keeps its own plans beside the branch, so remove them: `git rm -r {}`",
        Vec::from_iter(stale).join(" ")
    )))
}
