//! A repository may only offer parts, which clusters elsewhere combine.

use super::WEB;
use super::diff::{FLUX, without_project};
use super::nothing_invented::{application, review};

const RELEASE: &str = "apiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\nmetadata: {name: web, namespace: shop}
spec: {chart: {spec: {chart: web, version: 1.0.0, sourceRef: {kind: HelmRepository, name: charts, namespace: flux-system}}}}\n";
const SOURCE: &str = "apiVersion: source.toolkit.fluxcd.io/v1\nkind: HelmRepository
metadata: {name: charts, namespace: flux-system}\nspec: {url: 'https://charts.example'}\n";
const COMPONENT: &str =
    "apiVersion: kustomize.config.k8s.io/v1alpha1\nkind: Component\nresources: [app.yaml]\n";

#[test]
fn a_release_finds_its_only_source_in_another_directory() {
    let other_url = SOURCE.replace("charts.example", "other.example");
    let other_name = SOURCE.replace("name: charts", "name: other");
    for (path, other, is_found) in [
        ("sources/other.yaml", &other_name, true),
        ("mirrors/charts.yaml", &other_url, false),
        ("apps/web/source.yaml", &other_name, false),
    ] {
        let team = without_project(&[
            ("apps/web/release.yaml", RELEASE),
            ("sources/charts.yaml", SOURCE),
            (path, other),
        ]);
        let text = review(&team, "sed -i s/1.0.0/1.1.0/ apps/web/release.yaml");
        assert_eq!(text.contains("Not downloaded from https://charts.example"), is_found, "{text}");
        assert_eq!(text.contains("HelmRepository charts is not among"), !is_found, "{text}");
    }
}

#[test]
fn a_component_that_needs_its_consumer_is_called_one() {
    let replacing = format!(
        "{COMPONENT}replacements: [{{source: {{kind: ConfigMap, name: settings}}, targets: [{{select: {{name: app}}}}]}}]\n"
    );
    let team = without_project(&[
        ("components/web/kustomization.yaml", &replacing),
        ("components/web/app.yaml", &application("path: app")),
        ("app/web.yaml", WEB),
    ]);
    let text = review(&team, "sed -i 's/name: app/name: web/' components/web/app.yaml");
    assert!(text.contains("as a component that nothing here includes"), "{text}");
}

#[test]
fn a_role_that_leaves_another_part_may_only_move() {
    let role =
        "apiVersion: rbac.authorization.k8s.io/v1\nkind: ClusterRole\nmetadata: {name: reader}
rules: [{apiGroups: [''], resources: [secrets], verbs: [list]}]\n";
    for (old, new, start) in
        [("dns", "mail", "ESCALATION (possible)"), ("dev", "prod", "ESCALATION in prod")]
    {
        let team = without_project(&[
            (&format!("parts/{old}/app.yaml"), &FLUX.replace("app,", "one,")),
            (&format!("parts/{new}/app.yaml"), &FLUX.replace("app,", "two,")),
            ("one/web.yaml", WEB),
            ("one/role.yaml", role),
            ("two/web.yaml", &WEB.replace("web", "db")),
        ]);
        let text = review(&team, "git mv one/role.yaml two/");
        assert!(text.starts_with(start) && text.contains("DENIED"), "{text}");
        let text = review(&team, "sed -i 's/list/list, create/' two/role.yaml");
        assert!(text.starts_with("ESCALATION in"), "{text}");
    }
}

#[test]
fn an_artifact_that_git_does_not_define_is_a_directory_above_the_cluster() {
    let team = without_project(&[
        ("k8s/clusters/prod/app.yaml", &FLUX.replace("GitRepository", "OCIRepository")),
        ("k8s/app/web.yaml", WEB),
        ("app", "#!/bin/sh\n"),
    ]);
    let text = review(&team, "sed -i 's/replicas: 2/replicas: 0/' k8s/app/web.yaml");
    assert!(text.starts_with("OUTAGE") && !text.contains("ot rendered"), "{text}");
    assert!(!text.contains("Assumed"), "{text}");
}

