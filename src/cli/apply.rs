//! `countersign apply`

use std::path::Path;

use countersign_commands::{AppliedPlan, ApplyRequest};
use countersign_core::document::exit_code::Code;
use countersign_gate::apply::ApplyResult;
use countersign_manifest::document::receipt::{Fate, Outcome};
use countersign_manifest::object;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::{Untrusted, shell_quote};
use countersign_terminal::session::Session;
use serde_json::json;

pub(super) fn run(
    args: &ApplyRequest,
    session: &mut Session<'_, '_>,
) -> Result<Code, WorkflowError> {
    let done = countersign_commands::apply(args, &mut session.workflow());
    let result = done.and_then(|done| show_result(args, &done, session));
    result.map_err(|error| match &session.options().trusted {
        Some(trusted) => repeat_trusted_in_hints(&error, trusted),
        None => error,
    })
}

/// Without `--trusted`, the apply that a hint names would be refused, or judged by other rules.
fn repeat_trusted_in_hints(error: &WorkflowError, trusted: &Path) -> WorkflowError {
    let hints = error.hints().iter().map(|hint| repeat_trusted(hint, trusted));
    hints.fold(error.clone().without_hints(), WorkflowError::hint)
}

/// Adds `--trusted` to each apply that a hint names.
pub(super) fn repeat_trusted(hint: &str, trusted: &Path) -> String {
    let complete = |part: &str| {
        if part.starts_with("countersign apply ") && !part.contains(" --trusted ") {
            part.to_owned() + &trusted_option(trusted)
        } else {
            part.to_owned()
        }
    };
    Vec::from_iter(hint.split('`').map(complete)).join("`")
}

/// ` --trusted DIR`, to end a command with.
pub(super) fn trusted_option(trusted: &Path) -> String {
    format!(" --trusted {}", shell_quote(&trusted.display().to_string()))
}

/// Prints what an apply has done, or returns why it is not complete.
pub(super) fn show_result(
    args: &ApplyRequest,
    done: &AppliedPlan,
    session: &mut Session<'_, '_>,
) -> Result<Code, WorkflowError> {
    let (applied, code) = (&done.applied, exit_code(&done.applied));
    if session.json() && code == Code::Ok {
        session.print_json(&json!({
            "outcome": applied.receipt.outcome, "plan": done.plan, "receipt": applied.receipt,
            "file": done.file, "commit": applied.pushed.as_ref().map(|landed| &landed.commit),
        }));
        report_commit(applied, session);
        return Ok(code);
    }
    report_outcome(args, done, session)
}

/// Reports the pushed commit, and warns if the checkout could not be updated to it.
fn report_commit(applied: &ApplyResult, session: &mut Session<'_, '_>) {
    let Some(landed) = &applied.pushed else { return };
    if !session.json() {
        session.print_line(&format!("Committed to branch {}: {}", landed.branch, landed.commit));
    }
    if !landed.checkout_errors.is_empty() {
        let why = landed.checkout_errors.join(": ");
        let line = format!(
            "warning: the remote has the commit, and this checkout does not follow it ({why}); `git fetch`, then `git reset --soft {}` here",
            landed.commit
        );
        session.warn(&line);
    }
}

/// `2 files written`, `1 file was written already`, or both.
fn describe_writes(new: usize, earlier: usize, noun: &str) -> String {
    let items = |count: usize| format!("{count} {noun}{}", if count == 1 { "" } else { "s" });
    let verb = if earlier == 1 { "was" } else { "were" };
    match (new, earlier) {
        (_, 0) => format!("{} written", items(new)),
        (0, _) => format!("{} {verb} written already", items(earlier)),
        _ => format!("{} written, {earlier} {verb} written already", items(new)),
    }
}

