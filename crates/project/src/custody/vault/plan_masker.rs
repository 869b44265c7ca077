//! Replaces the secrets in observed values with keyed digests, for every kind of target.

use std::ops::Range;

use countersign_core::document::canonical;
use countersign_core::document::ids::ResourceId;
use countersign_manifest::mask;
use serde_json::Value;

use super::{Vault, VaultError};
use crate::custody::known::KnownSecrets;
use crate::secrets::{Detector, Field, names, text};

/// Masks the values of one resource.
#[derive(Clone, Copy, Debug)]
pub struct PlanMasker<'a> {
    /// Has the key, and the stored plan if one is being checked.
    pub vault: &'a Vault,
    /// The owner of the values.
    pub resource: &'a ResourceId,
    /// Finds secrets by name and form.
    pub detector: Detector<'a>,
}

impl PlanMasker<'_> {
    /// A string with its secret parts masked; `None` if it stays as it is. `known` is given for
    /// fields that may repeat secrets from elsewhere. `is_public` is asked before anything is hidden.
    ///
    /// # Errors
    /// [`VaultError::NoKey`].
    pub fn mask_string(
        &self,
        field: &Field<'_>,
        text: &str,
        known: Option<&KnownSecrets>,
        is_public: impl FnOnce() -> bool,
    ) -> Result<Option<String>, VaultError> {
        let recorded = self.vault.recorded();
        let mut found = self.detector.find(field, text);
        found.extend(known.map(|known| known.find(text)).unwrap_or_default());
        if (found.is_empty() && !recorded.has_masks()) || is_public() {
            return Ok(None);
        }
        // A planner has the key. It must not be able to hide what no detector would.
        let may_be_hidden = known.is_some()
            || !found.is_empty()
            || mask::is_mask(text)
            || text.contains("://")
            || field.keys().chain([field.name(), text]).any(names::mentions_secrets);
        if may_be_hidden && let Some(form) = self.recorded_form(field, text) {
            return Ok(Some(form));
        }
        if found.is_empty() || recorded.shows(text) {
            return Ok(None);
        }
        let (found, at) = (text::merge(text, found), field.stable_pointer());
        if found.iter().any(|part| part.len() == text.len() || hides_structure(text, part)) {
            return self.digest(&at, text.as_bytes()).map(Some);
        }
        let parts = found.iter().filter_map(|part| text.get(part.clone()));
        let masks: Result<Vec<_>, _> = parts.map(|part| self.mask_part(&at, part)).collect();
        let mut masks = masks?.into_iter();
        Ok(Some(text::replace(text, found, |_| masks.next().unwrap_or_default())))
    }

    /// The mask of a whole value.
    ///
    /// # Errors
    /// [`VaultError::NoKey`].
    pub fn mask_whole(&self, field: &Field<'_>, value: &Value) -> Result<String, VaultError> {
        match self.recorded_mask(field, value) {
            Some(mask) => Ok(mask),
            None => self.digest(&field.stable_pointer(), &bytes_of(value)),
        }
    }

    /// The mask that the stored plan has for this whole value.
    pub fn recorded_mask(&self, field: &Field<'_>, value: &Value) -> Option<String> {
        let recorded = Some(self.vault.recorded()).filter(|recorded| recorded.has_masks())?;
        let bytes = bytes_of(value);
        let places = [field.stable_pointer(), field.pointer()];
        let mut masks = places.iter().filter_map(|at| self.digest(at, &bytes).ok());
        masks.find(|mask| recorded.has_mask(mask))
    }

    /// The form in which the stored plan hides this string or parts of it.
    pub fn recorded_form(&self, field: &Field<'_>, text: &str) -> Option<String> {
        self.recorded_mask(field, &text.into()).or_else(|| {
            let mask_of = |part: &str| self.mask_part(&field.stable_pointer(), part).ok();
            self.vault.recorded().partial_form(self.resource, text, mask_of).cloned()
        })
    }

    fn mask_part(&self, at: &str, part: &str) -> Result<String, VaultError> {
        self.digest(at, part.as_bytes()).map(|mask| format!("({mask})"))
    }

    fn digest(&self, at: &str, bytes: &[u8]) -> Result<String, VaultError> {
        self.vault.mask(self.resource, &at.parse().unwrap_or_default(), bytes)
    }
}

fn bytes_of(value: &Value) -> Vec<u8> {
    match value.as_str() {
        Some(text) => text.as_bytes().to_vec(),
        None => canonical::to_jcs(value).unwrap_or_else(|_| value.to_string().into_bytes()),
    }
}

/// Whether a part of a JSON document reaches beyond one string, or has a wildcard of a policy.
/// The rest would then look like a document that means something else.
fn hides_structure(text: &str, part: &Range<usize>) -> bool {
    let part = text.get(part.clone()).unwrap_or_default();
    let has_quote = part.replace("\\\\", "").replace("\\\"", "").contains('"');
    (has_quote || (part.contains('*') && text.contains("\"Statement\"")))
        && serde_json::from_str::<serde::de::IgnoredAny>(text).is_ok()
}
