//! Runs `plan` on a module's files and converts the result to an observation.

use std::path::{Path, PathBuf};
use std::sync::PoisonError;
use std::time::Duration;

use countersign_manifest::document::content::Content;
use serde_json::Value;

use super::checkout::{Sources, find_sources};
use super::configuration::Configuration;
use super::error::ModuleRefusal;
pub(super) use super::error::ObserveError as Error;
use countersign_core::document::ids::{Digest, Label};
use countersign_manifest::document::operation::{Action, ModuleBody, Operation};
use countersign_manifest::document::proposal::Proposal;
use countersign_plan::check::Observed;
use countersign_project::config::OpentofuTarget;
use countersign_project::files;
use countersign_render::modules::LOCK_FILE;
use countersign_render::modules::code::without_attribute;
use countersign_risk::objects::observed::RelatedObjects;
use countersign_target::values::{has_masks, join_path, str_field};

use super::encrypted::EncryptedValues;
use super::inputs::NamedPaths;
use super::mask::ModuleMasker;
use super::prepare::{Initialized, Layout, read_lock_file};
use super::saved::PlanArchive;
use super::secrets::{collect_secrets, redact_error, replaced_by_secrets};
use super::target::{ModuleTarget, PreparedModule};
use super::{ignored_settings, outside_changes, projection, stability, terragrunt};
use crate::client::{Diagnostic, PlanOptions, Program, TofuError, WorkDir};
use crate::secret_names::is_secret;

/// `plantimestamp()` has one-second resolution, so two plans must be further apart than that.
const REPLAN_DELAY: Duration = Duration::from_millis(1100);
/// The size limit for a plan file.
pub(super) const MAX_PLAN_BYTES: u64 = 2 << 30;

/// Plans the module of a proposal.
pub(super) fn observe(
    mut proposal: Proposal,
    module_target: &ModuleTarget<'_>,
) -> Result<(Observed, PreparedModule), Error> {
    let [Operation { id, action: Action::Module(body), .. }] = proposal.operations.as_mut_slice()
    else {
        return Err(Error::NoOperation);
    };
    if module_target.saved_plan.is_some() && !module_target.target.allows_saved_plan() {
        return Err(ModuleRefusal::NotAllowed("saved-plan").into());
    }
    let archive = module_target.saved_plan.as_deref().map(PlanArchive::read).transpose()?;
    if let Some(archive) = &archive {
        archive.header.copy_options_to(body);
    }
    for (name, value) in &module_target.target.variables {
        if body.variables.get(name) != Some(value) {
            return Err(Error::VariableChanged(name.clone()));
        }
    }
    if !body.targets.is_empty() && !module_target.target.allows_targeted() {
        return Err(ModuleRefusal::NotAllowed("targeted").into());
    }
    if body.refresh_only && !module_target.target.allows_refresh_only() {
        return Err(ModuleRefusal::NotAllowed("refresh-only").into());
    }
    let run = ModuleObserver::new(module_target, id.clone(), body.clone())?;
    let (initialized, planned) = match archive {
        Some(archive) => run.read_saved_plan(archive)?,
        None => run.plan()?,
    };
    let (module, projection) = run.describe_module(&planned, &initialized)?;
    let Initialized { program, tree, work_dir, .. } = initialized;
    let masked = has_masks(&module, &projection.changes);
    let masking = if masked { module_target.vault.key_id().to_owned() } else { String::new() };
    let observed = Observed {
        proposal,
        target: module_target.identity(planned.lineage.clone()),
        changes: projection.changes,
        content: Content::Module(Box::new(module)),
        masking,
        other_objects: RelatedObjects::default(),
        related: None,
    };
    let SavedPlan { file, digest, document, mask, .. } = planned;
    let prepared = PreparedModule {
        program,
        plan: (file, digest),
        document,
        mask,
        observed: None,
        tree,
        work_dir,
    };
    Ok((observed, prepared))
}

/// The context of one observation.
pub(super) struct ModuleObserver<'r> {
    pub(super) module_target: &'r ModuleTarget<'r>,
    pub(super) operation: Label,
    pub(super) body: ModuleBody,
    pub(super) sources: Sources,
    pub(super) encrypted: EncryptedValues,
    /// Notes on code that cannot be parsed, and on the caller's settings that the program does not get.
    notes: Vec<String>,
}

/// A plan file, and what the program says about it.
pub(super) struct ShownPlan {
    pub(super) file: PathBuf,
    /// Its digest before it was shown.
    pub(super) digest: Digest,
    pub(super) document: Value,
    pub(super) lineage: String,
    pub(super) warnings: Vec<Diagnostic>,
}

/// What the program planned.
pub(super) struct SavedPlan {
    file: PathBuf,
    digest: Digest,
    pub(super) document: Value,
    pub(super) configuration: Configuration,
    pub(super) mask: ModuleMasker,
    pub(super) lineage: String,
    pub(super) paths: NamedPaths,
}