fn report_outcome(
    args: &ApplyRequest,
    done: &AppliedPlan,
    session: &mut Session<'_, '_>,
) -> Result<Code, WorkflowError> {
    let (applied, plan, shown) = (&done.applied, &done.place, done.receipt_location());
    let receipt = &applied.receipt;
    let count = |fate: Fate| receipt.items.iter().filter(|item| item.fate == fate).count();
    let written = count(Fate::Written) + count(Fate::AlreadyWritten);
    let left = count(Fate::NotWritten) + count(Fate::Failed);
    let was_done = count(Fate::Written) == 0 && applied.pushed.is_none();
    let code = exit_code(applied);
    let message = match receipt.outcome {
        Outcome::Applied if args.is_source_text => {
            session.print_line(&format!("Recorded {plan}: this job deploys none of its edits."));
            session.print_line(&format!("Receipt: {shown}"));
            return Ok(code);
        }
        Outcome::Applied if applied.has_built_items && was_done => {
            session.print_line(&format!("Recorded {plan}: its sources were written already."));
            session.print_line(&format!("Receipt: {shown}"));
            return Ok(code);
        }
        Outcome::Applied => {
            let counts = describe_writes(
                count(Fate::Written),
                count(Fate::AlreadyWritten),
                applied.item_noun,
            );
            let verb = if was_done { "Recorded" } else { "Applied" };
            session.print_line(&format!("{verb} {plan}: {counts}."));
            for item in &receipt.items {
                let word = match item.fate {
                    Fate::Written if applied.deletions.contains(&item.item) => "deleted",
                    Fate::Written => "written",
                    Fate::AlreadyWritten => "was written already",
                    Fate::NotWritten => "not written",
                    Fate::Failed => "failed",
                };
                let item = Untrusted::value(object::display_item(&item.item));
                session.print(&format!("  {item}  {word}\n"));
            }
            for (name, value) in &receipt.outputs {
                let (name, value) = (Untrusted::name(name), Untrusted::prose(value));
                session.print(&format!("  output  {name} = {value}\n"));
            }
            session.print_line(&format!("Receipt: {shown}"));
            if receipt.awaits_merge().is_some() {
                session.print_line(
                    "Next: merge the pull request. Other applies of this target wait for that.",
                );
            }
            report_commit(applied, session);
            return Ok(code);
        }
        Outcome::NotReady => "everything was written, but not everything is ready",
        Outcome::RolledBack => "apply failed and was rolled back",
        Outcome::Abandoned if receipt.before_merge.is_some() => {
            session.print_line(&format!(
                "Given up: {plan} will not be merged. Its changes stay until the next apply undoes them; the target is free again."
            ));
            session.print_line(&format!("Receipt: {shown}"));
            return Ok(Code::Ok);
        }
        Outcome::Abandoned => {
            let how = match (written, applied.stop.as_slice()) {
                (0, [why, ..]) => format!("what is written of it is not known: {why}"),
                _ => format!("{written} written, {left} not"),
            };
            session.print_line(&format!(
                "Abandoned: {plan} stays partly applied ({how}); the target is free again."
            ));
            session.print_line(&format!("Receipt: {shown}"));
            return Ok(Code::Ok);
        }
        Outcome::FailedClean => "apply failed before its first write, and changed nothing",
        Outcome::Partial => "apply stopped half-way; the target HAS changed",
        Outcome::Indeterminate => "the result of a write is unknown; look at the target",
    };
    if !session.json() {
        for line in applied.snippet.lines() {
            let indent = if line.starts_with(' ') { "  " } else { "" };
            session.print(&format!("{indent}{}\n", Untrusted::prose(line.trim_start())));
        }
    }
    let fault = WorkflowError::new(code, message).because_all(&applied.stop);
    // The hints of a job become the next steps in a comment, and its files are gone by then.
    let mut fault = if args.is_job_of_merge() {
        fault.because(format!("{written} written, {left} not"))
    } else {
        fault.hint(format!("{written} written, {left} not; receipt {shown}"))
    };
    if receipt.outcome == Outcome::RolledBack {
        return Err(fault.hint("the target is free: fix the cause, then plan again"));
    }
    if receipt.outcome == Outcome::NotReady {
        let hint = "nothing is left to be written, and the target is free: inspect what is not ready, then fix or undo it with another plan";
        return Err(fault.hint(hint));
    }
    if args.is_job_of_merge() {
        return Err(fault
            .hint("fix the cause, then run this job again: it goes on where it stopped")
            .hint("if the plan is at fault, merge an approved correction, which supersedes it"));
    }
    if receipt.outcome == Outcome::FailedClean {
        return Err(fault.hint(format!(
            "the target is free, and the approvals still count: fix the cause, then `countersign apply {plan}`, or plan again"
        )));
    }
    let mut resume = "--resume";
    if args.commit {
        resume = "--resume --commit";
        fault = fault.hint("nothing was committed, because the apply is partial: the written files exist only in this checkout");
    }
    if args.saved_plan.is_some() {
        resume = "--resume --saved-plan NEW_FILE";
    }
    if applied.is_stale {
        return Err(fault.hint(format!(
            "the rest of the plan no longer fits the target: give it up with `countersign apply {plan} --abandon --reason …`, and plan again. `countersign apply {plan} {resume}` helps only once the target is put back"
        )));
    }
    Err(fault.hint(format!("fix the cause, then `countersign apply {plan} {resume}`, or give up with `--abandon --reason …` and plan again")))
}

fn exit_code(applied: &ApplyResult) -> Code {
    match applied.receipt.outcome {
        Outcome::Applied | Outcome::Abandoned => Code::Ok,
        Outcome::FailedClean if applied.interrupted => Code::Interrupted,
        Outcome::FailedClean => Code::ApplyFailedClean,
        Outcome::Partial => Code::ApplyPartial,
        Outcome::Indeterminate => Code::Indeterminate,
        Outcome::NotReady => Code::AppliedNotReady,
        Outcome::RolledBack => Code::RolledBack,
    }
}
