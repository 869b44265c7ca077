//! Runs `plan` on a module's files and converts the result to an observation.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;
use std::sync::{Arc, PoisonError};
use std::time::Duration;

use serde_json::Value;

use super::configuration::Configuration;
use super::error::ModuleRefusal;
pub(super) use super::error::ObserveError as Error;
use super::mask::{ModuleMasker, ValueLocation};
use super::projection::{self, Projection, str_field};
use super::secrets::{collect_secrets, redact_error};
use super::sources::{self, LOCK_FILE, Sources, is_configuration};
use super::target::{ModuleTarget, PreparedModule};
use super::{document, identity, lock_file, modules, schemas, stability};
use crate::clock::{Deadline, Instant};
use crate::config::OpentofuTarget;
use crate::custody::vault;
use crate::document::effect::TargetIdentity;
use crate::document::ids::{Digest, Label};
use crate::document::operation::{Action, ModuleBody};
use crate::document::proposal::Proposal;
use crate::document::root_module::{Backend, RootModule};
use crate::files;
use crate::git::GitEnvironment;
use crate::objects::observed::{ObservedChange, RelatedObjects};
use crate::target::Observed;
use crate::targets::opentofu::client::{PlanOptions, Program, TofuError, WorkDir};
use crate::targets::opentofu::model::secret_names::is_secret;
use crate::targets::opentofu::resource_types::{self, StoredContent};

/// How long git may take to list the files.
const GIT_TIMEOUT: Duration = Duration::from_secs(60);
/// `plantimestamp()` has one-second resolution, so two plans must be further apart than that.
const REPLAN_DELAY: Duration = Duration::from_millis(1100);
/// The size limit for a plan file.
const MAX_PLAN_BYTES: u64 = 2 << 30;

/// Plans the module of a proposal.
pub(super) fn observe(
    proposal: Proposal,
    module_target: &ModuleTarget<'_>,
) -> Result<(Observed, PreparedModule), Error> {
    let (operation, body) = match proposal.operations.as_slice() {
        [one] => match &one.action {
            Action::Module(body) => (one.id.clone(), body.clone()),
            Action::Apply(_)
            | Action::Patch(_)
            | Action::Delete(_)
            | Action::Stack(_)
            | Action::Edit(_) => return Err(Error::NoOperation),
        },
        [] | [_, _, ..] => return Err(Error::NoOperation),
    };
    for (name, value) in &module_target.target.variables {
        if body.variables.get(name) != Some(value) {
            return Err(Error::VariableChanged(name.clone()));
        }
    }
    let run = ModuleObserver { module_target, operation: &operation, body: &body };
    let sources = run.sources()?;
    let name = format!("{}-{}", proposal.environment, proposal.target);
    let room =
        WorkDir::create(&module_target.work_root, &name, &sources.root, module_target.sandboxed)?;
    let (program, backend) = run.initialize(&sources, &room)?;
    let planned = run.plan(&program, &room, &sources)?;
    let (module, projection) =
        run.describe_module(&planned, (&program, &room, &sources), backend)?;
    let identity = TargetIdentity::Opentofu {
        program: program.name().to_owned(),
        path: module_target.target.path.to_string(),
        workspace: module_target.target.workspace.clone(),
        lineage: planned.lineage.clone(),
    };
    let masked = has_mask(&module, &projection.changes);
    let masking = if masked { module_target.vault.key_id().to_owned() } else { String::new() };
    let observed = Observed {
        proposal,
        target: identity,
        changes: projection.changes,
        files: BTreeMap::new(),
        edited: Vec::new(),
        stack: None,
        module: Some(module),
        masking,
        other_objects: RelatedObjects::default(),
        related: None,
    };
    let SavedPlan { file, document, mask, .. } = planned;
    let digest = Digest::of(&files::read_path(&file, MAX_PLAN_BYTES)?);
    let prepared = PreparedModule {
        program,
        plan: (file, digest),
        document,
        mask,
        observed: None,
        work_dir: room,
    };
    Ok((observed, prepared))
}

