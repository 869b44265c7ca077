//! Finds the field managers under which Helm has written an object. Only Helm's own command is called
//! `helm`; its library takes the name of the program that embeds it (`getManagedFieldsManager` in
//! Helm's `pkg/kube/client.go`).

use std::collections::BTreeSet;

use countersign_change::request::HELM_MANAGER;
use countersign_plan::check::kubernetes::is_kubectl;
use serde_json::Value;

/// Helm's command, Flux, and the provider for OpenTofu and Terraform.
const KNOWN_CLIENTS: [&str; 3] = [HELM_MANAGER, "helm-controller", "terraform-provider-helm"];

/// Fields that only Helm sets, as pointers into a `managedFields` entry.
const HELM_FIELDS: [&str; 3] = [
    "/fieldsV1/f:metadata/f:annotations/f:meta.helm.sh~1release-name",
    "/fieldsV1/f:metadata/f:annotations/f:helm.sh~1hook",
    "/fieldsV1/f:metadata/f:labels/f:helm.sh~1chart",
];

/// The managers that an apply of a chart's object succeeds. `record_writers` have written Helm's record
/// of the release.
pub(crate) fn helm_managers(live: &Value, record_writers: &BTreeSet<String>) -> Vec<String> {
    let sets_helm_field = |entry: &Value| HELM_FIELDS.iter().any(|at| entry.pointer(at).is_some());
    let mut clients = BTreeSet::from(KNOWN_CLIENTS);
    clients.extend(record_writers.iter().map(|manager| program(manager)));
    clients.extend(
        entries(live).filter(|(_, entry)| sets_helm_field(entry)).map(|(name, _)| program(name)),
    );
    // An upgrade owns only what it changes, so a later version of a client may have none of those fields.
    let managers =
        entries(live).map(|(name, _)| name).filter(|name| clients.contains(program(name)));
    let managers: BTreeSet<&str> = managers.chain([HELM_MANAGER]).collect();
    managers.into_iter().map(str::to_owned).collect()
}

/// The programs that have written the release in one of Helm's Secrets.
pub(super) fn record_writers(secret: &Value) -> impl Iterator<Item = String> {
    let writers =
        entries(secret).filter(|(_, entry)| entry.pointer("/fieldsV1/f:data/f:release").is_some());
    writers.map(|(name, _)| name.to_owned())
}

/// The entries of `managedFields` that a Helm client can have written, by manager. People set Helm's
/// annotations with kubectl to have an object adopted.
fn entries(live: &Value) -> impl Iterator<Item = (&str, &Value)> {
    let all = live.pointer("/metadata/managedFields").and_then(Value::as_array);
    let on_object = all.into_iter().flatten().filter(|entry| entry.get("subresource").is_none());
    on_object
        .filter_map(|entry| Some((entry.get("manager")?.as_str()?, entry)))
        .filter(|(name, _)| !is_kubectl(name) && *name != "countersign")
}

/// A manager without the version that the file of a provider has in its name: `…_v2.17.0_x5`.
fn program(manager: &str) -> &str {
    let name = manager.strip_suffix(".exe").unwrap_or(manager);
    match name.split_once("_v") {
        Some((program, version)) if version.starts_with(|c: char| c.is_ascii_digit()) => program,
        Some(_) | None => name,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn clients_are_told_from_others_who_write_an_object() {
        let marks = json!({"f:metadata": {"f:annotations": {"f:meta.helm.sh/release-name": {}}}});
        let data = json!({"f:data": {"f:a": {}}});
        let live = json!({"metadata": {"managedFields": [
            {"manager": "deployer_v1.0.0", "fieldsV1": marks},
            {"manager": "deployer_v1.1.0", "fieldsV1": data},
            {"manager": "terraform-provider-helm_v3.0.2_x5.exe", "fieldsV1": data},
            {"manager": "wrote-the-record", "fieldsV1": data},
            {"manager": "kubectl-annotate", "fieldsV1": marks},
            {"manager": "countersign", "fieldsV1": marks},
            {"manager": "cainjector", "fieldsV1": data},
            {"manager": "kube-controller-manager", "subresource": "status", "fieldsV1": marks},
        ]}});
        assert_eq!(
            helm_managers(&live, &["wrote-the-record".to_owned()].into()),
            [
                "deployer_v1.0.0",
                "deployer_v1.1.0",
                "helm",
                "terraform-provider-helm_v3.0.2_x5.exe",
                "wrote-the-record"
            ]
        );
    }
}
