//! Reports usage errors like any other error: with an exit code and hints, as JSON if requested.

use std::ffi::OsString;

use clap::CommandFactory as _;
use clap::error::{ContextKind, ContextValue, ErrorKind};
use countersign_core::document::exit_code::Code;
use countersign_project::workflow_error::WorkflowError;
use countersign_terminal::options::OutputFormat;
use countersign_terminal::output;
use countersign_terminal::process::ProcessContext;

use super::Cli;

/// Prints clap's help, version or usage error, and returns the exit code.
pub(super) fn show(
    error: &clap::Error,
    arguments: &[OsString],
    process: &mut ProcessContext<'_>,
) -> Code {
    let text = error.render().to_string();
    if !error.use_stderr() {
        output::write_best_effort(process.stdout, &text);
        return Code::Ok;
    }
    let output = requested_format(arguments);
    if error.kind() == ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand {
        if output == OutputFormat::Json {
            let fault = WorkflowError::new(Code::Usage, "a command is missing");
            output::write_error(&fault.hint("`countersign --help` lists them"), output, process);
        } else {
            output::write_best_effort(process.stderr, &text);
        }
        return Code::Usage;
    }
    let command = command_path(arguments);
    let fault = match (command.as_str(), unexpected_argument(error)) {
        ("countersign plan", Some(word)) if !word.starts_with('-') => file_without_option(word),
        ("countersign apply", Some("--force")) => no_force(),
        _ => usage_error(&text, &command),
    };
    output::write_error(&fault, output, process);
    Code::Usage
}

fn unexpected_argument(error: &clap::Error) -> Option<&str> {
    let Some(ContextValue::String(word)) = error.get(ContextKind::InvalidArg) else { return None };
    (error.kind() == ErrorKind::UnknownArgument).then_some(word)
}

fn no_force() -> WorkflowError {
    WorkflowError::new(Code::Usage, "an apply cannot be forced")
        .hint("`countersign status` says what a plan lacks")
        .hint("if trust.json allows it, one person can sign with `countersign approve --emergency`")
}

fn file_without_option(word: &str) -> WorkflowError {
    let file = countersign_review::shell_quote(word);
    WorkflowError::new(Code::Usage, format!("unexpected argument '{word}' found"))
        .hint(format!(
            "to plan that file or directory, name it with -f: `countersign plan -f {file}`"
        ))
        .hint(
            "to plan your uncommitted edits, run `countersign plan` alone; `--name` names the plan",
        )
}

/// Detects the requested output format in arguments that failed to parse.
fn requested_format(arguments: &[OsString]) -> OutputFormat {
    let texts: Vec<&str> = arguments.iter().filter_map(|argument| argument.to_str()).collect();
    let json = texts.iter().zip(texts.iter().skip(1).chain([&""])).any(|(one, next)| {
        let inline = one.strip_prefix("--output=").or_else(|| one.strip_prefix("-o"));
        match inline.map(|value| value.trim_start_matches('=')) {
            Some("") => *next == "json",
            Some(value) => value == "json",
            None => matches!(*one, "--output" | "-qo" | "-vo") && *next == "json",
        }
    });
    if json { OutputFormat::Json } else { OutputFormat::Text }
}

/// The recognizable command in the arguments, such as `countersign trust add`.
fn command_path(arguments: &[OsString]) -> String {
    let mut at = Cli::command();
    let mut named = String::from("countersign");
    for word in arguments.iter().skip(1).filter_map(|argument| argument.to_str()) {
        if let Some(inner) = at.find_subcommand(word).cloned() {
            named.push(' ');
            named.push_str(inner.get_name());
            at = inner;
        }
    }
    named
}

/// Splits clap's rendered error into a message, causes and hints.
fn usage_error(text: &str, command: &str) -> WorkflowError {
    let mut parts = text.split("\n\n").map(|part| {
        part.lines().map(str::trim).filter(|line| !line.is_empty()).collect::<Vec<_>>().join(" ")
    });
    let first = parts.next().unwrap_or_default();
    let mut fault = WorkflowError::new(Code::Usage, first.trim_start_matches("error: "));
    for part in parts {
        if let Some(usage) = part.strip_prefix("Usage: ") {
            fault = fault.hint(format!("usage: `{usage}`"));
        } else if part.starts_with('[') {
            fault = fault.because(part);
        } else if !part.starts_with("For more information") {
            fault = fault.hint(part.trim_start_matches("tip: "));
        }
    }
    fault.hint(format!("see `{command} --help`"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn json_is_found_however_it_is_spelled() {
        for (line, wanted) in [
            (&["-o", "json", "frob"][..], OutputFormat::Json),
            (&["frob", "-ojson"], OutputFormat::Json),
            (&["frob", "-o=json"], OutputFormat::Json),
            (&["frob", "--output", "json"], OutputFormat::Json),
            (&["frob", "--output=json"], OutputFormat::Json),
            (&["-qo", "json", "frob"], OutputFormat::Json),
            (&["frob", "json"], OutputFormat::Text),
            (&["-o", "text", "json"], OutputFormat::Text),
            (&["-o"], OutputFormat::Text),
            (&["-oops"], OutputFormat::Text),
        ] {
            let line: Vec<OsString> = line.iter().map(Into::into).collect();
            assert_eq!(requested_format(&line), wanted, "{line:?}");
        }
    }
}
