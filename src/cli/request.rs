//! `countersign verify --request`, and the report of a pull request check.

use serde_json::json;

use super::session::Session;
use crate::document::exit_code::Code;
use crate::request::Covered;
use crate::review::Untrusted;
use crate::workflow::WorkflowError;
use crate::workflow::request_check::{Checked, check_request};

pub(super) fn run(report_only: bool, session: &mut Session<'_, '_>) -> Result<Code, WorkflowError> {
    let checked = check_request(&mut session.work())?;
    tell(&checked, report_only, session)
}

/// Prints the result of the check.
///
/// # Errors
/// The pull request may not be merged, and `report_only` is not set.
pub(super) fn tell(
    checked: &Checked,
    report_only: bool,
    session: &mut Session<'_, '_>,
) -> Result<Code, WorkflowError> {
    let fault = checked.fault();
    match &fault {
        Some(fault) if !report_only => return Err(fault.clone()),
        _ if session.json() => session.print_json(&document(checked)),
        None => session.print(&format!("The request may be merged.\n{}", lines(checked))),
        Some(fault) => session.print(&format!(
            "This check would block the merge if it were required.\n{}{}",
            lines(checked),
            fault.entry()
        )),
    }
    Ok(Code::Ok)
}

/// Lists the covered files and the unplanned targets.
fn lines(checked: &Checked) -> String {
    let Checked { request, plans, coverage, unplanned, .. } = checked;
    let later: String = unplanned.iter().map(|name| format!("  {}\n", not_planned(name))).collect();
    if !later.is_empty() && plans.is_empty() && coverage.covered.is_empty() {
        return later;
    }
    if request.files.is_empty() && request.built.values().all(Vec::is_empty) && plans.is_empty() {
        return "The request changes no file of a target and brings no plan.\n".to_owned();
    }
    let mut text = String::new();
    for Covered { path, plan } in &coverage.covered {
        let path = Untrusted::value(path);
        text.push_str(&match plan {
            Some(plan) => format!("  {path}  as approved in plans/{plan}\n"),
            None => format!("  {path}  needs no plan\n"),
        });
    }
    text + &later
}

/// The message for a module target that the pull request changes without a plan.
pub(super) fn not_planned(name: &str) -> String {
    format!(
        "{name} changes with this request, and has no plan. Planning runs modules and providers of the request: a maintainer allows that with `countersign ci request --allow COMMIT`, or plans after the merge."
    )
}

/// The JSON output for a check.
fn document(checked: &Checked) -> serde_json::Value {
    let plans: Vec<_> = checked
        .plans
        .iter()
        .map(|one| {
            let digest = one.examined.as_ref().map(|examined| examined.plan().digest());
            json!({"plan": format!("plans/{}", one.name), "digest": digest, "refusals": one.faults})
        })
        .collect();
    let fault = checked.fault();
    json!({
        "verified": fault.is_none(), "covered": checked.coverage.covered,
        "uncovered": checked.coverage.uncovered, "rules": checked.request.rules,
        "unplanned": checked.unplanned, "plans": plans, "refusal": fault,
    })
}
