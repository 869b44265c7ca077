//! Real servers on loopback.

use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::Path;
use std::process::{Child, Command};
use std::time::Duration;

/// A server that stops on drop.
pub(crate) struct Server {
    child: Child,
    pub(crate) address: SocketAddr,
}

impl Server {
    /// Runs the command that `command` makes for a free port, and waits until it listens.
    pub(crate) fn start(folder: &Path, command: impl FnOnce(u16) -> Command) -> Self {
        let address = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
        let path = folder.join(format!("{}.log", address.port()));
        let (log, mut command) = (std::fs::File::create(&path).unwrap(), command(address.port()));
        command.current_dir(folder).stdout(log.try_clone().unwrap()).stderr(log);
        let mut server = Self { child: command.spawn().unwrap(), address };
        for _ in 0..1200 {
            if TcpStream::connect(address).is_ok() {
                return server;
            } else if server.child.try_wait().unwrap().is_some() {
                break;
            }
            std::thread::sleep(Duration::from_millis(100));
        }
        panic!("{command:?} does not listen: {}", std::fs::read_to_string(path).unwrap());
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ended = self.child.kill().and_then(|()| self.child.wait());
    }
}

/// A command line without quoting, in an environment of its own.
pub(crate) fn command(home: &Path, line: &str) -> Command {
    let mut words = line.split_whitespace();
    let mut command = Command::new(words.next().unwrap());
    command.args(words).current_dir(home).env_clear().env("HOME", home).env("TMPDIR", home);
    command.env("PATH", std::env::var_os("PATH").unwrap());
    command
}
