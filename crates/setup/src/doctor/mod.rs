//! `countersign doctor`

mod api;
mod gitea;
mod github;
mod gitlab;
mod level;
mod people;
mod pipeline;
mod project;
mod targets;

use clap::Args;
use countersign_commands::ledger::open::git_environment;
use countersign_core::document::exit_code::Code;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::sanitize::{TextKind, sanitize, sanitize_prose};
use countersign_terminal::session::Session;

use crate::GIT_TIMEOUT;
use serde::Serialize;

/// Check the set-up of the project, its pipeline and its Git host, and name each fix
///
/// Changes nothing, and connects to no cluster or account that a target names; `plan` does. Exits
/// with 1 if there is a problem, and a missing pipeline is one. The Git host's settings are read
/// with `gh` on GitHub, and with COUNTERSIGN_FORGE_TOKEN on GitLab and Gitea.
///
/// Example: countersign doctor
#[derive(Debug, Args)]
pub struct DoctorArgs {}

/// The result of one check.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
enum State {
    Ok,
    /// The gate works, and could be safer or less trouble.
    Advice,
    /// The gate does not work, or does not hold.
    Problem,
    /// It could not be checked.
    Unknown,
}

#[derive(Debug, Serialize)]
struct Finding {
    state: State,
    /// What should be true.
    check: String,
    /// What is true.
    found: String,
    /// What to do; empty if it is.
    fix: String,
    /// Lines of countersign.toml that the fix refers to.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    lines: Vec<String>,
}

#[derive(Default)]
struct Findings(Vec<Finding>);

impl Findings {
    /// `found` says what was found, and so is the check itself if that holds.
    fn add(&mut self, state: State, found: impl Into<String>, fix: impl Into<String>) {
        self.add_with_lines(state, found, fix, Vec::new());
    }

    fn add_with_lines(
        &mut self,
        state: State,
        found: impl Into<String>,
        fix: impl Into<String>,
        lines: Vec<String>,
    ) {
        let fix = if state == State::Ok { String::new() } else { fix.into() };
        let found = found.into();
        self.0.push(Finding { state, check: found.clone(), found, fix, lines });
    }

    /// Adds a check that has failed. `found` says what is true instead.
    fn fail(
        &mut self,
        state: State,
        check: impl Into<String>,
        found: impl Into<String>,
        fix: impl Into<String>,
    ) {
        let (check, found, fix) = (check.into(), found.into(), fix.into());
        self.0.push(Finding { state, check, found, fix, lines: Vec::new() });
    }

    fn require(
        &mut self,
        holds: bool,
        check: impl Into<String>,
        otherwise: impl Into<String>,
        fix: impl Into<String>,
    ) {
        if holds {
            self.add(State::Ok, check, "")
        } else {
            self.fail(State::Problem, check, otherwise, fix)
        }
    }

    fn advise(
        &mut self,
        holds: bool,
        check: impl Into<String>,
        otherwise: impl Into<String>,
        fix: impl Into<String>,
    ) {
        if holds {
            self.add(State::Ok, check, "")
        } else {
            self.fail(State::Advice, check, otherwise, fix)
        }
    }

    /// Requires that something succeeds, and returns its result.
    fn attempt<T>(
        &mut self,
        check: impl Into<String>,
        otherwise: impl Into<String>,
        result: Result<T, WorkflowError>,
    ) -> Option<T> {
        let Err(error) = &result else {
            self.add(State::Ok, check, "");
            return result.ok();
        };
        let reasons = [&[otherwise.into(), error.message().to_owned()], error.causes()].concat();
        let fix = match error.hints() {
            [] => "correct that, and run `countersign doctor` again".to_owned(),
            hints => hints.join("; "),
        };
        self.fail(State::Problem, check, reasons.join(": "), fix);
        None
    }

    fn count(&self, state: State) -> usize {
        self.0.iter().filter(|one| one.state == state).count()
    }
}

/// Runs `doctor`.
pub fn run(session: &mut Session<'_, '_>) -> Result<Code, WorkflowError> {
    let mut findings = Findings::default();
    if let Some(fix) = git_environment(GIT_TIMEOUT, &session.workflow()).outdated_version() {
        findings.fail(State::Problem, "Git is recent enough", "Git is too old", fix);
    }
    if let Some(trusted) = findings.attempt(
        "configuration, trust.json and policies can be read",
        "configuration, trust.json or policies cannot be read",
        session.trusted(false),
    ) {
        project::check(&trusted, &mut findings, &mut session.workflow());
        targets::check(&trusted.config, &mut findings, &mut session.workflow());
        pipeline::check(&trusted, &mut findings, &mut session.workflow());
    }
    level::report(&session.directory, &mut findings);
    let problems = findings.count(State::Problem);
    if session.json() {
        session.print_json(&findings.0);
    } else {
        let mut text = String::new();
        for Finding { state, found, fix, lines, .. } in
            findings.0.iter().filter(|one| one.state != State::Ok || !session.quiet())
        {
            let word = format!("{state:?}").to_lowercase();
            text.push_str(&format!("{word:<8} {}\n", sanitize_prose(found)));
            text.extend(
                (!fix.is_empty()).then(|| format!("         Fix: {}\n", sanitize_prose(fix))),
            );
            for line in lines {
                let line = sanitize(line, TextKind::Source, usize::MAX);
                text.push_str(&format!("           {line}\n"));
            }
        }
        let (advice, unknown) = (findings.count(State::Advice), findings.count(State::Unknown));
        session.print(&format!(
            "{text}Problems: {problems}, advice: {advice}, not checked: {unknown}\n"
        ));
    }
    Ok(if problems == 0 { Code::Ok } else { Code::Error })
}
