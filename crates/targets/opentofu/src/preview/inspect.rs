//! Looks at a module and its state without planning it.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::collect::CollectMap as _;
use countersign_manifest::document::operation::ModuleBody;
use countersign_render::modules::LOCK_FILE;
use countersign_target::values::{join_path, str_field};
use serde_json::Value;

use super::backend;
use super::error::ObserveError;
use super::observe::ModuleObserver;
use super::prepare::Layout;
use super::target::ModuleTarget;

/// What the files of a module say about the settings that it needs.
#[derive(Debug, Default)]
pub struct ModuleSurvey {
    /// The types of backend that it configures.
    pub backends: BTreeSet<String>,
    /// The variables that it declares; `None` if its code has to be downloaded.
    pub variables: Option<Vec<String>>,
    /// The environment variables that its Terragrunt files read.
    pub environment: BTreeSet<String>,
    /// Whether it has a lock file that Git ignores.
    pub ignores_lock_file: bool,
    /// Whether its code asks for the name of the workspace.
    pub uses_workspaces: bool,
}

/// Where a state is, and what is there.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StateSummary {
    /// The type of backend.
    pub backend: String,
    /// The backend's settings that are plain text and no credentials.
    pub settings: BTreeMap<String, String>,
    /// Empty if there is no state.
    pub lineage: String,
    /// The backend's workspaces; empty if it cannot list any.
    pub workspaces: Vec<String>,
}

/// Reads a module's files. Runs no program.
///
/// # Errors
/// [`ObserveError`].
pub fn survey(module: &ModuleTarget<'_>) -> Result<ModuleSurvey, ObserveError> {
    let sources = module.sources()?;
    let (checkout, lock) = (&sources.checkout, join_path(&sources.root, LOCK_FILE));
    let declared = sources.code.backends().map(str::to_owned);
    Ok(ModuleSurvey {
        backends: declared.chain(sources.code.generated_backends()).collect(),
        variables: sources.code.remote_source.is_none().then(|| sources.code.variable_names()),
        environment: sources.references.environment.clone(),
        uses_workspaces: sources.mentions("terraform.workspace"),
        ignores_lock_file: checkout.files.contains_key(&lock) && !checkout.is_in_git(&lock),
    })
}

/// Secret variables are left out, because no secrets have been read.
fn observer<'m>(module: &'m ModuleTarget<'m>) -> Result<ModuleObserver<'m>, ObserveError> {
    let mut variables = module.target.variables.clone();
    variables.retain(|_, value| countersign_manifest::mask::reference(value).is_none());
    let operation = "module".parse().map_err(|_| ObserveError::NoOperation)?;
    ModuleObserver::new(module, operation, ModuleBody { variables, ..ModuleBody::default() })
}

/// Asks the program about a module's state.
///
/// # Errors
/// [`ObserveError`].
pub fn inspect_state(module: &ModuleTarget<'_>) -> Result<StateSummary, ObserveError> {
    let run = observer(module)?;
    let initialized = run.initialize(&Layout::default())?;
    let program = &initialized.program;
    let (state, workspaces) = run.without_checksums(&initialized.work_dir, || {
        (program.raw_state(), program.workspaces().unwrap_or_default())
    })?;
    let state = state.map_err(|failure| run.redacted_error(failure))?;
    let mut described = backend::describe(initialized.backend.as_ref());
    if let Some([path, _]) = backend::local_state_paths(initialized.backend.as_ref()) {
        described.settings.insert("path".to_owned(), path.display().to_string().into());
    }
    let plain = |(key, value): (String, Value)| Some((key, value.as_str()?.to_owned()));
    Ok(StateSummary {
        backend: described.kind,
        settings: described.settings.into_iter().filter_map(plain).collect_map(),
        lineage: str_field(&state, "lineage").to_owned(),
        workspaces,
    })
}

/// The state as stored, with its secrets; null if there is none.
pub(super) fn read_state(module: &ModuleTarget<'_>) -> Result<Value, ObserveError> {
    let run = observer(module)?;
    let initialized = run.initialize(&Layout::default())?;
    let state = run.without_checksums(&initialized.work_dir, || initialized.program.raw_state())?;
    state.map_err(|failure| run.redacted_error(failure))
}
