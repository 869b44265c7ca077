//! Finds the masking key, and explains a plan that was made with another one.

use countersign_core::document::exit_code::Code;
use countersign_project::custody::masking::{MaskingError, MaskingKey};
use countersign_project::custody::state_dir::{StateDir, StateError};
use countersign_project::custody::vault;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use zeroize::Zeroizing;

use super::external_access;
use super::secrets::with_sources;
use crate::{Session, state_error};

/// The environment variable that overrides every other source.
const VARIABLE: &str = "COUNTERSIGN_MASKING_KEY";
/// The entry of `[secrets]` from which a team reads its key.
const ENTRY: &str = "masking-key";
/// How to get the right key.
pub(super) const HINT: &str = "share one key: put the planner's (the file `masking` in its state directory) in your secret store, and name that as `[secrets.masking-key]` in countersign.toml, or set COUNTERSIGN_MASKING_KEY";

/// The key of the environment, else of the team, else of this machine; `None` if there is none.
pub(crate) fn load(
    trusted: &Trusted,
    session: &mut Session<'_>,
) -> Result<Option<MaskingKey>, WorkflowError> {
    let parse = |source: &str, text: &str| {
        MaskingKey::parse(text).map(Some).map_err(|error| {
            WorkflowError::new(Code::Error, format!("{source} cannot be used"))
                .because(error.to_string())
                .hint("set it to the text of the file `masking` of the state directory where the plan was made")
        })
    };
    // A pipeline sets the variable to nothing if its secret is not defined.
    if let Some(text) = session.variable(VARIABLE).filter(|text| !text.is_empty()) {
        return parse(VARIABLE, &Zeroizing::new(text));
    }
    // An entry with targets is an ordinary secret.
    let mut entries = trusted.config.secrets.iter().filter(|(_, entry)| entry.targets.is_empty());
    if let Some((name, entry)) = entries.find(|(name, _)| name.as_str() == ENTRY) {
        external_access::ensure_confirmed(&trusted.config, session)?;
        let folder = session.trusted_folder(false)?;
        let bytes = with_sources(&folder, session, |from| vault::read_source(name, entry, from))?;
        return parse("`[secrets.masking-key]`", str::from_utf8(&bytes).unwrap_or_default());
    }
    let state = match StateDir::open(&session.state()?) {
        Ok(state) => state,
        Err(StateError::File(error)) if error.is_absent() => return Ok(None),
        Err(error) => return Err(state_error(Code::Error, &error)),
    };
    match MaskingKey::read(state.folder()) {
        Ok(key) => Ok(Some(key)),
        Err(MaskingError::File(error)) if error.is_absent() => Ok(None),
        Err(error) => Err(WorkflowError::from_error(Code::Error, &error).hint(HINT)),
    }
}

/// Checks that the key `here` can reproduce the masks of a plan. An empty id means no key.
pub(crate) fn ensure_same(planned: &str, here: &str) -> Result<(), WorkflowError> {
    if planned.is_empty() || planned == here {
        return Ok(());
    }
    let here = if here.is_empty() { "none" } else { here };
    Err(WorkflowError::new(Code::Error, "the plan was made with another masking key")
        .because(format!("its key has the id {planned}, and this machine has {here}"))
        .because(
            "its hidden values cannot be compared; the plan and its approvals stay as they are",
        )
        .hint(HINT))
}
