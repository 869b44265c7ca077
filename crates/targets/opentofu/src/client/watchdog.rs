//! Lets the program save its state if Countersign is killed during an apply. Without a reader on
//! its pipes, the program would die of SIGPIPE at its next line of output.

use std::io::{self, Write as _};
use std::os::fd::AsFd as _;
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Child, Command, Stdio};

/// Waits until its input closes, interrupts the program unless a line said that this was done, and
/// drains both pipes. `$1` is the child's process id; the file `$2` may have the program's own.
const SCRIPT: &str = r#"exec 3<&1 4<&2 >/dev/null 2>&1
if read -r line; then read -r line; else kill -INT "$(cat "$2")" || kill -INT "$1"; fi
cat <&3 & cat <&4"#;

/// A process that takes over when this one dies. It ends on drop.
pub(super) struct Watchdog(Child);

impl Watchdog {
    pub(super) fn start(child: &Child, pid_file: Option<&Path>) -> io::Result<Self> {
        let (Some(stdout), Some(stderr)) = (&child.stdout, &child.stderr) else {
            return Err(io::ErrorKind::BrokenPipe.into());
        };
        let mut command = Command::new("/bin/sh");
        command.args(["-c", SCRIPT, "countersign-watchdog", &child.id().to_string()]);
        command.arg(pid_file.unwrap_or(Path::new("/dev/null"))).env_clear().process_group(0);
        command.stdin(Stdio::piped());
        command.stdout(stdout.as_fd().try_clone_to_owned()?);
        command.stderr(stderr.as_fd().try_clone_to_owned()?);
        command.spawn().map(Self)
    }

    /// Keeps it from sending a second interrupt, after which the program would not save its state.
    pub(super) fn note_interrupt(&self) {
        if let Some(mut input) = self.0.stdin.as_ref() {
            let _gone = input.write_all(b"\n");
        }
    }
}

impl Drop for Watchdog {
    fn drop(&mut self) {
        let _gone = self.0.kill().and_then(|()| self.0.wait());
    }
}
