//! Fixture: a namespace, a user who may apply there, a ledger and real plans.

use std::cell::RefCell;
use std::sync::OnceLock;
use std::time::Duration;

use countersign_core::instant::Instant;
use countersign_gate::apply::{ExecuteContext, Report};
use countersign_kubernetes::execute::{ApplyTimeouts, ExecutionTarget, execute};
use countersign_kubernetes::preview::{ClusterConnection, ClusterTarget};
use countersign_ledger::{Ledger, Spent};
use countersign_manifest::document::receipt::{Fate, Outcome};
use countersign_plan::Plan;
use countersign_project::config::{Config, KubernetesTarget, Target};
use countersign_project::custody::vault::Vault;
use countersign_remote::kubernetes::{Cluster as Connection, ClusterConfig, Proxies};
use serde_json::{Value, json};

use crate::support::apply::*;
use crate::support::cluster::audit::{Event, Mark};
use crate::support::cluster::inputs::proposal;
use crate::support::cluster::user::User;
use crate::support::cluster::{Cluster, Namespace, cluster, rights};

/// The digest of the authority of a cluster.
pub(super) fn authority(of: &Cluster) -> String {
    let folder = tempfile::tempdir().unwrap();
    let access = ClusterConfig {
        kubeconfig: vec![of.administrator().kubeconfig(folder.path())],
        context: "prod".to_owned(),
        timeout: Duration::from_secs(60),
        proxies: Proxies::default(),
        in_cluster: None,
        plugin_variables: Default::default(),
    };
    let connection = Connection::connect(&access, None).unwrap();
    let asked = connection.clone();
    connection.run(async move { asked.identity().await }).unwrap().unwrap().ca_spki
}

/// Short enough for tests.
pub(super) const PATIENCE: ApplyTimeouts = ApplyTimeouts {
    max_preview_age: Duration::from_secs(60),
    request_lifetime: Duration::from_millis(1500),
    max_outage: Duration::from_secs(20),
    min_poll_interval: Duration::from_millis(50),
    max_poll_interval: Duration::from_millis(500),
};

/// A namespace, a target of it, and a user who applies there.
pub(super) struct Stage {
    pub(super) cluster: &'static Cluster,
    pub(super) namespace: Namespace,
    pub(super) user: User,
    pub(super) folder: tempfile::TempDir,
    pub(super) config: Config,
    /// The address of the API server, if another than its own.
    pub(super) server: Option<String>,
}

impl Stage {
    /// A stage whose user may make one more namespace, and these resources in it. Gives its name, too.
    pub(super) fn with_more(resources: &[&str]) -> (Self, String) {
        let mut stage = Self::new();
        let space = format!("{}-made", stage.name());
        let both = format!("{}\", \"{space}", stage.name());
        let ca = stage.target().ca.clone();
        stage.config = config(&stage.cluster.uid(), &ca, &both, "cluster-scoped = true");
        let made = [&["namespaces"], resources].concat();
        stage.cluster.grant(
            &stage.user,
            None,
            &json!([
                {"apiGroups": ["*"], "resources": ["*"], "verbs": ["get", "list"]},
                {"apiGroups": ["", "apps"], "resources": made,
                    "verbs": ["get", "list", "create", "patch"]},
            ]),
        );
        let path = format!("/api/v1/namespaces/{space}");
        stage.user.client().wait_for(&path, "a right", |answer| answer["code"] != 403);
        (stage, space)
    }
}

/// What is looked at and done while a plan is applied.
pub(super) struct Hooks<'h> {
    pub(super) interrupted: &'h dyn Fn() -> bool,
    pub(super) now: &'h dyn Fn() -> Instant,
    pub(super) recheck: &'h dyn Fn(usize) -> Result<(), String>,
    pub(super) patience: ApplyTimeouts,
    /// Whether the API server lives long enough to write down what it was asked.
    pub(super) audited: bool,
}

impl Default for Hooks<'_> {
    fn default() -> Self {
        let (interrupted, recheck) = (&|| false, &|_| Ok(()));
        Self { interrupted, now: &now, recheck, patience: PATIENCE, audited: true }
    }
}

/// What came of an apply.
pub(super) struct Ended {
    pub(super) report: Report,
    /// What was sent to change something.
    pub(super) writes: Vec<Event>,
    pub(super) told: Vec<String>,
}

impl Ended {
    pub(super) fn fates(&self) -> Vec<Fate> {
        self.report.items().iter().map(|item| item.fate).collect()
    }

