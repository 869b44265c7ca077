//! Bare repositories and clones, created with the real git and no user configuration.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use countersign_project::git::{GitEnvironment, Remote, Repository};

/// An environment without user or system Git configuration.
pub(crate) fn environment(home: &Path) -> Vec<(OsString, OsString)> {
    vec![
        ("PATH".into(), std::env::var_os("PATH").unwrap()),
        ("HOME".into(), home.into()),
        ("GIT_CONFIG_GLOBAL".into(), home.join("gitconfig").into()),
        ("GIT_CONFIG_NOSYSTEM".into(), "1".into()),
    ]
}

/// How tests run git.
pub(crate) fn git_environment(home: &Path) -> GitEnvironment {
    GitEnvironment {
        program: "git".into(),
        environment: environment(home),
        timeout: Duration::from_secs(60),
        may_prompt: false,
        interrupted: Arc::new(|| false),
        clock: Arc::new(countersign_project::clock::now),
    }
}

/// The path of git. A full path lets it spawn without forking this large process.
pub(crate) fn program() -> &'static Path {
    static FOUND: OnceLock<PathBuf> = OnceLock::new();
    FOUND.get_or_init(|| {
        let path = std::env::var_os("PATH").unwrap();
        let mut all = std::env::split_paths(&path).map(|folder| folder.join("git"));
        all.find(|file| file.is_file()).unwrap()
    })
}

/// Runs git as a person would.
pub(crate) fn output(folder: &Path, arguments: &[&str]) -> Output {
    let mut command = Command::new(program());
    command.env_clear().envs(environment(folder)).current_dir(folder);
    command.args(["-c", "user.name=Person", "-c", "user.email=person@example.com"]);
    command.args(["-c", "init.defaultBranch=main", "-c", "commit.gpgsign=false"]);
    command.args(["-c", "maintenance.auto=false"]);
    command.args(arguments).output().unwrap()
}

/// Like [`output`], but asserts success and returns stdout without the trailing newline.
pub(crate) fn git(folder: &Path, arguments: &[&str]) -> String {
    let output = output(folder, arguments);
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "git {arguments:?}: {said}");
    String::from_utf8(output.stdout).unwrap().trim_end().to_owned()
}

/// A bare repository with one commit on `main`, in a folder that also holds its clones.
pub(crate) struct Server {
    pub(crate) folder: tempfile::TempDir,
}

impl Server {
    pub(crate) fn new() -> Self {
        Self::with_object_format("sha1")
    }

    pub(crate) fn with_object_format(format: &str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let at = folder.path();
        let format = format!("--object-format={format}");
        git(at, &["init", "--quiet", "--bare", &format, "remote.git"]);
        git(at, &["init", "--quiet", &format, "first"]);
        let first = at.join("first");
        for number in 1..=3 {
            std::fs::write(first.join("README"), format!("{number}\n")).unwrap();
            git(&first, &["add", "README"]);
            git(&first, &["commit", "--quiet", "-m", &format!("Number {number}")]);
        }
        let server = Self { folder };
        git(&first, &["push", "--quiet", &server.address(), "main"]);
        git(&server.bare(), &["symbolic-ref", "HEAD", "refs/heads/main"]);
        server
    }

    pub(crate) fn bare(&self) -> PathBuf {
        self.folder.path().join("remote.git")
    }

    pub(crate) fn address(&self) -> String {
        format!("file://{}", self.bare().display())
    }

    /// A new clone, by name.
    pub(crate) fn clone(&self, name: &str, options: &[&str]) -> PathBuf {
        let address = self.address();
        let arguments = [&["clone", "--quiet"], options, &[address.as_str(), name]].concat();
        git(self.folder.path(), &arguments);
        self.folder.path().join(name)
    }

    pub(crate) fn git_environment(&self) -> GitEnvironment {
        git_environment(self.folder.path())
    }

    /// A new clone, opened.
    pub(crate) fn open_clone(&self, name: &str) -> Repository {
        Repository::open(&self.clone(name, &[]), self.git_environment()).unwrap()
    }

    /// The commit that a branch points to; empty if the branch is missing.
    pub(crate) fn tip(&self, branch: &str) -> String {
        let name = format!("refs/heads/{branch}");
        let found = output(&self.bare(), &["rev-parse", "--verify", "--quiet", &name]);
        String::from_utf8(found.stdout).unwrap().trim_end().to_owned()
    }

    /// Installs a shell script as a server-side hook.
    pub(crate) fn hook(&self, name: &str, script: &str) {
        write_script(&self.bare().join("hooks").join(name), script);
    }
}

/// Clones `remote.git` into a sibling folder, unless the clone exists.
pub(crate) fn ensure_clone(folder: &Path, name: &str) -> PathBuf {
    let clone = folder.join(name);
    if !clone.exists() {
        let address = format!("file://{}", folder.join("remote.git").display());
        git(folder, &["clone", "--quiet", &address, name]);
    }
    clone
}

/// Writes an executable script.
pub(crate) fn write_script(path: &Path, script: &str) {
    std::fs::write(path, format!("#!/bin/sh\n{script}\n")).unwrap();
    make_executable(path);
}

/// Replaces a file with an executable copy that another process has written.
///
/// While a test writes a file, a process that another test starts inherits the open descriptor for a
/// moment. Linux refuses to run the file during that moment, with "Text file busy".
pub(crate) fn make_executable(path: impl AsRef<Path>) {
    let path = path.as_ref();
    let copy = path.with_added_extension("copy");
    let mut install = std::process::Command::new("install");
    assert!(install.args(["-m", "755"]).arg(path).arg(&copy).status().unwrap().success());
    std::fs::rename(copy, path).unwrap();
}

pub(crate) fn origin() -> Remote {
    "origin".parse().unwrap()
}
