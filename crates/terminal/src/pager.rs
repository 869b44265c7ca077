//! Pages terminal output as Git does, with `COUNTERSIGN_PAGER`, `PAGER` or `less -FRX`. Only the
//! user's environment selects the pager, never a file in the project.

use std::ffi::{OsStr, OsString};
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use crate::process::ProcessContext;

/// Shows text in a pager and waits for it to exit. Returns `false` if no pager can be used.
pub(super) fn show(text: &str, process: &ProcessContext<'_>) -> bool {
    // CI jobs can have a terminal without a user.
    let dumb = process.variable("TERM") == Some("dumb");
    if !process.terminal || !process.real_streams || dumb || process.variable("CI").is_some() {
        return false;
    }
    let path = absolute_search_path(process.environment.iter().find(|(name, _)| name == "PATH"));
    let Some(mut command) = pager_command(process, &path) else { return false };
    command.env_clear().envs(process.environment.iter().cloned()).env("PATH", &path);
    if process.environment.iter().all(|(name, _)| name != "LESS") {
        command.env("LESS", "FRX");
    }
    // Ctrl-C to cancel a search in the pager must not terminate this process.
    let _caught = process.catch_signals();
    let Ok(mut child) = command.stdin(Stdio::piped()).spawn() else { return false };
    if let Some(mut stdin) = child.stdin.take() {
        // The user may quit the pager before the end.
        let _closed = stdin.write_all(text.as_bytes());
    }
    // A shell exits with 126 or 127 if it cannot run or find the program.
    !matches!(child.wait().map(|status| status.code()), Ok(Some(126 | 127)))
}

/// The pager command; `None` if paging is unavailable or disabled.
fn pager_command(process: &ProcessContext<'_>, path: &OsStr) -> Option<Command> {
    let chosen =
        ["COUNTERSIGN_PAGER", "PAGER"].iter().find_map(|name| process.variables.get(*name));
    match chosen.map(|chosen| chosen.trim()) {
        Some("" | "cat") => None,
        Some(line) => {
            let mut command = Command::new("/bin/sh");
            command.args(["-c", line]);
            Some(command)
        }
        None => {
            let less = std::env::split_paths(path).map(|folder| folder.join("less"));
            let mut command = Command::new(less.into_iter().find(|less| less.is_file())?);
            command.arg("-FRX");
            Some(command)
        }
    }
}

/// Removes relative entries from PATH, because they could point into the project.
fn absolute_search_path(path: Option<&(OsString, OsString)>) -> OsString {
    let folders: Vec<PathBuf> =
        path.iter().flat_map(|(_, path)| std::env::split_paths(path)).collect();
    let folders = folders.iter().filter(|folder| Path::is_absolute(folder));
    std::env::join_paths(folders).unwrap_or_default()
}
