//! A real `ssh-agent`.

use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use super::trust::run;

/// A running agent; dropping it ends it.
pub(crate) struct SshAgent {
    child: Child,
    pub(crate) socket: PathBuf,
}

impl Drop for SshAgent {
    fn drop(&mut self) {
        let _gone = self.child.kill();
        let _reaped = self.child.wait();
    }
}

impl SshAgent {
    pub(crate) fn start(folder: &Path) -> Self {
        Self::with_askpass(folder, Path::new(""))
    }

    /// Starts an agent that runs `program` for keys that need confirmation.
    pub(crate) fn with_askpass(folder: &Path, program: &Path) -> Self {
        let socket = folder.join("agent.sock");
        let mut command = Command::new("ssh-agent");
        command.arg("-D").arg("-a").arg(&socket);
        command.env("SSH_ASKPASS", program).env("SSH_ASKPASS_REQUIRE", "force");
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        let child = command.spawn().expect("ssh-agent is installed");
        let running = Self { child, socket };
        let began = Instant::now();
        // The socket file exists before the agent listens.
        while UnixStream::connect(&running.socket).is_err() {
            assert!(began.elapsed().as_secs() < 20, "ssh-agent does not listen");
            std::thread::sleep(Duration::from_millis(5));
        }
        running
    }

    pub(crate) fn add(&self, key: &Path, arguments: &[&str]) {
        let mut command = Command::new("ssh-add");
        command.env("SSH_AUTH_SOCK", &self.socket).arg("-q").args(arguments).arg(key);
        run(&mut command);
    }
}
