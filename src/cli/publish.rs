//! `countersign publish`

use std::path::{Component, PathBuf};
use std::time::Duration;

use clap::Args;
use countersign_commands::publish::{self, Hold, Round, Route, StartRequest, State};
use countersign_commands::session::masker;
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Digest;
use countersign_core::trust::root::TrustRoot;
use countersign_project::clock::Deadline;
use countersign_project::git::{ObjectId, RefName, Remote};
use countersign_project::subprocess::{self, Limits};
use countersign_project::workflow_error::WorkflowError;
use countersign_review::sanitize::sanitize_prose;
use countersign_terminal::options::OutputFormat;
use countersign_terminal::output;
use countersign_terminal::session::Session;
use serde_json::{Value, json};

use super::trust;

/// How long the command of `--on-hold` may run.
const ALARM_TIMEOUT: Duration = Duration::from_secs(60);

/// Copy what was approved to a second repository, from which Flux or Argo CD deploys
///
/// Runs where the Git host has no rights, and believes only signatures. Holds at the first change
/// that no approval covers. Exits with 0 if it is up to date, 2 if it has published, and 11 if it
/// holds.
///
/// Example: countersign publish --from git@git.example:a/ops --to git@cd.example:ops --every 1m
#[derive(Debug, Args)]
pub(super) struct PublishArgs {
    /// The repository that people work in
    #[arg(long, value_name = "URL")]
    from: String,
    /// The repository that the controller reads, and only this command writes
    #[arg(long, value_name = "URL")]
    to: String,
    /// The protected branch
    #[arg(long, value_name = "NAME", default_value = "main")]
    branch: String,
    /// Repeat after this time, such as 30s or 5m, until interrupted
    #[arg(long, value_name = "TIME", value_parser = parse_interval)]
    every: Option<i64>,
    /// Run this shell command when a hold or a failure begins; its input is the result as JSON
    #[arg(long, value_name = "COMMAND")]
    on_hold: Option<String>,
    /// Begin with this commit, which is published as it is; give its full id
    #[arg(long, value_name = "COMMIT", conflicts_with_all = ["every", "on_hold"])]
    start: Option<ObjectId>,
    /// With --start: confirm the keys by the sha256 that `countersign trust show` prints
    #[arg(long, value_name = "SHA256", requires = "start")]
    trust_digest: Option<Digest>,
    /// With --start: the project's directory, if it is not the root of the repository
    #[arg(long, value_name = "DIR", requires = "start")]
    project: Option<String>,
}

fn parse_interval(text: &str) -> Result<i64, String> {
    let seconds = text.strip_suffix('s').and_then(|number| number.parse().ok());
    seconds.filter(|seconds| *seconds > 0).map_or_else(|| super::approve::parse_duration(text), Ok)
}

pub(super) fn run(
    args: &PublishArgs,
    session: &mut Session<'_, '_>,
) -> Result<Code, WorkflowError> {
    let route = Route {
        from: remote(&args.from, session)?,
        to: remote(&args.to, session)?,
        branch: RefName::branch(&args.branch)
            .map_err(|error| WorkflowError::from_error(Code::Usage, &error))?,
    };
    if let Some(commit) = &args.start {
        return start(args, &route, commit, session);
    }
    let Some(seconds) = args.every else {
        let result = run_round(args, &route, session);
        let code = report(&result, session);
        raise_alarm_for_failure(args, &result, session);
        return Ok(code);
    };
    session.catch_signals().map_err(WorkflowError::general)?;
    let mut previous = Value::Null;
    let mut is_failure_known = false;
    loop {
        let result = run_round(args, &route, session);
        if session.is_interrupted() {
            return Ok(Code::Ok);
        }
        // A log tells what changes.
        let outcome = to_json(&result);
        if outcome != previous {
            report(&result, session);
        }
        // A failure that lasts is one failure, once somebody was told about it.
        is_failure_known = result.is_err()
            && (is_failure_known || raise_alarm_for_failure(args, &result, session));
        previous = outcome;
        session.pause_progress();
        let next = Deadline::after(Duration::from_secs(seconds.unsigned_abs()));
        while let Some(left) = next.remaining() {
            if session.is_interrupted() {
                return Ok(Code::Ok);
            }
            std::thread::sleep(left.min(Duration::from_millis(200)));
        }
    }
}

/// The publisher's clone has no named remotes, and is in another folder than the user.
fn remote(typed: &str, session: &Session<'_, '_>) -> Result<Remote, WorkflowError> {
    let usage = |error| WorkflowError::from_error(Code::Usage, &error);
    if typed.contains(':') {
        return typed.parse().map_err(usage);
    }
    // The record is named after the address, which must be the same while the repository is missing.
    let mut path = PathBuf::new();
    for part in session.path(typed.as_ref()).components() {
        if part == Component::ParentDir { _ = path.pop() } else { path.push(part) }
    }
    path.to_string_lossy().parse().map_err(usage)
}

