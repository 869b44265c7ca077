//! Users of the API server, and their kubeconfigs.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

use super::ClusterInfo;
use super::authority::Leaf;
use super::client::Client;
use crate::support::proxy::Proxy;

/// A user of a cluster.
#[derive(Clone, Debug)]
pub(crate) struct User {
    place: Arc<ClusterInfo>,
    name: String,
    credential: Credential,
}

/// The credentials of a user.
#[derive(Clone, Debug)]
pub(crate) enum Credential {
    Token(String),
    Certificate(Leaf),
}

impl User {
    pub(super) fn with_token(place: Arc<ClusterInfo>, name: String, token: String) -> Self {
        Self { place, name, credential: Credential::Token(token) }
    }

    pub(super) fn with_certificate(place: Arc<ClusterInfo>, name: &str, groups: &[&str]) -> Self {
        let leaf = place.authority.client(name, groups);
        Self { place, name: name.to_owned(), credential: Credential::Certificate(leaf) }
    }

    /// The name in the audit log.
    pub(crate) fn name(&self) -> &str {
        &self.name
    }

    /// The user's token. Only for token users.
    pub(crate) fn token(&self) -> &str {
        match &self.credential {
            Credential::Token(token) => token,
            Credential::Certificate(_) => panic!("{} comes with a certificate", self.name),
        }
    }

    /// The same user with a client certificate, which a TLS-terminating proxy cannot forward.
    pub(crate) fn by_certificate(&self) -> Self {
        Self::with_certificate(Arc::clone(&self.place), &self.name, &[])
    }

    /// A client that authenticates as this user.
    pub(crate) fn client(&self) -> Client {
        Client::new(self.place.address, &self.place.authority, &self.credential)
    }

    /// Writes `kubeconfig` into a folder: one context, `prod`.
    pub(crate) fn kubeconfig(&self, folder: &Path) -> PathBuf {
        self.kubeconfig_to(folder, &self.place.server, self.place.authority.pem())
    }

    /// Writes a kubeconfig for another server and its CA (PEM).
    pub(crate) fn kubeconfig_to(&self, folder: &Path, server: &str, ca: &str) -> PathBuf {
        let path = folder.join("kubeconfig");
        // JSON is valid YAML.
        std::fs::write(&path, format!("{:#}\n", self.kubeconfig_value(server, ca))).unwrap();
        path
    }

    /// Writes a kubeconfig that connects through `proxy`.
    pub(crate) fn kubeconfig_via(&self, folder: &Path, proxy: &Proxy) -> PathBuf {
        let server = format!("https://{}", proxy.address());
        self.kubeconfig_to(folder, &server, self.place.authority.pem())
    }

    /// The kubeconfig as a value that tests can modify.
    pub(crate) fn kubeconfig_value(&self, server: &str, ca: &str) -> Value {
        let user = match &self.credential {
            Credential::Token(token) => json!({"token": token}),
            Credential::Certificate(Leaf { pem, key }) => json!({
                "client-certificate-data": STANDARD.encode(pem),
                "client-key-data": STANDARD.encode(key),
            }),
        };
        json!({
            "apiVersion": "v1",
            "kind": "Config",
            "current-context": "prod",
            "contexts": [{"name": "prod", "context": {"cluster": "prod", "user": self.name}}],
            "clusters": [{"name": "prod", "cluster": {
                "server": server, "certificate-authority-data": STANDARD.encode(ca),
            }}],
            "users": [{"name": self.name, "user": user}],
        })
    }
}
