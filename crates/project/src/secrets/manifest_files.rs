//! Compares files on disk with their text in a plan, allowing for masked secret values and for the
//! line endings of the checkout. Restores the secret values before a file is written.

use std::borrow::Cow;

use countersign_manifest::document::effect::FileChange;
use countersign_manifest::secret_values::{self, SecretError};
use countersign_manifest::{Limits, read, text};

use crate::files::line_endings::{length_with_crlf, matches_checkout};

/// How many bytes a file's secret values may add to the size of its masked text.
const MAX_SECRET_BYTES: u64 = 4 << 20;

/// Whether the plan has placeholders for values of this file. They are numbered from 1.
pub fn has_placeholders(change: &FileChange) -> bool {
    change.before.as_deref().is_some_and(|text| text.contains("(secret 1)"))
}

/// The maximum size of the file on disk, before or after the change.
pub fn max_file_size(change: &FileChange) -> u64 {
    let length = |text: &Option<String>| text.as_ref().map_or(0, |text| length_with_crlf(text));
    let longer = length(&change.before).max(length(&change.after));
    let values = if has_placeholders(change) { MAX_SECRET_BYTES } else { 0 };
    u64::try_from(longer).unwrap_or(u64::MAX).saturating_add(values)
}

/// Normalizes a live file to its form in the plan. A file that cannot be parsed is left unmasked,
/// so it will not match a masked text.
pub fn as_planned<'b>(change: &FileChange, live: &'b [u8]) -> Cow<'b, [u8]> {
    let masked = has_placeholders(change).then(|| mask_file(live).ok().flatten()).flatten();
    let written = |after: &String, masked: &String| {
        let documents = read::documents(after, &Limits::default()).ok()?;
        let text = secret_values::renumber(after, &documents).ok()??;
        (text == *masked).then(|| after.clone())
    };
    if let (Some(after), Some(masked)) = (&change.after, &masked)
        && let Some(text) = written(after, masked)
    {
        return Cow::Owned(text.into_bytes());
    }
    let found = masked.map_or(Cow::Borrowed(live), |text| Cow::Owned(text.into_bytes()));
    let mut texts = [&change.before, &change.after].into_iter().flatten();
    match texts.find(|text| matches_checkout(&found, text.as_bytes())) {
        Some(text) => Cow::Owned(text.clone().into_bytes()),
        None => found,
    }
}

/// Whether a file matches the plan's `before` text. If some files were already `written`, the
/// `after` text matches too.
pub fn is_expected(change: &FileChange, live: Option<&[u8]>, written: bool) -> bool {
    let live = live.map(|live| as_planned(change, live));
    let is = |text: &Option<String>| text.as_deref().map(str::as_bytes) == live.as_deref();
    is(&change.before) || (written && is(&change.after))
}

/// The text of a file with placeholders for its secret values; `None` if it has none.
///
/// # Errors
/// [`SecretError`].
pub fn mask_file(bytes: &[u8]) -> Result<Option<String>, SecretError> {
    let text = text::utf8(bytes).map_err(|_| SecretError::Unreadable)?;
    let documents = read::documents(text, &Limits::default());
    secret_values::mask(text, &documents.map_err(|_| SecretError::Unreadable)?)
}

/// Fills the placeholders in the planned text with the secret values from the live file.
///
/// # Errors
/// [`SecretError`].
pub fn restore_secrets(planned: &str, live: &[u8]) -> Result<String, SecretError> {
    let live = std::str::from_utf8(live).map_err(|_| SecretError::Unreadable)?;
    secret_values::restore(planned, live)
}
