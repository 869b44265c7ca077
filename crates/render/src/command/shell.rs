//! Runs the commands of a target in the sandbox, with none of the user's files or variables.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use countersign_project::files::Scratch;
use countersign_project::git::GitEnvironment;
use countersign_project::sandbox::{BUBBLEWRAP, Sandbox};
use countersign_project::subprocess::{self, Limits, find_in_path};

use super::CommandConsent;
use crate::RenderError;
use crate::gitops::{Engine, run_to_end};

/// The folder of the work directory that has the inputs.
pub(super) const REPOSITORY: &str = "repository";
/// The folder of the work directory that is `HOME`, where `fetch` leaves caches.
const HOME: &str = "home";
/// The work directory inside the sandbox. It is the same everywhere, because output may name it.
const MOUNT_POINT: &str = "/countersign";
/// What messages call the two commands.
const RENDER: &str = "the command";
const FETCH: &str = "the fetch command";
/// The time limit for one run.
const TIMEOUT: Duration = Duration::from_secs(600);
/// The variables that `fetch` gets, unless they have a login.
const PROXY_VARIABLES: [&str; 6] =
    ["HTTP_PROXY", "HTTPS_PROXY", "NO_PROXY", "http_proxy", "https_proxy", "no_proxy"];

/// Runs shell commands on one copy of the inputs.
pub(super) struct Shell<'a> {
    /// `None` if the user has agreed to do without.
    sandbox: Option<Sandbox>,
    work_dir: &'a Scratch,
    /// Where the commands run, from the repository root.
    folder: &'a str,
    engine: &'a Engine,
}

/// Whether bubblewrap is installed, and may create namespaces on this machine.
pub fn has_sandbox(git: &GitEnvironment) -> bool {
    find_bubblewrap(git).is_some()
}

fn find_bubblewrap(git: &GitEnvironment) -> Option<PathBuf> {
    let bubblewrap = find_in_path(BUBBLEWRAP, &git.environment)?;
    // Any folder will do as the writable one, because nothing is written.
    let sandbox = Sandbox::new(bubblewrap.clone(), "/tmp".into()).without_network();
    let mut trial = sandbox.command(Path::new("/bin/sh"), Path::new("/"));
    let limits = Limits { timeout: TIMEOUT, max_output: 0, interrupted: &*git.interrupted };
    let output = subprocess::run(trial.args(["-c", ":"]), &[], limits).ok()?;
    output.status.success().then_some(bubblewrap)
}

impl<'a> Shell<'a> {
    /// Fails, as a build of broken files does, if the commands may not run.
    pub(super) fn new(
        consent: CommandConsent,
        work_dir: &'a Scratch,
        folder: &'a str,
        engine: &'a Engine,
    ) -> Result<Self, RenderError> {
        let sandbox = match consent {
            CommandConsent::Skipped | CommandConsent::Refused => {
                return Err(RenderError::CommandNotRun("it is not confirmed"));
            }
            CommandConsent::Unsandboxed => None,
            CommandConsent::Sandboxed => {
                let bubblewrap = find_bubblewrap(engine.setup.repository.environment());
                let reason =
                    "there is no sandbox, which needs Linux, bubblewrap and user namespaces";
                let bubblewrap = bubblewrap.ok_or(RenderError::CommandNotRun(reason))?;
                Some(sandbox(bubblewrap, work_dir.path(), engine))
            }
        };
        Ok(Self { sandbox, work_dir, folder, engine })
    }

    /// Runs the command that downloads dependencies. What it prints is dropped.
    pub(super) fn fetch(&self, script: &str) -> Result<(), RenderError> {
        let mut command = self.command(script, self.sandbox.clone());
        for name in PROXY_VARIABLES {
            if let Some(value) = variable(self.engine, name)
                && !value.to_string_lossy().contains('@')
            {
                command.env(name, value);
            }
        }
        self.run(FETCH, &mut command).map(drop)
    }

    /// Runs the command that prints the manifests, with `zone` as its time zone.
    pub(super) fn render(&self, script: &str, zone: &str) -> Result<Vec<u8>, RenderError> {
        let mut command = self.command(script, self.sandbox.clone().map(Sandbox::without_network));
        self.run(RENDER, command.env("TZ", zone))
    }

    /// Copies the work directory to a new path. Symlinks are not followed.
    pub(super) fn save(&self, copy: &Path) -> Result<(), RenderError> {
        let program = find_in_path("cp", &self.engine.setup.repository.environment().environment);
        let mut command = subprocess::command(program.ok_or(RenderError::NoProgram("cp"))?, &[]);
        self.run("cp", command.arg("-RPp").args([self.work_dir.path(), copy])).map(drop)
    }

    /// Puts a saved copy in the place of the work directory.
    pub(super) fn restore(&self, copy: &Path) -> Result<(), RenderError> {
        std::fs::rename(self.work_dir.path(), copy.with_extension("replaced"))
            .and_then(|()| std::fs::rename(copy, self.work_dir.path()))
            .map_err(|error| RenderError::Program(RENDER, error))
    }

