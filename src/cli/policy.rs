//! `countersign policy check`, `policy test`, `policy digest`

use std::path::PathBuf;

use clap::{Args, Subcommand};
use countersign_commands::plan_files::folder;
use countersign_core::document::exit_code::Code;
use countersign_gate::evaluate_policies;
use countersign_gate::policy::evaluate::{WorkerLimits, run_tests};
use countersign_policy::test::Outcome;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::Untrusted;
use countersign_terminal::session::Session;
use serde_json::json;

/// Check plans against the policies, or test the policies
#[derive(Debug, Subcommand)]
pub(super) enum PolicyCommand {
    Check(CheckArgs),
    /// Run the Rego unit tests of every bundle
    ///
    /// Example: countersign policy test
    Test,
    /// Print the digest of the loaded policies, as recorded in approvals
    ///
    /// Example: countersign policy digest
    Digest,
}

/// Check plans against the policies, offline
///
/// Example: countersign policy check plans/scale-web
#[derive(Debug, Args)]
pub(super) struct CheckArgs {
    /// The plans' directories, or their plan.json
    #[arg(value_name = "PLAN", required = true)]
    plan: Vec<PathBuf>,
}

pub(super) fn run(
    command: &PolicyCommand,
    session: &mut Session<'_, '_>,
) -> Result<Code, WorkflowError> {
    match command {
        PolicyCommand::Check(args) => check(args, session),
        PolicyCommand::Test => test(session),
        PolicyCommand::Digest => digest(session),
    }
}

fn check(args: &CheckArgs, session: &mut Session<'_, '_>) -> Result<Code, WorkflowError> {
    let trusted = session.trusted(false)?;
    let worker = session.process().program.clone();
    let mut verdicts = Vec::new();
    for typed in &args.plan {
        let folder =
            folder::open(typed, trusted.config.limits.max_plan_bytes, &session.workflow())?;
        let plan = folder.plan()?;
        session.progress("evaluating policies");
        let verdict = evaluate_policies(&worker, &trusted, &plan)?;
        verdicts.push((folder.raw_path, folder.display_path, verdict));
    }
    let denied = verdicts.iter().any(|(_, _, verdict)| !verdict.passes());
    if session.json() {
        let all: Vec<_> =
            verdicts.iter().map(|(plan, _, v)| json!({"plan": plan, "verdict": v})).collect();
        session.print_json(&all);
    } else {
        for (_, plan, verdict) in &verdicts {
            let text = countersign_review::verdict(plan, verdict, session.line_oriented_style());
            session.print(&text);
        }
    }
    Ok(if denied { Code::PolicyDenied } else { Code::Ok })
}

/// Runs the Rego unit tests of every bundle.
fn test(session: &mut Session<'_, '_>) -> Result<Code, WorkflowError> {
    let trusted = session.trusted(false)?;
    let worker = session.process().program.clone();
    session.progress("running the tests");
    let report = run_tests(&worker, &trusted.bundle, WorkerLimits::default())?;
    if session.json() {
        session.print_json(&report);
    } else {
        let mut text = String::new();
        for result in &report.tests {
            let word = match &result.outcome {
                Outcome::Passed => "pass",
                Outcome::Failed => "FAIL",
                Outcome::Error(_) => "ERROR",
                Outcome::Skipped => "skipped",
            };
            let (name, file) = (Untrusted::value(&result.name), Untrusted::name(&result.file));
            text.push_str(&format!("{word}  {name}  {file}:{}\n", result.line));
            if let Outcome::Error(message) = &result.outcome {
                text.push_str(&format!("      > {}\n", Untrusted::prose(message)));
            }
        }
        let good = report.tests.iter().filter(|r| r.outcome == Outcome::Passed).count();
        text.push_str(&format!("{good} of {} tests pass\n", report.tests.len()));
        session.print(&text);
    }
    Ok(if report.passes() { Code::Ok } else { Code::Error })
}

/// Prints the digest of the loaded policies.
fn digest(session: &mut Session<'_, '_>) -> Result<Code, WorkflowError> {
    let trusted = session.trusted(false)?;
    if session.json() {
        let files: Vec<_> = trusted.bundle.files().iter().map(|file| file.name()).collect();
        session.print_json(&json!({"digest": trusted.bundle.digest(), "files": files}));
    } else {
        session.print(&format!("{}\n", trusted.bundle.digest()));
    }
    Ok(Code::Ok)
}
