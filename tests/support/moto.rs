//! moto, an emulator of AWS.

use std::ffi::OsString;
use std::io::{BufRead, BufReader};
use std::process::{Child, Command, Stdio};

use super::trust::python;

/// Prints its port, and ends when its standard input closes.
const SERVER: &str = "
import sys
from moto.server import ThreadedMotoServer
server = ThreadedMotoServer('127.0.0.1', 0, verbose=False)
server.start()
print(server.get_host_and_port()[1], flush=True)
sys.stdin.read()
";

pub(crate) struct Moto {
    server: Child,
    /// `http://127.0.0.1:PORT`.
    pub(crate) address: String,
}

impl Moto {
    pub(crate) fn start() -> Self {
        let mut command = Command::new(python());
        command.args(["-c", SERVER]).env("MOTO_IAM_LOAD_MANAGED_POLICIES", "true");
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null());
        let mut server = command.spawn().unwrap();
        let port = BufReader::new(server.stdout.as_mut().unwrap()).lines().next();
        let port = port.expect("tests/run installs moto").unwrap();
        Self { server, address: format!("http://127.0.0.1:{port}") }
    }

    /// The variables of a process that uses it.
    pub(crate) fn environment(&self) -> Vec<(OsString, OsString)> {
        let path = std::env::var("PATH").unwrap();
        let variables = [
            ("PATH", path.as_str()),
            ("AWS_ENDPOINT_URL", self.address.as_str()),
            ("AWS_ACCESS_KEY_ID", "test"),
            ("AWS_SECRET_ACCESS_KEY", "test"),
            ("AWS_EC2_METADATA_DISABLED", "true"),
        ];
        variables.map(|(name, value)| (name.into(), value.into())).into()
    }
}

impl Drop for Moto {
    fn drop(&mut self) {
        // Waiting closes its standard input.
        let _ended = self.server.wait();
    }
}
