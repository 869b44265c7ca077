//! Isolates the program when planning a pull request, whose modules and providers are untrusted
//! code. They see only system files, the module's files and paths that the target names, and no
//! outside processes. They keep network access, because planning needs it.

use std::ffi::{OsStr, OsString};
use std::path::{Path, PathBuf};
use std::process::Command;

use countersign_project::files;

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
    /// Paths that are readable in addition to the system files.
    readable: Vec<PathBuf>,
}

impl Sandbox {
    /// Creates a sandbox in which only `room` is writable.
    pub fn new(bubblewrap: PathBuf, room: PathBuf) -> Self {
        Self { bubblewrap, work_dir: room, readable: Vec::new() }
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
            let system = SYSTEM_PATHS.iter().map(Path::new);
            let mut there = system.chain(self.readable.iter().map(PathBuf::as_path));
            if path.is_absolute() && !there.any(|known| path.starts_with(known)) {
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
    pub(super) fn command(&self, program: &Path, folder: &Path) -> Command {
        let mut command = countersign_project::subprocess::command(&self.bubblewrap, &[]);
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
        let mut bind = |how: &str, path: &Path| {
            command.args([OsStr::new(how), path.as_os_str(), path.as_os_str()]);
        };
        SYSTEM_PATHS.iter().for_each(|path| bind("--ro-bind-try", Path::new(path)));
        command.args(["--proc", "/proc", "--dev", "/dev", "--tmpfs", "/tmp"]);
        let mut bind = |how: &str, path: &Path| {
            command.args([OsStr::new(how), path.as_os_str(), path.as_os_str()]);
        };
        self.readable.iter().for_each(|path| bind("--ro-bind-try", path));
        bind("--bind", &self.work_dir);
        command.arg("--chdir").arg(folder).arg("--").arg(program);
        command
    }
}