/// Whether any of these files is a source of the module, or was one before it was deleted.
pub(super) fn reads_any(
    module_target: &ModuleTarget<'_>,
    files: &BTreeSet<String>,
) -> Result<bool, Error> {
    let (operation, body) = (default_operation_id()?, ModuleBody::default());
    let sources = ModuleObserver { module_target, operation: &operation, body: &body }.sources()?;
    let folder = |path: &str| path.rsplit_once('/').map_or("", |(folder, _)| folder).to_owned();
    let modules: BTreeSet<String> = sources
        .files
        .keys()
        .filter(|path| is_configuration(path))
        .map(|path| folder(path))
        .collect();
    let was_read = |path: &str| is_configuration(path) && modules.contains(&folder(path));
    Ok(files.iter().any(|path| sources.files.contains_key(path) || was_read(path)))
}

/// Returns the module's files that have changed since planning.
pub(super) fn edited_since(
    module_target: &ModuleTarget<'_>,
    planned: &BTreeMap<String, Digest>,
) -> Result<Vec<String>, Error> {
    let (operation, body) = (default_operation_id()?, ModuleBody::default());
    let sources = ModuleObserver { module_target, operation: &operation, body: &body }.sources()?;
    let now: BTreeMap<&String, Digest> =
        sources.files.iter().map(|(path, file)| (path, Digest::of(&file.bytes))).collect();
    let all: BTreeSet<&String> = planned.keys().chain(now.keys().copied()).collect();
    let differs = all.into_iter().filter(|path| planned.get(*path) != now.get(path));
    Ok(differs.cloned().collect())
}

/// Returns a module's backend and state lineage.
///
/// # Errors
/// [`Error`].
pub fn inspect_state(module_target: &ModuleTarget<'_>) -> Result<(Backend, String), Error> {
    let (_, backend, state) = read_state(module_target)?;
    Ok((backend, str_field(&state, "lineage").to_owned()))
}

/// Reads a module's files, backend and raw state, without planning and without secret variables.
pub(super) fn read_state(
    module_target: &ModuleTarget<'_>,
) -> Result<(Sources, Backend, Value), Error> {
    let operation = default_operation_id()?;
    let mut body =
        ModuleBody { variables: module_target.target.variables.clone(), ..ModuleBody::default() };
    body.variables.retain(|_, value| vault::reference(value).is_none());
    let run = ModuleObserver { module_target, operation: &operation, body: &body };
    let sources = run.sources()?;
    let work_dir = WorkDir::create(&module_target.work_root, "init", &sources.root, false)?;
    let (program, backend) = run.initialize(&sources, &work_dir)?;
    let state = program.raw_state().map_err(|failure| run.redacted_error(failure))?;
    Ok((sources, backend, state))
}

fn default_operation_id() -> Result<Label, Error> {
    "module".parse().map_err(|_| Error::NoOperation)
}

/// Whether anything is masked, so that the key matters.
fn has_mask(module: &RootModule, changes: &[ObservedChange]) -> bool {
    let held = |value: &Value| value.to_string().contains("hmac-sha256:");
    serde_json::to_value(module).is_ok_and(|module| held(&module))
        || changes.iter().any(|change| held(&change.before) || held(&change.after))
}

/// The context of one observation.
pub(super) struct ModuleObserver<'r> {
    pub(super) module_target: &'r ModuleTarget<'r>,
    operation: &'r Label,
    pub(super) body: &'r ModuleBody,
}

/// What the program planned.
struct SavedPlan {
    file: PathBuf,
    document: Value,
    configuration: Configuration,
    mask: ModuleMasker,
    lineage: String,
}

