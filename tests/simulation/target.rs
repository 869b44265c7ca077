//! A namespace for each environment, in a real cluster. Countersign reaches it through a proxy, which
//! sees every write and can refuse it.

use std::path::Path;
use std::sync::LazyLock;

use serde_json::json;

use crate::settings::{Environment, Setting, Values, Workload, find_values};
use crate::support::cluster::user::User;
use crate::support::cluster::{Namespace, cluster};
use crate::support::proxy::{Fault, Proxy, Rule, writes};

/// All stories share a user, because a cluster has only so many.
static USER: LazyLock<User> = LazyLock::new(|| {
    let user = cluster().user();
    cluster().grant(
        &user,
        None,
        &json!([{"apiGroups": ["*"], "resources": ["*"], "verbs": ["*"]}]),
    );
    user
});

/// No commit has this image.
const DRIFTED_VERSION: u32 = 999;

pub(crate) struct Target {
    namespaces: [Namespace; 2],
    proxy: Proxy,
}

impl Target {
    /// Also writes `kubeconfig` into `root`.
    pub(crate) fn create(root: &Path) -> Self {
        let proxy = cluster().proxy();
        USER.kubeconfig_via(root, &proxy);
        Self {
            namespaces: Environment::ALL.map(|environment| cluster().namespace(environment.name())),
            proxy,
        }
    }

    pub(crate) fn namespace(&self, environment: Environment) -> &str {
        self.namespaces[environment as usize].name()
    }

    /// The keys of a target in `countersign.toml` that name this cluster.
    pub(crate) fn identity(&self, environment: Environment) -> String {
        format!(
            "kind = \"kubernetes\"\ncontext = \"prod\"\ncluster = \"{}\"\nca = \"{}\"\nnamespaces = [\"{}\"]",
            cluster().uid(),
            cluster().authority().pin(),
            self.namespace(environment),
        )
    }

    fn deployments(&self, environment: Environment) -> String {
        self.namespaces[environment as usize].path_of("apps/v1", "deployments")
    }

    pub(crate) fn values(&self, environment: Environment) -> Values {
        let list = cluster().admin().read(&self.deployments(environment));
        let items = list["items"].as_array().unwrap();
        items.iter().flat_map(|item| find_values(&item["spec"].to_string())).collect()
    }

    /// What was written since the last call, in order.
    pub(crate) fn take_writes(&self) -> Vec<(Environment, Values)> {
        let mut written = Vec::new();
        for request in self.proxy.take_requests() {
            for environment in Environment::ALL {
                if request.writes
                    && request.fault.is_none()
                    && request.target.contains(self.namespace(environment))
                {
                    written
                        .push((environment, find_values(&String::from_utf8_lossy(&request.body))));
                }
            }
        }
        written
    }

    /// Refuses this write and all later ones, as if the account had lost its permissions.
    pub(crate) fn fail_from(&self, write: u32) {
        self.proxy
            .add(Rule::each(Fault::Status(403, None)).filter(writes).starting_at(write as usize));
    }

    pub(crate) fn heal(&self) {
        self.proxy.heal();
    }

    /// What `kubectl rollout restart` sends.
    pub(crate) fn restart(&self, environment: Environment, workload: Workload, time: &str) {
        let template =
            json!({"metadata": {"annotations": {"kubectl.kubernetes.io/restartedAt": time}}});
        self.patch_template(environment, workload, "kubectl-rollout", &template);
    }

    /// What `kubectl set image` sends.
    pub(crate) fn set_other_image(&self, environment: Environment, workload: Workload) {
        let image = format!("{}{DRIFTED_VERSION}", Setting::Image(workload).prefix());
        let template = json!({"spec": {"containers": [{"name": "main", "image": image}]}});
        self.patch_template(environment, workload, "kubectl-set", &template);
    }

    fn patch_template(
        &self,
        environment: Environment,
        workload: Workload,
        manager: &str,
        template: &serde_json::Value,
    ) {
        let path =
            format!("{}/{}?fieldManager={manager}", self.deployments(environment), workload.name());
        let patch = json!({"spec": {"template": template}});
        let (status, answer) =
            cluster().admin().patch(&path, "application/strategic-merge-patch+json", &patch);
        assert_eq!(status, 200, "{answer}");
    }
}

/// The pods of finished stories would slow a long search down.
impl Drop for Target {
    fn drop(&mut self) {
        for environment in Environment::ALL {
            cluster().admin().delete(&self.deployments(environment), &serde_json::Value::Null);
        }
    }
}
