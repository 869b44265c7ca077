//! `ci merged`: checks the merged changes again and applies their plans.

use std::collections::BTreeMap;
use std::path::Path;

use countersign_change::request::{Records, fetch_beside, protected_config};
use countersign_commands::check::{PullRequestCheck, check, examine_signed_again};
use countersign_commands::ledger::selection::LedgerSelection;
use countersign_commands::plan_files::unapplied::{self, Unapplied};
use countersign_commands::pull_requests::{authors, merged_records};
use countersign_commands::rules::rule_history;
use countersign_commands::session::checkout;
use countersign_commands::status::BEGUN_IN_PIPELINE;
use countersign_commands::{ApplyRequest, PlanOrigin};
use countersign_core::document::exit_code::Code;
use countersign_directory::preview::drifted_files;
use countersign_gate::request::{CheckInputs, ExaminedPlan, PathState, RequestCheck, Stage};
use countersign_gate::{OfflineChecks, Refusal, Submission, freeze};
use countersign_manifest::document::effect::FileChange;
use countersign_manifest::document::plan::PlanDocument;
use countersign_manifest::document::receipt::Outcome;
use countersign_plan::rebase;
use countersign_project::config::Config;
use countersign_project::files;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::shell_quote;
use countersign_terminal::session::Session;

use super::ordered::ApplyQueue;
use super::{CiContext, MergedArgs};

/// Checks and applies what the checkout has since `base`, or else since the base in the job's event.
pub(super) fn run(
    base: Option<&str>,
    args: &MergedArgs,
    session: &mut Session<'_, '_>,
) -> Result<Code, WorkflowError> {
    let step = CiContext::load(base, None, session)?;
    authors::fetch_push_records(&step.tree, &mut session.workflow());
    let records = record(&step, session)?;
    let result = check_and_apply(args, &step, records.as_ref(), session);
    let mut unapplied = unapplied::plans(&step.trusted, &mut session.workflow())?;
    merged_records::retain_merged(&mut unapplied, &step.tree)?;
    if records.is_some()
        && let Err(error) =
            merged_records::settle(&step.tree, &unapplied, &step.trusted, &mut session.workflow())
    {
        session
            .warn(&format!("The refs of merged pull requests stay for now: {}", error.message()));
    }
    for Unapplied { path, is_begun } in unapplied {
        let plan = shell_quote(&path.display().to_string());
        session.warn(&if is_begun {
            format!("{plan} is begun, and not finished. {BEGUN_IN_PIPELINE}")
        } else if records.is_some() {
            format!("{plan} is merged, and not applied: see `countersign status --requests`, approve its pull request again if it waits, and run its job again")
        } else {
            format!("{plan} is merged, and not applied: merge a new approval, or see `countersign status {plan}`")
        });
    }
    crate::cli::log::report_emergencies(session);
    result.map(|()| Code::Ok)
}

/// Copies the records of the merge from the refs of its pull requests to the records branch, and into
/// the work tree. `None` if the merge has committed them.
fn record(
    step: &CiContext,
    session: &mut Session<'_, '_>,
) -> Result<Option<Records>, WorkflowError> {
    let CiContext { tree, base, trusted, .. } = step;
    if !trusted.config.keeps_records_in_refs() {
        return Ok(None);
    }
    fetch_beside(tree.repository())?;
    let records = merged_records::record(tree, base, trusted, &mut session.workflow())?;
    merged_records::unpack_unfinished(tree)?;
    records.unpack(tree)?;
    Ok(Some(records))
}

