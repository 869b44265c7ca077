//! Sets up the working directory: module files, settings, variables, providers and state.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::{OsStr, OsString};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde_json::Value;

use super::backend;
use super::error::{ModuleRefusal, ObserveError as Error};
use super::observe::ModuleObserver;
use super::sources::Sources;
use crate::custody::vault;
use crate::document::root_module::Backend;
use crate::files;
use crate::targets::opentofu::client::{
    BUBBLEWRAP, Program, ProviderSource, Sandbox, WorkDir, cli_config, find_in_path, import_blocks,
    local_backend,
};
use crate::targets::opentofu::model::secret_names::is_secret;

/// The size limit for a state file.
const MAX_STATE_BYTES: u64 = 1 << 30;

impl ModuleObserver<'_> {
    /// Copies the sources and runs `init` to set up modules, providers and the backend.
    pub(super) fn initialize(
        &self,
        sources: &Sources,
        work_dir: &WorkDir,
    ) -> Result<(Program, Backend), Error> {
        let own = self.module_target.project.join(self.target().path.as_str());
        if own.join("terraform.d/plugins").is_dir() {
            return Err(
                ModuleRefusal::Bundled(format!("{}/terraform.d", self.target().path)).into()
            );
        }
        for (path, file) in &sources.files {
            work_dir.copy(path, &file.bytes, file.executable)?;
        }
        let from = self.provider_source();
        let cache = self.module_target.work_root.join("providers");
        let cache_folder = files::open_or_create_private_folder(&cache)?;
        // Sandboxed code must not write to a cache that other runs use.
        let cache = Some(cache.as_path()).filter(|_| !self.module_target.sandboxed);
        let settings = work_dir.write_support_file("settings", &cli_config(&from, cache))?;
        let data = work_dir.path("data");
        let environment = self.environment(&settings, &data, work_dir)?;
        let interrupted = Arc::clone(&self.module_target.interrupted);
        let name = self.target().program.name();
        let program = Program::find(name, environment, work_dir.module_dir(), interrupted);
        let mut program = program.ok_or(Error::NoProgram(name))?;
        if self.module_target.sandboxed {
            program = self.wrap_in_sandbox(program, &from, work_dir)?;
        }
        let init = |program: &Program| {
            // The provider cache does not support concurrent installs.
            let _hold = match from {
                ProviderSource::Registry => Some(cache_folder.lock("lock")?),
                ProviderSource::Mirror(_) => None,
            };
            let done = program.init(&self.target().backend);
            done.map_err(|failure| self.command_error(failure, program, None))
        };
        init(&program)?;
        let noted = backend::read_config(&data);
        if let Some((kind, _)) = &noted
            && backend::REMOTE.contains(&kind.as_str())
        {
            return Err(ModuleRefusal::Remote(kind.clone()).into());
        }
        if let Some((state, workspaces)) = backend::local_state_paths(noted.as_ref(), &own) {
            let name = sources.unused_name("countersign_override");
            let (state, workspaces) = match self.module_target.sandboxed {
                true => self.copy_state((state, workspaces), work_dir)?,
                false => (state, workspaces),
            };
            work_dir.write_module_file(&name, &local_backend(&state, &workspaces))?;
            init(&program)?;
        }
        if !self.body.import.is_empty() {
            work_dir.write_module_file(
                &sources.unused_name("countersign_import"),
                &import_blocks(&self.body.import),
            )?;
        }
        Ok((program, backend::describe(noted.as_ref())))
    }

    /// Puts the program in a sandbox with read access to the filesystem mirror, if any.
    fn wrap_in_sandbox(
        &self,
        program: Program,
        from: &ProviderSource,
        work_dir: &WorkDir,
    ) -> Result<Program, Error> {
        let bubblewrap = find_in_path(BUBBLEWRAP, &self.module_target.environment)
            .ok_or(ModuleRefusal::NoSandbox)?;
        let mut sandbox = Sandbox::new(bubblewrap, work_dir.path(""));
        if let ProviderSource::Mirror(place) = from
            && !place.starts_with("https://")
        {
            let place = Path::new(place);
            // A pull request may have put a symlink there.
            if place.starts_with(self.module_target.project) && !self.is_in_project(place) {
                return Err(ModuleRefusal::Outside(place.to_owned()).into());
            }
            sandbox.allow_read(place);
        }
        let keys = self.module_target.work_root.parent().unwrap_or(&self.module_target.work_root);
        program
            .with_sandbox(sandbox, (keys, self.module_target.project))
            .map_err(|failure| self.redacted_error(failure))
    }

    /// Whether a path resolves to a location inside the project and outside `.git`.
    fn is_in_project(&self, path: &Path) -> bool {
        let real = (path.canonicalize().ok()).zip(self.module_target.project.canonicalize().ok());
        let inner = real.as_ref().and_then(|(path, project)| path.strip_prefix(project).ok());
        inner.is_some_and(|path| !files::is_git_internal(path))
    }

    /// Copies the workspace's local state into the working directory. It must be inside the
    /// project, because the untrusted module chooses the path.
    fn copy_state(
        &self,
        (state, workspaces): (PathBuf, PathBuf),
        work_dir: &WorkDir,
    ) -> Result<(PathBuf, PathBuf), Error> {
        let workspace = &self.target().workspace;
        let (from, to) = match workspace.as_str() {
            "default" => (state, "state/terraform.tfstate".to_owned()),
            name => (
                workspaces.join(name).join("terraform.tfstate"),
                format!("state/workspaces/{name}/terraform.tfstate"),
            ),
        };
        if from.exists() {
            let outside = || Error::from(ModuleRefusal::Outside(from.clone()));
            let real = from.canonicalize().ok().filter(|real| self.is_in_project(real));
            let bytes = files::read_path(&real.ok_or_else(outside)?, MAX_STATE_BYTES)?;
            let text = String::from_utf8(bytes).map_err(|_| outside())?;
            let is_state = serde_json::from_str::<Value>(&text)
                .is_ok_and(|state| state.get("lineage").is_some_and(Value::is_string));
            if !is_state {
                return Err(outside());
            }
            work_dir.write_support_file(&to, &text)?;
        }
        Ok((work_dir.path("state/terraform.tfstate"), work_dir.path("state/workspaces")))
    }

    fn provider_source(&self) -> ProviderSource {
        match &self.target().providers {
            None => ProviderSource::Registry,
            Some(place) if place.starts_with("https://") => ProviderSource::Mirror(place.clone()),
            Some(place) => {
                ProviderSource::Mirror(self.module_target.project.join(place).display().to_string())
            }
        }
    }

    /// Builds the program's environment. Only `PATH` and variables the target names are inherited.
    fn environment(
        &self,
        settings: &Path,
        data: &Path,
        work_dir: &WorkDir,
    ) -> Result<Vec<(OsString, OsString)>, Error> {
        let mut given: BTreeMap<OsString, OsString> = BTreeMap::new();
        given.insert("HOME".into(), work_dir.path("").into());
        for (name, value) in &self.module_target.environment {
            let text = name.to_string_lossy();
            let is_hidden = self.module_target.sandboxed && !Sandbox::allows_variable(&text);
            if name == "PATH" || (self.target().passes_env_var(&text) && !is_hidden) {
                given.insert(name.clone(), value.clone());
                let value = value.to_string_lossy();
                if value.len() >= 8 && is_secret(&text, &Value::from(&*value), &BTreeSet::new()) {
                    self.module_target.vault.register_value(value.as_bytes());
                }
            }
        }
        let mut set = |name: &str, value: &OsStr| given.insert(name.into(), value.into());
        set("TF_CLI_CONFIG_FILE", settings.as_os_str());
        set("TF_DATA_DIR", data.as_os_str());
        for name in ["TF_IN_AUTOMATION", "CHECKPOINT_DISABLE"] {
            set(name, OsStr::new("1"));
        }
        set("TF_INPUT", OsStr::new("0"));
        if self.target().workspace != "default" {
            set("TF_WORKSPACE", OsStr::new(&self.target().workspace));
        }
        for (name, value) in &self.body.variables {
            let value = match self.resolve_secret(name, value)? {
                Some(secret) => secret,
                None => value.as_str().map_or_else(|| value.to_string(), str::to_owned),
            };
            set(&format!("TF_VAR_{name}"), OsStr::new(&value));
        }
        Ok(given.into_iter().collect())
    }

    /// The value of a variable that comes from `[secrets]`.
    pub(super) fn resolve_secret(
        &self,
        name: &str,
        value: &Value,
    ) -> Result<Option<String>, Error> {
        let entry = match vault::reference(value) {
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
