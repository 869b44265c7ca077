//! One part of a change does not hide another in its review.

use super::WEB;
use super::diff::{FLUX, with_programs, without_project};
use super::nothing_invented::{application, review};
use crate::team::requests::signed_sources::deployment;
use crate::team::requests::team::{Team, config_map};

#[test]
fn an_overridden_edit_is_shown_although_a_row_has_its_digits() {
    let overlay = "resources: [api.yaml, web.yaml]\nreplicas: [{name: api, count: 3}]\n";
    let team = without_project(&[
        ("app/kustomization.yaml", overlay),
        ("app/api.yaml", &deployment("api")),
        ("app/web.yaml", &deployment("web")),
    ]);
    let text = review(
        &team,
        "sed -i s/:1.0/:1.2/ app/web.yaml; sed -i 's/replicas: 2/replicas: 0/' app/api.yaml",
    );
    assert!(text.contains("+  replicas: 0") && !text.contains("source: app/web.yaml"), "{text}");
}

#[test]
fn a_new_image_does_not_hide_that_all_pods_stop() {
    let team = without_project(&[("app/web.yaml", &deployment("web"))]);
    let text = review(&team, "sed -i 's/:1.0/:1.2/; s/replicas: 2/replicas: 0/' app/web.yaml");
    assert!(text.contains("scales Deployment shop/web from 2 to 0"), "{text}");
    assert!(!text.contains("autoscaler"), "{text}");
}

#[test]
fn the_first_line_counts_equal_outages_with_different_users() {
    let service = "{apiVersion: v1, kind: Service, metadata: {name: web, namespace: shop}, spec: {selector: {app: web}, ports: [{port: 80}]}}";
    let team = without_project(&[
        ("app/api.yaml", &deployment("api")),
        ("app/web.yaml", &deployment("web")),
        ("app/service.yaml", service),
    ]);
    let text = review(&team, "sed -i 's/replicas: 2/replicas: 0/' app/*.yaml");
    assert!(text.contains("and 1 more from 2 to 0") && text.contains("Used by"), "{text}");
}

#[test]
fn an_application_with_an_invalid_namespace_shows_no_mark_of_the_build() {
    let child =
        application("path: web").replace("app, namespace: argocd", "web, namespace: '${argo}'");
    let team = without_project(&[
        ("root/app.yaml", &application("path: app")),
        ("app/web.yaml", &child),
        ("web/a.yaml", &config_map("a")),
    ]);
    let text = review(&team, "sed -i 's/name: web/name: web-config/' app/web.yaml");
    assert!(text.contains("web-config") && !text.contains("objects-listed"), "{text}");
    assert!(text.matches("Its diff is below").count() <= 1, "{text}");
}

#[test]
fn an_overridden_line_is_shown_beside_one_that_has_an_effect() {
    let team = without_project(&[
        ("app/kustomization.yaml", "resources: [api.yaml]\nreplicas: [{name: api, count: 3}]\n"),
        ("app/api.yaml", &deployment("api")),
    ]);
    let text =
        review(&team, r"sed -i 's/replicas: 2/replicas: 0\n  minReadySeconds: 9/' app/api.yaml");
    assert!(text.contains("+  replicas: 0"), "{text}");
}

#[test]
fn a_root_that_also_deploys_dev_does_not_call_that_prod() {
    let target = "[environments.prod.targets.root]\nkind = \"directory\"\npath = \"root\"\nrender = \"argocd\"\n\
        [gitops]\nrepositories = [\"https://git.example/shop\"]\n";
    let team = Team::new(
        target,
        &[
            ("root/dev.yaml", &application("path: apps/dev").replace("name: app", "name: trial")),
            ("root/prod.yaml", &application("path: apps/prod")),
            ("apps/dev/web.yaml", &deployment("trial")),
            ("apps/prod/web.yaml", &deployment("web")),
        ],
    );
    for (stage, place) in [("dev", "outage in target root"), ("prod", "outage in prod")] {
        team.run(&format!(
            "branch {stage}; sed -i 's/replicas: 2/replicas: 0/' apps/{stage}/web.yaml; check"
        ));
        let comment = team.says("cat ../comment", 0, place);
        assert_eq!(comment.replace('`', "").contains("in prod"), stage == "prod", "{comment}");
    }
}

#[test]
fn the_random_certificate_of_a_webhook_is_no_change() {
    const WEBHOOK: &str = "apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: guard}
webhooks:
- name: guard.shop.example
  admissionReviewVersions: [v1]
  sideEffects: None
  clientConfig:
    url: https://guard.example
    caBundle: {{ randAlpha 9 | b64enc }}
";
    let team = without_project(&[
        ("root/app.yaml", &application("path: chart")),
        ("chart/Chart.yaml", "apiVersion: v2\nname: web\nversion: 1.0.0\n"),
        ("chart/values.yaml", "size: small\n"),
        ("chart/templates/a.yaml", &config_map("a").replace("one", "'{{ .Values.size }}'")),
        ("chart/templates/webhook.yaml", WEBHOOK),
    ]);
    let text = review(&team, "sed -i s/small/large/ chart/values.yaml");
    assert!(text.contains("not compared") && !text.contains("~ ValidatingWebhook"), "{text}");
}