fn check_and_apply(
    args: &MergedArgs,
    step: &CiContext,
    records: Option<&Records>,
    session: &mut Session<'_, '_>,
) -> Result<(), WorkflowError> {
    let CiContext { tree, base, trusted, .. } = step;
    let since = args.rules_since.as_deref().map(|name| tree.base(Some(name))).transpose()?;
    rule_history::ensure_approved(tree, base, since.as_ref(), &mut session.workflow())?;
    let checked =
        check(CheckInputs { records, ..step.inputs(Stage::Merged) }, &mut session.workflow())?;
    // This rejection is beside no plan, so the plans themselves would pass.
    if let Some(records) = records
        && !records.rejections(tree, trusted)?.is_empty()
    {
        checked.verdict()?;
    }
    let mut refusal = checked.verdict().err();
    let (changes, coverage) = (&checked.found.changes, checked.found.judgement.coverage());
    let is_uncovered = |path| coverage.states.get(path) == Some(&PathState::Uncovered);
    if let Some(refusal) = refusal.take_if(|_| changes.rules.iter().any(is_uncovered)) {
        return Err(refusal.because("nothing was applied, because the new rules are not approved"));
    }
    if !checked.found.not_standing.is_empty() {
        let hint = "this merge does not pass without signatures: revert it, and bring the change again with approvals";
        refusal = refusal.map(|refusal| refusal.hint(hint));
    }
    if coverage.uncovered.iter().any(|file| !file.planned && file.plan.is_none()) {
        let hint = format!(
            "revert what no plan covers, or keep it: on a new branch, run `countersign plan --base {base}`, and merge that plan with its approvals"
        );
        refusal = refusal.map(|refusal| refusal.hint(hint));
    }
    let mut approved_again = Vec::new();
    for name in changes.signed.difference(&changes.plans) {
        match check_approved_again(name, &checked, step, session) {
            Ok(plan) => approved_again.extend(plan),
            Err(fault) => _ = refusal.get_or_insert(fault),
        }
    }
    let RequestCheck { changes, mut plans, judgement, .. } = checked.found;
    plans.extend(approved_again);
    let (mut queue, mut any) = (ApplyQueue::default(), false);
    for refused in plans.iter().filter(|one| !one.passes()).filter_map(ExaminedPlan::plan) {
        queue.block(refused.document());
        let selection = LedgerSelection::for_plan(refused.bytes());
        let ledger = selection.open(trusted, &mut session.workflow()).ok();
        let outcome = ledger.and_then(|ledger| ledger.outcome(refused.digest()));
        let name = refused.document().proposal.name.as_str();
        if let Some(hint) = outcome.and_then(|outcome| hint_for_ended(name, outcome)) {
            refusal = refusal.map(|refusal| refusal.hint(hint));
        }
    }
    let (project, copies) =
        (session.project()?, checkout::temp_folder("base", &session.workflow())?);
    let mut arguments = BTreeMap::new();
    let coverage = judgement.coverage();
    let has_unplanned = coverage.uncovered.iter().any(|one| !one.planned);
    // This frees the plans before they are applied, because they can be large.
    for one in plans.into_iter().filter(ExaminedPlan::passes) {
        let Some(examined) = one.checks() else { continue };
        let name = one.name().to_owned();
        let document = examined.plan().document();
        let (shown, is_text) =
            (shell_quote(&name), document.effect.target.source_scope().is_some());
        any = true;
        if one.is_applied() {
            session.print(&format!("plans/{shown} is done: it was applied already.\n"));
        } else if document.proposal.is_saved_plan() {
            session.print(&format!(
                "plans/{shown} is approved, and left to your own runner: `countersign apply --saved-plan`.\n"
            ));
        } else if let Some(frozen) = later_freeze(examined, step, session)? {
            queue.block(document);
            refusal.get_or_insert(frozen.to_error(&format!("plans/{shown}")));
        } else if !one.has_ledger() || trusted.root.is_expired(session.now()) {
            session.print(&format!(
                "plans/{shown} is approved. The previous rules allow no receipt for it.\n"
            ));
        } else if has_unplanned && is_built_folder(document, &trusted.config) {
            // The audit takes such a receipt for the statement that all builds were as planned.
            queue.block(document);
            session.print(&format!(
                "plans/{shown} gets no receipt, because the push has changes that no plan covers.\n"
            ));
        } else if let Some(fault) =
            unmerged_files_error(examined, step, session).filter(|_| !args.commit && !is_text)
        {
            refusal.get_or_insert(fault);
        } else if !is_text
            || coverage.covered.iter().any(|file| file.plan.as_ref() == Some(&name))
            || !changes.plans.contains(&name)
        {
            let apply = if let Some(submission) = examined.basis().and_then(Submission::of_basis) {
                let plan = examined.plan();
                copies.write(&format!("{}/plan.json", name), plan.bytes())?;
                ApplyRequest {
                    plan: copies.path().join(&name),
                    origin: PlanOrigin::Merge(submission),
                    ..ApplyRequest::default()
                }
            } else {
                let plan = project.join("plans").join(&name);
                let plan =
                    plan.strip_prefix(&session.directory).map(Path::to_owned).unwrap_or(plan);
                let commit = args.commit && !is_text;
                let branch = args.branch.clone().filter(|_| commit);
                let origin = PlanOrigin::Request(one.editors().clone());
                ApplyRequest { plan, commit, branch, origin, ..ApplyRequest::default() }
            };
            arguments.insert(name.clone(), (apply, examined.plan().digest()));
            queue.add(name, document);
        }
    }
    queue.run(trusted, &mut refusal, session, |ready, session| {
        let Some((apply, digest)) = arguments.get(&ready.name) else { return Ok(Code::Ok) };
        crate::cli::apply::run(apply, session).map_err(|error| match apply.origin {
            PlanOrigin::Merge(_) => error.hint(format!("no branch has this plan: run this job again to go on, or get its directory with `countersign ledger restore {digest}`")),
            PlanOrigin::Folder | PlanOrigin::Request(_) => error,
        })
    })?;
    if refusal.is_none() && !any {
        session.print("The push contains no plan to apply.\n");
    }
    refusal.map_or(Ok(()), Err)
}

