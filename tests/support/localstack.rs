//! LocalStack, an AWS emulator, shared by all tests. It starts on first use and stops when this
//! process exits or is killed.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::OnceLock;
use std::time::Duration;

use countersign_remote::ledger::object_store::Bucket;

/// Holds the address of a running server: the parent process's, or one started manually.
const ADDRESS: &str = "COUNTERSIGN_TEST_LOCALSTACK";
/// The services that tests use.
const SERVICES: [&str; 12] = [
    "cloudformation",
    "cloudwatch",
    "events",
    "iam",
    "kms",
    "logs",
    "s3",
    "secretsmanager",
    "sns",
    "sqs",
    "ssm",
    "sts",
];
/// A twelve-digit access key id selects the LocalStack account.
pub(crate) const ACCOUNT: &str = "111111111111";

struct LocalStack {
    address: String,
    /// Exits when its stdin closes, so it cannot outlive this process.
    _server: Option<Child>,
}

static RUNNING: OnceLock<LocalStack> = OnceLock::new();

/// `http://127.0.0.1:PORT`.
pub(crate) fn address() -> &'static str {
    &RUNNING.get_or_init(start).address
}

/// The environment variable that points a child process to the server, if it is running.
pub(crate) fn child_env() -> Option<(&'static str, &'static str)> {
    RUNNING.get().map(|running| (ADDRESS, running.address.as_str()))
}

fn start() -> LocalStack {
    if let Ok(address) = std::env::var(ADDRESS) {
        return LocalStack { address, _server: None };
    }
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let python = root.join(".cache/localstack/bin/python");
    assert!(python.exists(), "LocalStack is not installed: run tests/install once");
    let mut server = Command::new(python)
        .arg(root.join("tests/tools/localstack/serve.py"))
        .args(SERVICES)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut address = String::new();
    BufReader::new(server.stdout.take().unwrap()).read_line(&mut address).unwrap();
    assert!(address.starts_with("http://127.0.0.1:"), "LocalStack did not start: {address:?}");
    LocalStack { address: address.trim_end().to_owned(), _server: Some(server) }
}

/// A ledger location in a new, unique bucket.
pub(crate) fn bucket() -> Bucket {
    let mut bits = [0; 8];
    getrandom::fill(&mut bits).unwrap();
    let name = format!("ledger-{:016x}", u64::from_le_bytes(bits));
    let (status, body) = request("PUT", &format!("/{name}"), b"");
    assert_eq!(status, 200, "{body}");
    bucket_at(&format!("s3://{name}/shop"))
}

/// A ledger location in an existing bucket. Also works in child processes.
pub(crate) fn bucket_at(url: &str) -> Bucket {
    Bucket {
        url: url.to_owned(),
        region: Some("us-east-1".to_owned()),
        endpoint: Some(address().to_owned()),
        profile: None,
        lease: Duration::from_secs(6),
        timeout: Duration::from_secs(30),
    }
}

/// An environment lookup that provides LocalStack credentials.
pub(crate) fn credentials(name: &str) -> Option<String> {
    match name {
        "AWS_ACCESS_KEY_ID" => Some(ACCOUNT.to_owned()),
        "AWS_SECRET_ACCESS_KEY" => Some("secret".to_owned()),
        _ => None,
    }
}

/// Sends a raw request, bypassing the store, and returns status and response. LocalStack reads the
/// access key id but verifies no signature.
pub(crate) fn request(method: &str, path: &str, body: &[u8]) -> (u16, String) {
    let host = address().strip_prefix("http://").unwrap();
    let mut stream = TcpStream::connect(host).unwrap();
    let signed = format!(
        "AWS4-HMAC-SHA256 Credential={ACCOUNT}/20260101/us-east-1/s3/aws4_request, \
         SignedHeaders=host, Signature=0"
    );
    let head = format!(
        "{method} {path} HTTP/1.1\r\nHost: {host}\r\nAuthorization: {signed}\r\n\
         Content-Length: {}\r\nConnection: close\r\n\r\n",
        body.len()
    );
    stream.write_all(&[head.as_bytes(), body].concat()).unwrap();
    let mut answer = Vec::new();
    stream.read_to_end(&mut answer).unwrap();
    let answer = String::from_utf8_lossy(&answer).into_owned();
    let status = answer.split(' ').nth(1).unwrap().parse().unwrap();
    (status, answer)
}
