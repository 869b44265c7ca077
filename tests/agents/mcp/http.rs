//! The HTTP transport requires the token and refuses requests from web pages.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpStream;
use std::os::unix::fs::PermissionsExt as _;
use std::process::{Child, Stdio};

use super::server;
use crate::support::project::Project;

/// A server of its own, until it is dropped.
pub(super) struct Http {
    child: Child,
    pub(super) url: String,
    /// The value of the header that authorizes.
    pub(super) header: String,
    port: String,
}

impl Http {
    pub(super) fn of(project: &Project) -> Self {
        let mut child = server(project, &["--http"]).stdout(Stdio::piped()).spawn().unwrap();
        let mut lines = BufReader::new(child.stdout.take().unwrap()).lines().map(Result::unwrap);
        let (url, header) = (lines.next().unwrap(), lines.next().unwrap());
        let header = header.strip_prefix("Authorization: ").unwrap().to_owned();
        let port = url.strip_prefix("http://127.0.0.1:").unwrap();
        let port = port.strip_suffix("/mcp").unwrap().to_owned();
        Self { child, url, header, port }
    }

    /// The status of an answer, and the whole of it.
    fn send(&self, head: &str, body: &str) -> (u16, String) {
        let mut stream = TcpStream::connect(format!("127.0.0.1:{}", self.port)).unwrap();
        let length = body.len();
        // What is too large is refused before all of it is read.
        let _sent =
            write!(stream, "{head}Content-Length: {length}\r\nConnection: close\r\n\r\n{body}");
        let mut answer = Vec::new();
        let _reset = stream.read_to_end(&mut answer);
        let answer = String::from_utf8_lossy(&answer).into_owned();
        let status = answer.split(' ').nth(1).unwrap_or_else(|| panic!("{answer:?}"));
        (status.parse().unwrap(), answer)
    }

    /// Asks for the list of tools, with some headers changed or, if empty, left out.
    fn ask(&self, changed: &[(&str, &str)], body: &str) -> (u16, String) {
        let host = format!("127.0.0.1:{}", self.port);
        let mut headers = vec![
            ("Host", host.as_str()),
            ("Authorization", &self.header),
            ("Content-Type", "application/json"),
            ("Accept", "application/json, text/event-stream"),
        ];
        for (name, value) in changed {
            headers.retain(|(known, _)| known != name);
            headers.push((name, value));
        }
        headers.retain(|(_, value)| !value.is_empty());
        let headers = headers.iter().map(|(name, value)| format!("{name}: {value}\r\n"));
        self.send(&format!("POST /mcp HTTP/1.1\r\n{}", headers.collect::<String>()), body)
    }
}

impl Drop for Http {
    fn drop(&mut self) {
        let _gone = self.child.kill();
        let _waited = self.child.wait();
    }
}

const LIST: &str = r#"{"jsonrpc": "2.0", "id": 1, "method": "tools/list"}"#;

#[test]
fn requests_without_the_token_or_from_web_pages_are_refused() {
    let server = Http::of(&Project::planned());
    let own = format!("http://127.0.0.1:{}", server.port);
    let other_port = "http://127.0.0.1:1";
    let cut = &server.header[..server.header.len() - 1];
    let evil = format!("evil.example:{}", server.port);
    for (status, changed) in [
        (200, vec![]),
        (200, vec![("Origin", own.as_str())]),
        (401, vec![("Authorization", "")]),
        (401, vec![("Authorization", cut)]),
        (401, vec![("Authorization", "Bearer ")]),
        (401, vec![("Authorization", "Basic Og==")]),
        (403, vec![("Host", "evil.example")]),
        // A name that leads to this machine.
        (403, vec![("Host", evil.as_str())]),
        (403, vec![("Origin", "http://evil.example")]),
        (403, vec![("Origin", "null")]),
        (403, vec![("Origin", other_port)]),
        (415, vec![("Content-Type", "text/plain")]),
    ] {
        let (found, answer) = server.ask(&changed, LIST);
        assert_eq!(found, status, "{changed:?}: {answer}");
        assert_eq!(answer.contains("plan_propose"), status == 200, "{answer}");
        assert!(!answer.to_lowercase().contains("access-control-allow"), "{answer}");
    }
    let authorized =
        format!("Host: 127.0.0.1:{}\r\nAuthorization: {}\r\n", server.port, server.header);
    assert_eq!(server.send(&format!("GET / HTTP/1.1\r\n{authorized}"), "").0, 404);
    assert_eq!(server.send("OPTIONS /mcp HTTP/1.1\r\nHost: x\r\n", "").0, 401);
    assert_eq!(server.ask(&[], &" ".repeat((1 << 20) + 1)).0, 413);
    assert_eq!(server.ask(&[], "no JSON").0, 400);
    assert!(TcpStream::connect(format!("[::1]:{}", server.port)).is_err());
}

#[test]
fn the_token_is_new_at_each_start_and_its_file_goes_with_the_server() {
    let project = Project::planned();
    let (mut first, second) = (Http::of(&project), Http::of(&project));
    assert_ne!(first.header, second.header);
    assert_eq!(first.ask(&[("Authorization", &second.header)], LIST).0, 401);
    let file = project.root().join(format!("state/mcp/token-{}", first.port));
    assert_eq!(format!("Bearer {}", std::fs::read_to_string(&file).unwrap()), first.header);
    assert_eq!(file.metadata().unwrap().permissions().mode() & 0o777, 0o600);
    let process = rustix::process::Pid::from_child(&first.child);
    rustix::process::kill_process(process, rustix::process::Signal::TERM).unwrap();
    assert!(first.child.wait().unwrap().success());
    assert!(!file.exists());
    assert_eq!(second.ask(&[], LIST).0, 200);
}
