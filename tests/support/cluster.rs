//! A Kubernetes cluster shared by all tests. It starts on first use and stops when this process
//! exits or is killed. Tests check the API server's audit log for what was really sent.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

pub(crate) mod inputs;
pub(crate) mod audit;
pub(crate) mod authority;
pub(crate) mod client;
pub(crate) mod egress;
pub(crate) mod rights;
pub(crate) mod ledger;
mod supervisor;
pub(crate) mod user;

use super::proxy::Proxy;
use super::tls::TlsProxy;
use authority::Authority;
use client::Client;
use supervisor::Supervisor;
use user::User;

/// Points to the folder of a running cluster: the parent process's, or one started manually.
const FOLDER: &str = "COUNTERSIGN_TEST_CLUSTER";
/// Number of token users. They must be declared when the API server starts.
const USERS: usize = 1000;
/// A running cluster.
#[derive(Debug)]
pub(crate) struct Cluster {
    place: Arc<ClusterInfo>,
    /// Number of tokens handed out.
    users: AtomicUsize,
    /// `None` if another process owns the cluster.
    supervisor: Option<Mutex<Supervisor>>,
}

/// A cluster's addresses and credentials.
#[derive(Debug)]
pub(crate) struct ClusterInfo {
    server: String,
    address: SocketAddr,
    etcd: SocketAddr,
    folder: PathBuf,
    authority: Authority,
    tokens: Vec<String>,
}

static RUNNING: OnceLock<Cluster> = OnceLock::new();

/// The shared cluster. Tests with cluster-wide effects, such as a global webhook, must use
/// [`Cluster::dedicated`].
pub(crate) fn cluster() -> &'static Cluster {
    RUNNING.get_or_init(|| match std::env::var_os(FOLDER) {
        Some(folder) => Cluster::from_folder(Path::new(&folder), None),
        None => Cluster::start(&[]),
    })
}

/// The cluster for tests that restart the API server. It is the caller's alone while the guard lives.
pub(crate) fn restartable() -> (MutexGuard<'static, ()>, &'static Cluster) {
    static TURN: Mutex<()> = Mutex::new(());
    static CLUSTER: OnceLock<Cluster> = OnceLock::new();
    (TURN.lock().unwrap_or_else(PoisonError::into_inner), CLUSTER.get_or_init(Cluster::dedicated))
}

/// The environment variable that points a child process to the cluster, if it is running.
pub(crate) fn child_env() -> Option<(&'static str, &'static Path)> {
    RUNNING.get().map(|running| (FOLDER, running.place.folder.as_path()))
}

/// Random letters and digits.
pub(crate) fn random() -> String {
    let mut bits = [0; 8];
    getrandom::fill(&mut bits).unwrap();
    format!("{:016x}", u64::from_le_bytes(bits))
}

impl Cluster {
    /// Starts a private cluster that stops on drop: etcd and the API server, without controllers,
    /// scheduler or nodes.
    pub(crate) fn dedicated() -> Self {
        Self::start(&["bare"])
    }

    fn start(arguments: &[&str]) -> Self {
        let authority = Authority::new();
        let mut supervisor = Supervisor::start(&supervisor::files(&authority), arguments);
        let ready: Value = serde_json::from_str(&supervisor.read_reply()).unwrap();
        let folder = PathBuf::from(ready["folder"].as_str().unwrap());
        for name in ["server", "etcd"] {
            std::fs::write(folder.join(format!("{name}.address")), ready[name].as_str().unwrap())
                .unwrap();
        }
        Self::from_folder(&folder, Some(supervisor))
    }

    fn from_folder(folder: &Path, supervisor: Option<Supervisor>) -> Self {
        let read = |name| std::fs::read_to_string(folder.join(name)).unwrap();
        let server = read("server.address");
        let place = ClusterInfo {
            address: server.strip_prefix("https://").unwrap().parse().unwrap(),
            server,
            etcd: read("etcd.address").parse().unwrap(),
            folder: folder.to_owned(),
            authority: Authority::from_key_pem(&read("ca.key")),
            tokens: read("tokens.csv")
                .lines()
                .map(|line| line.split(',').next().unwrap().to_owned())
                .collect(),
        };
        Self {
            place: Arc::new(place),
            users: AtomicUsize::new(0),
            supervisor: supervisor.map(Mutex::new),
        }
    }

    /// `https://127.0.0.1:PORT`.
    pub(crate) fn server(&self) -> &str {
        &self.place.server
    }

    /// Where the API server listens.
    pub(crate) fn address(&self) -> SocketAddr {
        self.place.address
    }

    /// The CA that signs server and client certificates.
    pub(crate) fn authority(&self) -> &Authority {
        &self.place.authority
    }

    /// The CA certificate.
    pub(crate) fn ca_pem(&self) -> &str {
        self.place.authority.pem()
    }

