//! An API server client that shares no code with Countersign. It opens one connection per request
//! and returns raw responses.

use std::io;
use std::net::{SocketAddr, TcpStream};
use std::sync::Arc;
use std::time::{Duration, Instant};

use rustls::ClientConfig;
use serde_json::Value;

use super::authority::Authority;
use super::user::Credential;
use crate::support::http::{Connection, HttpResponse};
use crate::support::tls::{to_server, trusting};

/// How long to wait for a controller.
const WAIT_TIMEOUT: Duration = Duration::from_secs(60);
/// How long to wait for a response.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(60);

pub(crate) const JSON: &str = "application/json";
pub(crate) const APPLY: &str = "application/apply-patch+yaml";
pub(crate) const MERGE: &str = "application/merge-patch+json";
pub(crate) const JSON_PATCH: &str = "application/json-patch+json";

/// A client with the credentials of one user.
#[derive(Clone, Debug)]
pub(crate) struct Client {
    address: SocketAddr,
    tls: Arc<ClientConfig>,
    token: Option<String>,
}

impl Client {
    pub(super) fn new(address: SocketAddr, authority: &Authority, credential: &Credential) -> Self {
        let (leaf, token) = match credential {
            Credential::Token(token) => (None, Some(token.clone())),
            Credential::Certificate(leaf) => (Some(leaf), None),
        };
        let begun = trusting(authority);
        let tls = match leaf {
            Some(leaf) => begun.with_client_auth_cert(leaf.chain(), leaf.private_key()).unwrap(),
            None => begun.with_no_client_auth(),
        };
        Self { address, tls: Arc::new(tls), token }
    }

    /// The same user at another address.
    pub(crate) fn with_address(&self, address: SocketAddr) -> Self {
        Self { address, ..self.clone() }
    }

    /// Sends a request and returns the full response.
    pub(crate) fn send(
        &self,
        method: &str,
        path: &str,
        content: &str,
        body: &[u8],
    ) -> io::Result<HttpResponse> {
        let stream = TcpStream::connect(self.address)?;
        stream.set_nodelay(true)?;
        stream.set_read_timeout(Some(RESPONSE_TIMEOUT))?;
        let mut connection = Connection::from_stream(to_server(&self.tls, self.address, stream)?);
        let token = self.token.iter().map(|token| format!("Authorization: Bearer {token}\r\n"));
        let fields = format!("{}Content-Type: {content}\r\n", token.collect::<String>());
        exchange(&mut connection, (method, path), self.address, &fields, body)
    }

    fn request_json(&self, method: &str, path: &str, content: &str, body: &[u8]) -> (u16, Value) {
        let answer = self.send(method, path, content, body).unwrap();
        parse_response(&answer)
    }

    pub(crate) fn get(&self, path: &str) -> (u16, Value) {
        self.request_json("GET", path, JSON, b"")
    }

    pub(crate) fn post(&self, path: &str, body: &Value) -> (u16, Value) {
        self.request_json("POST", path, JSON, body.to_string().as_bytes())
    }

    pub(crate) fn put(&self, path: &str, body: &Value) -> (u16, Value) {
        self.request_json("PUT", path, JSON, body.to_string().as_bytes())
    }

    /// `content` is the type of the patch, such as [`MERGE`].
    pub(crate) fn patch(&self, path: &str, content: &str, body: &Value) -> (u16, Value) {
        self.request_json("PATCH", path, content, body.to_string().as_bytes())
    }

    /// `body` is a `DeleteOptions`, or null.
    pub(crate) fn delete(&self, path: &str, body: &Value) -> (u16, Value) {
        let body = if body.is_null() { Vec::new() } else { body.to_string().into_bytes() };
        self.request_json("DELETE", path, JSON, &body)
    }

    /// Gets an object that must exist.
    pub(crate) fn read(&self, path: &str) -> Value {
        let (status, answer) = self.get(path);
        assert_eq!(status, 200, "{path}: {answer}");
        answer
    }

    /// Forces a server-side apply as field manager `setup`, and returns the object.
    pub(crate) fn apply(&self, object: &Value) -> Value {
        self.apply_as("setup", object)
    }

