//! Builds the program's environment.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::{OsStr, OsString};
use std::path::Path;

use countersign_project::custody::vault;
use countersign_project::sandbox::Sandbox;
use countersign_target::values::to_text;
use serde_json::Value;

use super::error::ObserveError as Error;
use super::observe::ModuleObserver;
use crate::client::WorkDir;
use crate::secret_names::is_secret;

/// Prefixes of what the program does not get even from the user's own runner: our keys, and whatever
/// would make it run other providers or options than the saved plan has.
const WITHHELD_PREFIXES: [&str; 5] =
    ["COUNTERSIGN_", "TERRAFORM_CONFIG", "TF_CLI_", "TF_REATTACH_PROVIDERS", "TF_WORKSPACE"];

impl ModuleObserver<'_> {
    /// The program's environment. `settings` is the file with its CLI configuration.
    pub(super) fn environment(
        &self,
        settings: &Path,
        work_dir: &WorkDir,
    ) -> Result<Vec<(OsString, OsString)>, Error> {
        let mut given: BTreeMap<OsString, OsString> = BTreeMap::new();
        given.insert("HOME".into(), work_dir.path("").into());
        for (name, value) in &self.module_target.environment {
            let text = name.to_string_lossy();
            if self.inherits(&text) {
                given.insert(name.clone(), value.clone());
                self.register_secrets_of(&text, &value.to_string_lossy());
            }
        }
        for (name, value) in self.target().environment_values() {
            given.insert(name.into(), value.into());
        }
        if self.module_target.sandboxed {
            super::logins::hand_over(self.module_target, work_dir, &mut given)?;
        }
        let mut set = |name: &str, value: &OsStr| given.insert(name.into(), value.into());
        set("TF_CLI_CONFIG_FILE", settings.as_os_str());
        for name in ["TF_IN_AUTOMATION", "CHECKPOINT_DISABLE"] {
            set(name, OsStr::new("1"));
        }
        set("TF_INPUT", OsStr::new("0"));
        // The user's own folder may have another workspace selected.
        if self.target().workspace != "default" || self.is_saved() {
            set("TF_WORKSPACE", OsStr::new(&self.target().workspace));
        }
        for (name, value) in &self.body.variables {
            let value = match self.resolve_secret(name, value)? {
                Some(secret) => secret,
                None => to_text(value),
            };
            set(&format!("TF_VAR_{name}"), OsStr::new(&value));
        }
        Ok(given.into_iter().collect())
    }

    /// Our own runs get only `PATH` and what the target names. A saved plan is applied with the
    /// environment that it was made in.
    fn inherits(&self, name: &str) -> bool {
        if self.is_saved() {
            return !WITHHELD_PREFIXES.iter().any(|prefix| name.starts_with(prefix));
        }
        let is_hidden = self.module_target.sandboxed && !Sandbox::allows_variable(name);
        name == "PATH" || (self.target().passes_env_var(name) && !is_hidden)
    }

    fn register_secrets_of(&self, name: &str, value: &str) {
        let vault = &self.module_target.vault;
        if name == "TF_ENCRYPTION" {
            // Errors quote its lines.
            for part in value.split('"').skip(1).step_by(2).filter(|part| part.len() >= 16) {
                vault.register_value(part.as_bytes());
            }
        }
        // The shell's working directories only have the name of a password.
        if value.len() >= 8
            && !matches!(name, "PWD" | "OLDPWD")
            && is_secret(name, &Value::from(value), &BTreeSet::new())
        {
            vault.register_value(value.as_bytes());
        }
    }

    /// The value of a variable that comes from `[secrets]`.
    pub(super) fn resolve_secret(
        &self,
        name: &str,
        value: &Value,
    ) -> Result<Option<String>, Error> {
        let entry = match countersign_manifest::mask::reference(value) {
            None => return Ok(None),
            Some(Ok(entry)) => entry,
            Some(Err(error)) => {
                return Err(self.operation_error(format!("variable {name}: {error}")));
            }
        };
        let bytes = self.module_target.vault.value(
            &entry,
            &vault::module_id(),
            &vault::variable_pointer(name),
        )?;
        let text = String::from_utf8(bytes.to_vec());
        text.map(Some)
            .map_err(|_| self.operation_error(format!("variable {name}: its secret is no text")))
    }
}
