//! An OpenID provider that accepts each refresh token once. Its ID tokens are those of a service
//! account, which the test cluster knows.

use std::sync::atomic::{AtomicUsize, Ordering};

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use serde_json::{Value, json};

use crate::support::cluster::authority::Authority;
use crate::support::cluster::cluster;
use crate::support::http::{Connection, build_response};
use crate::support::tcp_server::{Listener, Port};
use crate::support::tls::TlsProxy;

/// Where a client has to name itself.
#[derive(Clone, Copy)]
pub(super) enum ClientIn {
    Header,
    Form,
}

pub(super) struct Issuer {
    listener: Listener,
    authority: Authority,
}

/// The name of a new service account that may do anything, and its token.
pub(super) fn service_account() -> (String, String) {
    let (admin, namespace) = (cluster().admin(), cluster().namespace("oidc"));
    let (name, group) = (namespace.name(), "rbac.authorization.k8s.io");
    admin.apply(&json!({"apiVersion": "v1", "kind": "ServiceAccount",
        "metadata": {"name": "alice", "namespace": name}}));
    admin.apply(&json!({"apiVersion": format!("{group}/v1"), "kind": "ClusterRoleBinding",
        "metadata": {"name": name},
        "roleRef": {"apiGroup": group, "kind": "ClusterRole", "name": "cluster-admin"},
        "subjects": [{"kind": "ServiceAccount", "name": "alice", "namespace": name}]}));
    let request = json!({"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest"});
    let (status, answer) = admin.post(&namespace.path("serviceaccounts/alice/token"), &request);
    assert_eq!(status, 201, "{answer}");
    let token = answer["status"]["token"].as_str().unwrap().to_owned();
    (format!("system:serviceaccount:{name}:alice"), token)
}

impl Issuer {
    pub(super) fn start(id_token: &str, client_in: ClientIn) -> Self {
        let authority = Authority::new();
        let tls = TlsProxy::new(&authority, &authority);
        let (id_token, generation) = (id_token.to_owned(), AtomicUsize::new(0));
        let listener = Port::free().open(move |peer| {
            let endpoint = format!("https://{}/token", peer.stream.local_addr().unwrap());
            let stream = tls.to_client(peer.stream.try_clone().unwrap()).unwrap();
            let mut connection = Connection::from_stream(stream);
            while let Ok(Some(request)) = connection.request() {
                let form = String::from_utf8_lossy(&request.body);
                let has = |pair: &str| form.split('&').any(|one| one == pair);
                let header = format!("Basic {}", STANDARD.encode("shop:s%2B"));
                let is_client = match client_in {
                    ClientIn::Header => request.head.field("authorization") == Some(&header),
                    ClientIn::Form => has("client_id=shop") && has("client_secret=s%2B"),
                };
                let valid = format!("refresh_token=refresh-{}", generation.load(Ordering::SeqCst));
                let (status, body) = match request.target() {
                    "/realm/.well-known/openid-configuration" => {
                        ("200 OK", json!({"token_endpoint": endpoint}))
                    }
                    "/token" if is_client && has("grant_type=refresh_token") && has(&valid) => {
                        let next = generation.fetch_add(1, Ordering::SeqCst) + 1;
                        let tokens = json!({"access_token": "unused", "id_token": id_token,
                            "refresh_token": format!("refresh-{next}")});
                        ("200 OK", tokens)
                    }
                    _ => ("400 Bad Request", json!({"error": "invalid_grant"})),
                };
                let kind = "Content-Type: application/json\r\n";
                drop(connection.send(&build_response(status, kind, body.to_string().as_bytes())));
            }
        });
        Self { listener, authority }
    }

    /// A user whose ID token has expired, with changes to the provider's settings.
    pub(super) fn user(&self, patch: &Value) -> Value {
        let mut config = json!({
            "idp-issuer-url": format!("https://{}/realm", self.listener.address()),
            "idp-certificate-authority-data": STANDARD.encode(self.authority.pem()),
            "client-id": "shop", "client-secret": "s+", "refresh-token": "refresh-0",
            "id-token": format!("e30.{}.e30", URL_SAFE_NO_PAD.encode(r#"{"exp":1000}"#)),
        });
        json_patch::merge(&mut config, patch);
        json!({"auth-provider": {"name": "oidc", "config": config}})
    }
}