    /// Like [`Client::apply`], as another field manager.
    pub(crate) fn apply_as(&self, manager: &str, object: &Value) -> Value {
        let path = format!("{}?fieldManager={manager}&force=true", path(object));
        let (status, answer) = self.patch(&path, APPLY, object);
        assert!(status == 200 || status == 201, "{path}: {status} {answer}");
        answer
    }

    /// Creates an object as client-side `kubectl apply` does.
    pub(crate) fn apply_as_kubectl(&self, object: &Value) {
        let last = "kubectl.kubernetes.io/last-applied-configuration";
        let mut body = object.clone();
        body["metadata"]["annotations"][last] = object.to_string().into();
        let path = path(object);
        let (all, _) = path.rsplit_once('/').unwrap();
        let path = format!("{all}?fieldManager=kubectl-client-side-apply");
        let (status, answer) = self.post(&path, &body);
        assert_eq!(status, 201, "{answer}");
    }

    /// Polls until the object satisfies the predicate. A missing object is passed as null.
    pub(crate) fn wait_for(&self, path: &str, what: &str, is_so: impl Fn(&Value) -> bool) -> Value {
        let begun = Instant::now();
        loop {
            let (status, answer) = self.get(path);
            let answer = if status == 404 { Value::Null } else { answer };
            if is_so(&answer) {
                return answer;
            }
            let waited = begun.elapsed();
            assert!(
                waited < WAIT_TIMEOUT,
                "{path}: {what}: not within {waited:?}: {status} {answer:#}"
            );
            std::thread::sleep(Duration::from_millis(50));
        }
    }

    /// Waits until a quota refuses a dry run that creates this object. Admission reads quotas from a
    /// cache, which can still be behind when the quota's status has its counts.
    pub(crate) fn wait_until_over_quota(&self, object: &Value) {
        let path = format!("{}?fieldManager=setup&dryRun=All", path(object));
        let begun = Instant::now();
        loop {
            let (status, answer) = self.patch(&path, APPLY, object);
            if answer["message"].as_str().is_some_and(|text| text.contains("exceeded quota")) {
                return;
            }
            assert!(begun.elapsed() < WAIT_TIMEOUT, "{path}: within its quota: {status} {answer}");
            std::thread::sleep(Duration::from_millis(50));
        }
    }
}

fn exchange(
    connection: &mut Connection,
    (method, path): (&str, &str),
    host: SocketAddr,
    fields: &str,
    body: &[u8],
) -> io::Result<HttpResponse> {
    let head = format!(
        "{method} {path} HTTP/1.1\r\nHost: {host}\r\n{fields}Accept: {JSON}\r\n\
         Content-Length: {}\r\nConnection: close\r\n\r\n",
        body.len()
    );
    connection.send(&[head.as_bytes(), body].concat())?;
    connection.read_response(method, &mut |_| Ok(()))
}

/// Returns status and body. A non-JSON body becomes a string.
fn parse_response(answer: &HttpResponse) -> (u16, Value) {
    let text = || Value::String(String::from_utf8_lossy(&answer.body).into_owned());
    (answer.status, serde_json::from_slice(&answer.body).unwrap_or_else(|_| text()))
}

/// A POST without TLS.
pub(super) fn post_without_tls(address: SocketAddr, path: &str, body: &Value) -> (u16, Value) {
    let mut connection = Connection::from_tcp(&TcpStream::connect(address).unwrap()).unwrap();
    let body = body.to_string();
    let asked = ("POST", path);
    parse_response(&exchange(&mut connection, asked, address, "", body.as_bytes()).unwrap())
}

/// The object's API path.
pub(crate) fn path(object: &Value) -> String {
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let (api, kind) = (text(&object["apiVersion"]), text(&object["kind"]).to_lowercase());
    let resource = match kind.strip_suffix('y') {
        Some(stem) if !stem.ends_with(['a', 'e', 'o', 'u']) => format!("{stem}ies"),
        _ if kind == "endpoints" => kind,
        _ if kind.ends_with('s') => format!("{kind}es"),
        _ => format!("{kind}s"),
    };
    let root = if api.contains('/') { "apis" } else { "api" };
    let name = text(&object["metadata"]["name"]);
    match text(&object["metadata"]["namespace"]).as_str() {
        "" => format!("/{root}/{api}/{resource}/{name}"),
        namespace => format!("/{root}/{api}/namespaces/{namespace}/{resource}/{name}"),
    }
}
