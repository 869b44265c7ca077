//! Fields that the cluster adds to a deferred change appear in the receipt, and stop the apply if
//! they exceed the approved risk.

use countersign_manifest::document::receipt::{Fate, Outcome};
use serde_json::{Value, json};

use super::harness::Stage;
use crate::support::cluster::random;

/// A plan that makes a namespace and a Deployment in it, for which a policy adds something.
struct Added {
    stage: Stage,
    space: String,
}

impl Added {
    fn new() -> Self {
        let (stage, space) = Stage::with_more(&["deployments", "services"]);
        Self { stage, space }
    }

    /// A policy for the Deployments of the namespace that is not there yet.
    fn policy(&self, template: &str) {
        let (name, api) = (format!("beyond-{}", random()), "admissionregistration.k8s.io/v1beta1");
        let admin = self.stage.cluster.admin();
        let here = json!({"namespaceSelector": {
            "matchLabels": {"kubernetes.io/metadata.name": self.space}}});
        admin.apply(&json!({
            "apiVersion": api, "kind": "MutatingAdmissionPolicy", "metadata": {"name": name},
            "spec": {
                "failurePolicy": "Fail", "reinvocationPolicy": "Never",
                "matchConstraints": {"resourceRules": [{
                    "apiGroups": ["apps"], "apiVersions": ["v1"], "operations": ["CREATE"],
                    "resources": ["deployments"]}]},
                "mutations": [{"patchType": "ApplyConfiguration", "applyConfiguration": {
                    "expression": format!("Object{{spec: Object.spec{{template: {template}}}}}"),
                }}],
            },
        }));
        admin.apply(&json!({
            "apiVersion": api, "kind": "MutatingAdmissionPolicyBinding",
            "metadata": {"name": name}, "spec": {"policyName": name, "matchResources": here},
        }));
        // A policy is in force a little later than it is made.
        std::thread::sleep(std::time::Duration::from_secs(3));
    }

    fn operations(&self) -> Value {
        let mut web = self.stage.deployment("web", 0);
        web["metadata"]["namespace"] = json!(self.space);
        let service = json!({"apiVersion": "v1", "kind": "Service",
            "metadata": {"name": "web", "namespace": self.space},
            "spec": {"selector": {"app": "web"}, "ports": [{"port": 80}]}});
        let namespace =
            json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": self.space}});
        json!([{"apply": namespace}, {"apply": web}, {"apply": service}])
    }

    fn deployment(&self) -> (u16, Value) {
        let path = format!("/apis/apps/v1/namespaces/{}/deployments/web", self.space);
        self.stage.cluster.admin().get(&path)
    }
}

impl Drop for Added {
    fn drop(&mut self) {
        let path = format!("/api/v1/namespaces/{}", self.space);
        self.stage.cluster.admin().delete(&path, &Value::Null);
    }
}

const TEMPLATE: &str = "Object.spec.template";

#[test]
fn what_the_cluster_adds_to_a_deferred_object_is_in_the_receipt() {
    let added = Added::new();
    added.policy(&format!(
        "{TEMPLATE}{{metadata: {TEMPLATE}.metadata{{annotations: {{\"by\": \"policy\"}}}}}}"
    ));
    let plan = added.stage.plan(added.operations());
    let ended = added.stage.apply(&plan);
    ended.must(Outcome::Applied);
    let lines = ended.report.items();
    let web = lines.iter().find(|line| line.item.starts_with("apps/Deployment/")).unwrap();
    assert_eq!(web.fate, Fate::Written);
    let said = "the cluster added /spec/template/metadata/annotations, ";
    assert!(web.because.starts_with(said), "{}", web.because);
}

#[test]
fn a_deferred_object_that_exceeds_the_approved_risk_is_not_written() {
    let added = Added::new();
    added.policy(&format!("{TEMPLATE}{{spec: {TEMPLATE}.spec{{hostNetwork: true}}}}"));
    let plan = added.stage.plan(added.operations());
    let ended = added.stage.apply(&plan);
    ended.must(Outcome::Partial);
    let said = "the cluster would make more of it than was approved: it would have the flag host";
    assert!(ended.stop().contains(said), "{}", ended.stop());
    assert_eq!(added.deployment().0, 404);
}
