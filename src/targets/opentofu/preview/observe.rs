//! Runs `plan` on a module's files and converts the result to an observation.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;
use std::sync::{Arc, PoisonError};
use std::time::Duration;

use serde_json::Value;

use super::configuration::Configuration;
pub(super) use super::error::ObserveError as Error;
use super::error::Refused;
use super::mask::{Mask, Place};
use super::projection::{self, Projection, text};
use super::secrets::{filtered, learn};
use super::sources::{self, LOCK_FILE, Sources, is_configuration};
use super::target::{ModuleTarget, Prepared};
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
use crate::git::Surroundings;
use crate::objects::observed::{ObservedChange, Surroundings as Around};
use crate::target::Observed;
use crate::targets::opentofu::client::{Failure, PlanOptions, Program, Room};
use crate::targets::opentofu::model::secret_names::is_secret;
use crate::targets::opentofu::resource_types::{self, Holds};

/// How long git may take to list the files.
const PATIENCE: Duration = Duration::from_secs(60);
/// `plantimestamp()` has one-second resolution, so two plans must be further apart than that.
const SECOND: Duration = Duration::from_millis(1100);
/// The size limit for a plan file.
const MOST_PLAN: u64 = 2 << 30;

/// Plans the module of a proposal.
pub(super) fn observe(
    proposal: Proposal,
    of: &ModuleTarget<'_>,
) -> Result<(Observed, Prepared), Error> {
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
    for (name, value) in &of.target.variables {
        if body.variables.get(name) != Some(value) {
            return Err(Error::OtherVariable(name.clone()));
        }
    }
    let run = Run { of, operation: &operation, body: &body };
    let sources = run.sources()?;
    let name = format!("{}-{}", proposal.environment, proposal.target);
    let room = Room::made(&of.private, &name, &sources.root, of.sandboxed)?;
    let (program, backend) = run.prepared(&sources, &room)?;
    let planned = run.plan(&program, &room, &sources)?;
    let (module, projection) = run.module(&planned, (&program, &room, &sources), backend)?;
    let identity = TargetIdentity::Opentofu {
        program: program.name().to_owned(),
        path: of.target.path.to_string(),
        workspace: of.target.workspace.clone(),
        lineage: planned.lineage.clone(),
    };
    let masked = has_mask(&module, &projection.changes);
    let masking = if masked { of.vault.key_id().to_owned() } else { String::new() };
    let observed = Observed {
        proposal,
        target: identity,
        changes: projection.changes,
        files: BTreeMap::new(),
        edited: Vec::new(),
        stack: None,
        module: Some(module),
        masking,
        surroundings: Around::default(),
        related: None,
    };
    let Planned { file, document, mask, .. } = planned;
    let digest = Digest::of(&files::read_path(&file, MOST_PLAN)?);
    let prepared = Prepared { program, plan: (file, digest), document, mask, observed: None, room };
    Ok((observed, prepared))
}

/// Whether any of these files is a source of the module, or was one before it was deleted.
pub(super) fn reads(of: &ModuleTarget<'_>, files: &BTreeSet<String>) -> Result<bool, Error> {
    let (operation, body) = (the_operation()?, ModuleBody::default());
    let sources = Run { of, operation: &operation, body: &body }.sources()?;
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
    of: &ModuleTarget<'_>,
    planned: &BTreeMap<String, Digest>,
) -> Result<Vec<String>, Error> {
    let (operation, body) = (the_operation()?, ModuleBody::default());
    let sources = Run { of, operation: &operation, body: &body }.sources()?;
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
pub fn survey(of: &ModuleTarget<'_>) -> Result<(Backend, String), Error> {
    let (operation, body) = (the_operation()?, ModuleBody::default());
    let body = ModuleBody { variables: of.target.variables.clone(), ..body };
    let run = Run { of, operation: &operation, body: &body };
    let sources = run.sources()?;
    let room = Room::made(&of.private, "init", &sources.root, false)?;
    let (program, backend) = run.prepared(&sources, &room)?;
    let lineage = program.lineage().map_err(|failure| run.failed(failure, &program, None))?;
    Ok((backend, lineage))
}

fn the_operation() -> Result<Label, Error> {
    "module".parse().map_err(|_| Error::NoOperation)
}

/// Whether anything is masked, so that the key matters.
fn has_mask(module: &RootModule, changes: &[ObservedChange]) -> bool {
    let held = |value: &Value| value.to_string().contains("hmac-sha256:");
    serde_json::to_value(module).is_ok_and(|module| held(&module))
        || changes.iter().any(|change| held(&change.before) || held(&change.after))
}

/// The context of one observation.
pub(super) struct Run<'r> {
    pub(super) of: &'r ModuleTarget<'r>,
    operation: &'r Label,
    pub(super) body: &'r ModuleBody,
}

