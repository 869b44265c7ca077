//! Keeps the commands that sign out of what an agent is told. An agent runs what it reads.

use std::sync::LazyLock;

use regex::Regex;

/// A command that approves, rejects or signs, as a code span or up to the end of its line.
static SIGNING_COMMAND: LazyLock<Option<Regex>> = LazyLock::new(|| {
    let command = r"countersign\s+(?:approve|reject|standing\s+sign)\b";
    Regex::new(&format!("`{command}[^`]*`|{command}.*")).ok()
});

/// A message for people, without the commands that only they may run.
pub(crate) fn without_signing_commands(text: &str) -> String {
    match SIGNING_COMMAND.as_ref() {
        Some(command) => command.replace_all(text, "[a command for people only]").into_owned(),
        None => text.to_owned(),
    }
}
