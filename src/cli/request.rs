//! `countersign verify --pr`, and the report of a pull request check.

use std::collections::BTreeSet;

use countersign_change::request::is_plan_record;
use countersign_commands::check::{PullRequestCheck, check_request};
use countersign_core::document::exit_code::Code;
use countersign_gate::request::{CoveredFile, PathState, RequestCheck};
use countersign_manifest::document::basis::Basis;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::Untrusted;
use countersign_review::sanitize::sanitize_prose;
use countersign_terminal::session::Session;
use serde_json::json;

/// The notice for a project that lets rules change without approval.
const UNGUARDED_RULES: &str = "This pull request changes the configuration, and nobody has to approve that. To require approval, put `approve-rule-changes = true` at the top of countersign.toml.";

/// The notice for a project that lets our builds decide whether anybody signs.
const UNSIGNED_SOURCES: &str = "Some files pass without a signature, only because no effect of theirs is known. To have every change signed, set `sign-sources = true`: `countersign doctor` prints the lines to add.";

/// The notice for a change that passes under `sign-from`.
const BELOW_SIGN_FROM: &str = "This change is not signed. Its class is below `sign-from`, so a review on the Git host is enough.";

/// The notice for a pull request that the audit would refuse after a rebase.
const CANCELLED_EDITS: &str = "Squash this pull request, or give it a merge commit. Its result passes, but its commits edit the same files again or take edits back. After a rebase or a fast-forward, the audit or the verifier may report those commits as unsigned.";

/// What passes only with a condition, or because the project's settings are looser than those that `init` writes.
pub(super) fn notices(checked: &RequestCheck) -> impl Iterator<Item = &'static str> {
    let rules = checked.unguarded_rules.then_some(UNGUARDED_RULES);
    let is_unsigned = checked.judgement.mergeable().is_ok()
        && checked.plans.iter().any(|plan| plan.is_unsigned());
    rules
        .into_iter()
        .chain(checked.unsigned_sources.then_some(UNSIGNED_SOURCES))
        .chain(is_unsigned.then_some(BELOW_SIGN_FROM))
        .chain(checked.has_cancelled_edits.then_some(CANCELLED_EDITS))
}

pub(super) fn run(report_only: bool, session: &mut Session<'_, '_>) -> Result<Code, WorkflowError> {
    let checked = check_request(&mut session.workflow())?;
    report_check(&checked, report_only, session)
}

/// Prints the result of the check.
///
/// # Errors
/// The pull request may not be merged, and `report_only` is not set.
pub(super) fn report_check(
    checked: &PullRequestCheck,
    report_only: bool,
    session: &mut Session<'_, '_>,
) -> Result<Code, WorkflowError> {
    match checked.verdict() {
        Err(fault) if !report_only => return Err(fault),
        _ if session.json() => session.print_json(&to_json(checked)),
        Ok(_mergeable) => {
            session.print(&format!("The pull request may be merged.\n{}", render_coverage(checked)))
        }
        Err(fault) => session.print(&format!(
            "This check would block the merge if it were required.\n{}{}",
            render_coverage(checked),
            countersign_review::error_entry(
                &fault.masked(&countersign_commands::session::masker::for_context(session))
            )
        )),
    }
    Ok(Code::Ok)
}

/// Lists the paths that pass, and why.
fn render_coverage(checked: &PullRequestCheck) -> String {
    let RequestCheck { changes: request, plans, judgement, .. } = &checked.found;
    let coverage = judgement.coverage();
    let mut text = String::new();
    for notice in notices(&checked.found) {
        text.push_str(&format!("{notice}\n"));
    }
    if let Some(notice) = &checked.found.new_entry_points {
        text.push_str(&format!("{}\n", sanitize_prose(notice)));
    }
    for name in &checked.found.ended_standing {
        text.push_str(&format!("{}\n", ended_standing_message(name)));
    }
    if coverage.covered.is_empty() && coverage.uncovered.is_empty() && plans.is_empty() {
        text.push_str(if request.plans.is_empty() {
            "The pull request changes no file of a target and brings no plan.\n"
        } else {
            "The pull request changes no file of a target, so the approvals of its plans were not checked.\n"
        });
    }
    for CoveredFile { path, plan } in &coverage.covered {
        let path = Untrusted::value(path);
        let found = plans.iter().find(|one| Some(one.name()) == plan.as_deref());
        text.push_str(&match (plan, found.and_then(|one| one.checks()?.basis())) {
            (_, Some(Basis::Standing(used))) => {
                format!("  {path}  under auto-approval rule {}\n", used.name)
            }
            (_, Some(Basis::Unsigned(_))) => format!("  {path}  not signed: below `sign-from`\n"),
            (Some(plan), Some(Basis::Emergency(one))) => {
                format!("  {path}  as {} alone approved in plans/{plan}: EMERGENCY\n", one.signer)
            }
            (Some(plan), None) => format!("  {path}  as approved in plans/{plan}\n"),
            (None, _) => format!("  {path}  needs no plan\n"),
        });
    }
    let listed: BTreeSet<String> =
        coverage.covered.iter().map(|one| format!("{}{}", request.prefix, one.path)).collect();
    for (path, state) in
        coverage.states.iter().filter(|(path, _)| !is_plan_record(&request.prefix, path))
    {
        let state = match state {
            PathState::Outside => "is read by no target",
            PathState::NoEffect => "has no effect on what is rendered",
            PathState::Covered if !listed.contains(path) => {
                "is covered by the plans of the targets that render it"
            }
            PathState::Exempt | PathState::Covered | PathState::Uncovered => continue,
        };
        text.push_str(&format!("  {}  {state}\n", Untrusted::value(path)));
    }
    text
}

/// The message for a standing approval that the pull request's rules put out of force.
pub(super) fn ended_standing_message(name: &str) -> String {
    let name = countersign_review::shell_quote(name);
    format!(
        "This configuration ends auto-approval rule {name}. After the merge, `countersign standing list` says how to put it back in force"
    )
}

/// The message for a module target that the pull request changes without a plan.
pub(super) fn unplanned_message(name: &str) -> String {
    format!(
        "{name} changes with this pull request, and has no plan. Planning runs its modules and providers: a maintainer allows that by starting the pipeline's job `modules`, or with `countersign ci request --allow COMMIT`."
    )
}

/// The JSON output for a check.
fn to_json(checked: &PullRequestCheck) -> serde_json::Value {
    let RequestCheck { changes, plans, judgement, .. } = &checked.found;
    let plans: Vec<_> = plans
        .iter()
        .map(|one| {
            let digest = one.plan().map(|plan| plan.digest());
            let basis = one.checks().and_then(|checks| checks.basis());
            let plan = format!("plans/{}", one.name());
            json!({"plan": plan, "digest": digest, "basis": basis, "refusals": checked.errors_of(one)})
        })
        .collect();
    let (verdict, coverage) = (checked.verdict(), judgement.coverage());
    json!({
        "verified": verdict.is_ok(), "covered": coverage.covered,
        "uncovered": coverage.uncovered, "rules": changes.rules,
        "unplanned": coverage.unplanned,
        "outside": coverage.outside(),
        "paths": coverage.states, "plans": plans, "refusal": verdict.err(),
    })
}
