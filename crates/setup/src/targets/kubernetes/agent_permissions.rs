//! Roles and an admission policy that allow an agent dry runs only.

use countersign_core::document::ids::Label;
use countersign_project::config::KubernetesTarget;

use crate::targets::AgentPermissions;

/// Templates that allow planning on a cluster and restrict writes to dry runs. They use the
/// namespace `shop` and the user `planner`.
const ROLE: &str = include_str!("target-role.yaml");
const DRY_RUNS: &str = include_str!("dry-runs-only.yaml");

/// Generates the permissions of `user` for the target `name`.
pub(crate) fn generate(name: &str, target: &KubernetesTarget, user: &Label) -> AgentPermissions {
    let mut documents = ROLE.split("---\n");
    let mut text = format!(
        "# Lets the user `{user}` plan changes of this target. Kubernetes requires the same right for a dry run as\n\
         # for the write; the admission policy at the end refuses every real write.\n",
    );
    let in_namespaces: Vec<&str> = documents.by_ref().take(2).collect();
    for namespace in &target.namespaces {
        for document in &in_namespaces {
            let document = without_comment(document);
            text.push_str(&document.replace("namespace: shop", &format!("namespace: {namespace}")));
            text.push_str("---\n");
        }
    }
    let names: Vec<&str> = target.namespaces.iter().map(Label::as_str).collect();
    let names = format!("[kube-system, {}]", names.join(", "));
    for document in documents {
        text.push_str(&document.replace("[kube-system, shop]", &names));
        text.push_str("---\n");
    }
    if target.cluster_scoped {
        text.push_str(
            "# Plans of this target may also change objects without a namespace. Add their kinds to the\n\
             # ClusterRole above, with the verbs get, list, create, patch and delete.\n",
        );
    }
    text.push_str(without_comment(DRY_RUNS));
    let text = text
        .replace("- apiGroup: rbac.authorization.k8s.io\n  kind: User\n  name: applier\n", "")
        .replace("name: planner\n", &format!("name: {user}\n"))
        .replace("\"planner\"", &format!("\"{user}\""))
        .replace("countersign-", &format!("countersign-{user}-"));
    let file = format!("{name}.yaml");
    let path = format!("{}/{file}", AgentPermissions::FOLDER);
    let grant =
        ["kubectl", "--context", &target.context, "apply", "-f", &path].map(str::to_owned).into();
    AgentPermissions { file, text, grant }
}

/// Strips a manifest's leading comment, which describes its use as a fixture.
fn without_comment(text: &str) -> &str {
    text.find("apiVersion:").and_then(|start| text.get(start..)).unwrap_or(text)
}
