//! OpenTofu and Terraform commands that change neither resources nor state.

use std::ffi::OsString;
use std::os::unix::process::ExitStatusExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use countersign_project::files::FileError;
use countersign_project::sandbox::Sandbox;
use countersign_project::subprocess::find_in_path;
use serde::Deserialize as _;
use serde_json::Value;

use super::event::Event;
use super::failure::{self, Diagnostic, TofuError, TofuErrorKind};
use super::run::{ProgramExit, Runner};
use super::terragrunt::{TERRAGRUNT, Terragrunt};
use super::work_dir::WorkDir;

/// An OpenTofu or Terraform executable, bound to a working directory.
#[derive(Clone, Debug)]
pub struct Program {
    pub(super) name: &'static str,
    pub(super) runner: Runner,
    pub(super) options: ProgramOptions,
}

/// Options for several commands.
#[derive(Clone, Debug, Default)]
pub struct ProgramOptions {
    /// Variable files. Later ones take precedence.
    pub variable_files: Vec<PathBuf>,
    /// Whether every command gets them, because OpenTofu needs them to reach the state.
    pub needs_variables_early: bool,
    /// Whether `apply` gets them, because the plan file lacks some values.
    pub has_ephemeral_variables: bool,
    /// The limit on concurrent operations.
    pub parallelism: Option<std::num::NonZeroU32>,
}

impl ProgramOptions {
    pub(super) fn variable_arguments(&self, are_needed: bool) -> impl Iterator<Item = OsString> {
        let files =
            self.variable_files.iter().filter(move |_| are_needed || self.needs_variables_early);
        files.map(|file| path_argument("-var-file=", file))
    }

    pub(super) fn parallelism_argument(&self) -> Option<OsString> {
        self.parallelism.map(|limit| format!("-parallelism={limit}").into())
    }
}

/// Whether `init` may write the lock file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LockFileMode {
    /// It may not.
    ReadOnly,
    /// It may add and remove providers and checksums. It upgrades nothing.
    Writable,
}

/// Options for the `plan` command.
#[derive(Clone, Debug, Default)]
pub struct PlanOptions {
    /// Where to write the plan file.
    pub out: PathBuf,
    /// Seconds to wait for the state lock; `None` disables locking.
    pub lock_timeout: Option<u32>,
    /// If not empty, the only resources and modules to plan.
    pub targets: Vec<String>,
    /// Whether only the state is updated.
    pub refresh_only: bool,
    /// Resources to replace.
    pub replace: Vec<String>,
    /// Whether everything is destroyed.
    pub destroy: bool,
}

impl Program {
    /// Finds a program in the `PATH` of an environment; `None` if it is not installed. With a
    /// `version`, a name such as `terraform1.9.8` comes first: Atlantis keeps its downloads so.
    pub fn find(
        name: &'static str,
        version: Option<&str>,
        environment: Vec<(OsString, OsString)>,
        work_dir: &WorkDir,
        options: ProgramOptions,
        interrupted: Arc<AtomicBool>,
    ) -> Option<Self> {
        let exact =
            version.and_then(|version| find_in_path(&format!("{name}{version}"), &environment));
        let path = exact.or_else(|| find_in_path(name, &environment))?;
        let (folder, lock) = (work_dir.module_dir(), work_dir.lock());
        let runner = Runner {
            path,
            environment,
            folder,
            interrupted,
            sandbox: None,
            terragrunt: None,
            lock,
        };
        Some(Self { name, runner, options })
    }

    /// Makes all commands run through the Terragrunt executable at `path`.
    ///
    /// # Errors
    /// [`FileError`].
    pub fn with_terragrunt(
        mut self,
        mut path: PathBuf,
        work_dir: &WorkDir,
    ) -> Result<Self, FileError> {
        if let Some(sandbox) = &mut self.runner.sandbox {
            path = path.canonicalize().unwrap_or(path);
            sandbox.allow_read(&path);
        }
        self.runner.terragrunt = Some(Terragrunt::set_up(path, &self.runner.path, work_dir)?);
        Ok(Self { name: TERRAGRUNT, ..self })
    }

    /// Terragrunt, if commands run through it.
    pub fn terragrunt(&self) -> Option<&Terragrunt> {
        self.runner.terragrunt.as_ref()
    }

