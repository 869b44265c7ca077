//! Runs an apply in a separate process, so that it continues if the caller times out or exits.

use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Command, Stdio};

use countersign_core::document::ids::Digest;
use countersign_project::workflow_error::WorkflowError;

use crate::Context;

/// Builds the command that applies `plan` if it still has `digest`. With `refuse_exposed`,
/// approvals by people whose key this user can read do not count.
///
/// # Errors
/// There is no trusted side or no state folder.
pub fn command(
    plan: &Path,
    digest: Digest,
    refuse_exposed: bool,
    context: &Context,
) -> Result<Command, WorkflowError> {
    let mut command = Command::new(&context.program);
    command.arg("apply").arg(plan).arg("--digest").arg(digest.to_string());
    if refuse_exposed {
        command.arg("--refuse-exposed-keys");
    }
    command.args(["--no-input", "--trusted"]).arg(context.trusted_folder(true)?);
    command.current_dir(&context.directory);
    command.env_clear().envs(context.environment.iter().map(|(name, value)| (name, value)));
    command.env("COUNTERSIGN_STATE", context.state()?);
    // A signal to the caller's process group must not stop the apply halfway.
    command.process_group(0);
    command.stdin(Stdio::null());
    Ok(command)
}