impl ModuleObserver<'_> {
    pub(super) fn target(&self) -> &OpentofuTarget {
        self.module_target.target
    }

    pub(super) fn operation_error(&self, message: String) -> Error {
        Error::Operation { operation: self.operation.clone(), message }
    }

    /// Finds the module's source files and registers their hard-coded secrets for redaction.
    fn sources(&self) -> Result<Sources, Error> {
        let interrupted = Arc::clone(&self.module_target.interrupted);
        let surroundings = GitEnvironment {
            program: "git".into(),
            environment: self.module_target.environment.clone(),
            timeout: GIT_TIMEOUT,
            interrupted: Arc::new(move || interrupted.load(Ordering::SeqCst)),
            clock: Arc::new(Instant::now),
        };
        let found = {
            let limits =
                (&surroundings, self.module_target.max_source_bytes, self.module_target.sandboxed);
            sources::find(self.module_target.project, self.target(), limits)?
        };
        for one in &found.literals {
            let value = Value::from(one.text.as_str());
            if one.text.len() >= 8 && is_secret(&one.name, &value, &self.target().not_secret) {
                self.module_target.vault.register_value(one.text.as_bytes());
            }
        }
        Ok(found)
    }

    fn plan(
        &self,
        program: &Program,
        work_dir: &WorkDir,
        sources: &Sources,
    ) -> Result<SavedPlan, Error> {
        let open: BTreeMap<&String, &Value> = self
            .body
            .variables
            .iter()
            .filter(|(_, value)| vault::reference(value).is_none())
            .collect();
        let mut variables: Vec<PathBuf> = self
            .target()
            .variable_files
            .iter()
            .map(|path| work_dir.tree().join(format!("{}{path}", sources.prefix)))
            .collect();
        if !open.is_empty() {
            let text = serde_json::to_string(&open).unwrap_or_default();
            variables.push(work_dir.write_support_file("variables.tfvars.json", &text)?);
        }
        let options = PlanOptions {
            out: work_dir.path("plan"),
            lock_timeout: self.module_target.will_apply.then_some(self.target().lock_seconds),
            variables,
            replace: self.body.replace.clone(),
            destroy: self.body.destroy,
        };
        let second = Deadline::after(REPLAN_DELAY);
        let planned = self.plan_once(program, &options)?;
        if !self.module_target.will_apply
            && stability::may_be_unstable(sources, &planned.configuration)
        {
            while let Some(left) = second.remaining() {
                std::thread::sleep(left);
            }
            let out = work_dir.path("plan-again");
            let again = self.plan_once(program, &PlanOptions { out, ..options })?;
            let read = |one: &SavedPlan| {
                let from = (&one.mask, self.target());
                projection::from_plan_json(&one.document, &one.configuration, self.operation, from)
            };
            stability::ensure_equal(&read(&planned)?.changes, &read(&again)?.changes)?;
        }
        Ok(planned)
    }

    /// Creates one plan file and reads it.
    fn plan_once(&self, program: &Program, options: &PlanOptions) -> Result<SavedPlan, Error> {
        let failed = |failure| self.command_error(failure, program, Some(&options.out));
        let warnings = program.plan(options).map_err(failed)?;
        if warnings.iter().any(|one| one.summary.contains("Resource targeting is in effect")) {
            return Err(ModuleRefusal::Targeted.into());
        }
        let (document, lineage) = std::thread::scope(|scope| {
            let lineage = scope.spawn(|| program.lineage());
            let document = program.show_plan(&options.out);
            let lineage = lineage.join().unwrap_or_else(|fault| std::panic::resume_unwind(fault));
            (document, lineage)
        });
        let (document, lineage) = (document.map_err(failed)?, lineage.map_err(failed)?);
        let format = str_field(&document, "format_version");
        if format.split('.').next() != Some("1") {
            return Err(ModuleRefusal::Format(format.to_owned()).into());
        }
        if document.get("complete") == Some(&Value::Bool(false)) {
            return Err(ModuleRefusal::Deferred.into());
        }
        let configuration = Configuration::from_plan_json(&document);
        let mask = collect_secrets(&document, &configuration, &self.target().not_secret)
            .into_masker(&self.module_target.vault)?;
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
            let text = "Planned in a sandbox, without your home folder and the credentials there.";
            said.push(text.to_owned());
        }
        let drifted = projection::drifted_addresses(&document);
        if !drifted.is_empty() {
            said.push(format!("Changed outside of {}: {}.", program.name(), drifted.join(", ")));
        }
        *self.module_target.warnings.lock().unwrap_or_else(PoisonError::into_inner) = said;
        Ok(SavedPlan { file: options.out.clone(), document, configuration, mask, lineage })
    }

    /// Builds the plan's description of the module and its changes.
    fn describe_module(
        &self,
        planned: &SavedPlan,
        (program, room, sources): (&Program, &WorkDir, &Sources),
        backend: Backend,
    ) -> Result<(RootModule, Projection), Error> {
        let SavedPlan { document, configuration, mask, lineage, .. } = planned;
        let target = self.target();
        if let Some(pinned) = target.lineage.as_ref().filter(|pinned| *pinned != lineage) {
            return Err(Error::OtherState { found: lineage.clone(), pinned: pinned.clone() });
        }
        let prior = document.get("prior_state").unwrap_or(&Value::Null);
        if let Some((entry, found)) = identity::find_mismatch(&target.identity, prior) {
            let pinned = target.identity.get(&entry).cloned().unwrap_or_default();
            return Err(Error::OtherAccount { entry, found, pinned });
        }
        let variables = self.variables(document, configuration, mask)?;
        let projection =
            projection::from_plan_json(document, configuration, self.operation, (mask, target))?;
        let (folders, modules) =
            modules::list_installed(&room.path("data"), &room.module_dir(), &room.tree())?;
        let lock = sources.files.iter().find(|(path, _)| path.ends_with(LOCK_FILE));
        let lock = lock.map(|(_, file)| String::from_utf8_lossy(&file.bytes));
        let bundled = target
            .providers
            .as_ref()
            .is_some_and(|place| !place.starts_with("https://") && !Path::new(place).is_absolute());
        let module = RootModule {
            version: str_field(document, "terraform_version").to_owned(),
            files: sources
                .files
                .iter()
                .map(|(path, file)| (path.clone(), Digest::of(&file.bytes)))
                .collect(),
            folders,
            modules,
            providers: lock_file::parse_providers(&lock.unwrap_or_default(), bundled),
            backend,
            variables,
            planned: projection.planned.clone(),
            commands: configuration.commands.clone(),
            dependents: projection.dependents.clone(),
            holds: self.stateful_types(&projection, program)?,
            not_secret: target.not_secret.clone(),
            document: match self.module_target.includes_plan_json {
                true => Some(document::mask_plan_json(document, configuration, mask)?),
                false => None,
            },
        };
        Ok((module, projection))
    }

    /// The final values of the variables.
    fn variables(
        &self,
        document: &Value,
        configuration: &Configuration,
        mask: &ModuleMasker,
    ) -> Result<BTreeMap<String, Value>, Error> {
        let none = serde_json::Map::new();
        let all = document.get("variables").and_then(Value::as_object).unwrap_or(&none);
        for (name, given) in &self.body.variables {
            if !configuration.variables.contains(name) {
                return Err(self.operation_error(format!("the module declares no variable {name}")));
            }
            let value = all.get(name).and_then(|one| one.get("value"));
            let said =
                value.map(|value| value.as_str().map_or_else(|| value.to_string(), str::to_owned));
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
        let shown = all.iter().filter(|(name, _)| !configuration.ephemeral.contains(*name));
        shown
            .map(|(name, one)| {
                let value = one.get("value").unwrap_or(&Value::Null);
                let mark = Value::Bool(configuration.sensitive.contains(name));
                let place = ValueLocation {
                    at: vault::variable_pointer(name),
                    name: name.clone(),
                    ..ValueLocation::root(&id)
                };
                Ok((name.clone(), mask.mask_secrets(value, &mark, &place)?))
            })
            .collect()
    }

    /// Finds deleted types that are in no table but store data according to their schema.
    fn stateful_types(
        &self,
        projection: &Projection,
        program: &Program,
    ) -> Result<BTreeMap<String, BTreeSet<String>>, Error> {
        let gone =
            projection.planned.iter().filter(|one| one.actions.iter().any(|one| one == "delete"));
        let kinds: BTreeSet<&str> = gone
            .map(|one| one.resource.kind.as_str())
            .filter(|kind| {
                resource_types::stored_content(kind) == StoredContent::Unknown && kind.contains('_')
            })
            .collect();
        if kinds.is_empty() {
            return Ok(BTreeMap::new());
        }
        let schemas =
            program.schemas().map_err(|failure| self.command_error(failure, program, None))?;
        Ok(schemas::stateful_types(&schemas, &kinds))
    }

    /// Converts the error of a failed run, redacting any secrets that it quotes from the partial
    /// plan or the state.
    pub(super) fn command_error(
        &self,
        failure: TofuError,
        program: &Program,
        plan: Option<&Path>,
    ) -> Error {
        let plain = &self.target().not_secret;
        let plan = plan.filter(|file| file.exists()).and_then(|file| program.show_plan(file).ok());
        if let Some(document) = plan.or_else(|| program.show_state().ok()) {
            let configuration = Configuration::from_plan_json(&document);
            // Called only to register the secrets with the vault.
            let _told = collect_secrets(&document, &configuration, plain)
                .into_masker(&self.module_target.vault);
        }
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
