//! Sets up the working directory: module files, settings, variables, providers and state.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::{OsStr, OsString};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde_json::Value;

use super::backend;
use super::error::{ObserveError as Error, Refused};
use super::observe::Run;
use super::sources::Sources;
use crate::custody::vault;
use crate::document::root_module::Backend;
use crate::files;
use crate::targets::opentofu::client::{
    BUBBLEWRAP, Installation, Program, Room, Sandbox, command_line_settings, imports, in_path,
    local_backend,
};
use crate::targets::opentofu::model::secret_names::is_secret;

/// The size limit for a state file.
const MOST_STATE: u64 = 1 << 30;

impl Run<'_> {
    /// Copies the sources and runs `init` to set up modules, providers and the backend.
    pub(super) fn prepared(
        &self,
        sources: &Sources,
        room: &Room,
    ) -> Result<(Program, Backend), Error> {
        let own = self.of.project.join(self.target().path.as_str());
        if own.join("terraform.d/plugins").is_dir() {
            return Err(Refused::Bundled(format!("{}/terraform.d", self.target().path)).into());
        }
        for (path, file) in &sources.files {
            room.copy(path, &file.bytes, file.executable)?;
        }
        let from = self.installation();
        let cache = self.of.private.join("providers");
        let cache_folder = files::open_private_folder_made(&cache)?;
        // Sandboxed code must not write to a cache that other runs use.
        let cache = Some(cache.as_path()).filter(|_| !self.of.sandboxed);
        let settings = room.put("settings", &command_line_settings(&from, cache))?;
        let data = room.place("data");
        let environment = self.environment(&settings, &data, room)?;
        let interrupted = Arc::clone(&self.of.interrupted);
        let name = self.target().program.name();
        let program = Program::find(name, environment, room.folder(), interrupted);
        let mut program = program.ok_or(Error::NoProgram(name))?;
        if self.of.sandboxed {
            program = self.sandboxed(program, &from, room)?;
        }
        let init = |program: &Program| {
            // The provider cache does not support concurrent installs.
            let _hold = match from {
                Installation::Registry => Some(cache_folder.hold("lock")?),
                Installation::Mirror(_) => None,
            };
            let done = program.init(&self.target().backend);
            done.map_err(|failure| self.failed(failure, program, None))
        };
        init(&program)?;
        let noted = backend::noted(&data);
        if let Some((kind, _)) = &noted
            && backend::REMOTE.contains(&kind.as_str())
        {
            return Err(Refused::Remote(kind.clone()).into());
        }
        if let Some((state, workspaces)) = backend::local(noted.as_ref(), &own) {
            let name = sources.free_name("countersign_override");
            let (state, workspaces) = match self.of.sandboxed {
                true => self.copied_state((state, workspaces), room)?,
                false => (state, workspaces),
            };
            room.add(&name, &local_backend(&state, &workspaces))?;
            init(&program)?;
        }
        if !self.body.import.is_empty() {
            room.add(&sources.free_name("countersign_import"), &imports(&self.body.import))?;
        }
        Ok((program, backend::shown(noted.as_ref())))
    }

    /// Puts the program in a sandbox with read access to the filesystem mirror, if any.
    fn sandboxed(
        &self,
        program: Program,
        from: &Installation,
        room: &Room,
    ) -> Result<Program, Error> {
        let bubblewrap = in_path(BUBBLEWRAP, &self.of.environment).ok_or(Refused::NoSandbox)?;
        let mut sandbox = Sandbox::new(bubblewrap, room.place(""));
        if let Installation::Mirror(place) = from
            && !place.starts_with("https://")
        {
            let place = Path::new(place);
            // A pull request may have put a symlink there.
            if place.starts_with(self.of.project) && !self.is_in_project(place) {
                return Err(Refused::Outside(place.to_owned()).into());
            }
            sandbox.let_read(place);
        }
        let keys = self.of.private.parent().unwrap_or(&self.of.private);
        program.within(sandbox, (keys, self.of.project)).map_err(|failure| self.filtered(failure))
    }

    /// Whether a path resolves to a location inside the project and outside `.git`.
    fn is_in_project(&self, path: &Path) -> bool {
        let real = (path.canonicalize().ok()).zip(self.of.project.canonicalize().ok());
        let inner = real.as_ref().and_then(|(path, project)| path.strip_prefix(project).ok());
        inner.is_some_and(|path| !path.components().any(|part| part.as_os_str() == ".git"))
    }

    /// Copies the workspace's local state into the working directory. It must be inside the
    /// project, because the untrusted module chooses the path.
    fn copied_state(
        &self,
        (state, workspaces): (PathBuf, PathBuf),
        room: &Room,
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
            let outside = || Error::from(Refused::Outside(from.clone()));
            let real = from.canonicalize().ok().filter(|real| self.is_in_project(real));
            let bytes = files::read_path(&real.ok_or_else(outside)?, MOST_STATE)?;
            let text = String::from_utf8(bytes).map_err(|_| outside())?;
            let is_state = serde_json::from_str::<Value>(&text)
                .is_ok_and(|state| state.get("lineage").is_some_and(Value::is_string));
            if !is_state {
                return Err(outside());
            }
            room.put(&to, &text)?;
        }
        Ok((room.place("state/terraform.tfstate"), room.place("state/workspaces")))
    }

    fn installation(&self) -> Installation {
        match &self.target().providers {
            None => Installation::Registry,
            Some(place) if place.starts_with("https://") => Installation::Mirror(place.clone()),
            Some(place) => Installation::Mirror(self.of.project.join(place).display().to_string()),
        }
    }

    /// Builds the program's environment. Only `PATH` and variables the target names are inherited.
    fn environment(
        &self,
        settings: &Path,
        data: &Path,
        room: &Room,
    ) -> Result<Vec<(OsString, OsString)>, Error> {
        let mut given: BTreeMap<OsString, OsString> = BTreeMap::new();
        given.insert("HOME".into(), room.place("").into());
        for (name, value) in &self.of.environment {
            let text = name.to_string_lossy();
            let is_hidden = self.of.sandboxed && !Sandbox::takes(&text);
            if name == "PATH" || (self.target().takes(&text) && !is_hidden) {
                given.insert(name.clone(), value.clone());
                let value = value.to_string_lossy();
                if value.len() >= 8 && is_secret(&text, &Value::from(&*value), &BTreeSet::new()) {
                    self.of.vault.seen(value.as_bytes());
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
            let value = match self.secret(name, value)? {
                Some(secret) => secret,
                None => value.as_str().map_or_else(|| value.to_string(), str::to_owned),
            };
            set(&format!("TF_VAR_{name}"), OsStr::new(&value));
        }
        Ok(given.into_iter().collect())
    }

    /// The value of a variable that comes from `[secrets]`.
    pub(super) fn secret(&self, name: &str, value: &Value) -> Result<Option<String>, Error> {
        let entry = match vault::reference(value) {
            None => return Ok(None),
            Some(Ok(entry)) => entry,
            Some(Err(error)) => return Err(self.refuse(format!("variable {name}: {error}"))),
        };
        let bytes = self.of.vault.value(&entry, &vault::module(), &vault::variable(name))?;
        let text = String::from_utf8(bytes.to_vec());
        text.map(Some).map_err(|_| self.refuse(format!("variable {name}: its secret is no text")))
    }
}