#[test]
fn a_generator_copies_from_that_directory_too() {
    let generator = "apiVersion: source.extensions.fluxcd.io/v1beta1\nkind: ArtifactGenerator
metadata: {name: apps, namespace: flux-system}
spec:
  sources: [{alias: own, kind: OCIRepository, name: flux-system}]
  pathPattern: '@own/apps/{app}/manifests'
  artifacts: [{name: '{app}', copy: [{from: '@own/apps/{app}/manifests/**', to: '@artifact/app/'}]}]\n";
    let user = "apiVersion: kustomize.toolkit.fluxcd.io/v1\nkind: Kustomization
metadata: {name: web, namespace: flux-system}
spec: {interval: 1h, prune: true, path: ./app, sourceRef: {kind: ExternalArtifact, name: web}}\n";
    let team = without_project(&[
        ("k8s/clusters/prod/app.yaml", &FLUX.replace("GitRepository", "OCIRepository")),
        ("k8s/app/generator.yaml", generator),
        ("k8s/app/web.yaml", user),
        ("k8s/apps/web/manifests/web.yaml", WEB),
        ("apps/readme.md", "Another directory of that name.\n"),
    ]);
    let text = review(&team, "sed -i 's/replicas: 2/replicas: 0/' k8s/apps/web/manifests/web.yaml");
    assert!(text.starts_with("OUTAGE") && !text.contains("ot rendered"), "{text}");
}

#[test]
fn an_environment_that_its_namesake_builds_on_is_still_deployed() {
    let team = without_project(&[
        ("base/web.yaml", WEB),
        ("base/kustomization.yaml", "resources: [web.yaml]\n"),
        (
            "us/prod/kustomization.yaml",
            "resources: [../../base]\nreplicas: [{name: web, count: 3}]\n",
        ),
        (
            "eu/prod/kustomization.yaml",
            "resources: [../../us/prod]\nreplicas: [{name: web, count: 2}]\n",
        ),
    ]);
    let text = review(&team, "sed -i s/3/0/ us/prod/kustomization.yaml");
    assert!(text.starts_with("OUTAGE in prod"), "{text}");
}

#[test]
fn a_directory_that_its_parent_does_not_list_is_named() {
    let team = without_project(&[
        ("cluster/app.yaml", FLUX),
        ("app/kustomization.yaml", "resources: [web.yaml]\n"),
        ("app/web.yaml", WEB),
        ("base/db/kustomization.yaml", "resources: [db.yaml]\n"),
        ("base/db/db.yaml", &WEB.replace("web", "db")),
    ]);
    team.write("app/db/kustomization.yaml", "resources: [../../base/db]\n");
    let text = review(&team, "true");
    assert!(text.contains("app/db/, which the kustomization above it does not list"), "{text}");
}

#[test]
fn an_overlay_that_another_includes_is_a_stage_of_clusters_or_a_stated_guess() {
    for (inner, outer, targets, assumed) in [
        ("stages/prod", "clusters/prod-east", "1 to change", ""),
        ("overlays/prod", "clusters/kind", "2 to change", "overlays/prod/ is deployed by itself"),
        (
            "overlays/staging",
            "overlays/prod",
            "2 to change",
            "overlays/staging/ is deployed by itself",
        ),
        (
            "overlays/east",
            "overlays/west",
            "1 to change",
            "overlays/east/ is only deployed as a part",
        ),
        ("overlays/common", "overlays/west", "1 to change", ""),
    ] {
        let team = without_project(&[
            ("base/web.yaml", WEB),
            ("base/kustomization.yaml", "resources: [web.yaml]\n"),
            (&format!("{inner}/kustomization.yaml"), "resources: [../../base]\nnamespace: a\n"),
            (&format!("{outer}/kustomization.yaml"), &format!("resources: [../../{inner}]\n")),
        ]);
        let text = review(&team, "sed -i s/web:1/web:2/ base/web.yaml");
        assert!(text.contains(targets) && text.contains(assumed), "{text}");
        assert_eq!(text.contains("Assumed"), !assumed.is_empty(), "{text}");
    }
}

#[test]
fn a_cluster_finds_its_source_in_a_bootstrap_directory_but_in_no_other_that_it_leaves_out() {
    for (directory, is_found) in [("bootstrap/sources", true), ("infrastructure", false)] {
        let team = without_project(&[
            ("clusters/prod/app.yaml", FLUX),
            ("app/release.yaml", RELEASE),
            (&format!("{directory}/charts.yaml"), SOURCE),
        ]);
        let text = review(&team, "sed -i s/1.0.0/1.1.0/ app/release.yaml");
        assert_eq!(text.contains("Not downloaded from https://charts.example"), is_found, "{text}");
        assert_eq!(text.contains("HelmRepository charts is not among"), !is_found, "{text}");
    }
}
