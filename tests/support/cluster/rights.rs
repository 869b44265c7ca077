//! The RBAC manifests in `fixtures/kubernetes`, adapted to a test's namespace and users.

use std::path::Path;

use serde_json::Value;

use super::Cluster;

/// The manifests.
pub(crate) const TARGET: &str = "target-role.yaml";
pub(crate) const DRY_RUNS: &str = "dry-runs-only.yaml";
pub(crate) const LEDGER: &str = "ledger-role.yaml";
pub(crate) const EVIDENCE: &str = "evidence-role.yaml";

/// The objects of a manifest.
pub(crate) fn manifest(name: &str) -> Vec<Value> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let text = std::fs::read_to_string(root.join("fixtures/kubernetes").join(name)).unwrap();
    serde_saphyr::from_multiple(&text).unwrap()
}

/// [`TARGET`] for one user and namespace, with unique object names.
pub(crate) fn target(namespace: &str, user: &str) -> Vec<Value> {
    adapt_manifest(TARGET, ("shop", &["planner", "applier"]), namespace, user)
}

/// Like [`target`], for [`LEDGER`].
pub(crate) fn ledger(namespace: &str, user: &str) -> Vec<Value> {
    adapt_manifest(LEDGER, ("countersign", &["applier"]), namespace, user)
}

/// Like [`ledger`], for the user who plans.
pub(crate) fn ledger_reader(namespace: &str, user: &str) -> Vec<Value> {
    adapt_manifest(LEDGER, ("countersign", &["planner"]), namespace, user)
}

/// Like [`target`], for [`EVIDENCE`].
pub(crate) fn evidence(namespace: &str, user: &str) -> Vec<Value> {
    adapt_manifest(EVIDENCE, ("shop", &["planner"]), namespace, user)
}

/// Replaces the namespace and users in `from`, who all have the same grants, with the test's.
/// The bindings of other users are left out.
fn adapt_manifest(name: &str, from: (&str, &[&str]), namespace: &str, user: &str) -> Vec<Value> {
    let mut objects = manifest(name);
    objects.retain(|object| {
        let subjects = object["subjects"].as_array();
        subjects.is_none_or(|subjects| from.1.iter().any(|user| is_among(user, subjects)))
    });
    for object in &mut objects {
        let own = |name: &Value| format!("{}-{namespace}-{user}", name.as_str().unwrap()).into();
        let metadata = &mut object["metadata"];
        metadata["name"] = own(&metadata["name"]);
        if metadata["namespace"] == from.0 {
            metadata["namespace"] = namespace.into();
        }
        for name in items_mut(object, "rules").flat_map(|rule| items_mut(rule, "resourceNames")) {
            if *name == from.0 {
                *name = namespace.into();
            }
        }
        if let Some(role) = object.get_mut("roleRef") {
            role["name"] = own(&role["name"]);
        }
        if let Some(subjects) = object.get_mut("subjects").and_then(Value::as_array_mut) {
            assert!(from.1.iter().all(|user| is_among(user, subjects)), "{subjects:?}");
            subjects.truncate(1);
            subjects[0]["name"] = user.into();
        }
    }
    objects
}

fn is_among(user: &str, subjects: &[Value]) -> bool {
    subjects.iter().any(|subject| subject["name"] == user)
}

/// The items of an array field; empty if the field is missing.
fn items_mut<'o>(
    object: &'o mut Value,
    member: &str,
) -> impl Iterator<Item = &'o mut Value> + use<'o> {
    object.get_mut(member).and_then(Value::as_array_mut).into_iter().flatten()
}

impl Cluster {
    /// Creates or updates the objects.
    pub(crate) fn apply_all(&self, objects: &[Value]) {
        let admin = self.admin();
        for object in objects {
            admin.apply(object);
        }
    }
}