/// Checks a plan of an earlier push that has new approvals. The authors of that push still do not
/// count. Returns `None` while it waits for more approvals, or if it is about rules.
fn check_approved_again(
    name: &str,
    checked: &PullRequestCheck,
    step: &CiContext,
    session: &mut Session<'_, '_>,
) -> Result<Option<ExaminedPlan>, WorkflowError> {
    let inputs = step.inputs(Stage::Merged);
    let Some(plan) = examine_signed_again(name, inputs, &mut session.workflow())? else {
        return Ok(None);
    };
    let waits = |error: &WorkflowError| {
        matches!(error.code(), Code::ApprovalRequired | Code::ApprovalInvalid)
    };
    match checked.errors_of(&plan).into_iter().find(|error| !waits(error)) {
        Some(error) => Err(error),
        None => Ok(Some(plan).filter(ExaminedPlan::passes)),
    }
}

/// A job that runs again has the rules of its own merge. A freeze that was merged since holds it too.
fn later_freeze(
    examined: &OfflineChecks,
    step: &CiContext,
    session: &mut Session<'_, '_>,
) -> Result<Option<Refusal>, WorkflowError> {
    let plan = examined.plan();
    let Some(newest) = protected_config(&step.tree)? else { return Ok(None) };
    let now = session.now();
    let last_attempt = || {
        let selection = LedgerSelection::for_plan(plan.bytes());
        let ledger = selection.open(&step.trusted, &mut session.workflow()).ok()?;
        ledger.attempts(plan.digest()).ok()?.pop()
    };
    Ok(freeze::refusal(plan, examined.basis(), &newest, now, last_attempt))
}

/// Whether a controller deploys what the plan's target builds, so that an apply only records it.
fn is_built_folder(plan: &PlanDocument, config: &Config) -> bool {
    let target = config.target(&plan.proposal.environment, &plan.proposal.target);
    target.is_ok_and(|one| one.as_directory().is_some_and(|folder| folder.render.is_some()))
}

/// Returns an error if the plan's files are not merged. Writes to this checkout would be lost.
fn unmerged_files_error(
    examined: &OfflineChecks,
    step: &CiContext,
    session: &Session<'_, '_>,
) -> Option<WorkflowError> {
    let document = examined.plan().document();
    let proposal = &document.proposal;
    let target = step.trusted.config.target(&proposal.environment, &proposal.target).ok()?;
    let target = target.as_directory().filter(|folder| folder.render.is_none())?;
    let project = session.project().ok()?;
    let missing = document.effect.files().iter().find(|file| {
        let written = FileChange { before: file.after.clone(), ..FileChange::clone(file) };
        let found = drifted_files(&project, target, (&[written], false));
        // The base may have changed other fields in the same file.
        let has_edit = || {
            let path = project.join(target.path.as_str()).join(&file.path);
            let bytes =
                files::read_path(&path, step.trusted.config.limits.max_read_bytes()).ok()?;
            rebase::edit_leading_to(file, &String::from_utf8(bytes).ok()?)
        };
        found.is_ok_and(|found| !found.is_empty())
            && !(rebase::may_be_carried_over(document) && has_edit().is_some())
    })?;
    let message = format!("plans/{} has {}, which is not merged", proposal.name, missing.path);
    Some(WorkflowError::new(Code::NotApplyable, message).hint(
        "let this job commit what it writes: `countersign ci merged --commit`; the approvals are not used yet",
    ))
}

/// What to do about a plan whose apply is over, so that running its job again can do nothing.
fn hint_for_ended(name: &str, outcome: Outcome) -> Option<String> {
    let what = match outcome {
        Outcome::NotReady => "was written, and did not become ready",
        Outcome::RolledBack => "failed, and was rolled back",
        Outcome::Abandoned => "was given up or superseded",
        Outcome::Applied | Outcome::FailedClean | Outcome::Partial | Outcome::Indeterminate => {
            return None;
        }
    };
    let name = shell_quote(name);
    Some(format!(
        "plans/{name} {what}, so there is nothing to resume: see `countersign status plans/{name}`"
    ))
}
