//! Under `sign-from`, each edited file needs an effect of its own, in at least one environment.

use super::exceptions::{Office, deployment};
use super::signed_sources::{rewrite_rules, with_staging};
use super::team::Team;

/// The overlay of prod sets the tags of the images, and that of staging leaves them to the base.
pub(super) fn with_sign_from(environments: &str) -> Team {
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
    let verdict = team.says("cat ../comment", 0, "may be merged");
    assert!(!verdict.contains("approvals are valid"), "{verdict}");
    team.says("cs audit", 0, "1 unsigned");
    team.says("cs audit --rebuild", 0, "1 unsigned");
    team.says("cs log", 0, "0 approvals used");
    // Each of two files shows in another environment.
    team.ok("branch two; sed -i s/api:1.0/api:1.1/ base/api.yaml; sed -i s/w1/w2/ overlay/kustomization.yaml; check");

    with_sign_from("staging").says(&format!("{NEW_TAG}; check"), 11, "prod has no `sign-from`");
}

#[test]
fn a_job_that_runs_again_takes_no_abandoned_pull_request_with_the_same_diff() {
    let team = with_sign_from("staging");
    team.ok(&format!("branch abandoned; {NEW_TAG}; check || true; branch rules"));
    rewrite_rules(
        &team,
        r#"printf '\n[environments.prod]\nsign-from = "outage"\n' >> countersign.toml"#,
    );
    team.ok(&format!("branch real; {NEW_TAG}; check; land; git clean -qfd"));
    let again = team.ok("cs ci merged --base HEAD^; git clean -qfd");
    assert!(!again.contains("abandoned"), "{again}");
    team.says("cs audit", 0, "1 unsigned");
}

