//! In-cluster configuration, from a pod's environment and service account files. It is converted to
//! a kubeconfig and goes through the same checks.

use std::net::IpAddr;
use std::path::PathBuf;

use kube::config::{
    AuthInfo, Cluster, Context, Kubeconfig, NamedAuthInfo, NamedCluster, NamedContext,
};

/// Where a pod's service account is mounted.
const SERVICE_ACCOUNT_DIR: &str = "/var/run/secrets/kubernetes.io/serviceaccount";

/// How a pod reaches its own cluster.
#[derive(Clone, Debug)]
pub struct InClusterConfig {
    /// Host of the API server: a name or an address.
    pub host: String,
    /// Its port.
    pub port: String,
    /// The folder with `token`, `ca.crt` and `namespace`.
    pub account: PathBuf,
}

impl InClusterConfig {
    /// Reads the configuration from the environment; `None` outside a pod.
    pub fn from_env(mut variable: impl FnMut(&str) -> Option<String>) -> Option<Self> {
        let (host, port) =
            (variable("KUBERNETES_SERVICE_HOST")?, variable("KUBERNETES_SERVICE_PORT")?);
        Some(Self { host, port, account: SERVICE_ACCOUNT_DIR.into() })
    }

    /// Whether a service account token is mounted, which is optional.
    pub(super) fn has_account(&self) -> bool {
        self.account.join("token").exists()
    }

    /// An equivalent kubeconfig with this context. It refers to the token file, which is re-read
    /// because the token rotates.
    pub(super) fn kubeconfig(&self, context: &str) -> Kubeconfig {
        let Self { host, port, account } = self;
        let file = |name: &str| Some(account.join(name).display().to_string());
        let host = match host.parse::<IpAddr>() {
            Ok(IpAddr::V6(address)) => format!("[{address}]"),
            Ok(IpAddr::V4(_)) | Err(_) => host.clone(),
        };
        let namespace = std::fs::read_to_string(account.join("namespace"));
        let name = "pod".to_owned();
        Kubeconfig {
            clusters: vec![NamedCluster {
                name: name.clone(),
                cluster: Some(Cluster {
                    server: Some(format!("https://{host}:{port}")),
                    certificate_authority: file("ca.crt"),
                    ..Cluster::default()
                }),
                ..NamedCluster::default()
            }],
            auth_infos: vec![NamedAuthInfo {
                name: name.clone(),
                auth_info: Some(AuthInfo { token_file: file("token"), ..AuthInfo::default() }),
                ..NamedAuthInfo::default()
            }],
            contexts: vec![NamedContext {
                name: context.to_owned(),
                context: Some(Context {
                    cluster: name.clone(),
                    user: Some(name),
                    namespace: namespace.ok().map(|name| name.trim().to_owned()),
                    ..Context::default()
                }),
                ..NamedContext::default()
            }],
            ..Kubeconfig::default()
        }
    }
}
