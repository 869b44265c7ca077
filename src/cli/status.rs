//! `countersign status`

mod requests;

use std::path::{Path, PathBuf};

use clap::Args;
use countersign_commands::rules::protected_rules;
use countersign_commands::session::masker;
use countersign_commands::standing::manage::{self, Ending};
use countersign_commands::status::MAX_EXAMINED;
use countersign_commands::status::overview::overview;
use countersign_commands::{PlanState, PlanStatus, outstanding};
use countersign_core::document::exit_code::Code;
use countersign_project::trusted::read_settings;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::sanitize::sanitize_prose;
use countersign_terminal::session::Session;
use serde_json::{Value, json};

/// With records in refs, a checkout has no plans however many there were.
const NOTHING_LEFT: &str = "No merged plan is left to apply. `countersign status --requests` lists the open pull requests with plans, and `countersign log` the applies.\n";

/// Show what each change does, and whom it waits for
///
/// Without arguments, it has one line for each change. It also lists the open pull requests that wait
/// for you, what is merged and not applied, and the auto-approval rules that end within two weeks. Name a plan, or pass -v, for
/// details.
///
/// Example: countersign status plans/scale-web
#[derive(Debug, Args)]
pub(super) struct StatusArgs {
    /// The plans' directories; defaults to all plans in the project
    #[arg(value_name = "PLAN")]
    plan: Vec<PathBuf>,
    /// Only plans with this status
    #[arg(long, value_enum)]
    state: Option<PlanState>,
    /// List the plans of all open pull requests, instead of those in the checkout
    #[arg(long, conflicts_with = "plan")]
    requests: bool,
}

pub(super) fn run(args: &StatusArgs, session: &mut Session<'_, '_>) -> Result<Code, WorkflowError> {
    super::log::report_emergencies(session);
    if args.requests {
        return requests::list_all(args.state, session);
    }
    let is_overview = args.plan.is_empty() && args.state.is_none();
    let (mut found, endings) = {
        let mut own = session.workflow();
        let rules = protected_rules::newer(false, &mut own);
        let session = &mut match &rules {
            Some(rules) => own.with_rules(rules.path()),
            None => own,
        };
        let found = countersign_commands::status(&args.plan, session)?;
        if let Ok((_, root)) = read_settings(&session.trusted_folder(false)?) {
            session.warn_of_expiry(&root);
        }
        let trusted = is_overview.then(|| session.trusted(false)).transpose()?;
        (found, trusted.map(|trusted| manage::endings(&trusted, session.now())).unwrap_or_default())
    };
    let endings = endings.iter().map(|Ending { problem, fix }| {
        format!("Note: {}\n  Next: {fix}\n", sanitize_prose(problem))
    });
    if let Some(trusted) = &session.options().trusted {
        for status in &mut found {
            status.next = super::apply::repeat_trusted(&status.next, trusted);
        }
    }
    found.retain(|one| args.state.is_none_or(|wanted| wanted == one.state));
    if session.json() {
        let documents: Vec<Value> = found.iter().map(to_json).collect();
        endings.collect::<String>().lines().for_each(|line| session.warn(line));
        session.print_json(&documents);
        return Ok(Code::Ok);
    }
    let applied = found.iter().filter(|one| one.state == PlanState::Applied).count();
    let mut texts = Vec::new();
    if is_overview && applied > MAX_EXAMINED {
        found.retain(|one| one.state != PlanState::Applied);
        texts.push(format!(
            "{applied} plans are applied: `countersign status --state applied` lists them.\n"
        ));
    }
    let (style, quiet) = (session.style(), session.quiet());
    if !args.plan.is_empty() || style.reasons {
        texts.extend(found.iter().map(|one| one.text(style, quiet)));
    } else if !found.is_empty() {
        texts.push(overview(&found, quiet, &masker::for_context(session)));
    }
    texts.extend(is_overview.then(|| requests::waiting_for_user(session)).flatten());
    if is_overview {
        texts.extend(merged_and_not_applied(&found, session)?);
    }
    texts.extend(endings);
    match (texts.is_empty(), args.state) {
        (true, Some(state)) => session.print(&format!("No plan is {}.\n", state.label())),
        (true, None) if session.trusted(false)?.config.keeps_records_in_refs() => {
            session.print(NOTHING_LEFT)
        }
        (true, None) => session.print(countersign_commands::NO_PLAN),
        (false, _) => session.print(&texts.join("\n")),
    }
    Ok(Code::Ok)
}

/// The merged plans that are left to apply, apart from those that are `shown` from the checkout.
fn merged_and_not_applied(
    shown: &[PlanStatus],
    session: &mut Session<'_, '_>,
) -> Result<Option<String>, WorkflowError> {
    let mut plans = outstanding::list(&mut session.workflow())?;
    plans.retain(|plan| {
        shown.iter().all(|status| !Path::new(&status.raw_path).ends_with(&plan.name))
    });
    let lines: String = plans.iter().map(|plan| format!("  {plan}\n")).collect();
    Ok((!plans.is_empty()).then(|| format!("Merged, and not applied:\n{lines}")))
}

/// The JSON output for a plan's status.
fn to_json(one: &PlanStatus) -> Value {
    let PlanStatus { raw_path: typed, state, refusals, next, .. } = one;
    match &one.examined {
        None if one.digest.is_some() => json!({
            "plan": typed, "digest": one.digest, "state": state, "refusals": refusals, "next": next,
            "standing": null, "denied": null, "mergedUnapplied": false,
        }),
        None => json!({"plan": typed, "state": state, "refusals": refusals}),
        Some(examined) => json!({
            "plan": typed, "digest": one.digest, "state": state, "standing": examined.quorum(),
            "denied": examined.verdict().map(|verdict| &verdict.deny),
            "refusals": refusals, "next": next,
            "mergedUnapplied": one.merged_unapplied,
        }),
    }
}
