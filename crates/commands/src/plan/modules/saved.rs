//! `plan --saved-plan`: makes an ordinary plan from a plan file of the user's own runner.

use std::path::Path;

use countersign_change::request::{
    ChangeSet, Destination, Identity, PublishedCommit, RemoteBranches, RequestError, WorkTree,
    publish, taken_names,
};
use countersign_core::document::canonical;
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Digest;
use countersign_gate::observe;
use countersign_gate::policy::live_text::StorablePlan;
use countersign_manifest::document::proposal::Proposal;
use countersign_manifest::document::receipt::Outcome;
use countersign_plan::Plan;
use countersign_project::git::{Difference, ObjectId};
use countersign_project::workflow_error::WorkflowError;
use countersign_render::modules::is_code;
use countersign_review::Untrusted;

use crate::ledger::selection::LedgerSelection;
use crate::plan::{
    CreatedPlan, PlanOutcome, PlanRequest, PlanningContext, display_path, existing, observe_with,
    write,
};
use crate::pull_requests::own_runner::RunnerCheckout;
use crate::session::checkout;
use crate::targets::connect::ConnectOptions;
use crate::targets::order::target_name;
use crate::{Event, Session};

/// How often a push is repeated because another one came first.
const MAX_PUSH_RETRIES: usize = 30;

/// Plans the root module that `file` was saved for, with all that the checked-out branch changes in it.
/// With `push`, the plan's folder is pushed to that branch of `origin`.
///
/// # Errors
/// [`WorkflowError`], with what to do next.
pub fn plan_saved(
    args: &PlanRequest,
    file: &Path,
    push: Option<&str>,
    session: &mut Session<'_>,
) -> Result<PlanOutcome, WorkflowError> {
    let runner = RunnerCheckout::open(session)?;
    let is_request = !runner.tree.repository().is_ancestor(&runner.head, &runner.tip)?;
    let author = args.requested_by.as_ref().map(ToString::to_string).unwrap_or_default();
    let args = &PlanRequest {
        request_author: is_request.then_some(author),
        intent: crate::plan::input::masked_intent(args.intent.clone(), session),
        ..args.clone()
    };
    runner.with_rules(session, |session| {
        let planning = PlanningContext::open(args, session)?;
        let done = SavedPlanning { planning: &planning, runner: &runner }.plan(file, session)?;
        done.show(session);
        if let Some((branch, created)) = push.zip(done.plans.first()) {
            push_plan(created, branch, &runner.tree, session)?;
        }
        Ok(done)
    })
}

struct SavedPlanning<'p> {
    planning: &'p PlanningContext<'p>,
    runner: &'p RunnerCheckout,
}

impl SavedPlanning<'_> {
    fn plan(&self, file: &Path, session: &mut Session<'_>) -> Result<PlanOutcome, WorkflowError> {
        let (planning, RunnerCheckout { tree, tip, .. }) = (self.planning, self.runner);
        let (environment, name, target) = planning.target_of_saved_plan(file, session)?;
        let base = tree.base(Some(tip.as_str()))?;
        let changes =
            ChangeSet::between(tree, &base, &self.edited_tree(session)?, &planning.trusted)?;
        warn_of_unknown_variable_files(&changes, session);
        let key = (environment.clone(), name.clone());
        let mut proposal = planning.module_proposal(environment, name, target)?;
        proposal.sources = changes.source_edits_of(&key);
        let merged = taken_names(tree, Some(tip.as_str()))?;
        if merged.contains(proposal.name.as_str()) {
            let is_merged = |name: &_| merged.contains(&ToString::to_string(name));
            let free = write::available_name(&planning.root, proposal.name.as_str(), is_merged);
            proposal.name = free.ok_or_else(|| write::name_too_long(proposal.name.as_str()))?;
        }
        let mut earlier = existing::valid_plans(&merged, planning, session);
        earlier.retain(|(name, _)| name == proposal.name.as_str());

        let input = canonical::to_jcs(&proposal.operations).map_err(WorkflowError::general)?;
        let purpose = ConnectOptions { saved_plan: Some(file), ..ConnectOptions::default() };
        let (plan, notes) = observe_with(proposal, purpose, &planning.trusted, session)?;
        let mut done = PlanOutcome { from_edits: true, ..PlanOutcome::default() };
        if let Some((_, earlier)) = earlier.pop() {
            let place = display_path(&planning.project, &earlier, session);
            if has_same_code(&earlier, &plan, &changes) {
                if observe::differences(earlier.document(), plan.document()).is_empty() {
                    session.note(&format!(
                        "{place} has these changes already; its approvals still count."
                    ));
                    let earlier = StorablePlan { plan: earlier, verdict: None };
                    planning.evaluate(earlier, &notes, false, &mut done, session)?;
                    return Ok(done);
                }
                // That plan must be the one that is merged, or the target would wait for it forever.
                let is_done =
                    plan.document().effect.changes.iter().all(|one| one.actions.is_empty());
                if is_done && self.is_applied(&earlier, session) {
                    session.warn(&format!(
                        "{place} is applied, and stays as it is: merge the pull request."
                    ));
                    session.notify(Event::Unchanged(name));
                    done.unchanged.push(name.clone());
                    return Ok(done);
                }
            }
            self.remove_receipts(&earlier.document().proposal)?;
        }
        // The plan of a request binds its code, even if no resource changes.
        if changes.modules.iter().any(|module| module.text.name() == key) {
            planning.write_and_evaluate(plan, &notes, Digest::of(&input), &mut done, session)?;
        } else {
            planning.finish(plan, &notes, Digest::of(&input), &mut done, session)?;
        }
        Ok(done)
    }

    /// The checked-out commit with the edits of its files, and with new code. The rest of the work tree
    /// has the plan file with its secrets, and whatever `init` and the runner wrote.
    fn edited_tree(&self, session: &Session<'_>) -> Result<ObjectId, WorkflowError> {
        let (repository, head) = (self.runner.tree.repository(), &self.runner.head);
        let mut edits = repository.work_tree_changes(head, None)?;
        edits.retain(|Difference { path, before, .. }| {
            let is_new_code = is_code(path) || is_variable_file(path);
            !path.split('/').any(|part| part.starts_with(".terraform"))
                && (before.is_some() || is_new_code)
        });
        if edits.is_empty() {
            return Ok(head.clone());
        }
        let paths: Vec<String> = edits.into_iter().map(|edit| edit.path).collect();
        Ok(repository.snapshot_paths(head, &paths, &checkout::temp_folder("render", session)?)?)
    }

    fn is_applied(&self, plan: &Plan, session: &mut Session<'_>) -> bool {
        let ledger = LedgerSelection::for_plan(plan.bytes()).open(&self.planning.trusted, session);
        ledger.is_ok_and(|ledger| ledger.outcome(plan.digest()) == Some(Outcome::Applied))
    }

    /// A plan that was applied before its merge can be corrected in its request. The ledger keeps the
    /// receipts.
    fn remove_receipts(&self, earlier: &Proposal) -> Result<(), WorkflowError> {
        let folder = self.planning.root.folder(&format!("plans/{}", earlier.name))?;
        if folder.kind("receipts")?.is_some() {
            let receipts = folder.folder("receipts")?;
            receipts.entries()?.iter().try_for_each(|entry| receipts.remove(&entry.name))?;
        }
        Ok(())
    }
}