#[test]
fn an_edit_that_a_patch_overrides_is_shown_although_another_object_gets_its_value() {
    let root = FLUX.replace(
        "spec: {",
        "spec: {patches: [{target: {kind: Deployment, name: web}, patch: '- {op: add, path: /spec/template/spec/imagePullSecrets, value: []}'}], ",
    );
    let web = "apiVersion: apps/v1\nkind: Deployment\nmetadata: {name: web, namespace: shop}\nspec:\n  \
        selector: {matchLabels: {app: web}}\n  template:\n    metadata: {labels: {app: web}}\n    spec:\n      \
        containers: [{name: web, image: web:1}]\n      imagePullSecrets:\n        - name: tunnel\n";
    let settings = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a, namespace: shop}\ndata:\n  name: tunnel\n";
    let team = without_project(&[
        ("cluster/app.yaml", &root),
        ("app/web.yaml", web),
        ("app/a.yaml", settings),
    ]);
    let text = review(&team, "sed -i s/tunnel/tunnel-two/ app/*.yaml");
    assert!(text.contains("Changed source: app/web.yaml"), "{text}");
    assert!(!text.contains("Changed source: app/a.yaml"), "{text}");
}

#[test]
fn the_warning_of_an_author_is_shown_beside_a_short_edit() {
    let team = without_project(&[("app/web.yaml", WEB)]);
    for (body, is_shown) in
        [("BREAKING CHANGE: merge the database first", true), ("Merge the database first", false)]
    {
        let commit =
            format!("sed -i 's/web:/web:1/' app/web.yaml; git commit -qam Update -m '{body}'");
        let text = team.ok(&with_programs(&format!("{commit}; cs -q diff HEAD")));
        assert_eq!(text.contains("the database first"), is_shown, "{text}");
    }
}

#[test]
fn a_heading_or_a_shebang_is_not_quoted_as_a_comment() {
    let overlay = "configMapGenerator: [{name: web, namespace: shop, files: [notes.md, run.sh]}]\n";
    let team = without_project(&[
        ("app/kustomization.yaml", overlay),
        ("app/notes.md", "Text\n"),
        ("app/run.sh", "true\n"),
    ]);
    let edit =
        "printf '# How to start it\\nMore\\n' >> app/notes.md; sed -i '1i #!/bin/sh' app/run.sh";
    let text = review(&team, edit);
    assert!(text.contains("+# How to start it") && text.contains("+#!/bin/sh"), "{text}");
    assert!(!text.contains("> "), "{text}");
}

#[test]
fn labels_that_only_log_or_warn_change_no_level_of_pod_security() {
    let namespace =
        "apiVersion: v1\nkind: Namespace\nmetadata:\n  name: shop\n  labels:\n    a: b\n";
    for (mode, said) in [("warn", "admits the same"), ("enforce", "Pod Security level")] {
        let team = without_project(&[("app/namespace.yaml", namespace)]);
        let label = format!("    pod-security.kubernetes.io/{mode}: restricted");
        let text = review(&team, &format!("echo '{label}' >> app/namespace.yaml"));
        assert!(text.contains(said), "{text}");
        assert_eq!(text.contains("Pod Security level"), mode == "enforce", "{text}");
    }
}

#[test]
fn a_rolling_update_without_a_number_of_pods_is_not_said_to_have_only_one() {
    let rolling = "strategy: {rollingUpdate: {maxUnavailable: 1}}";
    let one = format!("replicas: 1\n  {rolling}");
    for (spec, has_one) in [(rolling, false), (&one, true), ("strategy: {type: Recreate}", true)] {
        let team = without_project(&[(
            "app/web.yaml",
            &super::nothing_invented::WEB.replace(rolling, spec),
        )]);
        let text = review(&team, "sed -i 's/web:1.0/web:1.1/' app/web.yaml");
        assert_eq!(text.contains("its only pod"), has_one, "{text}");
    }
}

#[test]
fn workloads_with_an_unknown_number_of_pods_are_counted_as_restarting() {
    let named = |name| super::nothing_invented::WEB.replace("name: web", &format!("name: {name}"));
    let workloads = ["a", "b", "c", "d", "e", "f"].map(named).join("---\n");
    let team = without_project(&[("app/all.yaml", &workloads)]);
    let text = review(&team, "sed -i s/web:1.0/web:1.1/ app/all.yaml");
    assert!(text.contains("6 workloads restart"), "{text}");
}