#[test]
fn a_routine_edit_carries_no_other_file_along() {
    let team = with_sign_from("prod staging");
    for (name, edit, reason, verdict) in [
        (
            "comment",
            "echo '# a marker' >> base/api.yaml",
            "the edit of base/api.yaml changes no object",
            "because the edit of `base/api.yaml` changes no object",
        ),
        (
            "move",
            "mkdir manifests/old; git mv manifests/a.yaml manifests/old/; sed s/'name: a'/'name: b'/ manifests/old/a.yaml > manifests/b.yaml",
            "moves to another file",
            "moves to another file",
        ),
        (
            "copy",
            "sed s/one/two/ manifests/a.yaml > manifests/z.yaml",
            "manifests/z.yaml defines an object a second time",
            "a second time",
        ),
    ] {
        team.says(&format!("branch {name}; {NEW_TAG}; {edit}; check"), 11, reason);
        team.says("grep because ../comment", 0, verdict);
        team.says("cs status --requests", 0, reason);
    }
    // A new file and its entry have no effect without each other.
    team.ok("branch new; sed s/'name: a'/'name: c'/ manifests/a.yaml > staging/c.yaml
        sed -i 's|../base|&, c.yaml|' staging/kustomization.yaml; check");
}

#[test]
fn a_routine_edit_carries_no_file_along_that_only_the_cluster_gets() {
    let team = with_sign_from("prod staging");
    team.write("chart/Chart.yaml", "{apiVersion: v2, name: c, version: 1.0.0}\n");
    team.write("chart/values.yaml", "level: 1\n");
    team.write("chart/app.conf", "old\n");
    team.write(
        "chart/templates/c.yaml",
        r#"apiVersion: v1
kind: ConfigMap
metadata: {name: c, namespace: charted}
data:
  level: "{{ .Values.level }}"
  {{- if lookup "v1" "Namespace" "" "default" }}
  conf: {{ .Files.Get "app.conf" | quote }}
  {{- end }}
"#,
    );
    rewrite_rules(
        &team,
        r#"printf '\n[environments.prod.targets.chart]\nkind = "directory"\npath = "chart"\nrender = "helm"\n' >> countersign.toml; git add chart"#,
    );
    let routine = "echo 'level: 2' > chart/values.yaml";
    team.ok(&format!("branch alone; {routine}; check"));
    for (name, edit, path) in [
        ("file", "echo new > chart/app.conf", "chart/app.conf"),
        ("line", "sed -i s/conf:/other:/ chart/templates/c.yaml", "chart/templates/c.yaml"),
    ] {
        let reason = format!("the edit of {path} changes no object that the check can see");
        team.says(&format!("branch {name}; {routine}; {edit}; check"), 11, &reason);
    }
}

#[test]
fn the_verdict_names_the_cause_although_a_harmless_part_needs_more_people() {
    let team = with_sign_from("prod staging");
    rewrite_rules(&team, "ssh-keygen -qt ed25519 -N '' -f ../dave; cs trust add dave --key ../dave.pub --role approver
        cs trust quorum prod --require approver=2");
    let secret_of_staging = "echo 'secretGenerator: [{name: token}]' >> staging/kustomization.yaml";
    team.says(
        &format!("sed -i s/w1/w2/ overlay/kustomization.yaml; {secret_of_staging}; check"),
        11,
        "",
    );
    let verdict = team.says("grep because ../comment", 0, "Needs 2 signatures");
    assert!(verdict.contains("in staging, Secret"), "{verdict}");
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

#[test]
fn a_selector_that_is_ahead_of_its_pods_needs_people() {
    let fixture = include_str!("../../../fixtures/risk/core-selector-ahead-of-rollout.toml");
    let fixture: toml::Table = fixture.parse().unwrap();
    let team = with_sign_from("prod staging");
    for (side, script) in [("before", "branch service"), ("after", "merge; branch relabel")] {
        team.ok(script);
        for (name, text) in fixture[side].as_table().unwrap() {
            team.write(&format!("manifests/{name}"), text.as_str().unwrap());
        }
    }
    team.says("check", 11, "gets another selector");
}

fn with_limits_and_probes() -> String {
    deployment("cart")
        + "        resources: {limits: {cpu: 100m, memory: 256Mi, example.com/gpu: 1}, requests: {memory: 64Mi}}
        livenessProbe: {httpGet: {path: /live, port: 80}, timeoutSeconds: 2}
        readinessProbe: {httpGet: {path: /ready, port: 80}, initialDelaySeconds: 5}\n"
}

#[test]
fn only_a_higher_limit_and_a_more_lenient_probe_are_known() {
    let team = with_sign_from("prod staging");
    team.ok("branch cart");
    team.write("manifests/cart.yaml", &with_limits_and_probes());
    team.ok("merge");
    for (edit, is_known) in [
        ("s/256Mi/1Gi/", true),
        ("s/timeoutSeconds: 2/timeoutSeconds: 5, failureThreshold: 6/", true),
        ("s/DelaySeconds: 5/DelaySeconds: 30/", true),
        ("s/100m/200m/", true),
        ("s/100m/100/", false),
        ("s/256Mi/200Mi/", false),
        ("s/memory: 256Mi, //", false),
        ("s/256Mi/1Gi/; s/64Mi/1Gi/", false),
        ("s/gpu: 1/gpu: 2/", false),
        ("s/, timeoutSeconds: 2//", false),
        ("s/timeoutSeconds: 2/timeoutSeconds: 5, failureThreshold: 2/", false),
        ("s/timeoutSeconds: 2/timeoutSeconds: 5/; s/path: .live/path: other/", false),
        ("s/DelaySeconds: 5/DelaySeconds: 3600/", false),
    ] {
        let review = team.says(
            &format!("sed '{edit}' manifests/cart.yaml > ../new.yaml; cs diff manifests/cart.yaml ../new.yaml"),
            0,
            "restarts its pods",
        );
        assert_eq!(!review.contains("No risk rule knows"), is_known, "{edit}: {review}");
    }
    team.ok(
        "branch more; sed -i 's/256Mi/1Gi/; s/Seconds: 2/Seconds: 5/' manifests/cart.yaml; check",
    );
    let unknown = "the field containers.resources of Deployment shop/cart is not fully known";
    team.says("branch less; sed -i s/256Mi/200Mi/ manifests/cart.yaml; check", 11, unknown);
}

#[test]
fn no_auto_approval_rule_covers_a_higher_limit() {
    let rule = "propose wide --env staging --object '*/*/*/*' --field '/**/*' --class outage --flag unpinned-image; cosign wide bob";
    let office = Office::new("", &[("staging/cart.yaml", &with_limits_and_probes())], rule);
    office.says("sed -i s/256Mi/1Gi/ staging/cart.yaml; check", 11, "a limit or a probe of");
}

#[test]
fn the_verdict_names_the_error_of_a_broken_build() {
    let team = with_sign_from("prod staging");
    team.run("git rm -q base/api.yaml; check");
    let verdict = team.says(
        "grep because ../comment || cat ../comment",
        0,
        "cannot be rendered with this change",
    );
    assert!(verdict.contains("api.yaml"), "{verdict}");
}

#[test]
fn a_renamed_kustomization_needs_people() {
    let team = with_sign_from("prod staging");
    rewrite_rules(
        &team,
        "mkdir manifests/db; echo 'resources: []' > manifests/db/kustomization.yaml",
    );
    let edit = "mv manifests/db/kustomization.yaml manifests/db/off.txt; sed -i s/one/two/ manifests/a.yaml";
    team.says(&format!("{edit}; check"), 11, "db/kustomization.yaml is not fully known");
}

#[test]
fn a_deleted_binding_of_a_cloud_role_needs_people_at_any_class() {
    const BINDING: &str = "{apiVersion: iam.aws.upbound.io/v1beta1, kind: RolePolicyAttachment, metadata: {name: sync}, spec: {forProvider: {role: sync}}}";
    let team = with_sign_from("prod staging");
    rewrite_rules(
        &team,
        &format!(
            "sed -i s/outage/data-loss/ countersign.toml; echo '{BINDING}' > manifests/sync.yaml"
        ),
    );
    team.says("rm manifests/sync.yaml; check", 11, "takes a permission away");
}

#[test]
fn an_outage_in_staging_is_none_where_it_is_overridden() {
    let team = with_sign_from("prod staging");
    rewrite_rules(
        &team,
        "echo 'replicas: [{name: api, count: 3}]' >> overlay/kustomization.yaml
        ssh-keygen -q -t ed25519 -N '' -f ../dave; cs trust add dave --key ../dave.pub --role developer
        cs trust quorum staging --require developer=1",
    );
    let text = team.ok("sed -i 's/replicas: 2/replicas: 0/' base/api.yaml; cs -q diff");
    assert!(text.starts_with("OUTAGE in staging") && !text.contains("Perhaps"), "{text}");
    team.ok("cs -q diff --env prod --fail-on outage");
    // Its approvers still sign the edit.
    team.says("check || true; approve dave; check", 11, "missing: 1 × approver");
    team.says("approve bob; check", 0, "may be merged");
}

#[test]
fn an_overridden_edit_is_not_told_as_a_fact() {
    let team = with_sign_from("prod staging");
    rewrite_rules(
        &team,
        "echo 'replicas: [{name: api, count: 3}]' | tee -a {overlay,staging}/kustomization.yaml",
    );
    team.run("sed -i s/w1/w2/ overlay/kustomization.yaml; sed -i 's/replicas: 2/replicas: 0/' base/api.yaml; check");
    team.says("cat ../comment", 0, "because the edit of `base/api.yaml` changes no object");
    team.says("cat ../comment", 0, "Plan: 1 to change. Perhaps also 1 to change, which no build");
    // Another edit of the same object does not show this one.
    let annotate = "echo 'commonAnnotations: {a: b}' >> staging/kustomization.yaml";
    team.says(
        &format!("git checkout -q main -- overlay; {annotate}; cs -q diff main"),
        0,
        "which no build",
    );
}

#[test]
fn the_verdict_calls_a_deletion_by_its_name() {
    let team = with_sign_from("prod staging");
    team.run("sed -i 's/api.yaml, //' base/kustomization.yaml; check");
    team.says("grep because ../comment", 0, "deletion of Deployment `shop/api`");
}

#[test]
fn a_key_that_a_sealed_secret_lacks_needs_people() {
    const SEALED: &str = "{apiVersion: bitnami.com/v1alpha1, kind: SealedSecret, metadata: {name: mail, namespace: shop}, spec: {encryptedData: {host: AgA, port: AgB}}}";
    const ENV: &str =
        "        env: [{name: A, valueFrom: {secretKeyRef: {name: mail, key: host}}}]\n";
    let team = with_sign_from("prod staging");
    team.ok("branch cart");
    team.write("manifests/mail.yaml", SEALED);
    team.write("manifests/cart.yaml", &(deployment("cart") + ENV));
    team.ok("merge; branch known; sed -i s/host/port/ manifests/cart.yaml; check");
    team.says(
        "branch absent; sed -i s/host/url/ manifests/cart.yaml; check",
        11,
        "their SealedSecret lacks",
    );
    team.says("cat ../comment", 0, "needs the key url");
}
