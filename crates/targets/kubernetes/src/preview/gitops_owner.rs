//! Detects objects that Argo CD or Flux manages. They would revert or fight a direct change.

use countersign_manifest::document::operation::{Consent, Operation};
use serde_json::Value;

const ARGO: &str = "Argo CD";
const FLUX: &str = "Flux";

/// The field manager names of their controllers.
const MANAGERS: [(&str, &str); 4] = [
    ("argocd-controller", ARGO),
    ("argocd-application-controller", ARGO),
    ("kustomize-controller", FLUX),
    ("helm-controller", FLUX),
];

/// The labels and annotations with which they track their objects.
const TRACKING_KEYS: [(&str, &str, &str); 4] = [
    ("annotations", "argocd.argoproj.io/tracking-id", ARGO),
    ("labels", "argocd.argoproj.io/instance", ARGO),
    ("labels", "kustomize.toolkit.fluxcd.io/name", FLUX),
    ("labels", "helm.toolkit.fluxcd.io/name", FLUX),
];

/// The reason for blocking an unforced operation on a GitOps-managed object.
pub fn gitops_conflict(operation: &Operation, live: &Value) -> Option<String> {
    let keeper =
        find_owner(live, &operation.succeeds).filter(|_| operation.force == Consent::Refused)?;
    Some(format!("the object is kept by {keeper}; the operation lacks `force: allowed`"))
}

/// The GitOps tool that manages this object, if any, and how it was detected. A manager that the
/// operation `succeeds` stays on an object after a takeover, so only its labels count.
fn find_owner(live: &Value, succeeded: &[String]) -> Option<String> {
    let metadata = live.get("metadata")?;
    let marked = TRACKING_KEYS.iter().find_map(|(member, name, product)| {
        metadata.get(member)?.get(name)?;
        Some(format!("{product} (by {} {name})", member.trim_end_matches('s')))
    });
    let managers = || {
        let entries = metadata.get("managedFields").and_then(Value::as_array)?;
        let names = entries.iter().filter_map(|entry| entry.get("manager")?.as_str());
        names.filter(|name| !succeeded.iter().any(|earlier| earlier == name)).find_map(|name| {
            let (_, product) = MANAGERS.iter().find(|(manager, _)| *manager == name)?;
            Some(format!("{product} (as manager {name})"))
        })
    };
    marked.or_else(managers)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn owner_is_detected_by_tracking_keys_and_managers() {
        let cases = [
            (json!({"labels": {"app.kubernetes.io/instance": "web"}}), None),
            (
                json!({"annotations": {"argocd.argoproj.io/tracking-id": "web:apps/Deployment:shop/web"}}),
                Some("Argo CD (by annotation argocd.argoproj.io/tracking-id)"),
            ),
            (
                json!({"labels": {"kustomize.toolkit.fluxcd.io/name": "apps"}}),
                Some("Flux (by label kustomize.toolkit.fluxcd.io/name)"),
            ),
            (
                json!({"managedFields": [{"manager": "kubectl"}, {"manager": "helm-controller"}]}),
                Some("Flux (as manager helm-controller)"),
            ),
        ];
        for (metadata, expected) in cases {
            let found = find_owner(&json!({"metadata": metadata}), &[]);
            assert_eq!(found.as_deref(), expected, "{metadata}");
        }
    }
}
