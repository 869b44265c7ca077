//! Recognizes the hooks of Helm and Argo CD in rendered manifests.

use serde_json::Value;

/// For each tool: the annotation of a hook, that of its delete policy, and the policies under which
/// the old object is gone when the hook runs again. Without a policy, both delete it beforehand.
const TOOLS: [(&str, &str, [&str; 2]); 2] = [
    ("helm.sh/hook", "helm.sh/hook-delete-policy", ["before-hook-creation", "hook-succeeded"]),
    (
        "argocd.argoproj.io/hook",
        "argocd.argoproj.io/hook-delete-policy",
        ["BeforeHookCreation", "HookSucceeded"],
    ),
];

/// Whether an object is a hook, so that the cluster may lack it.
pub fn is_hook(object: &Value) -> bool {
    let annotations = object.pointer("/metadata/annotations");
    TOOLS.iter().any(|(hook, ..)| annotations.is_some_and(|all| all.get(hook).is_some()))
}

/// Whether an object is a hook that is created for each run, so that no field of it is immutable.
pub fn is_made_anew(object: &Value) -> bool {
    let annotation = |name: &str| object.pointer("/metadata/annotations")?.get(name)?.as_str();
    TOOLS.iter().any(|(hook, delete_policy, deleting)| {
        annotation(hook).is_some_and(|events| events != "Skip")
            && annotation(delete_policy)
                .is_none_or(|all| all.split(',').any(|policy| deleting.contains(&policy.trim())))
    })
}

/// Whether the cluster deletes a Job some time after it has finished.
pub fn expires(object: &Value) -> bool {
    object.pointer("/spec/ttlSecondsAfterFinished").is_some()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::is_made_anew;

    #[test]
    fn a_hook_is_made_anew_unless_its_policy_keeps_it() {
        let (hook, policy) = ("helm.sh/hook", "helm.sh/hook-delete-policy");
        for (annotations, expected) in [
            (json!({hook: "pre-upgrade"}), true),
            (json!({hook: "pre-upgrade", policy: "hook-failed, hook-succeeded"}), true),
            (json!({hook: "pre-upgrade", policy: "hook-failed"}), false),
            (json!({"argocd.argoproj.io/hook": "PreSync"}), true),
            (json!({"argocd.argoproj.io/hook": "Skip"}), false),
            (json!({policy: "hook-succeeded"}), false),
        ] {
            let object = json!({"metadata": {"annotations": annotations}});
            assert_eq!(is_made_anew(&object), expected, "{object}");
        }
    }
}
