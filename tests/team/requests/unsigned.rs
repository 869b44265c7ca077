//! Under `sign-from`, each edited file needs an effect of its own, in at least one environment.

use super::signed_sources::{rewrite_rules, with_staging};
use super::team::Team;

/// The overlay of prod sets the tags of the images, and that of staging leaves them to the base.
fn with_sign_from(environments: &str) -> Team {
    let team = with_staging();
    rewrite_rules(
        &team,
        &format!(
            r#"printf '\n[requests]\nrecords = "ref"\n' >> countersign.toml
        for name in {environments}; do printf '\n[environments.%s]\nsign-from = "outage"\n' $name >> countersign.toml; done"#
        ),
    );
    team
}

const NEW_TAG: &str = "sed -i s/web:1.0/web:1.1/ base/web.yaml";

#[test]
fn an_environment_that_overrides_the_value_needs_nobody() {
    let team = with_sign_from("prod staging");
    team.ok(&format!("{NEW_TAG}; check; land; git clean -qfd"));
    team.says("cs audit", 0, "1 unsigned");
    team.says("cs audit --rebuild", 0, "1 unsigned");
    // Each of two files shows in another environment.
    team.ok("branch two; sed -i s/api:1.0/api:1.1/ base/api.yaml; sed -i s/w1/w2/ overlay/kustomization.yaml; check");

    with_sign_from("staging").says(&format!("{NEW_TAG}; check"), 11, "prod has no `sign-from`");
}

#[test]
fn a_routine_edit_carries_no_other_file_along() {
    let team = with_sign_from("prod staging");
    for (name, edit, reason) in [
        (
            "comment",
            "echo '# a marker' >> base/api.yaml",
            "the edit of base/api.yaml changes no object",
        ),
        (
            "move",
            "mkdir manifests/old; git mv manifests/a.yaml manifests/old/; sed s/'name: a'/'name: b'/ manifests/old/a.yaml > manifests/b.yaml",
            "moves to another file",
        ),
    ] {
        team.says(&format!("branch {name}; {NEW_TAG}; {edit}; check"), 11, reason);
    }
    // A new file and its entry have no effect without each other.
    team.ok("branch new; sed s/'name: a'/'name: c'/ manifests/a.yaml > staging/c.yaml
        sed -i 's|../base|&, c.yaml|' staging/kustomization.yaml; check");
}

#[test]
fn a_lost_permission_needs_people_at_any_class() {
    const OBJECTS: &str = "\
{apiVersion: apps/v1, kind: Deployment, metadata: {name: sync, namespace: shop}, spec: {
  selector: {matchLabels: {app: sync}}, template: {metadata: {labels: {app: sync}},
  spec: {serviceAccountName: sync, containers: [{name: sync, image: 'sync:1.0'}]}}}}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: Role, metadata: {name: sync, namespace: shop},
  rules: [{apiGroups: [''], resources: [configmaps], verbs: [get, list]}]}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, metadata: {name: sync, namespace: shop},
  roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: sync},
  subjects: [{kind: ServiceAccount, name: sync, namespace: shop}]}
";
    let team = with_sign_from("prod staging");
    team.ok("branch roles");
    team.write("manifests/sync.yaml", OBJECTS);
    team.ok(
        "merge; branch narrow; sed -i 's/sync:1.0/sync:1.1/; s/get, list/get/' manifests/sync.yaml",
    );
    team.says("check", 11, "takes a permission away");
}
