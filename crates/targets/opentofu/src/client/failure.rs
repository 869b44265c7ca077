//! Errors from OpenTofu and Terraform. Their messages can contain secrets and must be redacted
//! before display.

use serde::Deserialize;
use serde_json::Value;
use thiserror::Error;

/// The category of a failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TofuErrorKind {
    /// The module or its inputs are invalid.
    Configuration,
    /// A provider is missing from the lock file or does not match it.
    UnlockedProvider,
    /// The state is locked.
    StateLocked,
    /// The state changed after the plan file was created.
    StalePlan,
    /// The state could not be stored.
    StateNotSaved,
    /// `prevent_destroy`, a precondition or a postcondition blocks the change.
    Blocked,
    /// A Terragrunt dependency lacks an output that the unit uses.
    MissingOutputs,
    /// The run was interrupted.
    Interrupted,
    /// The process was killed by a signal.
    Killed,
    /// It cannot be started.
    Start,
    /// It cannot be run in a sandbox.
    Sandbox,
}

/// A failed OpenTofu or Terraform command.
#[derive(Clone, Debug, Error)]
#[error("{program} {command} failed{}", told(.problems))]
pub struct TofuError {
    /// The program.
    pub program: &'static str,
    /// The subcommand.
    pub command: &'static str,
    /// The category of the failure.
    pub why: TofuErrorKind,
    /// The error messages, in order.
    pub problems: Vec<String>,
    /// Whether it ran in a sandbox, which hides most of the machine.
    pub sandboxed: bool,
    /// Expressions and their values, as quoted in the diagnostics. Never displayed.
    pub(crate) quoted: Vec<(String, String)>,
}

impl TofuError {
    /// Whether saving the state is all that failed.
    pub fn is_only_unsaved_state(&self) -> bool {
        let phrases = ["Failed to save state", "Failed to persist state"];
        let is_about_saving = |problem: &String| phrases.iter().any(|one| problem.contains(one));
        self.why == TofuErrorKind::StateNotSaved && self.problems.iter().all(is_about_saving)
    }
}

fn told(problems: &[String]) -> String {
    match problems {
        [] => String::new(),
        [only] => format!(": {only}"),
        [first, rest @ ..] => format!(": {first} (and {} more)", rest.len()),
    }
}

/// An error or warning from the program.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct Diagnostic {
    /// `error` or `warning`.
    pub severity: String,
    /// A short description.
    pub summary: String,
    /// The full explanation.
    pub detail: String,
    /// The object that it is about; empty if none.
    pub address: String,
    /// The source location.
    range: Value,
    /// The source excerpt, with the values of its expressions.
    snippet: Value,
}

impl Diagnostic {
    /// Whether it is an error.
    pub fn is_error(&self) -> bool {
        self.severity == "error"
    }

    /// Formats the diagnostic on one line, with its location.
    pub fn line(&self) -> String {
        let at = self.range.get("filename").and_then(Value::as_str).map(|file| {
            let line = self.range.pointer("/start/line").and_then(Value::as_u64);
            let line = line.map(|line| format!(", line {line}")).unwrap_or_default();
            format!("{file}{line}: ")
        });
        let of = match self.address.is_empty() {
            true => String::new(),
            false => format!("{}: ", self.address),
        };
        let detail = self.detail.split_whitespace().collect::<Vec<_>>().join(" ");
        let detail = if detail.is_empty() { detail } else { format!(": {detail}") };
        format!("{}{of}{}{detail}", at.unwrap_or_default(), self.summary.trim_end_matches('.'))
    }

    /// The quoted expressions and their values.
    pub fn values(&self) -> impl Iterator<Item = (&str, &str)> {
        let all = self.snippet.get("values").and_then(Value::as_array);
        all.into_iter().flatten().filter_map(|one| {
            let text = |name| one.get(name).and_then(Value::as_str);
            let said = text("statement")?.strip_prefix("is ")?;
            Some((text("traversal")?, said.trim_matches('"')))
        })
    }
}

/// Parses plain-text output, in which each error starts with `Error: `.
pub(super) fn parse_diagnostics(text: &str) -> Vec<Diagnostic> {
    let mut found: Vec<Diagnostic> = Vec::new();
    for line in text.lines() {
        let line = line.trim_start_matches(['│', '╷', '╵', ' ']);
        if let Some(summary) = line.strip_prefix("Error: ") {
            let (severity, summary) = ("error".to_owned(), summary.to_owned());
            found.push(Diagnostic { severity, summary, ..Diagnostic::default() });
        } else if let Some(last) = found.last_mut() {
            last.detail.push_str(line);
            last.detail.push('\n');
        }
    }
    if found.is_empty() && !text.trim().is_empty() {
        let summary = text.split_whitespace().collect::<Vec<_>>().join(" ");
        found.push(Diagnostic { severity: "error".to_owned(), summary, ..Diagnostic::default() });
    }
    found
}

/// Classifies errors by phrases that OpenTofu and Terraform both use.
pub(super) fn classify(errors: &[Diagnostic]) -> TofuErrorKind {
    const PHRASES: [(&str, TofuErrorKind); 17] = [
        ("but detected no outputs", TofuErrorKind::MissingOutputs),
        ("There is no variable named \"dependency\"", TofuErrorKind::MissingOutputs),
        ("Error acquiring the state lock", TofuErrorKind::StateLocked),
        ("Saved plan is stale", TofuErrorKind::StalePlan),
        ("Saved plan does not match the given state", TofuErrorKind::StalePlan),
        ("Failed to save state", TofuErrorKind::StateNotSaved),
        ("Failed to persist state", TofuErrorKind::StateNotSaved),
        ("Inconsistent dependency lock file", TofuErrorKind::UnlockedProvider),
        ("Provider dependency changes detected", TofuErrorKind::UnlockedProvider),
        ("Required plugins are not installed", TofuErrorKind::UnlockedProvider),
        ("Dependency lock file", TofuErrorKind::UnlockedProvider),
        ("does not match any of the checksums", TofuErrorKind::UnlockedProvider),
        ("doesn't match any of the checksums", TofuErrorKind::UnlockedProvider),
        ("nstance cannot be destroyed", TofuErrorKind::Blocked),
        ("Resource precondition failed", TofuErrorKind::Blocked),
        ("Resource postcondition failed", TofuErrorKind::Blocked),
        ("Module output value precondition failed", TofuErrorKind::Blocked),
    ];
    let says = |words: &str| {
        errors.iter().any(|one| one.summary.contains(words) || one.detail.contains(words))
    };
    let found = PHRASES.iter().find(|(words, _)| says(words)).map(|(_, why)| *why);
    let lacks_output = says("Unsupported attribute") && says("dependency.") && says(".outputs");
    found
        .or(lacks_output.then_some(TofuErrorKind::MissingOutputs))
        .unwrap_or(TofuErrorKind::Configuration)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unsaved_state_does_not_hide_other_errors() {
        let mut error = TofuError {
            program: "tofu",
            command: "apply",
            why: TofuErrorKind::StateNotSaved,
            problems: vec!["Failed to persist state to backend".to_owned()],
            sandboxed: false,
            quoted: Vec::new(),
        };
        assert!(error.is_only_unsaved_state());
        error.problems.push("Module output value precondition failed".to_owned());
        assert!(!error.is_only_unsaved_state());
    }
}
