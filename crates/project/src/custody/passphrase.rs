//! Passphrase prompts. Callers pass one in, because only they know whether the run is interactive.

use std::path::Path;

use thiserror::Error;
use zeroize::Zeroizing;

/// A callback that asks for the passphrase of the key with this path or name.
pub type PassphrasePrompt<'a> = dyn FnMut(&Path) -> Result<Zeroizing<String>, NoPassphrase> + 'a;

/// No passphrase was given.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("no passphrase was given: {0}")]
pub struct NoPassphrase(pub String);

/// Asks at the terminal of this process, without echo.
///
/// # Errors
/// [`NoPassphrase`] if there is no terminal or the input is empty.
pub fn prompt_on_terminal(key: &Path) -> Result<Zeroizing<String>, NoPassphrase> {
    let prompt = format!("Passphrase of {}: ", key.display());
    let typed = rpassword::prompt_password(prompt).map(Zeroizing::new);
    let typed = typed.map_err(|error| NoPassphrase(error.to_string()))?;
    if typed.is_empty() { Err(NoPassphrase("nothing was typed".to_owned())) } else { Ok(typed) }
}

/// A prompt that always fails, for non-interactive runs.
///
/// # Errors
/// Always.
pub fn never_prompt(_: &Path) -> Result<Zeroizing<String>, NoPassphrase> {
    Err(NoPassphrase("this run is not interactive".to_owned()))
}
