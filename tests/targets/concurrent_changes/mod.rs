//! Changes a real cluster between approval and apply. Checks the binary's exit code and message,
//! and that the audit log shows no write.

mod external_controllers;
mod canary;
mod client_side;
mod faults;
mod machines;
mod objects;
mod rounds;
mod rules;
mod related_objects;
mod end_to_end;
mod write_races;

use std::time::{Duration, Instant};

use serde_json::{Value, json};

use crate::cli::kube_project::KubeProject;
use crate::support::cluster::client::{APPLY, path};
use crate::support::cluster::random;

/// A project in which something was planned and approved, and is about to change.
struct PlannedProject(KubeProject<'static>);

impl std::ops::Deref for PlannedProject {
    type Target = KubeProject<'static>;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

const ADMISSION: &str = "admissionregistration.k8s.io/v1";

/// A policy for the ConfigMaps of a namespace, or for its Secrets.
#[derive(Clone, Copy)]
enum Policy {
    /// Adds `added` to the data.
    Adds,
    /// Says no.
    Denies,
    /// Says no to Secrets, and quotes `data.file` as it was sent, this text, and `data.file` as it is.
    Quotes(&'static str),
}

impl PlannedProject {
    /// Asks until the answer is as it should be.
    #[track_caller]
    fn until(&self, ask: impl Fn() -> (u16, Value), is_so: impl Fn(u16, &Value) -> bool) {
        let begun = Instant::now();
        loop {
            let (status, answer) = ask();
            if is_so(status, &answer) {
                return;
            }
            assert!(begun.elapsed() < Duration::from_secs(30), "{status} {answer}");
            std::thread::sleep(Duration::from_millis(50));
        }
    }

    /// Lets somebody else preview an object until the answer is as it should be.
    #[track_caller]
    fn until_dry(&self, object: &Value, is_so: impl Fn(u16, &Value) -> bool) {
        let path = format!("{}?fieldManager=countersign&dryRun=All", path(object));
        self.until(|| self.admin().patch(&path, APPLY, object), is_so);
    }

    /// Puts a policy in force, in this namespace alone.
    fn policy(&self, policy: Policy) {
        let resource = match policy {
            Policy::Adds | Policy::Denies => "configmaps",
            Policy::Quotes(_) => "secrets",
        };
        let rules = json!({"resourceRules": [{
            "apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE", "UPDATE"],
            "resources": [resource],
        }]});
        let here = json!({"namespaceSelector": {
            "matchLabels": {"kubernetes.io/metadata.name": self.name()},
        }});
        let name = format!("concurrent-{}", random());
        let (kind, spec) = match policy {
            Policy::Adds => (
                "MutatingAdmissionPolicy",
                json!({
                    "failurePolicy": "Fail", "reinvocationPolicy": "Never", "matchConstraints": rules,
                    "mutations": [{"patchType": "ApplyConfiguration", "applyConfiguration": {
                        "expression": "Object{data: {\"added\": \"by-policy\"}}",
                    }}],
                }),
            ),
            Policy::Denies => (
                "ValidatingAdmissionPolicy",
                json!({
                    "failurePolicy": "Fail", "matchConstraints": rules,
                    "validations": [{"expression": "false", "message": "not today"}],
                }),
            ),
            Policy::Quotes(text) => (
                "ValidatingAdmissionPolicy",
                json!({
                    "failurePolicy": "Fail", "matchConstraints": rules,
                    "validations": [{"expression": "false", "messageExpression": format!(
                        "'too weak: ' + string(object.data.file) + ' is {text}' + \
                         (oldObject == null ? '' : ', after ' + string(oldObject.data.file))",
                    )}],
                }),
            ),
        };
        let mut binding = json!({"policyName": name, "matchResources": here});
        if let Policy::Denies | Policy::Quotes(_) = policy {
            binding["validationActions"] = json!(["Deny"]);
        }
        let api =
            format!("{ADMISSION}{}", if matches!(policy, Policy::Adds) { "beta1" } else { "" });
        for (kind, spec) in [(kind.to_owned(), spec), (format!("{kind}Binding"), binding)] {
            self.admin().apply(&json!({
                "apiVersion": api, "kind": kind, "metadata": {"name": name}, "spec": spec,
            }));
        }
        let probe = match policy {
            Policy::Adds | Policy::Denies => self.map("probe", &json!({"a": "1"})),
            Policy::Quotes(_) => {
                self.object("v1", "Secret", "probe", &json!({"data": {"file": "cHJvYmU="}}))
            }
        };
        self.until_dry(&probe, |status, answer| match policy {
            Policy::Adds => answer["data"]["added"].is_string(),
            Policy::Denies => status == 422,
            Policy::Quotes(text) => {
                let said = answer["message"].as_str().unwrap_or_default();
                status == 422 && said.contains(&format!("too weak: cHJvYmU= is {text}"))
            }
        });
    }

    /// Lets no ConfigMap be added any more.
    fn quota(&self) {
        let root = format!("{}/kube-root-ca.crt", self.namespace.path("configmaps"));
        self.admin().wait_for(&root, "its first object", Value::is_object);
        self.admin().apply(&json!({
            "apiVersion": "v1", "kind": "ResourceQuota",
            "metadata": {"name": "few", "namespace": self.name()},
            "spec": {"hard": {"count/configmaps": "1"}},
        }));
        let probe = self.map("probe", &json!({"a": "1"}));
        self.until_dry(&probe, |status, _| status == 403);
    }
}