/// What the program planned.
struct Planned {
    file: PathBuf,
    document: Value,
    configuration: Configuration,
    mask: Mask,
    lineage: String,
}

impl Run<'_> {
    pub(super) fn target(&self) -> &OpentofuTarget {
        self.of.target
    }

    pub(super) fn refuse(&self, message: String) -> Error {
        Error::Operation { operation: self.operation.clone(), message }
    }

    /// Finds the module's source files and registers their hard-coded secrets for redaction.
    fn sources(&self) -> Result<Sources, Error> {
        let interrupted = Arc::clone(&self.of.interrupted);
        let surroundings = Surroundings {
            program: "git".into(),
            environment: self.of.environment.clone(),
            patience: PATIENCE,
            interrupted: Arc::new(move || interrupted.load(Ordering::SeqCst)),
            clock: Arc::new(Instant::now),
        };
        let found = {
            let limits = (&surroundings, self.of.most, self.of.sandboxed);
            sources::find(self.of.project, self.target(), limits)?
        };
        for one in &found.literals {
            let value = Value::from(one.text.as_str());
            if one.text.len() >= 8 && is_secret(&one.name, &value, &self.target().not_secret) {
                self.of.vault.seen(one.text.as_bytes());
            }
        }
        Ok(found)
    }

    fn plan(&self, program: &Program, room: &Room, sources: &Sources) -> Result<Planned, Error> {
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
            .map(|path| room.tree().join(format!("{}{path}", sources.prefix)))
            .collect();
        if !open.is_empty() {
            let text = serde_json::to_string(&open).unwrap_or_default();
            variables.push(room.put("variables.tfvars.json", &text)?);
        }
        let options = PlanOptions {
            out: room.place("plan"),
            lock: self.of.executes.then_some(self.target().lock_seconds),
            variables,
            replace: self.body.replace.clone(),
            destroy: self.body.destroy,
        };
        let second = Deadline::after(SECOND);
        let planned = self.once(program, &options)?;
        if !self.of.executes && stability::moves(sources, &planned.configuration) {
            while let Some(left) = second.left() {
                std::thread::sleep(left);
            }
            let out = room.place("plan-again");
            let again = self.once(program, &PlanOptions { out, ..options })?;
            let read = |one: &Planned| {
                let from = (&one.mask, self.target());
                projection::of(&one.document, &one.configuration, self.operation, from)
            };
            stability::same(&read(&planned)?.changes, &read(&again)?.changes)?;
        }
        Ok(planned)
    }

    /// Creates one plan file and reads it.
    fn once(&self, program: &Program, options: &PlanOptions) -> Result<Planned, Error> {
        let failed = |failure| self.failed(failure, program, Some(&options.out));
        let warnings = program.plan(options).map_err(failed)?;
        if warnings.iter().any(|one| one.summary.contains("Resource targeting is in effect")) {
            return Err(Refused::Targeted.into());
        }
        let (document, lineage) = std::thread::scope(|scope| {
            let lineage = scope.spawn(|| program.lineage());
            let document = program.show_plan(&options.out);
            let lineage = lineage.join().unwrap_or_else(|fault| std::panic::resume_unwind(fault));
            (document, lineage)
        });
        let (document, lineage) = (document.map_err(failed)?, lineage.map_err(failed)?);
        let format = text(&document, "format_version");
        if format.split('.').next() != Some("1") {
            return Err(Refused::Format(format.to_owned()).into());
        }
        if document.get("complete") == Some(&Value::Bool(false)) {
            return Err(Refused::Deferred.into());
        }
        let configuration = Configuration::of(&document);
        let mask =
            learn(&document, &configuration, &self.target().not_secret).mask(&self.of.vault)?;
        let mut said: Vec<String> = warnings
            .iter()
            .map(|one| format!("{} warns: {}", program.name(), self.of.vault.filter(&one.line())))
            .collect();
        if self.of.sandboxed && self.target().takes("HOME") {
            let text = "Planned in a sandbox, without your home folder and the credentials there.";
            said.push(text.to_owned());
        }
        let drifted = projection::drifted(&document);
        if !drifted.is_empty() {
            said.push(format!("Changed outside of {}: {}.", program.name(), drifted.join(", ")));
        }
        *self.of.said.lock().unwrap_or_else(PoisonError::into_inner) = said;
        Ok(Planned { file: options.out.clone(), document, configuration, mask, lineage })
    }

    /// Builds the plan's description of the module and its changes.
    fn module(
        &self,
        planned: &Planned,
        (program, room, sources): (&Program, &Room, &Sources),
        backend: Backend,
    ) -> Result<(RootModule, Projection), Error> {
        let Planned { document, configuration, mask, lineage, .. } = planned;
        let target = self.target();
        if let Some(pinned) = target.lineage.as_ref().filter(|pinned| *pinned != lineage) {
            return Err(Error::OtherState { found: lineage.clone(), pinned: pinned.clone() });
        }
        let prior = document.get("prior_state").unwrap_or(&Value::Null);
        if let Some((entry, found)) = identity::other(&target.identity, prior) {
            let pinned = target.identity.get(&entry).cloned().unwrap_or_default();
            return Err(Error::OtherAccount { entry, found, pinned });
        }
        let variables = self.variables(document, configuration, mask)?;
        let projection = projection::of(document, configuration, self.operation, (mask, target))?;
        let (folders, modules) =
            modules::installed(&room.place("data"), &room.folder(), &room.tree())?;
        let lock = sources.files.iter().find(|(path, _)| path.ends_with(LOCK_FILE));
        let lock = lock.map(|(_, file)| String::from_utf8_lossy(&file.bytes));
        let bundled = target
            .providers
            .as_ref()
            .is_some_and(|place| !place.starts_with("https://") && !Path::new(place).is_absolute());
        let module = RootModule {
            version: text(document, "terraform_version").to_owned(),
            files: sources
                .files
                .iter()
                .map(|(path, file)| (path.clone(), Digest::of(&file.bytes)))
                .collect(),
            folders,
            modules,
            providers: lock_file::providers(&lock.unwrap_or_default(), bundled),
            backend,
            variables,
            planned: projection.planned.clone(),
            commands: configuration.commands.clone(),
            dependents: projection.dependents.clone(),
            holds: self.holds(&projection, program)?,
            not_secret: target.not_secret.clone(),
            document: match self.of.has_document {
                true => Some(document::masked(document, configuration, mask)?),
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
        mask: &Mask,
    ) -> Result<BTreeMap<String, Value>, Error> {
        let none = serde_json::Map::new();
        let all = document.get("variables").and_then(Value::as_object).unwrap_or(&none);
        for (name, given) in &self.body.variables {
            if !configuration.variables.contains(name) {
                return Err(self.refuse(format!("the module declares no variable {name}")));
            }
            let value = all.get(name).and_then(|one| one.get("value"));
            let said =
                value.map(|value| value.as_str().map_or_else(|| value.to_string(), str::to_owned));
            if let (Some(secret), Some(said)) = (self.secret(name, given)?, said)
                && !configuration.ephemeral.contains(name)
                && secret != said
            {
                let message =
                    format!("variable {name} gets another value from a file of variables");
                return Err(self.refuse(message));
            }
        }
        let id = vault::module();
        let shown = all.iter().filter(|(name, _)| !configuration.ephemeral.contains(*name));
        shown
            .map(|(name, one)| {
                let value = one.get("value").unwrap_or(&Value::Null);
                let mark = Value::Bool(configuration.sensitive.contains(name));
                let place =
                    Place { at: vault::variable(name), name: name.clone(), ..Place::of(&id) };
                Ok((name.clone(), mask.object(value, &mark, &place)?))
            })
            .collect()
    }

    /// Finds deleted types that are in no table but store data according to their schema.
    fn holds(
        &self,
        projection: &Projection,
        program: &Program,
    ) -> Result<BTreeMap<String, BTreeSet<String>>, Error> {
        let gone =
            projection.planned.iter().filter(|one| one.actions.iter().any(|one| one == "delete"));
        let kinds: BTreeSet<&str> = gone
            .map(|one| one.resource.kind.as_str())
            .filter(|kind| resource_types::holds(kind) == Holds::Unknown && kind.contains('_'))
            .collect();
        if kinds.is_empty() {
            return Ok(BTreeMap::new());
        }
        let schemas = program.schemas().map_err(|failure| self.failed(failure, program, None))?;
        Ok(schemas::holds(&schemas, &kinds))
    }

    /// Converts the error of a failed run, redacting any secrets that it quotes from the partial
    /// plan or the state.
    pub(super) fn failed(&self, failure: Failure, program: &Program, plan: Option<&Path>) -> Error {
        let plain = &self.target().not_secret;
        let plan = plan.filter(|file| file.exists()).and_then(|file| program.show_plan(file).ok());
        if let Some(document) = plan.or_else(|| program.show_state().ok()) {
            let configuration = Configuration::of(&document);
            // Called only to register the secrets with the vault.
            let _told = learn(&document, &configuration, plain).mask(&self.of.vault);
        }
        self.filtered(failure)
    }

    pub(super) fn filtered(&self, failure: Failure) -> Error {
        Error::of(filtered(failure, &self.of.vault, &self.target().not_secret))
    }
}
