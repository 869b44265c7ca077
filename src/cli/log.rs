//! `countersign log`

use std::path::PathBuf;

use clap::Args;
use countersign_commands::ledger::emergencies;
use countersign_commands::ledger::selection::LedgerSelection;
use countersign_commands::log::{LoggedReceipt, log};
use countersign_core::document::exit_code::Code;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::log::{ChainLink, Entry};
use countersign_terminal::session::Session;
use serde_json::{Value, json};

/// Show what was applied, when and with whose approval, and verify the receipts
///
/// Example: countersign log plans/scale-web
#[derive(Debug, Args)]
pub(super) struct LogArgs {
    /// Only receipts of this plan
    #[arg(value_name = "PLAN", conflicts_with_all = ["env", "target"])]
    plan: Option<PathBuf>,
    #[command(flatten)]
    whose: LedgerSelection,
}

pub(super) fn run(args: &LogArgs, session: &mut Session<'_, '_>) -> Result<Code, WorkflowError> {
    let found = log(args.plan.as_deref(), &args.whose, &mut session.workflow())?;
    if session.json() {
        let documents: Vec<Value> = found.with_entries(&session.workflow(), |entries, _| {
            found.receipts.iter().zip(entries).map(to_json).collect()
        });
        session.print_json(&documents);
    } else {
        let style = session.style();
        let text = found.text(style, &session.workflow());
        session.page(&text);
    }
    report_emergencies(session);
    Ok(if found.is_intact() { Code::Ok } else { Code::Error })
}

/// Names the emergencies that wait for their review. Beside JSON, they go to stderr.
pub(super) fn report_emergencies(session: &mut Session<'_, '_>) {
    let Ok(trusted) = session.trusted(false) else { return };
    match emergencies::unreviewed(&trusted, &mut session.workflow()) {
        Ok(lines) if session.json() => lines.iter().for_each(|line| session.warn(line)),
        Ok(lines) => lines.iter().for_each(|line| session.print_line(line)),
        Err(error) => session.warn(&format!(
            "Not checked: whether an emergency waits for its review; {}",
            error.message()
        )),
    }
}

/// The JSON output for a receipt.
fn to_json(
    (LoggedReceipt { target, receipt, link }, entry): (&LoggedReceipt, &Entry<'_>),
) -> Value {
    let approvers: Vec<_> = entry.reasons.iter().map(|one| &one.principal).collect();
    json!({
        "target": target.to_string(), "number": receipt.number, "digest": receipt.digest,
        "plan": receipt.statement.plan, "receipt": receipt.statement.predicate,
        "approvers": approvers, "verified": !matches!(link, ChainLink::Broken(_)),
    })
}