/// Whether two plans are for the same target, and bind the same files and edits.
fn has_same_code(earlier: &Plan, new: &Plan, changes: &ChangeSet) -> bool {
    let (then, now) = (earlier.document(), new.document());
    let [old_files, files] =
        [then, now].map(|plan| plan.effect.module().map(|module| &module.files));
    target_name(&then.proposal) == target_name(&now.proposal)
        && old_files == files
        && changes.have_same_sources(&[then], &now.proposal.sources)
}

/// A plan file does not say which variable files went into it, so only the target can.
fn warn_of_unknown_variable_files(changes: &ChangeSet, session: &mut Session<'_>) {
    for Difference { path, after, .. } in &changes.differences {
        let is_read = changes.modules.iter().any(|module| module.text.paths.contains(path));
        if after.is_some() && is_variable_file(path) && !is_read {
            session.warn(&format!(
                "warning: {} is edited, but no target names it, so this plan does not cover that edit; if you pass it with -var-file, add it to `variable-files` of the target on the protected branch",
                Untrusted::value(path)
            ));
        }
    }
}

fn is_variable_file(path: &str) -> bool {
    path.trim_end_matches(".json").ends_with(".tfvars")
}

/// Commits a plan's folder on top of the remote's branch, unless that has the plan. The checkout may be
/// a merge, or behind the branch, whose newer approvals must stay.
fn push_plan(
    created: &CreatedPlan,
    branch: &str,
    tree: &WorkTree,
    session: &mut Session<'_>,
) -> Result<(), WorkflowError> {
    let mut to = find_destination(branch, tree)?;
    let mut pushed = push_unless_present(created, &to, tree);
    // The jobs of a request's other modules push to the same branch.
    for _ in 0..MAX_PUSH_RETRIES {
        if pushed.is_ok() {
            break;
        }
        let newer = find_destination(branch, tree)?;
        if newer.parent == to.parent {
            break;
        }
        to = newer;
        pushed = push_unless_present(created, &to, tree);
    }
    if let Some(PublishedCommit { branch, commit }) = pushed? {
        session.note(&format!("Pushed the plan to branch {branch}: {commit:.12}"));
    }
    Ok(())
}

/// A request's branch as the remote has it now.
fn find_destination(branch: &str, tree: &WorkTree) -> Result<Destination, WorkflowError> {
    let branches = RemoteBranches::list(tree)?;
    let found = branches.all().find(|one| one.branch.short() == branch);
    let found = found.ok_or_else(|| RequestError::NoRequest(branch.to_owned()))?;
    if found == branches.protected()? {
        return Err(WorkflowError::new(
            Code::Usage,
            format!("--push names {branch}, which is the protected branch"),
        )
        .hint("name the branch of the pull request"));
    }
    tree.repository().fetch_commits(&branches.remote, &[&found.head])?;
    Ok(Destination { remote: branches.remote, branch: found.branch, parent: found.head })
}

fn push_unless_present(
    created: &CreatedPlan,
    to: &Destination,
    tree: &WorkTree,
) -> Result<Option<PublishedCommit>, RequestError> {
    let name = created.plan.document().proposal.name.to_string();
    let present = tree.repository().file(&to.parent, &tree.plan_path(&name), 1 << 30)?;
    if present.as_deref() == Some(created.plan.bytes()) {
        return Ok(None);
    }
    publish(tree, &[name], to, ("Plan what the request edits", Identity::Countersign))
}
