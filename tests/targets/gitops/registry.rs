//! A registry on loopback that behaves like the large public ones: it wants a token, redirects its blobs
//! to another server, and is sometimes busy.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};

use countersign_core::document::ids::Digest;
use serde_json::{Value, json};

use crate::support::http::{Connection, Request, build_response};
use crate::support::tcp_server::{Listener, Port};

pub(super) const CHART: &str = "application/vnd.cncf.helm.chart.content.v1.tar+gzip";
const MANIFEST: &str = "application/vnd.oci.image.manifest.v1+json";
const INDEX: &str = "application/vnd.oci.image.index.v1+json";

pub(super) fn serve(answer: impl Fn(&Request) -> Vec<u8> + Send + Sync + 'static) -> Listener {
    Port::free().open(move |peer| {
        let mut connection = Connection::from_tcp(&peer.stream).unwrap();
        while let Ok(Some(request)) = connection.request() {
            let mut response = answer(&request);
            if request.method() == "HEAD" {
                response
                    .truncate(response.windows(4).position(|end| end == b"\r\n\r\n").unwrap() + 4);
            }
            let _closed = connection.send(&response);
        }
    })
}

/// All repositories of the registry have the same content.
#[derive(Default)]
pub(super) struct State {
    pub(super) tags: BTreeMap<String, String>,
    pub(super) blobs: BTreeMap<String, Vec<u8>>,
    /// The statuses with which the next requests for manifests are refused.
    pub(super) refusals: Vec<&'static str>,
    /// If set, tokens are given only for this refresh token.
    pub(super) identity_token: Option<&'static str>,
    /// The path of each request for a manifest.
    pub(super) asked: Vec<String>,
    /// The `Authorization` of each request to the storage server.
    pub(super) storage_logins: Vec<String>,
}

pub(super) struct Registry {
    pub(super) host: String,
    pub(super) storage: String,
    state: Arc<Mutex<State>>,
    _servers: [Listener; 2],
}

impl Registry {
    pub(super) fn start() -> Self {
        let state = Arc::new(Mutex::new(State::default()));
        let shared = Arc::clone(&state);
        let storage_server =
            serve(move |request| shared.lock().unwrap().answer_as_storage(request));
        let storage = format!("http://{}", storage_server.address());
        let (shared, elsewhere) = (Arc::clone(&state), storage.clone());
        let server = serve(move |request| shared.lock().unwrap().answer(request, &elsewhere));
        let host = server.address().to_string();
        Self { host, storage, state, _servers: [server, storage_server] }
    }

    pub(super) fn url(&self) -> String {
        format!("oci://{}/team", self.host)
    }

    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }

    /// Stores an artifact with these layers, by media type.
    pub(super) fn push(&self, tag: &str, layers: &[(&str, &[u8])]) {
        let mut state = self.state();
        let config = json!({"apiVersion": "v2", "name": "echo", "version": tag}).to_string();
        let config = state.store("application/vnd.cncf.helm.config.v1+json", config.as_bytes());
        let layers: Vec<Value> =
            layers.iter().map(|(kind, bytes)| state.store(kind, bytes)).collect();
        let manifest = json!({"schemaVersion": 2, "config": config, "layers": layers}).to_string();
        let digest =
            state.store(MANIFEST, manifest.as_bytes())["digest"].as_str().unwrap().to_owned();
        state.tags.insert(tag.to_owned(), digest);
    }

    /// Points a tag at an image index that lists its manifest.
    pub(super) fn wrap_in_index(&self, tag: &str) {
        let mut state = self.state();
        let manifest = state.blobs[&state.tags[tag]].clone();
        let listed = state.store(MANIFEST, &manifest);
        let index = json!({"schemaVersion": 2, "mediaType": INDEX, "manifests": [listed]});
        let stored = state.store(INDEX, index.to_string().as_bytes());
        state.tags.insert(tag.to_owned(), stored["digest"].as_str().unwrap().to_owned());
    }
}

impl State {
    fn store(&mut self, kind: &str, bytes: &[u8]) -> Value {
        let digest = format!("sha256:{}", Digest::of(bytes));
        self.blobs.insert(digest.clone(), bytes.to_vec());
        json!({"mediaType": kind, "digest": digest, "size": bytes.len()})
    }

    fn answer(&mut self, request: &Request, storage: &str) -> Vec<u8> {
        let path = request.target().split('?').next().unwrap();
        let mut segments = path.rsplit('/');
        let (name, kind) = (segments.next().unwrap(), segments.next().unwrap());
        if name == "token" {
            let form = String::from_utf8_lossy(&request.body);
            let is_known = |token| form.contains(&format!("refresh_token={token}"));
            return match self.identity_token.is_none_or(is_known) {
                true => build_response("200 OK", "", br#"{"access_token": "granted"}"#),
                false => build_response("401 Unauthorized", "", b""),
            };
        }
        if request.head.field("authorization") != Some("Bearer granted") {
            let realm = format!("http://{}/token", request.head.field("host").unwrap());
            let challenge =
                format!("WWW-Authenticate: Bearer realm=\"{realm}\",service=\"test\"\r\n");
            return build_response("401 Unauthorized", &challenge, b"");
        }
        match kind {
            "tags" => {
                let tags = json!({"tags": Vec::from_iter(self.tags.keys())}).to_string();
                build_response("200 OK", "", tags.as_bytes())
            }
            "blobs" => {
                let location =
                    format!("Location: {storage}/shard{}/{name}?sig=a%2Fb\r\n", &name[69..]);
                build_response("307 Temporary Redirect", &location, b"")
            }
            _ => {
                self.asked.push(path.to_owned());
                self.answer_for_manifest(name, request.head.field("accept").unwrap_or_default())
            }
        }
    }

    fn answer_for_manifest(&mut self, reference: &str, accepted: &str) -> Vec<u8> {
        if let Some(status) = self.refusals.pop() {
            return build_response(status, "Retry-After: 0\r\n", b"");
        }
        let digest = self.tags.get(reference).map_or(reference, String::as_str);
        let found = self.blobs.get(digest);
        let is_index = found.is_some_and(|bytes| String::from_utf8_lossy(bytes).contains(INDEX));
        let kind = if is_index { INDEX } else { MANIFEST };
        let fields = format!("Content-Type: {kind}\r\nDocker-Content-Digest: {digest}\r\n");
        match found.filter(|_| accepted.contains(kind)) {
            Some(bytes) => build_response("200 OK", &fields, bytes),
            None => build_response("404 Not Found", "", b""),
        }
    }

    fn answer_as_storage(&mut self, request: &Request) -> Vec<u8> {
        self.storage_logins
            .push(request.head.field("authorization").unwrap_or_default().to_owned());
        let digest = request.target().split('?').next().unwrap().rsplit('/').next().unwrap();
        build_response("200 OK", "", &self.blobs[digest])
    }
}
