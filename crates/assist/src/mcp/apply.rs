//! The `plan_apply` tool. Each apply runs in a separate process, so it continues if the client
//! times out or disconnects.

use std::collections::BTreeMap;
use std::io;
use std::process::{Command, Output, Stdio};
use std::sync::mpsc::sync_channel;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use countersign_commands::Context;
use countersign_commands::apply::process;
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::{Digest, Label};
use countersign_project::workflow_error::WorkflowError;
use schemars::JsonSchema;
use serde::Deserialize;

use super::propose::plan_folder;
use super::tools::ToolError;

/// How long a call waits for the apply. Clients time out after a minute, some after ten seconds.
const WAIT_TIMEOUT: Duration = Duration::from_secs(8);

/// The approved plan to apply.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Order {
    /// Name of the plan
    plan: Label,
    /// Digest of the plan, as shown by plan_status and plan_review
    digest: Digest,
}

/// The applies that this server started, by plan: `None` while running, then their output.
#[derive(Default)]
pub(super) struct ApplyTracker(Mutex<BTreeMap<Label, Option<String>>>);

impl ApplyTracker {
    /// Marks the plan as running. Returns `false` if it already is.
    fn try_start(&self, plan: &Label) -> bool {
        let mut applies = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let free = applies.get(plan).is_none_or(Option::is_some);
        if free {
            applies.insert(plan.clone(), None);
        }
        free
    }

    fn finish(&self, plan: &Label, said: String) {
        let mut applies = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        applies.insert(plan.clone(), Some(said));
    }

    /// A note on the running or last apply, to append to the plan's status.
    pub(super) fn status_note(&self, plan: &Label) -> Option<String> {
        let applies = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        applies.get(plan).map(|said| match said {
            None => "plan_apply is still running: check again later.\n".to_owned(),
            Some(said) => format!("The last plan_apply said:\n{said}"),
        })
    }
}

/// Starts an apply and waits up to [`WAIT_TIMEOUT`] for it to finish.
pub(super) fn apply(
    order: Order,
    context: &Context,
    applies: &Arc<ApplyTracker>,
) -> Result<String, ToolError> {
    let mut command = command(&order, context)?;
    let plan = order.plan;
    if !applies.try_start(&plan) {
        let message = format!("plan_apply is already running for {plan}");
        let fault = WorkflowError::new(Code::LockHeld, message);
        return Err(fault.hint("plan_status reports the outcome").into());
    }
    let (sender, end) = sync_channel(1);
    let (of, known) = (plan.clone(), Arc::clone(applies));
    let child = command.spawn();
    std::thread::spawn(move || {
        let said = to_tool_result(child.and_then(std::process::Child::wait_with_output));
        let (Ok(text) | Err(text)) = &said;
        known.finish(&of, text.clone());
        // The caller may have timed out.
        let _unheard = sender.send(said.map_err(ToolError::Output));
    });
    end.recv_timeout(WAIT_TIMEOUT).unwrap_or_else(|_at_work| {
        Ok(format!(
            "The apply of {plan} is still running in the background. plan_status reports the outcome.\n"
        ))
    })
}

fn command(order: &Order, context: &Context) -> Result<Command, WorkflowError> {
    let mut command = process::command(&plan_folder(&order.plan), order.digest, true, context)?;
    command.stdout(Stdio::piped()).stderr(Stdio::piped());
    Ok(command)
}

/// Returns the output of an apply, as an error if it failed.
fn to_tool_result(output: io::Result<Output>) -> Result<String, String> {
    let Output { status, stdout, stderr } = output.map_err(|error| {
        countersign_review::error_text(&WorkflowError::from_error(Code::Error, &error), None)
    })?;
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    let text = text(&stdout) + &text(&stderr);
    match status.code() {
        Some(0) => Ok(text),
        Some(_) => Err(text),
        None => Err(format!("{text}The apply was killed by a signal ({status}).\n")),
    }
}
