//! `countersign verify --request`, and the report of a pull request check.

use serde_json::json;

use super::session::Session;
use crate::document::exit_code::Code;
use crate::request::CoveredFile;
use crate::review::Untrusted;
use crate::workflow::WorkflowError;
use crate::workflow::request_check::{PullRequestCheck, check_request};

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
    let fault = checked.error();
    match &fault {
        Some(fault) if !report_only => return Err(fault.clone()),
        _ if session.json() => session.print_json(&to_json(checked)),
        None => session.print(&format!("The request may be merged.\n{}", render_coverage(checked))),
        Some(fault) => session.print(&format!(
            "This check would block the merge if it were required.\n{}{}",
            render_coverage(checked),
            fault.render_entry()
        )),
    }
    Ok(Code::Ok)
}

/// Lists the covered files and the unplanned targets.
fn render_coverage(checked: &PullRequestCheck) -> String {
    let PullRequestCheck { request, plans, coverage, unplanned, .. } = checked;
    let later: String =
        unplanned.iter().map(|name| format!("  {}\n", unplanned_message(name))).collect();
    if !later.is_empty() && plans.is_empty() && coverage.covered.is_empty() {
        return later;
    }
    if request.files.is_empty() && request.built.values().all(Vec::is_empty) && plans.is_empty() {
        return "The request changes no file of a target and brings no plan.\n".to_owned();
    }
    let mut text = String::new();
    for CoveredFile { path, plan } in &coverage.covered {
        let path = Untrusted::value(path);
        text.push_str(&match plan {
            Some(plan) => format!("  {path}  as approved in plans/{plan}\n"),
            None => format!("  {path}  needs no plan\n"),
        });
    }
    text + &later
}

/// The message for a module target that the pull request changes without a plan.
pub(super) fn unplanned_message(name: &str) -> String {
    format!(
        "{name} changes with this request, and has no plan. Planning runs modules and providers of the request: a maintainer allows that with `countersign ci request --allow COMMIT`, or plans after the merge."
    )
}

/// The JSON output for a check.
fn to_json(checked: &PullRequestCheck) -> serde_json::Value {
    let plans: Vec<_> = checked
        .plans
        .iter()
        .map(|one| {
            let digest = one.examined.as_ref().map(|examined| examined.plan().digest());
            json!({"plan": format!("plans/{}", one.name), "digest": digest, "refusals": one.errors})
        })
        .collect();
    let fault = checked.error();
    json!({
        "verified": fault.is_none(), "covered": checked.coverage.covered,
        "uncovered": checked.coverage.uncovered, "rules": checked.request.rules,
        "unplanned": checked.unplanned, "plans": plans, "refusal": fault,
    })
}