    /// Makes the program run in a sandbox that cannot see the keys folder.
    ///
    /// # Errors
    /// [`TofuError`] if the program does not run in the sandbox.
    pub fn with_sandbox(
        mut self,
        mut sandbox: Sandbox,
        (keys, project): (&Path, &Path),
    ) -> Result<Self, TofuError> {
        sandbox.allow_environment_paths(&self.runner.environment, (keys, project));
        // Symlinks on the way to the program may lead through folders that the sandbox lacks.
        self.runner.path = self.runner.path.canonicalize().unwrap_or(self.runner.path);
        sandbox.allow_read(&self.runner.path);
        self.runner.sandbox = Some(sandbox);
        self.capture_output("version", &to_arguments(&["version"]))
            .map(|_| self)
            .map_err(|failure| TofuError { why: TofuErrorKind::Sandbox, ..failure })
    }

    /// Its name.
    pub fn name(&self) -> &'static str {
        self.name
    }

    /// Installs modules and providers, and connects the backend. `backend` has files and `KEY=VALUE`
    /// pairs; later ones take precedence. Returns whether the program would have liked to write the
    /// lock file.
    ///
    /// # Errors
    /// [`TofuError`].
    pub fn init(&self, backend: &[String], lock_file: LockFileMode) -> Result<bool, TofuError> {
        let mut arguments = to_arguments(&["init", "-input=false", "-no-color", "-reconfigure"]);
        if lock_file == LockFileMode::ReadOnly {
            arguments.push("-lockfile=readonly".into());
        }
        arguments.extend(backend.iter().map(|one| format!("-backend-config={one}").into()));
        arguments.extend(self.options.variable_arguments(true));
        let output = self.capture_output("init", &arguments)?;
        Ok(String::from_utf8_lossy(&output).contains("Provider lock file not updated"))
    }

    /// Creates a plan file and returns the warnings.
    ///
    /// # Errors
    /// [`TofuError`]. The file may exist anyway.
    pub fn plan(&self, options: &PlanOptions) -> Result<Vec<Diagnostic>, TofuError> {
        let mut arguments = to_arguments(&["plan", "-input=false", "-no-color", "-json"]);
        arguments.push(match options.lock_timeout {
            Some(seconds) => format!("-lock-timeout={seconds}s").into(),
            None => "-lock=false".into(),
        });
        arguments.push(path_argument("-out=", &options.out));
        arguments.extend(self.options.variable_arguments(true));
        arguments.extend(self.options.parallelism_argument());
        arguments.extend(options.targets.iter().map(|one| format!("-target={one}").into()));
        arguments.extend(options.refresh_only.then(|| "-refresh-only".into()));
        arguments.extend(options.replace.iter().map(|one| format!("-replace={one}").into()));
        arguments.extend(options.destroy.then(|| "-destroy".into()));
        let mut said = Vec::new();
        let ended = self.runner.run(&arguments, &mut |line| {
            said.extend(line.and_then(|line| Event::parse(&line)?.diagnostic));
        });
        let ended = self.check_started("plan", ended)?;
        match ended.status.success() {
            true if ended.stderr.contains("mock outputs provided") => {
                let why = TofuErrorKind::MissingOutputs;
                Err(TofuError { why, ..self.exit_error("plan", &ended, Vec::new()) })
            }
            true => Ok(said),
            false => Err(self.exit_error("plan", &ended, said)),
        }
    }

    /// Returns a plan file as JSON. The result contains secrets.
    ///
    /// # Errors
    /// [`TofuError`].
    pub fn show_plan(&self, file: &Path) -> Result<Value, TofuError> {
        let mut arguments = self.command(&["show", "-no-color", "-json"]);
        arguments.push(file.into());
        self.capture_json("show", &arguments)
    }

    /// Returns the state as JSON, decoded with the provider schemas. The result contains secrets.
    ///
    /// # Errors
    /// [`TofuError`].
    pub fn show_state(&self) -> Result<Value, TofuError> {
        self.capture_json("show", &self.command(&["show", "-no-color", "-json"]))
    }

    /// Lineage of the state; empty if there is none.
    ///
    /// # Errors
    /// [`TofuError`].
    pub fn lineage(&self) -> Result<String, TofuError> {
        Ok(self.raw_state()?.get("lineage").and_then(Value::as_str).unwrap_or_default().to_owned())
    }

    /// The state as stored, with its secrets; null if there is none. Starts no provider.
    ///
    /// # Errors
    /// [`TofuError`].
    pub fn raw_state(&self) -> Result<Value, TofuError> {
        self.capture_json("state pull", &self.command(&["state", "pull"]))
    }

    /// The workspaces of the backend.
    ///
    /// # Errors
    /// [`TofuError`], also if the backend supports none.
    pub fn workspaces(&self) -> Result<Vec<String>, TofuError> {
        let text = self.capture_output("workspace list", &self.command(&["workspace", "list"]))?;
        let text = String::from_utf8_lossy(&text);
        let names =
            text.lines().filter_map(|line| line.strip_prefix("* ").or(line.strip_prefix("  ")));
        Ok(names.filter(|name| !name.contains(' ')).map(str::to_owned).collect())
    }

    /// The arguments of a command that needs variables only to reach the state.
    pub(super) fn command(&self, words: &[&str]) -> Vec<OsString> {
        to_arguments(words).into_iter().chain(self.options.variable_arguments(false)).collect()
    }

    /// The schemas of the providers that are installed.
    ///
    /// # Errors
    /// [`TofuError`].
    pub fn schemas(&self) -> Result<Value, TofuError> {
        self.capture_json("providers schema", &self.command(&["providers", "schema", "-json"]))
    }

    fn capture_json(
        &self,
        command: &'static str,
        arguments: &[OsString],
    ) -> Result<Value, TofuError> {
        let text = self.capture_output(command, arguments)?;
        if command == "state pull" && !text.contains(&b'{') {
            return Ok(Value::Null);
        }
        // Warnings can precede the document, and the output of Terragrunt hooks can follow it.
        let before =
            text.split_inclusive(|byte| *byte == b'\n').take_while(|line| !line.starts_with(b"{"));
        let json = text.get(before.map(<[u8]>::len).sum()..).unwrap_or_default();
        Value::deserialize(&mut serde_json::Deserializer::from_slice(json)).map_err(|error| {
            let problems = vec![format!("its answer cannot be read: {error}")];
            self.error(command, TofuErrorKind::Configuration, problems)
        })
    }

    /// Runs a command and returns its standard output.
    pub(super) fn capture_output(
        &self,
        command: &'static str,
        arguments: &[OsString],
    ) -> Result<Vec<u8>, TofuError> {
        let mut text = Vec::new();
        let ended = self.runner.run(arguments, &mut |line| text.extend(line.unwrap_or_default()));
        let ended = self.check_started(command, ended)?;
        match ended.status.success() {
            true => Ok(text),
            false => Err(self.exit_error(command, &ended, Vec::new())),
        }
    }

    pub(super) fn check_started(
        &self,
        command: &'static str,
        ended: std::io::Result<ProgramExit>,
    ) -> Result<ProgramExit, TofuError> {
        ended.map_err(|error| self.error(command, TofuErrorKind::Start, vec![error.to_string()]))
    }

    /// Builds the error for a failed run from its diagnostics.
    pub(super) fn exit_error(
        &self,
        command: &'static str,
        ended: &ProgramExit,
        said: Vec<Diagnostic>,
    ) -> TofuError {
        let mut errors: Vec<Diagnostic> = said.into_iter().filter(Diagnostic::is_error).collect();
        if errors.is_empty() {
            errors = failure::parse_diagnostics(&ended.stderr);
        }
        let why = match (ended.stopped, ended.status.signal()) {
            (_, Some(_)) => TofuErrorKind::Killed,
            (true, None) => TofuErrorKind::Interrupted,
            (false, None) => failure::classify(&errors),
        };
        let problems = errors.iter().map(Diagnostic::line).collect();
        let quoted = errors.iter().flat_map(Diagnostic::values);
        let quoted = quoted.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        TofuError { quoted, ..self.error(command, why, problems) }
    }

    fn error(&self, command: &'static str, why: TofuErrorKind, problems: Vec<String>) -> TofuError {
        let sandboxed = self.runner.sandbox.is_some();
        TofuError { program: self.name, command, why, problems, sandboxed, quoted: Vec::new() }
    }
}

pub(super) fn to_arguments(all: &[&str]) -> Vec<OsString> {
    all.iter().map(OsString::from).collect()
}

fn path_argument(option: &str, path: &Path) -> OsString {
    let mut whole = OsString::from(option);
    whole.push(path);
    whole
}