impl<'r> ModuleObserver<'r> {
    /// Reads the module's sources and registers their hard-coded secrets for redaction.
    pub(super) fn new(
        module_target: &'r ModuleTarget<'r>,
        operation: Label,
        body: ModuleBody,
    ) -> Result<Self, Error> {
        let mut sources = find_sources(module_target)?;
        sources.also_bind(module_target.sources.planned.get().into_iter().flatten())?;
        for one in sources.literals() {
            let value = Value::from(one.text.as_str());
            if one.text.len() >= 8 && is_secret(&one.name, &value, &module_target.target.not_secret)
            {
                module_target.vault.register_value(one.text.as_bytes());
            }
        }
        let encrypted = EncryptedValues::read(&sources, module_target)?;
        let mut notes = match module_target.saved_plan {
            Some(_) => ignored_settings::of_saved_plan(module_target),
            None => ignored_settings::check(module_target, &sources)?,
        };
        notes.extend(sources.code.unparsed.iter().map(|path| {
            format!("Countersign cannot parse {path}, so the files that it reads may be unbound: name them in `files` of the target.")
        }));
        Ok(Self { module_target, operation, body, sources, encrypted, notes })
    }

    /// Whether the user's own runner has planned.
    pub(super) fn is_saved(&self) -> bool {
        self.module_target.saved_plan.is_some()
    }

    pub(super) fn target(&self) -> &OpentofuTarget {
        self.module_target.target
    }

    pub(super) fn operation_error(&self, message: String) -> Error {
        Error::Operation { operation: self.operation.clone(), message }
    }

    /// Plans the module. Starts over if the result shows that it needs another layout.
    fn plan(&self) -> Result<(Initialized, SavedPlan), Error> {
        let has_fixed_path =
            self.sources.references.uses_absolute_paths || self.sources.mentions("path.cwd");
        let mut layout = Layout { has_fixed_path, ..Layout::default() };
        loop {
            let initialized = self.initialize(&layout)?;
            let planned = self.plan_once(&initialized, "plan")?;
            let needed = needed_layout(&layout, &initialized, &planned);
            if needed == layout {
                self.ensure_stable(&initialized, &planned)?;
                return Ok((initialized, planned));
            }
            layout = needed;
        }
    }

    fn ensure_stable(&self, initialized: &Initialized, planned: &SavedPlan) -> Result<(), Error> {
        if self.module_target.will_apply
            || !stability::may_be_unstable(&self.sources, &planned.configuration)
        {
            return Ok(());
        }
        std::thread::sleep(REPLAN_DELAY);
        let again = self.plan_once(initialized, "plan-again")?;
        let read = |one: &SavedPlan| {
            let SavedPlan { document, configuration, mask, .. } = one;
            projection::from_plan_json(document, configuration, &self.operation, mask)
                .map(|found| projection::without_ignored(found.changes, self.target()))
        };
        stability::ensure_equal(&read(planned)?, &read(&again)?)
    }

    /// Runs commands with a lock file that has no checksums. `init` has just verified them, and the
    /// program would otherwise hash every provider again for each command.
    pub(super) fn without_checksums<T>(
        &self,
        work_dir: &WorkDir,
        run: impl FnOnce() -> T,
    ) -> Result<T, Error> {
        // Terragrunt copies the lock file back and forth. In the user's own folder, nothing else
        // verifies the providers.
        if self.target().uses_terragrunt() || self.is_saved() {
            return Ok(run());
        }
        let original = read_lock_file(work_dir);
        let Some(reduced) = without_attribute(&original, "provider", "hashes", None) else {
            return Ok(run());
        };
        work_dir.write_module_file(LOCK_FILE, &reduced)?;
        let result = run();
        work_dir.write_module_file(LOCK_FILE, &original)?;
        Ok(result)
    }

    /// Creates one plan file and reads it.
    fn plan_once(&self, initialized: &Initialized, name: &str) -> Result<SavedPlan, Error> {
        let Initialized { program, work_dir, .. } = initialized;
        let will_apply = self.module_target.will_apply;
        let options = &PlanOptions {
            out: work_dir.path(name),
            lock_timeout: will_apply.then_some(self.target().lock_seconds),
            targets: self.body.targets.clone(),
            refresh_only: self.body.refresh_only,
            replace: self.body.replace.clone(),
            destroy: self.body.destroy,
        };
        let failed = |failure| self.command_error(failure, program, Some(&options.out));
        // A plan file that is applied must have the checksums, and so must an archive of the module.
        let lock_file = join_path(&self.sources.root, LOCK_FILE);
        let warnings =
            match will_apply || self.sources.patterns().any(|one| one.matches(&lock_file)) {
                true => program.plan(options),
                false => self.without_checksums(work_dir, || program.plan(options))?,
            };
        let warnings = warnings.map_err(failed)?;
        let is_targeted = !options.targets.is_empty();
        if !is_targeted
            && warnings.iter().any(|one| one.summary.contains("Resource targeting is in effect"))
        {
            return Err(ModuleRefusal::Targeted.into());
        }
        if let Some(wrapper) = program.terragrunt() {
            terragrunt::check_arguments(wrapper, options, &self.target().workspace)?;
        }
        let read = || Ok((program.show_plan(&options.out)?, program.lineage()?));
        let digest = Digest::of(&files::read_path(&options.out, MAX_PLAN_BYTES)?);
        let (document, lineage) = self.without_checksums(work_dir, read)?.map_err(failed)?;
        let file = options.out.clone();
        self.interpret(ShownPlan { file, digest, document, lineage, warnings }, initialized)
    }