    /// The uid of the namespace `kube-system`.
    pub(crate) fn uid(&self) -> String {
        let (status, answer) = self.admin().get("/api/v1/namespaces/kube-system");
        assert_eq!(status, 200, "{answer}");
        answer["metadata"]["uid"].as_str().unwrap().to_owned()
    }

    /// A client for `admin`, who has all permissions.
    pub(crate) fn admin(&self) -> Client {
        self.administrator().client()
    }

    /// The `admin` user, with a client certificate.
    pub(crate) fn administrator(&self) -> User {
        self.user_by_certificate("admin", &["system:masters"])
    }

    /// A new token user with only the default permissions.
    pub(crate) fn user(&self) -> User {
        assert!(self.supervisor.is_some(), "a child is given its users by the parent");
        let at = self.users.fetch_add(1, Ordering::SeqCst);
        let token = self.place.tokens.get(at).expect("no more users; raise USERS");
        User::with_token(Arc::clone(&self.place), user_name(at), token.clone())
    }

    /// A user who authenticates with a client certificate.
    pub(crate) fn user_by_certificate(&self, name: &str, groups: &[&str]) -> User {
        User::with_certificate(Arc::clone(&self.place), name, groups)
    }

    /// Creates a unique namespace.
    pub(crate) fn namespace(&self, prefix: &str) -> Namespace {
        let name = format!("{prefix}-{}", random());
        let body = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}});
        let (status, answer) = self.admin().post("/api/v1/namespaces", &body);
        assert_eq!(status, 201, "{answer}");
        Namespace { name }
    }

    /// Gives a user rights in a namespace, or in the whole cluster; `rules` as in a Role.
    pub(crate) fn grant(&self, user: &User, namespace: Option<&str>, rules: &Value) {
        let (role, binding) = match namespace {
            Some(_) => ("Role", "RoleBinding"),
            None => ("ClusterRole", "ClusterRoleBinding"),
        };
        let group = "rbac.authorization.k8s.io";
        let name = format!("{}-{}", user.name(), random());
        let metadata = json!({"name": name, "namespace": namespace});
        let api = format!("{group}/v1");
        self.admin().apply(&json!({
            "apiVersion": api, "kind": role, "metadata": metadata, "rules": rules,
        }));
        self.admin().apply(&json!({
            "apiVersion": api, "kind": binding, "metadata": metadata,
            "roleRef": {"apiGroup": group, "kind": role, "name": name},
            "subjects": [{"apiGroup": group, "kind": "User", "name": user.name()}],
        }));
    }

    /// Kills the API server and starts it again, on the same port and data.
    pub(crate) fn restart_api_server(&self) {
        let supervisor = self.supervisor.as_ref().expect("its supervisor is the parent's");
        let mut supervisor = supervisor.lock().unwrap();
        supervisor.command("restart");
        assert_eq!(supervisor.read_reply(), "restarted");
    }

    /// A fault-injecting proxy for the API server. Token users connect to it with
    /// [`User::kubeconfig_via`].
    pub(crate) fn proxy(&self) -> Proxy {
        self.proxy_signed_by(self.authority())
    }

    /// Like [`Cluster::proxy`], with a certificate from another CA.
    pub(crate) fn proxy_signed_by(&self, authority: &Authority) -> Proxy {
        Proxy::with_tls(self.address(), TlsProxy::new(authority, self.authority()))
    }

    /// Writes an object directly to etcd, as if an older API server had stored it. `resource` is
    /// the plural name, such as `validatingwebhookconfigurations`.
    pub(crate) fn write_to_etcd(&self, resource: &str, object: &Value) {
        let key = format!("/registry/{resource}/{}", object["metadata"]["name"].as_str().unwrap());
        let body = json!({
            "key": STANDARD.encode(key), "value": STANDARD.encode(object.to_string()),
        });
        let (status, answer) = client::post_without_tls(self.place.etcd, "/v3/kv/put", &body);
        assert_eq!(status, 200, "{answer}");
    }

    /// The servers' data folder, removed when the cluster stops.
    pub(crate) fn folder(&self) -> &Path {
        &self.place.folder
    }
}

/// A namespace owned by one test.
#[derive(Clone, Debug)]
pub(crate) struct Namespace {
    name: String,
}

impl Namespace {
    /// Its name.
    pub(crate) fn name(&self) -> &str {
        &self.name
    }

    /// The API path of a core resource, such as `configmaps`.
    pub(crate) fn path(&self, resource: &str) -> String {
        format!("/api/v1/namespaces/{}/{resource}", self.name)
    }

    /// The API path of a resource in another group, such as `apps/v1` and `deployments`.
    pub(crate) fn path_of(&self, group: &str, resource: &str) -> String {
        format!("/apis/{group}/namespaces/{}/{resource}", self.name)
    }
}

fn user_name(at: usize) -> String {
    format!("user-{at:03}")
}
