//! Detects the project name, the user's name and their key.

use std::path::Path;

use countersign_commands::session::keys;
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Label;
use countersign_core::trust::key::PublicKey;
use countersign_project::custody::signer::Candidate;
use countersign_project::workflow_error::WorkflowError;
use countersign_render::discovery::names::label;
use countersign_terminal::session::Session;

use super::InitArgs;

pub(super) fn project_name(args: &InitArgs, path: &Path) -> Result<Label, WorkflowError> {
    let of_folder = || {
        let full = std::path::absolute(path).ok()?;
        label(full.file_name()?.to_str()?)
    };
    args.name.clone().or_else(of_folder).ok_or_else(|| {
        WorkflowError::new(Code::Error, "cannot derive a project name from the directory's name")
            .hint("give one with --name")
    })
}

pub(super) fn person(
    args: &InitArgs,
    session: &mut Session<'_, '_>,
) -> Result<Label, WorkflowError> {
    let home = || {
        let home = session.variable("HOME")?;
        label(Path::new(&home).file_name()?.to_str()?)
    };
    args.person.clone().or_else(home).ok_or_else(|| {
        WorkflowError::new(Code::Error, "cannot determine your name").hint("give one with --person")
    })
}

pub(super) fn key(
    args: &InitArgs,
    session: &mut Session<'_, '_>,
) -> Result<PublicKey, WorkflowError> {
    if let Some(named) = &args.key {
        return keys::read_public_key(named, &mut session.workflow());
    }
    let mut found = keys::candidates(&mut session.workflow())?;
    // Ed25519 is the default. Many people also have an old ECDSA key lying around.
    if found.candidates.iter().any(|candidate| candidate.public.is_ed25519()) {
        found.candidates.retain(|candidate| candidate.public.is_ed25519());
    }
    match found.candidates.as_slice() {
        [one] => Ok(one.public.clone()),
        [] => Err(WorkflowError::new(Code::Error, "you have no Ed25519 or ECDSA P-256 key")
            .because(format!("searched: {}", found.searched.join("; ")))
            .hint("make one with `ssh-keygen -t ed25519`, or name a `.pub` file with --key")),
        many => Err(ambiguous_key_error(&many.iter().collect::<Vec<_>>())),
    }
}

/// The error for when several keys were found and one must be chosen.
pub(super) fn ambiguous_key_error(many: &[&Candidate]) -> WorkflowError {
    let each = |one: &&Candidate| format!("{} ({})", one.location, one.public.fingerprint());
    let all: Vec<_> = many.iter().map(each).collect();
    let message = format!("you have {} keys: {}", many.len(), all.join(", "));
    WorkflowError::new(Code::Error, message).hint("choose one: `--key FILE.pub`")
}
