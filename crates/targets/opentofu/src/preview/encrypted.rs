//! Keeps the values of files that Git stores encrypted out of plans, which are committed in clear.

use std::collections::BTreeSet;

use countersign_manifest::document::root_module::{Backend, PlannedChange, address_of};
use countersign_manifest::{Limits, read};
use countersign_project::custody::vault;
use countersign_project::secrets::Field;
use countersign_project::secrets::values::is_distinctive;
use countersign_render::modules::code::{self, is_configuration};
use countersign_target::values::to_text;
use serde_json::Value;

use super::checkout::Sources;
use super::error::{ModuleRefusal, ObserveError};
use super::mask::{ModuleMasker, ValueLocation};
use super::target::ModuleTarget;

/// The state may still have the values of an earlier version, and a plan shows what it replaces.
const EARLIER_VERSIONS: usize = 10;

/// What a module's encrypted files contain.
#[derive(Default)]
pub(super) struct EncryptedValues {
    /// The variables that they set.
    pub(super) variables: BTreeSet<String>,
    /// Their strings and numbers.
    pub(super) texts: BTreeSet<String>,
}

impl EncryptedValues {
    /// Reads the bound files that are encrypted, and registers their values for redaction.
    pub(super) fn read(sources: &Sources, module: &ModuleTarget<'_>) -> Result<Self, ObserveError> {
        let (mut found, storage) = (Self::default(), &sources.checkout.storage);
        let Some(repository) = &storage.repository else { return Ok(found) };
        let not_secret = &module.target.not_secret;
        for (path, bytes) in &storage.decrypted {
            found.add_file(path, bytes, not_secret);
            let Some(head) = repository.head()? else { continue };
            for commit in repository.versions_of(&head, path)?.iter().take(EARLIER_VERSIONS) {
                let earlier = repository.checked_out_form(commit, path)?;
                found.add_file(path, &earlier.unwrap_or_default(), not_secret);
            }
        }
        for text in found.texts.iter().filter(|text| is_distinctive(text)) {
            module.vault.register_value(text.as_bytes());
        }
        Ok(found)
    }

    fn add_file(&mut self, path: &str, bytes: &[u8], not_secret: &BTreeSet<String>) {
        let is_hcl = is_configuration(path)
            || path.contains(".tfvars")
            || path.ends_with(".hcl")
            || path.ends_with(".tfbackend");
        if let Some(values) = is_hcl.then(|| code::values(path, bytes)).flatten() {
            for value in values.into_iter().filter(|value| !not_secret.contains(&value.name)) {
                self.texts.insert(value.text.trim().to_owned());
                self.variables.extend((!is_configuration(path)).then_some(value.name));
            }
            return;
        }
        // Code may use the file as a whole, decode it, or split it into lines and assignments.
        let text = String::from_utf8_lossy(bytes);
        self.texts.insert(text.trim().to_owned());
        for line in text.lines() {
            let value = line.split_once('=').map_or(line, |(_, value)| value);
            self.texts.insert(value.trim().trim_matches(['"', '\'']).to_owned());
        }
        for document in read::documents(&text, &Limits::default()).unwrap_or_default() {
            Field::ROOT.for_each_scalar(&document.value, &mut |_, value| {
                if value.is_string() || value.is_number() {
                    self.texts.insert(to_text(value));
                }
            });
        }
    }

    /// Refuses changes whose addresses or imported ids would give a value away. No mask can stand there.
    pub(super) fn ensure_not_in_names(
        &self,
        planned: &[PlannedChange],
    ) -> Result<(), ObserveError> {
        let secrets: Vec<&String> = self.texts.iter().filter(|text| is_distinctive(text)).collect();
        for change in planned.iter().filter(|_| !secrets.is_empty()) {
            let address = address_of(&change.resource).unwrap_or_default();
            // Only instance keys are computed. The rest of an address is spelled in the code.
            let keys =
                [&address, &change.moved_from].map(|one| one.split_once('[').unwrap_or_default().1);
            let mut names = keys.into_iter().chain([change.imports.as_str()]);
            if names.any(|name| secrets.iter().any(|secret| name.contains(*secret))) {
                let resource = address.split('[').next().unwrap_or_default().to_owned();
                return Err(ModuleRefusal::EncryptedName(resource).into());
            }
        }
        Ok(())
    }

    /// Masks the settings that come from an encrypted file.
    pub(super) fn mask_backend(
        &self,
        mut backend: Backend,
        mask: &ModuleMasker,
    ) -> Result<Backend, ObserveError> {
        let id = vault::module_id();
        for (name, value) in &mut backend.settings {
            if self.texts.contains(&to_text(value)) {
                let place = ValueLocation::variable(&id, name);
                *value = mask.mask_secrets(value, &Value::Bool(true), &place)?;
            }
        }
        Ok(backend)
    }
}