fn start(
    args: &PublishArgs,
    route: &Route,
    commit: &ObjectId,
    session: &mut Session<'_, '_>,
) -> Result<Code, WorkflowError> {
    let project =
        args.project.as_deref().unwrap_or_default().trim_start_matches("./").trim_matches('/');
    let request = StartRequest { commit, project: if project == "." { "" } else { project } };
    let confirm = &mut |root: &TrustRoot, session: &mut countersign_commands::Session<'_>| {
        confirm(root, args.trust_digest, session)
    };
    publish::start(route, request, confirm, &mut session.workflow())?;
    if session.json() {
        session.print_json(&json!({"state": State::Published, "published": commit}));
    } else {
        session.print(&format!("Published {commit} as the start.\n"));
        session.note("From here on, run the same command without --start, and with `--every 1m`.");
    }
    Ok(Code::Ok)
}

fn confirm(
    root: &TrustRoot,
    expected: Option<Digest>,
    session: &mut countersign_commands::Session<'_>,
) -> Result<(), WorkflowError> {
    let digest = root.digest();
    match expected {
        Some(expected) if expected == digest => return Ok(()),
        Some(expected) => {
            let message = format!("trust.json of that commit has sha256 {digest}, not {expected}");
            return Err(WorkflowError::new(Code::TrustInvalid, message)
                .hint("find out why they differ; without --trust-digest, its keys are shown"));
        }
        None => {}
    }
    trust::show::describe(root).lines().for_each(|line| session.warn(line));
    let question =
        "These keys decide what is published. Has each person confirmed theirs? Type yes:";
    if session.ask(question, "--trust-digest SHA256")? != "yes" {
        return Err(WorkflowError::new(
            Code::Error,
            "the keys are not confirmed; nothing was changed",
        ));
    }
    Ok(())
}

fn run_round(
    args: &PublishArgs,
    route: &Route,
    session: &mut Session<'_, '_>,
) -> Result<Round, WorkflowError> {
    let alarm = &mut |round: &Round, session: &mut countersign_commands::Session<'_>| {
        args.on_hold.as_deref().is_some_and(|command| raise_alarm(command, &json!(round), session))
    };
    let result = publish::round(route, alarm, &mut session.workflow());
    result.map_err(|error| error.masked(&masker::for_context(session)))
}

/// Runs the command of `--on-hold` if a round has failed. Returns whether somebody was told.
fn raise_alarm_for_failure(
    args: &PublishArgs,
    result: &Result<Round, WorkflowError>,
    session: &mut Session<'_, '_>,
) -> bool {
    let Some(command) = &args.on_hold else { return false };
    result.as_ref().is_err_and(|error| error.code() != Code::LockHeld)
        && raise_alarm(command, &to_json(result), &mut session.workflow())
}

/// Returns whether the command succeeded.
fn raise_alarm(
    command: &str,
    result: &Value,
    session: &mut countersign_commands::Session<'_>,
) -> bool {
    let mut shell = subprocess::command("/bin/sh", &session.environment);
    shell.args(["-c", command]).current_dir(&session.directory);
    let interrupted = &|| session.is_interrupted();
    let limits = Limits { timeout: ALARM_TIMEOUT, max_output: 1 << 20, interrupted };
    let cause = match subprocess::run(&mut shell, &[output::json(result).as_bytes()], limits) {
        Ok(output) if output.status.success() => return true,
        Ok(output) => {
            format!("{}: {}", output.status, String::from_utf8_lossy(&output.stderr).trim())
        }
        Err(_) => "it did not run to its end".to_owned(),
    };
    session.warn(&format!("The command of --on-hold failed: {cause}"));
    false
}

fn to_json(result: &Result<Round, WorkflowError>) -> Value {
    match result {
        Ok(round) => json!(round),
        Err(error) => {
            let mut failure = json!(error);
            if let Some(members) = failure.as_object_mut() {
                members.insert("state".to_owned(), "failed".into());
            }
            failure
        }
    }
}

/// Prints a result, and returns its exit code.
fn report(result: &Result<Round, WorkflowError>, session: &mut Session<'_, '_>) -> Code {
    session.pause_progress();
    match result {
        _ if session.json() => session.print_json(&to_json(result)),
        Ok(round) => session.print(&describe(round)),
        Err(error) => output::write_error(error, OutputFormat::Text, session.process()),
    }
    match result.as_ref().map(|round| round.state) {
        Ok(State::UpToDate) => Code::Ok,
        Ok(State::Published) => Code::ChangesPresent,
        Ok(State::Held) => Code::ApprovalRequired,
        // No failure may look like a hold.
        Err(error) if error.code() == Code::ApprovalRequired => Code::Error,
        Err(error) => error.code(),
    }
}

fn describe(Round { previous, published, hold, .. }: &Round) -> String {
    let mut text = match hold {
        _ if published != previous => format!("Published {published}.\n"),
        Some(_) => format!("The published commit stays {published}.\n"),
        None => format!("Up to date at {published}.\n"),
    };
    if let Some(Hold { commit, authors, reasons, hints, .. }) = hold {
        let authors = Vec::from_iter(authors.iter().map(String::as_str)).join(", ");
        let by =
            if authors.is_empty() { authors } else { format!(", by {}", sanitize_prose(&authors)) };
        text.push_str(&format!("Holding at {commit}{by}:\n"));
        text.extend(reasons.iter().map(|reason| format!("  {}\n", sanitize_prose(reason))));
        text.extend(hints.iter().map(|hint| format!("Hint: {}\n", sanitize_prose(hint))));
    }
    text
}