    /// Checks that a plan can be applied as a whole, and finds its secrets and paths.
    pub(super) fn interpret(
        &self,
        ShownPlan { file, digest, mut document, lineage, warnings }: ShownPlan,
        Initialized { program, work_dir, .. }: &Initialized,
    ) -> Result<SavedPlan, Error> {
        let is_targeted = !self.body.targets.is_empty();
        let format = str_field(&document, "format_version");
        if format.split('.').next() != Some("1") {
            return Err(ModuleRefusal::Format(format.to_owned()).into());
        }
        let is_incomplete = document.get("complete") == Some(&Value::Bool(false));
        if (is_incomplete && !is_targeted) || document.pointer("/deferred_changes/0").is_some() {
            return Err(ModuleRefusal::Deferred.into());
        }
        let drifted = outside_changes::listed_by_program(&document);
        if self.body.refresh_only {
            projection::use_drift_as_changes(&mut document);
        }
        let mut configuration = Configuration::from_plan_json(&document);
        configuration.ephemeral.extend(self.sources.code.ephemeral_variables().map(str::to_owned));
        if self.target().uses_terragrunt() {
            configuration.external.extend(terragrunt::commands(&self.sources));
        }
        let mask = self.masker(&document, &configuration, program)?;
        let mut said: Vec<String> = warnings
            .iter()
            .map(|one| {
                format!(
                    "{} warns: {}",
                    program.name(),
                    self.module_target.vault.redact(&one.line())
                )
            })
            .collect();
        if self.module_target.sandboxed && self.target().passes_env_var("HOME") {
            let text = if self.target().sandbox_logins {
                "Planned in a sandbox, with the cloud logins that the target names and nothing else of your home directory."
            } else {
                "Planned in a sandbox, without your home directory and the credentials there."
            };
            said.push(text.to_owned());
        }
        said.extend(self.notes.iter().cloned());
        if !drifted.is_empty() {
            said.push(format!("Changed outside of {}: {}.", program.name(), drifted.join(", ")));
        }
        *self.module_target.warnings.lock().unwrap_or_else(PoisonError::into_inner) = said;
        let paths = NamedPaths::from_plan_json(&document, work_dir);
        if let Some(address) = paths.lost.as_ref().filter(|_| !self.is_saved()) {
            return Err(self.operation_error(format!("the file of {address} would be lost: give it a path in the repository or an absolute one; `~` needs HOME in `environment` of the target, and no sandbox")));
        }
        Ok(SavedPlan { file, digest, document, configuration, mask, lineage, paths })
    }

    fn masker(
        &self,
        document: &Value,
        configuration: &Configuration,
        program: &Program,
    ) -> Result<ModuleMasker, Error> {
        let mut secrets = collect_secrets(document, configuration, &self.target().not_secret);
        if let Some(terragrunt) = program.terragrunt() {
            secrets.add_value(&terragrunt.sensitive_outputs()?.into(), &Value::Bool(true), "");
        }
        secrets.add_texts(&self.encrypted.texts);
        secrets.add_texts(&replaced_by_secrets(document, &self.module_target.vault));
        secrets.into_masker(&self.module_target.vault)
    }

    /// Converts the error of a failed run, redacting any secrets that it quotes from the partial
    /// plan or the state.
    pub(super) fn command_error(
        &self,
        failure: TofuError,
        program: &Program,
        plan: Option<&Path>,
    ) -> Error {
        let plan = plan.filter(|file| file.exists()).and_then(|file| program.show_plan(file).ok());
        let document = plan.or_else(|| program.show_state().ok()).unwrap_or_default();
        // Called only to register the secrets with the vault.
        let _registered =
            self.masker(&document, &Configuration::from_plan_json(&document), program);
        self.redacted_error(failure)
    }

    pub(super) fn redacted_error(&self, failure: TofuError) -> Error {
        Error::from_program_error(redact_error(
            failure,
            &self.module_target.vault,
            &self.target().not_secret,
        ))
    }
}

/// The layout that a plan's values call for: they may contain the working directory's path, or name
/// ignored files that were not copied.
fn needed_layout(current: &Layout, initialized: &Initialized, planned: &SavedPlan) -> Layout {
    let tree = initialized.work_dir.tree();
    let mut values = ["resource_changes", "output_changes", "variables"]
        .into_iter()
        .filter_map(|name| planned.document.get(name));
    let mut needed = current.clone();
    needed.has_fixed_path |= values
        .any(|one| one.to_string().contains(&*initialized.work_dir.path("").to_string_lossy()));
    let is_affected = |path: &String| initialized.tree.lacks(path);
    // Only once, because a module may name other paths in every run.
    if needed.also_copied.is_empty() {
        needed.also_copied.extend(planned.paths.in_tree(&tree).into_iter().filter(is_affected));
    }
    needed
}
