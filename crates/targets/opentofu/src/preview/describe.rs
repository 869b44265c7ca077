//! Builds a plan's description of a module from what the program planned.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use countersign_change::modules::LOCK_FILE;
use countersign_core::document::canonical;
use countersign_core::document::ids::Digest;
use countersign_core::document::root_module::{ModuleSource, RootModule};
use countersign_plan::risk::module_types::{self, StoredContent};
use countersign_project::custody::vault;
use countersign_target::values::{entries, join_path, member, str_field, to_text};
use serde_json::Value;

use super::configuration::Configuration;
use super::error::ObserveError as Error;
use super::inputs::InputReader;
use super::mask::{ModuleMasker, ValueLocation};
use super::observe::{ModuleObserver, SavedPlan};
use super::prepare::Initialized;
use super::projection::{self, Projection};
use super::schemas::{self, Attributes};
use super::{backend, document, identity, lock_file, modules};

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
        let projection =
            projection::from_plan_json(document, configuration, &self.operation, (mask, target))?;
        let (tree, folder) = (work_dir.tree(), work_dir.module_dir());
        let (mut folders, mut modules) = modules::list_installed(&folder, &tree)?;
        let reader = InputReader { module: self.module_target, sources, work_dir };
        let inputs = reader.digests(&planned.paths, folders.values())?;
        if target.uses_terragrunt() {
            folders.values_mut().for_each(|path| *path = reader.display(&tree.join(&*path)));
            folders.insert(String::new(), sources.code.source_folder().to_owned());
        }
        if let Some(source) = &sources.code.remote_source {
            let code: Vec<_> = inputs
                .iter()
                .filter(|(path, _)| countersign_change::modules::code::is_configuration(path))
                .collect();
            let digest = Digest::of(&canonical::to_jcs(&code).unwrap_or_default());
            let source = modules::redact_source(source);
            modules.insert(String::new(), ModuleSource { source, version: String::new(), digest });
        }
        // A Terragrunt unit can also get its lock file from its source.
        let bound = sources.checkout.files.get(&join_path(&sources.root, LOCK_FILE));
        let lock = bound
            .map(|file| file.bytes.clone())
            .or_else(|| work_dir.open_module_dir().ok()?.read(LOCK_FILE, 16 << 20).ok());
        let lock = String::from_utf8(lock.unwrap_or_default()).unwrap_or_default();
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
            backend: backend::describe(initialized.backend.as_ref()),
            variables,
            planned: projection.planned.clone(),
            commands: configuration.commands.clone(),
            dependents: projection.dependents.clone(),
            holds: self.stateful_types(&projection, initialized, &lock)?,
            not_secret: target.not_secret.clone(),
            document: match self.module_target.includes_plan_json {
                true => Some(document::mask_plan_json(document, configuration, mask, |name| {
                    self.hides_variable(name, configuration)
                })?),
                false => None,
            },
        };
        Ok((module, projection))
    }

    /// Whether the plan has only a digest of a variable. A value from outside Git may be a secret
    /// whatever it looks like, but a stored plan that shows it is compared as it is.
    fn hides_variable(&self, name: &str, configuration: &Configuration) -> bool {
        let is_shown = self.module_target.vault.recorded().shows_input("", name);
        let is_reference =
            self.body.variables.get(name).and_then(countersign_plan::mask::reference).is_some();
        configuration.sensitive.contains(name)
            || ((is_reference || self.sources.code.is_outside_git(name)) && !is_shown)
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
                let mark = Value::Bool(self.hides_variable(name, configuration));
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