    /// Why it stopped, in one line.
    pub(super) fn stop(&self) -> String {
        self.report
            .stop()
            .map(|stop| countersign_core::error_chain::to_line(stop))
            .unwrap_or_default()
    }

    #[track_caller]
    pub(super) fn must(&self, outcome: Outcome) -> &Self {
        assert_eq!(self.report.outcome(), outcome, "{:?}\n{:?}", self.report, self.told);
        self
    }
}

impl Stage {
    pub(super) fn new() -> Self {
        Self::with("")
    }

    /// With more lines in the entry of the target.
    pub(super) fn with(lines: &str) -> Self {
        static DIGEST: OnceLock<String> = OnceLock::new();
        let cluster = cluster();
        Self::on(cluster, DIGEST.get_or_init(|| authority(cluster)), lines)
    }

    /// On a cluster with this authority.
    pub(super) fn on(cluster: &'static Cluster, ca: &str, lines: &str) -> Self {
        let namespace = cluster.namespace("apply");
        let (user, folder) = (cluster.user(), tempfile::tempdir().unwrap());
        let config = config(&cluster.uid(), ca, namespace.name(), lines);
        drop(create_local_ledger(&folder.path().join("ledger")));
        let stage = Self { cluster, namespace, user, folder, config, server: None };
        stage.granted();
        stage
    }

    /// Gives the user the rights that docs/reference/kubernetes.md lists, and those for kinds of these tests' own.
    /// Waits until they are in force.
    pub(super) fn granted(&self) {
        self.cluster.apply_all(&rights::target(self.name(), self.user.name()));
        let verbs = json!(["get", "list", "create", "patch", "delete"]);
        let own = json!([
            {"apiGroups": [""], "resources": ["pods", "replicationcontrollers"], "verbs": verbs},
            {"apiGroups": ["apps"], "resources": ["replicasets"], "verbs": verbs},
        ]);
        self.cluster.grant(&self.user, Some(self.name()), &own);
        let client = self.user.client();
        let kube_system = "/api/v1/namespaces/kube-system";
        client.wait_for(kube_system, "a right", |answer| answer["kind"] == "Namespace");
        let path = self.namespace.path("configmaps");
        client.wait_for(&path, "a right", |answer| answer["items"].is_array());
    }

    pub(super) fn name(&self) -> &str {
        self.namespace.name()
    }

    pub(super) fn target(&self) -> &KubernetesTarget {
        match self.config.target(&label("prod"), &label("main")).unwrap() {
            Target::Kubernetes(target) => target,
            other => panic!("{other:?}"),
        }
    }

    pub(super) fn reach(&self, vault: Vault) -> ClusterConnection {
        let folder = tempfile::tempdir_in(self.folder.path()).unwrap().keep();
        let server = self.server.as_deref().unwrap_or(self.cluster.server());
        let kubeconfig = self.user.kubeconfig_to(&folder, server, self.cluster.ca_pem());
        let patience = Duration::from_secs(10);
        let access = ClusterConfig {
            kubeconfig: vec![kubeconfig],
            context: "prod".to_owned(),
            timeout: patience,
            proxies: Proxies::default(),
            in_cluster: None,
            plugin_variables: Default::default(),
        };
        ClusterConnection::new(access, label("main"), vault)
    }

    pub(super) fn plan(&self, operations: Value) -> Plan {
        self.plan_with(operations, Vault::empty())
    }

    pub(super) fn plan_with(&self, operations: Value, vault: Vault) -> Plan {
        let target = ClusterTarget { target: self.target(), connection: self.reach(vault) };
        let plan = countersign_gate::observe::plan(proposal(operations), &target);
        let plan = plan
            .unwrap_or_else(|error| panic!("{}", countersign_core::error_chain::to_line(&error)));
        let effect = &plan.document().effect;
        let stuck: Vec<_> = effect.changes.iter().map(|change| &change.preview).collect();
        assert!(effect.complete, "{stuck:?} {:?}", effect.impact);
        plan
    }

    pub(super) fn ledger(&self) -> Ledger {
        open_local_ledger(&self.folder.path().join("ledger"))
    }

    pub(super) fn spent(&self, ledger: &Ledger, plan: &Plan, resume: bool) -> Spent {
        let lock = locked(ledger, "main", plan.digest(), resume);
        // Each plan has an approval of its own.
        let digits = plan.digest().to_string();
        let approval = u64::from_str_radix(&digits[..8], 16).unwrap();
        spend(ledger, lock, &ids(&[approval]), unique_id(), resume).unwrap()
    }

    pub(super) fn apply(&self, plan: &Plan) -> Ended {
        self.apply_with(plan, Hooks::default())
    }

