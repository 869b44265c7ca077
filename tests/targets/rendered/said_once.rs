//! What a review leaves out because another line says it, or because nobody can read it.

use super::diff::without_project;
use super::nothing_invented::{CHART, SIZE, WEB, application, review};

#[test]
fn the_values_of_an_application_set_are_shown_for_its_application() {
    let set = "apiVersion: argoproj.io/v1alpha1\nkind: ApplicationSet\nmetadata: {name: web, namespace: argocd}\n\
        spec:\n  generators: [{list: {elements: [{name: web}]}}]\n  template:\n    metadata: {name: '{{name}}'}\n    \
        spec:\n      destination: {namespace: shop}\n      source:\n        repoURL: 'https://git.example/shop'\n        \
        path: chart\n        helm:\n          values: |\n            # a remark\n            size: small\n";
    let team = without_project(&[
        ("root/set.yaml", set),
        ("chart/Chart.yaml", CHART),
        ("chart/templates/size.yaml", SIZE),
    ]);
    let text = review(&team, "sed -i 's/a remark/another note/; s/small/large/' root/set.yaml");
    assert_eq!(text.matches("another note").count(), 1, "{text}");
    assert!(text.contains("Its template has the same edit as Application argocd/web."), "{text}");
}

#[test]
fn sealed_values_that_nothing_renders_are_shown_by_their_digests() {
    let sealed = format!(
        "apiVersion: bitnami.com/v1alpha1\nkind: SealedSecret\nmetadata: {{name: db}}\n\
         spec:\n  encryptedData:\n    host: AgA{}\n",
        "x".repeat(700)
    );
    let root = application("path: app");
    let files =
        [("root/app.yaml", root.as_str()), ("app/web.yaml", WEB), ("spare/db.yaml", &sealed)];
    let text = review(&without_project(&files), "sed -i s/x$/y/ spare/db.yaml");
    let values =
        Vec::from_iter(text.lines().filter_map(|line| line.split("host: (encrypted ").nth(1)));
    assert!(values.len() == 2 && values[0] != values[1] && !text.contains("xxx"), "{text}");
}

#[test]
fn a_workload_of_another_kind_is_one_row() {
    let team = without_project(&[("app/web.yaml", WEB)]);
    let text = review(
        &team,
        "sed -i 's/Deployment/StatefulSet/; s/  strategy:.*/  serviceName: web/' app/web.yaml",
    );
    assert!(text.starts_with("OUTAGE: replaces Deployment shop/web with a StatefulSet."), "{text}");
    assert!(
        text.contains("Deployment -> StatefulSet") && !text.contains("+ StatefulSet"),
        "{text}"
    );
}

#[test]
fn a_block_that_a_patch_overwrites_is_shown_beside_an_edit_with_an_effect() {
    let pod = "apiVersion: v1\nkind: Pod\nmetadata: {name: web}\nspec:\n  containers:\n  - name: web\n    image: web:1\n";
    let overlay = "resources: [pod.yaml]\npatches:\n- patch: '{apiVersion: v1, kind: Pod, metadata: {name: web}, \
        spec: {nodeSelector: {zone: north}}}'\n";
    let team = without_project(&[("app/pod.yaml", pod), ("app/kustomization.yaml", overlay)]);
    let text = review(
        &team,
        "sed -i 's/web:1/web:2/; s/^spec:/&\\n  nodeSelector:\\n    zone: south/' app/pod.yaml",
    );
    assert!(text.contains("+    zone: south"), "{text}");
}

#[test]
fn a_long_alarm_still_says_that_a_namespace_of_production_changes() {
    let [dev, prod] = ["dev", "prod"].map(|name| {
        let namespace = format!("namespace: integration-project-of-the-second-group-{name}");
        WEB.replace("namespace: shop", &namespace).replace("web:1.0", name)
    });
    let team = without_project(&[("app/a.yaml", &dev), ("app/b.yaml", &prod), ("app/c.yaml", WEB)]);
    let text = review(&team, "rm app/a.yaml app/b.yaml");
    let line = text.lines().next().unwrap();
    assert!(line.starts_with("OUTAGE") && line.contains("prod") && line.len() <= 100, "{text}");
}