    /// The work directory, as the commands see it.
    fn root(&self) -> &Path {
        if self.sandbox.is_some() { Path::new(MOUNT_POINT) } else { self.work_dir.path() }
    }

    fn command(&self, script: &str, sandbox: Option<Sandbox>) -> Command {
        let (shell, repository) = (Path::new("/bin/sh"), self.root().join(REPOSITORY));
        let mut command = match sandbox {
            Some(sandbox) => sandbox.command(shell, &repository),
            None => subprocess::command(shell, &[]),
        };
        // The shell makes the folders, so that a symlink among the inputs cannot lead outside the
        // sandbox. With `-e`, a step that fails cannot pass for a part of the manifests that is gone.
        let start = r#"mkdir -p "$HOME" "$1" && cd "$1" && exec /bin/sh -e -c "$2""#;
        command.args(["-c", start, "sh"]).arg(repository.join(self.folder)).arg(script);
        command.envs(variable(self.engine, "PATH").map(|path| ("PATH", path)));
        command.env("HOME", self.root().join(HOME));
        command
    }

    fn run(&self, name: &'static str, command: &mut Command) -> Result<Vec<u8>, RenderError> {
        let limits = Limits {
            timeout: TIMEOUT,
            max_output: self.engine.setup.max_bytes,
            interrupted: &*self.engine.setup.repository.environment().interrupted,
        };
        run_to_end(name, command, limits, &self.root().join(REPOSITORY))
    }
}

fn variable<'e>(engine: &'e Engine, name: &str) -> Option<&'e OsStr> {
    let environment = &engine.setup.repository.environment().environment;
    environment.iter().find(|(known, _)| known == name).map(|(_, value)| value.as_os_str())
}

/// A sandbox that has the programs on the user's `PATH`, and neither the checkout nor the keys.
fn sandbox(bubblewrap: PathBuf, work_dir: &Path, engine: &Engine) -> Sandbox {
    let repository = &engine.setup.repository;
    let state = engine.setup.cache.parent().unwrap_or(&engine.setup.cache);
    let private = [repository.folder(), repository.common_folder(), state].map(real_path);
    let home = variable(engine, "HOME").map(|home| real_path(Path::new(home)));

    let mut sandbox =
        Sandbox::new(bubblewrap, work_dir.to_owned()).mounted_at(Path::new(MOUNT_POINT));
    let folders = std::env::split_paths(variable(engine, "PATH").unwrap_or_default());
    // A symlink in the repository may lead to any file.
    let is_users = |folder: &PathBuf| {
        folder.is_absolute() && !folder.ancestors().any(|above| private.contains(&real_path(above)))
    };
    for path in folders.filter(is_users).flat_map(program_paths) {
        let real = real_path(&path);
        let is_private = private.iter().any(|folder| real.starts_with(folder));
        let has_private = private.iter().chain(&home).any(|folder| folder.starts_with(&real));
        if !is_private && !has_private {
            sandbox.allow_read(&path);
        }
    }
    private.iter().chain(&home).for_each(|folder| sandbox.hide(folder));
    sandbox
}

/// A folder of the `PATH`, and what its programs need: the files that its symlinks lead to, and the
/// virtual environments of Python that those are in, as pipx installs them.
fn program_paths(folder: PathBuf) -> Vec<PathBuf> {
    let mut paths = with_libraries(&folder);
    paths.extend(virtual_environment(&folder));
    for entry in folder.read_dir().into_iter().flatten().flatten() {
        if entry.file_type().is_ok_and(|kind| kind.is_symlink()) && entry.path().is_file() {
            let program = real_path(&entry.path());
            paths.extend(program.parent().into_iter().flat_map(virtual_environment));
            paths.push(program);
        }
    }
    paths
}

/// A folder of programs, and the libraries beside it, as Node.js and Python have them.
fn with_libraries(folder: &Path) -> Vec<PathBuf> {
    let mut paths = vec![folder.to_owned()];
    if folder.ends_with("bin") {
        paths.extend(["lib", "lib64", "libexec"].map(|name| folder.with_file_name(name)));
    }
    paths
}

/// The parts of the virtual environment that has this folder of programs, and of the Python that it
/// was made from. Empty for another folder. Source: PEP 405.
fn virtual_environment(programs: &Path) -> Vec<PathBuf> {
    let settings = programs.with_file_name("pyvenv.cfg");
    let Ok(text) = std::fs::read_to_string(&settings) else { return Vec::new() };
    let mut paths = with_libraries(programs);
    paths.push(settings);
    for (name, value) in text.lines().filter_map(|line| line.split_once('=')) {
        if name.trim() == "home" {
            paths.extend(with_libraries(Path::new(value.trim())));
        }
    }
    paths.extend(real_path(&programs.join("python")).parent().into_iter().flat_map(with_libraries));
    paths
}

fn real_path(path: &Path) -> PathBuf {
    path.canonicalize().unwrap_or_else(|_| path.to_owned())
}
