//! Controls which programs a checked-out configuration may run and which addresses it may contact.
//! It may come from a pull request, and reviewing a pull request must not run any of its code.

use std::collections::BTreeSet;

use countersign_change::request::protected_config;
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Digest;
use countersign_project::config::Config;
use countersign_project::files::{self, Mode};
use countersign_project::workflow_error::WorkflowError;
use countersign_review::Untrusted;

use super::checkout;
use crate::Session;

/// The subfolder of the state folder that records confirmed settings.
const CONFIRMED: &str = "confirmed";

/// Ensures that settings which run programs or name addresses come from `--trusted` or the
/// protected branch, or were confirmed on this machine.
///
/// # Errors
/// The settings are unconfirmed, and the user declines or cannot be prompted.
pub fn ensure_confirmed(config: &Config, session: &mut Session<'_>) -> Result<(), WorkflowError> {
    if let Some(known) = session.with_cache(|known| known.external_access.clone()) {
        return known;
    }
    let found = confirm(&config.external_access(), session);
    session.with_cache(|known| known.external_access = Some(found.clone()));
    found
}

/// Like [`ensure_confirmed`], for some of the settings.
pub(crate) fn confirm(
    settings: &BTreeSet<String>,
    session: &mut Session<'_>,
) -> Result<(), WorkflowError> {
    if session.trusted.is_some() || settings.is_empty() || has_trusted_origin(settings, session)? {
        return Ok(());
    }
    let (name, _) = confirmation_file(settings);
    let kept = files::open_folder(&session.state()?.join(CONFIRMED));
    if kept.and_then(|folder| folder.kind(&name)).is_ok_and(|found| found.is_some()) {
        return Ok(());
    }
    let refused = || {
        let message = "countersign.toml in this checkout differs from the protected branch, and its programs and addresses are not confirmed on this machine";
        WorkflowError::new(Code::Error, message)
            .because_all(settings)
            .hint("if these settings are yours: `--trusted .`, or answer yes on a terminal")
    };
    if !session.can_prompt() {
        return Err(refused());
    }
    session.warn("countersign.toml in this checkout differs from the protected branch. It says:");
    for setting in settings {
        session.warn(&format!("  {}", Untrusted::value(setting)));
    }
    let answer =
        session.ask("Type yes to let this machine do that, now and later:", "--trusted .")?;
    if answer != "yes" {
        return Err(refused());
    }
    record(settings, session)
}

/// The name and contents of the file that marks `settings` as confirmed.
fn confirmation_file(settings: &BTreeSet<String>) -> (String, String) {
    let text: String = settings.iter().map(|setting| format!("{setting}\n")).collect();
    (Digest::of(text.as_bytes()).to_string(), text)
}

/// Records the configuration's settings as confirmed on this machine.
///
/// # Errors
/// The state folder cannot be written.
pub fn record_confirmation(config: &Config, session: &Session<'_>) -> Result<(), WorkflowError> {
    record(&config.external_access(), session)
}

fn record(settings: &BTreeSet<String>, session: &Session<'_>) -> Result<(), WorkflowError> {
    if settings.is_empty() {
        return Ok(());
    }
    let (name, text) = confirmation_file(settings);
    let folder = session.ensure_state(Code::Error)?.folder().ensure_private_folder(CONFIRMED)?;
    Ok(folder.replace(&name, text.as_bytes(), Mode::Private)?)
}

/// Whether the settings cannot come from a pull request: the project has no Git history, or the
/// protected branch has them too.
fn has_trusted_origin(
    settings: &BTreeSet<String>,
    session: &mut Session<'_>,
) -> Result<bool, WorkflowError> {
    let project = session.project()?;
    if files::git_work_tree_above(&project).is_ok_and(|found| found.is_none()) {
        return Ok(true);
    }
    let tree = checkout::open(checkout::LOCAL_TIMEOUT, session)?;
    let head = tree.repository().head()?;
    let protected = protected_config(&tree)?;
    Ok(head.is_none()
        || protected.is_some_and(|config| settings.is_subset(&config.external_access())))
}
