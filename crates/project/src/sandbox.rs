//! Isolates untrusted code: the modules and providers of a pull request, and the commands that
//! render its manifests. They see only system files, one writable folder and the paths that the
//! caller allows, and no outside processes.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::{files, subprocess};

/// The program that creates the namespaces.
pub const BUBBLEWRAP: &str = "bwrap";

/// System files that programs need. None contains secrets.
const SYSTEM_PATHS: [&str; 23] = [
    "/usr",
    "/bin",
    "/sbin",
    "/lib",
    "/lib32",
    "/lib64",
    "/nix/store",
    "/etc/alternatives",
    "/etc/ca-certificates",
    "/etc/group",
    "/etc/hosts",
    "/etc/localtime",
    "/etc/nsswitch.conf",
    "/etc/passwd",
    "/etc/pki/ca-trust",
    "/etc/pki/tls/cert.pem",
    "/etc/pki/tls/certs",
    "/etc/pki/tls/openssl.cnf",
    "/etc/resolv.conf",
    "/etc/ssl/cert.pem",
    "/etc/ssl/certs",
    "/etc/ssl/openssl.cnf",
    "/etc/static/ssl",
];

/// Variables that name the user's folders. Passing them on would expose those folders.
const USER_DIR_VARIABLES: [&str; 4] = ["HOME", "TMPDIR", "TMP", "TEMP"];

/// The configuration of a bubblewrap sandbox.
#[derive(Clone, Debug)]
pub struct Sandbox {
    bubblewrap: PathBuf,
    /// The only writable host folder.
    work_dir: PathBuf,
    /// Where that folder is inside the sandbox.
    mount_point: PathBuf,
    /// Paths that are readable in addition to the system files.
    readable: Vec<PathBuf>,
    /// Folders that look empty, although a folder around them is readable.
    hidden: Vec<PathBuf>,
    has_network: bool,
}

impl Sandbox {
    /// Creates a sandbox in which only `work_dir` is writable. It shares the machine's network.
    pub fn new(bubblewrap: PathBuf, work_dir: PathBuf) -> Self {
        Self {
            bubblewrap,
            mount_point: work_dir.clone(),
            work_dir,
            readable: Vec::new(),
            hidden: Vec::new(),
            has_network: true,
        }
    }

    /// The same sandbox, with a network of its own that leads nowhere.
    #[must_use]
    pub fn without_network(self) -> Self {
        Self { has_network: false, ..self }
    }

    /// The same sandbox, in which the writable folder has this path.
    #[must_use]
    pub fn mounted_at(self, mount_point: &Path) -> Self {
        Self { mount_point: mount_point.to_owned(), ..self }
    }

    /// Hides a folder that is inside a readable one, such as a checkout in `/usr/src`. Call it after
    /// all paths are allowed.
    pub fn hide(&mut self, folder: &Path) {
        if let Ok(folder) = folder.canonicalize()
            && self.can_read(&folder)
        {
            self.hidden.push(folder);
        }
    }

    fn can_read(&self, path: &Path) -> bool {
        SYSTEM_PATHS.iter().any(|system| path.starts_with(system))
            || self.readable.iter().any(|readable| path.starts_with(readable))
    }

    /// Whether an environment variable may be passed into the sandbox.
    pub fn allows_variable(name: &str) -> bool {
        !USER_DIR_VARIABLES.contains(&name) && !name.starts_with("XDG_")
    }

    /// Makes a file or folder readable, if it exists.
    pub fn allow_read(&mut self, path: &Path) {
        // Exclude sockets: an agent listening on one would sign anything.
        if !path.is_absolute() || !(path.is_file() || path.is_dir()) {
            return;
        }
        // A path through a symlink needs both ends mounted. Never mount over a symlink.
        for path in [path.to_owned(), path.canonicalize().unwrap_or_default()] {
            if path.is_absolute() && !self.can_read(&path) {
                self.readable.push(path);
            }
        }
    }

    /// Makes the paths named in environment variables readable, such as credential files and `PATH`
    /// entries. Skips paths inside the keys folder or `.git`, and paths that contain the keys
    /// folder or the project.
    pub fn allow_environment_paths(
        &mut self,
        environment: &[(OsString, OsString)],
        (keys, project): (&Path, &Path),
    ) {
        let real = |path: &Path| path.canonicalize().unwrap_or_else(|_| path.to_owned());
        let (keys, project) = (real(keys), real(project));
        let hides = |path: &Path| {
            let path = real(path);
            files::is_git_internal(&path)
                || path.starts_with(&keys)
                || keys.starts_with(&path)
                || project.starts_with(&path)
        };
        // `TF_*` variables hold values from the untrusted proposal.
        let others = environment.iter().filter(|(name, _)| {
            let name = name.to_string_lossy();
            Self::allows_variable(&name) && !name.starts_with("TF_")
        });
        for path in others.flat_map(|(_, value)| std::env::split_paths(value)) {
            if !hides(&path) {
                self.allow_read(&path);
            }
        }
    }

    /// Builds a command that runs `program` in the sandbox.
    pub fn command(&self, program: &Path, folder: &Path) -> Command {
        let mut command = subprocess::command(&self.bubblewrap, &[]);
        // No capabilities, terminal or view of other processes. All children exit with the sandbox.
        command.args([
            "--unshare-user",
            "--unshare-pid",
            "--unshare-ipc",
            "--unshare-uts",
            "--unshare-cgroup-try",
            "--cap-drop",
            "ALL",
            "--new-session",
            "--die-with-parent",
        ]);
        if !self.has_network {
            command.arg("--unshare-net");
        }
        for path in SYSTEM_PATHS {
            command.args(["--ro-bind-try", path, path]);
        }
        command.args(["--proc", "/proc", "--dev", "/dev", "--tmpfs", "/tmp"]);
        for path in &self.readable {
            command.arg("--ro-bind-try").args([path, path]);
        }
        for folder in &self.hidden {
            command.arg("--tmpfs").arg(folder);
        }
        command.arg("--bind").args([&self.work_dir, &self.mount_point]);
        command.arg("--chdir").arg(folder).arg("--").arg(program);
        command
    }
}
