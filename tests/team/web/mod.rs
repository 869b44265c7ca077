//! The local web page over HTTP: access control, signing and escaping.

mod browser;
mod decide;
mod guard;
mod hostile;
mod large;
mod pull_requests;
mod upstream;

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpStream;
use std::process::{Child, Command, Stdio};

use crate::cli::shop::Shop;

/// A server of its own, until it is dropped, and the browser that it let in.
pub(crate) struct Web {
    child: Child,
    pub(crate) port: String,
    /// The address thrunnings once, if nobody was let in yet.
    pub(crate) address: String,
    /// Begins the path of every page.
    pub(crate) root: String,
    cookie: String,
}

/// An answer.
#[derive(Debug)]
pub(crate) struct Answer {
    pub(crate) status: u16,
    pub(crate) head: String,
    pub(crate) body: String,
}

impl Answer {
    /// Fails unless the status is this and the page has all of these.
    #[track_caller]
    pub(crate) fn has(self, status: u16, parts: &[&str]) -> Self {
        assert_eq!(self.status, status, "{self:#?}");
        for part in parts {
            assert!(self.body.contains(part), "{part:?} is not in {}", self.body);
        }
        self
    }

    /// The value of a hidden field.
    pub(crate) fn field(&self, name: &str) -> String {
        let (_, rest) = self.body.split_once(&format!("name=\"{name}\" value=\"")).unwrap();
        rest.split_once('"').unwrap().0.to_owned()
    }
}

impl Web {
    /// A server where nobody was let in.
    pub(crate) fn closed(shop: &Shop, more: &[&str]) -> Self {
        let mut line = vec!["web", "--no-browser", "--trusted", "."];
        line.extend(more);
        Self::start(shop.command(&line))
    }

    /// The same for a command that serves without opening a browser.
    fn start(mut command: Command) -> Self {
        let mut child = command.stderr(Stdio::inherit()).spawn().unwrap();
        let mut output = BufReader::new(child.stdout.take().unwrap());
        let mut address = String::new();
        output.read_line(&mut address).unwrap();
        let address = address.trim().to_owned();
        let port = address.split([':', '/']).nth(4).unwrap().to_owned();
        Self { child, port, address, root: String::new(), cookie: String::new() }
    }

    /// A server with a browser that was let in.
    pub(crate) fn of(shop: &Shop, more: &[&str]) -> Self {
        Self::closed(shop, more).entered()
    }

    /// Lets this test in as its browser.
    fn entered(mut self) -> Self {
        let path = self.address.split_once(&self.port).unwrap().1.to_owned();
        let answer = self.send("GET", &path, &[("Sec-Fetch-Site", "cross-site")], "");
        let cookie = answer.head.lines().find_map(|line| line.strip_prefix("set-cookie: "));
        self.cookie = cookie.unwrap().split(';').next().unwrap().to_owned();
        let (_, rest) = answer.body.split_once("url=").unwrap();
        self.root = rest.split_once("/\"").unwrap().0.to_owned();
        self
    }

    /// Sends a request as it stands.
    pub(crate) fn raw(&self, request: &str) -> Answer {
        let mut stream = TcpStream::connect(format!("127.0.0.1:{}", self.port)).unwrap();
        // What is too large is refused before all of it is read.
        let _sent = stream.write_all(request.as_bytes());
        let mut answer = Vec::new();
        let _reset = stream.read_to_end(&mut answer);
        let answer = String::from_utf8(answer).unwrap();
        let (head, body) = answer.split_once("\r\n\r\n").unwrap_or_else(|| panic!("{answer:?}"));
        let status = head.split(' ').nth(1).unwrap().parse().unwrap();
        Answer { status, head: head.replace("\r\n", "\n"), body: whole(head, body) }
    }

    /// Sends a request as the page's own browser does, with some headers changed or, if empty, left out.
    pub(crate) fn send(
        &self,
        method: &str,
        path: &str,
        changed: &[(&str, &str)],
        body: &str,
    ) -> Answer {
        let host = format!("127.0.0.1:{}", self.port);
        let origin = if method == "POST" { format!("http://{host}") } else { String::new() };
        let length = if body.is_empty() { String::new() } else { body.len().to_string() };
        let mut headers = vec![
            ("Host", host.as_str()),
            ("Origin", &origin),
            ("Sec-Fetch-Site", "same-origin"),
            ("Cookie", &self.cookie),
            ("Content-Type", "application/x-www-form-urlencoded"),
            ("Content-Length", &length),
            ("Connection", "close"),
        ];
        for (name, value) in changed {
            headers.retain(|(known, _)| known != name);
            headers.push((name, value));
        }
        headers.retain(|(_, value)| !value.is_empty());
        let headers: String =
            headers.iter().map(|(name, value)| format!("{name}: {value}\r\n")).collect();
        self.raw(&format!("{method} {path} HTTP/1.1\r\n{headers}\r\n{body}"))
    }

    /// A page.
    pub(crate) fn get(&self, path: &str) -> Answer {
        self.send("GET", &format!("{}{path}", self.root), &[], "")
    }

    /// A form. Each value stands as it is, so it must need no escaping.
    pub(crate) fn post(&self, path: &str, fields: &[(&str, &str)]) -> Answer {
        let fields: Vec<_> = fields.iter().map(|(name, value)| format!("{name}={value}")).collect();
        self.send("POST", &format!("{}{path}", self.root), &[], &fields.join("&"))
    }

    /// What stands in `{cookie}` of a fixture.
    pub(crate) fn cookie(&self) -> &str {
        &self.cookie
    }

    /// Asks it to end, and gives whether it did well.
    pub(crate) fn ends(mut self) -> bool {
        let process = rustix::process::Pid::from_child(&self.child);
        rustix::process::kill_process(process, rustix::process::Signal::TERM).unwrap();
        self.child.wait().unwrap().success()
    }
}

impl Drop for Web {
    fn drop(&mut self) {
        let _gone = self.child.kill();
        let _waited = self.child.wait();
    }
}

/// The body, without the sizes of its pieces.
fn whole(head: &str, body: &str) -> String {
    if !head.to_lowercase().contains("transfer-encoding: chunked") {
        return body.to_owned();
    }
    let (mut out, mut rest) = (String::new(), body);
    while let Some((size, more)) = rest.split_once("\r\n") {
        let size = usize::from_str_radix(size, 16).unwrap();
        out.push_str(&more[..size]);
        rest = more.get(size + 2..).unwrap_or_default();
    }
    out
}
