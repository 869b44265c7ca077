//! Builds a plan's description of a module from what the program planned.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use countersign_core::document::canonical;
use countersign_core::document::ids::Digest;
use countersign_manifest::document::root_module::{ModuleSource, RootModule};
use countersign_project::custody::vault;
use countersign_render::modules::{LOCK_FILE, Storage as _};
use countersign_risk::rules::module_types::{self, StoredContent};
use countersign_target::values::{entries, items, join_path, member, str_field, to_text};
use serde_json::Value;

use super::configuration::Configuration;
use super::error::ObserveError as Error;
use super::inputs::InputReader;
use super::mask::{ModuleMasker, ValueLocation};
use super::observe::{ModuleObserver, SavedPlan};
use super::prepare::{Initialized, read_lock_file};
use super::projection::{self, Projection};
use super::saved::SavedPlanError;
use super::schemas::{self, Attributes};
use super::{backend, commands, document, identity, lock_file, modules, output_readers};

impl ModuleObserver<'_> {
    pub(super) fn describe_module(
        &self,
        planned: &SavedPlan,
        initialized: &Initialized,
    ) -> Result<(RootModule, Projection), Error> {
        let (sources, work_dir) = (&self.sources, &initialized.work_dir);
        let SavedPlan { document, configuration, mask, lineage, .. } = planned;
        let target = self.target();
        if let Some(pinned) = target.lineage.as_ref().filter(|pinned| *pinned != lineage) {
            return Err(Error::OtherState { found: lineage.clone(), pinned: pinned.clone() });
        }
        let prior = member(document, "prior_state");
        if let Some((entry, found)) = identity::find_mismatch(&target.identity, prior) {
            let pinned = target.identity.get(&entry).cloned().unwrap_or_default();
            return Err(Error::OtherAccount { entry, found, pinned });
        }
        let variables = self.variables(document, configuration, mask)?;
        let mut projection =
            projection::from_plan_json(document, configuration, &self.operation, mask)?;
        // Terraform ignores an address that matches nothing.
        let is_planned = |address: &&String| {
            items(document, "resource_changes").any(|one| str_field(one, "address") == *address)
        };
        if let Some(address) = self.body.replace.iter().find(|address| !is_planned(address)) {
            let message = format!("`replace` names {address}, but the module has no such instance");
            return Err(self.operation_error(message));
        }
        self.encrypted.ensure_not_in_names(&projection.planned)?;
        projection.dependents.extend(output_readers::find(self, &projection.planned));
        let (tree, folder) = (work_dir.tree(), work_dir.module_dir());
        let (mut folders, mut modules) =
            modules::list_installed(&initialized.modules, &folder, &tree)?;
        let reader = InputReader { module: self.module_target, sources, work_dir };
        let inputs = self.digest_inputs(&reader, planned, &folders)?;
        if target.uses_terragrunt() {
            folders.values_mut().for_each(|path| *path = reader.display(&tree.join(&*path)));
            folders.insert(String::new(), sources.code.source_folder().to_owned());
        }
        if let Some(source) = &sources.code.remote_source {
            let code: Vec<_> = inputs
                .iter()
                .filter(|(path, _)| countersign_render::modules::code::is_configuration(path))
                .collect();
            let digest = Digest::of(&canonical::to_jcs(&code).unwrap_or_default());
            let source = modules::redact_source(source);
            modules.insert(String::new(), ModuleSource { source, version: String::new(), digest });
        }
        // A Terragrunt unit can also get its lock file from its source.
        let lock = self.bound_lock_file().unwrap_or_else(|| read_lock_file(work_dir));
        let bundled = target
            .providers
            .as_ref()
            .is_some_and(|place| !place.starts_with("https://") && !Path::new(place).is_absolute());
        let module = RootModule {
            version: str_field(document, "terraform_version").to_owned(),
            files: sources.digests(),
            inputs,
            folders,
            modules,
            providers: lock_file::parse_providers(&lock, bundled),
            backend: self
                .encrypted
                .mask_backend(backend::describe(initialized.backend.as_ref()), mask)?,
            variables,
            planned: projection.planned.clone(),
            commands: configuration.commands.clone(),
            runs: commands::quote(commands::in_code(initialized)?, &projection.planned, mask)?,
            ignored: target.ignore.clone(),
            dependents: projection.dependents.clone(),
            holds: self.stateful_types(&projection, initialized, &lock)?,
            not_secret: target.not_secret.clone(),
            document: match self.module_target.includes_plan_json {
                true => Some(document::mask_plan_json(document, configuration, mask, |name| {
                    self.hides_variable(name, planned_variable(document, name), configuration)
                })?),
                false => None,
            },
            planned_after: None,
        };
        Ok((module, projection))
    }

    /// The digests of the inputs. `init` may have completed the lock file for this platform.
    fn digest_inputs(
        &self,
        reader: &InputReader<'_>,
        planned: &SavedPlan,
        folders: &BTreeMap<String, String>,
    ) -> Result<BTreeMap<String, String>, Error> {
        let (work_dir, in_use) = (reader.work_dir, read_lock_file(reader.work_dir));
        let Some(bound) = self.bound_lock_file().filter(|bound| *bound != in_use) else {
            return reader.digests(&planned.paths, folders.values());
        };
        if self.is_saved() {
            // We did not see which checksums the user's `init` verified, so they are approved too.
            let mut inputs = reader.digests(&planned.paths, folders.values())?;
            let digest = Digest::of(in_use.as_bytes()).to_string();
            inputs.insert(join_path(&self.sources.root, LOCK_FILE), digest);
            return Ok(inputs);
        }
        // Our own additions must not tie the plan to this platform.
        work_dir.write_module_file(LOCK_FILE, &bound)?;
        let inputs = reader.digests(&planned.paths, folders.values());
        work_dir.write_module_file(LOCK_FILE, &in_use)?;
        inputs
    }

    /// Whether the plan has only a digest of a variable. A value from outside Git may be a secret
    /// whatever it looks like, but a stored plan that shows it is compared as it is.
    fn hides_variable(&self, name: &str, value: &Value, configuration: &Configuration) -> bool {
        let is_shown = self.module_target.vault.recorded().shows_input("", name);
        let is_reference =
            self.body.variables.get(name).and_then(countersign_manifest::mask::reference).is_some();
        // The user's own runner may have given any variable any value.
        let is_outside_git = match self.is_saved() {
            true => !self.body.variables.contains_key(name) && !self.is_spelled_in_git(value),
            false => self.sources.code.is_outside_git(name),
        };
        let may_be_secret =
            is_reference || is_outside_git || self.encrypted.variables.contains(name);
        configuration.sensitive.contains(name) || (may_be_secret && !is_shown)
    }

    /// Whether committed files have every key, string and number of a value.
    fn is_spelled_in_git(&self, value: &Value) -> bool {
        let checkout = &self.sources.checkout;
        let has = |text: &str| {
            let mut committed =
                checkout.files.iter().filter(|(path, _)| checkout.storage.is_listed(path));
            committed
                .any(|(_, file)| str::from_utf8(&file.bytes).is_ok_and(|code| code.contains(text)))
        };
        match value {
            Value::Null | Value::Bool(_) => true,
            Value::Number(_) | Value::String(_) => has(&value.to_string()),
            Value::Array(items) => items.iter().all(|item| self.is_spelled_in_git(item)),
            Value::Object(members) => {
                members.iter().all(|(key, item)| has(key) && self.is_spelled_in_git(item))
            }
        }
    }

    /// The final values of the variables.
    fn variables(
        &self,
        document: &Value,
        configuration: &Configuration,
        mask: &ModuleMasker,
    ) -> Result<BTreeMap<String, Value>, Error> {
        for (name, given) in &self.body.variables {
            if !configuration.variables.contains(name) {
                return Err(self.operation_error(format!("the module declares no variable {name}")));
            }
            let said = member(member(document, "variables"), name).get("value").map(to_text);
            if self.is_saved()
                && !configuration.ephemeral.contains(name)
                && said != Some(self.resolve_secret(name, given)?.unwrap_or_else(|| to_text(given)))
            {
                return Err(SavedPlanError::OtherVariable(name.clone()).into());
            }
            if let (Some(secret), Some(said)) = (self.resolve_secret(name, given)?, said)
                && !configuration.ephemeral.contains(name)
                && secret != said
            {
                let message =
                    format!("variable {name} gets another value from a file of variables");
                return Err(self.operation_error(message));
            }
        }
        let id = vault::module_id();
        let shown = entries(document, "variables")
            .filter(|(name, _)| !configuration.ephemeral.contains(*name));
        shown
            .map(|(name, one)| {
                let value = member(one, "value");
                let mark = Value::Bool(self.hides_variable(name, value, configuration));
                let place = ValueLocation::variable(&id, name);
                Ok((name.clone(), mask.mask_secrets(value, &mark, &place)?))
            })
            .collect()
    }

    /// Finds deleted types that are in no table but store data according to their schema.
    fn stateful_types(
        &self,
        projection: &Projection,
        initialized: &Initialized,
        lock: &str,
    ) -> Result<Attributes, Error> {
        let gone =
            projection.planned.iter().filter(|one| one.actions.iter().any(|one| one == "delete"));
        let kinds: BTreeSet<&str> = gone
            .map(|one| one.resource.kind.as_str())
            .filter(|kind| {
                module_types::stored_content(kind) == StoredContent::Unknown && kind.contains('_')
            })
            .collect();
        if kinds.is_empty() {
            return Ok(BTreeMap::new());
        }

        let (Initialized { program, work_dir, .. }, cache) = (initialized, self.cache_folder());
        let cached = schemas::read_cache(&cache, lock);
        let mut types = match cached.filter(|all| kinds.iter().all(|kind| all.contains_key(*kind)))
        {
            Some(cached) => cached,
            None => {
                let all = self.without_checksums(work_dir, || program.schemas())?;
                let all =
                    schemas::attribute_names(&all.map_err(|failure| self.redacted_error(failure))?);
                let is_locked =
                    lock_file::parse_providers(lock, false).values().all(|one| one.locked);
                if is_locked && !self.module_target.sandboxed {
                    schemas::write_cache(&cache, lock, &all);
                }
                all
            }
        };
        types.retain(|kind, _| kinds.contains(kind.as_str()));
        types.retain(|_, names| {
            names.retain(|name| module_types::indicates_data(name));
            !names.is_empty()
        });
        Ok(types)
    }
}

fn planned_variable<'d>(document: &'d Value, name: &str) -> &'d Value {
    member(member(member(document, "variables"), name), "value")
}
