//! `countersign man`

use std::path::PathBuf;

use clap::Args;
use countersign_core::document::exit_code::Code;
use countersign_project::files;
use countersign_project::workflow_error::WorkflowError;
use countersign_terminal::session::Session;
use serde_json::json;

/// Write the man pages of all commands into a directory
///
/// Example: countersign man ~/.local/share/man/man1
#[derive(Debug, Args)]
pub(super) struct ManArgs {
    /// The directory, which is created if it is missing
    #[arg(value_name = "DIR")]
    folder: PathBuf,
}

pub(super) fn run(
    args: &ManArgs,
    command: clap::Command,
    session: &mut Session<'_, '_>,
) -> Result<Code, WorkflowError> {
    let folder = session.path(&args.folder);
    files::open_or_create_folder(&folder)?;
    clap_mangen::generate_to(command, &folder).map_err(WorkflowError::general)?;
    if session.json() {
        session.print_json(&json!({"folder": folder}));
    } else {
        session.print_line(&format!("Wrote the man pages into {}", folder.display()));
    }
    Ok(Code::Ok)
}
