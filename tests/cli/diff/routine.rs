//! Routine changes are not denied, and what no rule knows is not called a loss of data.

use serde_json::json;

use super::{Shop, assert_prints, commit, committed};

#[test]
fn size_limits_only_warn_without_a_project() {
    let shop = committed();
    let map = |number| {
        format!(
            "---\n{{apiVersion: v1, kind: ConfigMap, metadata: {{name: m{number}, namespace: shop}}}}\n"
        )
    };
    shop.write("shop/k8s/maps.yaml", (0..7).map(map).collect::<String>());
    commit(&shop, "Add maps");
    shop.write("shop/k8s/maps.yaml", map(0));
    let report = shop.run(&["diff", "--fail-on", "deny", "-o", "json"]).exits(0).json();
    let warning = &report["reviews"][0]["verdict"]["warn"][0];
    assert_eq!(warning["rule"], "countersign.blast_radius.too_many_deletes");
}

#[test]
fn the_deletion_of_an_unknown_type_keeps_its_class_but_is_not_called_data_loss() {
    let plan = json!({
        "format_version": "1.2", "terraform_version": "1.9.0", "planned_values": {},
        "resource_changes": [{
            "address": "github_issue_label.bug", "mode": "managed", "type": "github_issue_label",
            "name": "bug", "provider_name": "registry.terraform.io/integrations/github",
            "change": {"actions": ["delete"], "before": {"name": "bug"}, "after": null},
        }],
    });
    let (shop, plan) = (Shop::bare(), plan.to_string());
    let review = |format| {
        shop.fed(&["diff", "-", "--fail-on", "data-loss", "-o", format], plan.as_bytes()).exits(2)
    };
    for format in ["text", "markdown", "html"] {
        let run = review(format);
        assert_prints(&run, &["UNEXAMINED", "no rule examined what is deleted with it"]);
        assert!(!run.stdout.contains("DATA-LOSS"), "{}", run.stdout);
    }
    assert_eq!(review("json").json()["class"], "data-loss");
}

#[test]
fn a_written_default_and_a_version_label_are_not_denied_in_kube_system() {
    let shop = committed();
    let binding = |version: &str| {
        format!(
            "apiVersion: rbac.authorization.k8s.io/v1\nkind: RoleBinding\n\
             metadata: {{name: reader, namespace: kube-system, labels: {{helm.sh/chart: {version}}}}}\n\
             roleRef: {{apiGroup: rbac.authorization.k8s.io, kind: Role, name: reader}}\n"
        )
    };
    shop.write("shop/k8s/binding.yaml", binding("metrics-1"));
    commit(&shop, "Add a binding");
    shop.write("shop/k8s/binding.yaml", binding("metrics-2"));
    shop.write(
        "shop/k8s/claim.yaml",
        super::CLAIM.replace("spec: {", "spec: {volumeMode: Filesystem, "),
    );
    let report = shop.run(&["diff", "--fail-on", "deny", "-o", "json"]).exits(0).json();
    assert_eq!(report["class"], "mutating");
}

#[test]
fn only_an_annotation_that_may_be_read_is_a_change_to_the_system() {
    let shop = committed();
    let map = |annotation: &str| {
        let metadata =
            json!({"name": "dns", "namespace": "kube-system", "annotations": {annotation: "a"}});
        json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata}).to_string()
    };
    shop.write("shop/k8s/dns.yaml", map("owner"));
    commit(&shop, "Add a map");
    for (annotation, is_reported) in [
        ("description", false),
        ("dns.example/reload", true),
        ("meta.helm.sh/release-name", true),
        ("argocd.argoproj.io/tracking-id", true),
    ] {
        shop.write("shop/k8s/dns.yaml", map(annotation));
        let review = shop.run(&["diff"]).exits(0).stdout;
        assert_eq!(review.contains("by policy system"), is_reported, "{review}");
    }
}

#[test]
fn a_role_in_a_system_namespace_takes_over_the_cluster() {
    let shop = committed();
    let rule =
        json!({"apiGroups": [""], "resources": ["serviceaccounts/token"], "verbs": ["create"]});
    for (namespace, is_confined) in [("shop", true), ("kube-system", false)] {
        let role = json!({"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "Role",
            "metadata": {"name": "tokens", "namespace": namespace}, "rules": [rule]});
        shop.write("shop/k8s/role.yaml", role.to_string());
        let review = shop.run(&["diff"]).exits(0).stdout;
        assert_eq!(review.contains("its namespace"), is_confined, "{review}");
        assert_eq!(review.contains("takeover of the cluster"), !is_confined, "{review}");
    }
}

#[test]
fn a_broken_file_in_a_config_map_is_denied_but_not_said_to_be_refused() {
    let shop = committed();
    let map = json!({"apiVersion": "v1", "kind": "ConfigMap",
        "metadata": {"name": "files", "namespace": "shop"}, "data": {"a.json": "[1,,]"}});
    shop.write("shop/k8s/files.yaml", map.to_string());
    let review = shop.run(&["diff"]).stdout;
    assert!(review.starts_with("BROKEN") && !review.contains("refused"), "{review}");
    assert!(review.contains("DENIED by policy will_not_apply"), "{review}");
}