    /// Applies, and ends the round.
    pub(super) fn apply_with(&self, plan: &Plan, hooks: Hooks<'_>) -> Ended {
        self.round(plan, hooks, false, Vault::empty())
    }

    pub(super) fn resume(&self, plan: &Plan) -> Ended {
        self.round(plan, Hooks::default(), true, Vault::empty())
    }

    pub(super) fn round(&self, plan: &Plan, hooks: Hooks<'_>, resume: bool, vault: Vault) -> Ended {
        let ledger = self.ledger();
        let spent = self.spent(&ledger, plan, resume);
        let (mark, audited) = (self.cluster.mark(), hooks.audited);
        let (report, told) = self.run(plan, (&ledger, &spent), hooks, vault);
        let writes = if audited { self.writes(mark) } else { Vec::new() };
        let outcome = report.outcome();
        let receipt = receipt(spent.lock(), spent.apply_id(), outcome, report.items().to_vec());
        ledger.finish(spent, &envelope(&receipt), None).unwrap();
        Ended { report, writes, told }
    }

    pub(super) fn run(
        &self,
        plan: &Plan,
        (ledger, spent): (&Ledger, &Spent),
        hooks: Hooks<'_>,
        vault: Vault,
    ) -> (Report, Vec<String>) {
        let told = RefCell::new(Vec::new());
        let progress = |text: &str| told.borrow_mut().push(text.to_owned());
        let Hooks { interrupted, now, recheck, patience, audited: _ } = hooks;
        let expires_at = "2026-03-01T10:00:00Z".parse().unwrap();
        let progress = &progress;
        let run = ExecuteContext { ledger, spent, expires_at, now, interrupted, progress, recheck };
        let reach = self.reach(vault);
        let report = execute(
            plan,
            &run,
            ExecutionTarget { target: self.target(), connection: &reach, timeouts: patience },
        );
        (report, told.into_inner())
    }

    pub(super) fn writes(&self, since: Mark) -> Vec<Event> {
        self.cluster.writes(self.user.name(), since)
    }

    /// An object of this namespace.
    pub(super) fn object(&self, api: &str, kind: &str, name: &str, members: Value) -> Value {
        let mut object = json!({
            "apiVersion": api, "kind": kind,
            "metadata": {"name": name, "namespace": self.name()},
        });
        for (member, value) in members.as_object().unwrap() {
            object[member] = value.clone();
        }
        object
    }

    pub(super) fn configmap(&self, name: &str, data: Value) -> Value {
        self.object("v1", "ConfigMap", name, json!({"data": data}))
    }

    pub(super) fn deployment(&self, name: &str, replicas: u64) -> Value {
        let labels = json!({"app": name});
        let spec = json!({
            "replicas": replicas,
            "selector": {"matchLabels": labels},
            "template": {
                "metadata": {"labels": labels},
                "spec": {"containers": [{"name": "web", "image": "example.invalid/web:1"}]},
            },
        });
        self.object("apps/v1", "Deployment", name, json!({"spec": spec}))
    }

    /// Makes an object as this tool would have made it, before the test begins.
    pub(super) fn ours(&self, object: &Value) -> Value {
        self.cluster.admin().apply_as("countersign", object)
    }

    /// Makes or changes an object as somebody else.
    pub(super) fn theirs(&self, object: &Value) -> Value {
        self.cluster.admin().apply_as("somebody", object)
    }

    pub(super) fn delete(&self, api: &str, kind: &str, name: &str) -> Value {
        json!({"delete": {
            "apiVersion": api, "kind": kind, "namespace": self.name(), "name": name,
        }})
    }

    pub(super) fn configmap_path(&self, name: &str) -> String {
        format!("{}/{name}", self.namespace.path("configmaps"))
    }

    /// What stands in a ConfigMap; null if it is not there.
    pub(super) fn data(&self, name: &str) -> Value {
        let (status, found) = self.cluster.admin().get(&self.configmap_path(name));
        if status == 404 { Value::Null } else { found["data"].clone() }
    }
}

pub(super) fn config(uid: &str, ca: &str, namespace: &str, lines: &str) -> Config {
    Config::parse(&format!(
        "name = \"shop\"\n[environments.prod.targets.main]\nkind = \"kubernetes\"\n\
         context = \"prod\"\ncluster = \"{uid}\"\nca = \"{ca}\"\nnamespaces = [\"{namespace}\"]\n\
         {lines}\n",
    ))
    .unwrap()
}

/// An operation that applies an object and does not wait for it.
pub(super) fn applied(object: &Value) -> Value {
    json!({"apply": object})
}
