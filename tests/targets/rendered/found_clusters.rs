//! Without a project, a review finds the clusters that Flux or Argo CD deploys, and no others.

use super::diff::{CLAIM, with_programs, without_project};
use super::nothing_invented::{CHART, CHARTS, RELEASE, WEB, application, review};
use crate::targets::gitops::downloads::{file_server, publish};
use crate::team::requests::team::config_map;

#[test]
fn files_that_declare_the_same_application_are_separate_clusters() {
    let team = without_project(&[
        ("apps-prod.yaml", &application("path: live")),
        ("apps-test.yaml", &application("path: trial")),
        ("live/a.yaml", &config_map("a")),
        ("trial/a.yaml", &config_map("a")),
    ]);
    let edit = "sed -i s/one/two/ trial/a.yaml";
    let text = review(&team, edit);
    assert!(text.contains("one -> two") && text.contains("in test."), "{text}");
    assert!(!text.contains("prod") && !text.contains("Not rendered"), "{text}");

    let plan = format!(
        "git checkout -q .; cs init --person alice; save; git push -q origin main; branch two; {edit}; cs plan"
    );
    team.says(&with_programs(&plan), 0, "ConfigMap shop/a in test.");
}

#[test]
fn roots_that_may_be_for_separate_clusters_are_said_to_be_taken_for_one() {
    let named = |name: &str, path: &str| {
        application(&format!("path: {path}")).replace("name: app,", &format!("name: {name},"))
    };
    for (second, is_doubtful) in [("a", true), ("b", false)] {
        let team = without_project(&[
            ("eks.yaml", &named("eks", "addons/eks")),
            ("k3s.yaml", &named("k3s", "addons/k3s")),
            ("addons/eks/a.yaml", &named("a", "large")),
            (&format!("addons/k3s/{second}.yaml"), &named(second, "small")),
            ("large/a.yaml", &config_map("a")),
            ("small/b.yaml", &config_map("b")),
        ]);
        let text = review(&team, "sed -i s/one/two/ small/b.yaml");
        assert_eq!(
            text.contains("eks.yaml and k3s.yaml deploy to one cluster"),
            is_doubtful,
            "{text}"
        );
    }
}

#[test]
fn a_copy_of_a_root_application_is_no_second_cluster() {
    for (directory, count) in [("argo/dev/app", "1 to change"), ("app", "2 to change")] {
        let root = application(&format!("path: {directory}"));
        let web = format!("{directory}/web.yaml");
        let files = [(web.as_str(), WEB), ("argo/root.yaml", &root), ("argo/dev/root.yaml", &root)];
        let text = review(&without_project(&files), &format!("sed -i s/1.0/1.1/ {web}"));
        assert!(text.contains(count), "{text}");
    }
}

#[test]
fn a_kustomization_that_is_passed_by_is_no_second_cluster() {
    let team = without_project(&[
        ("root/app.yaml", &application("path: sets").replace("name: app", "name: root")),
        ("sets/kustomization.yaml", "resources: [config/app.yaml]\n"),
        ("sets/config/kustomization.yaml", "resources: [app.yaml]\n"),
        ("sets/config/app.yaml", &application("path: app")),
        ("app/web.yaml", WEB),
    ]);
    let text = review(&team, "sed -i s/1.0/1.1/ app/web.yaml");
    assert!(text.contains("1 to change"), "{text}");
}

#[test]
fn an_archived_root_does_not_take_the_place_of_the_real_one() {
    let root = application("path: prod");
    let files =
        [("prod/root.yaml", root.as_str()), ("prod/web.yaml", WEB), ("_archive/root.yaml", &root)];
    let json = without_project(&files)
        .ok(&with_programs("sed -i s/1.0/1.1/ prod/web.yaml; cs -q diff -o json"));
    assert!(json.contains("shop/web") && !json.contains("archive"), "{json}");
}

#[test]
fn a_root_that_moves_deletes_nothing_and_passes_no_threshold() {
    let team =
        without_project(&[("app/data.yaml", CLAIM), ("root/app.yaml", &application("path: app"))]);
    let text = review(&team, "git mv root bootstrap");
    assert!(text.contains("Moved: root/app.yaml") && !text.contains("DATA-LOSS"), "{text}");
    assert_eq!(team.run(&with_programs("cs diff --fail-on data-loss")).0, 1);
}

#[test]
fn a_flux_instance_names_the_root() {
    let instance = "apiVersion: fluxcd.controlplane.io/v1\nkind: FluxInstance\nmetadata: {name: flux, namespace: flux-system}\n\
        spec: {sync: {kind: GitRepository, url: 'https://git.example/shop', ref: refs/heads/main, path: live}}\n";
    let team = without_project(&[
        ("live/flux/instance.yaml", instance),
        ("live/apps/web.yaml", RELEASE),
        ("live/sources/charts.yaml", CHARTS),
    ]);
    let text = review(&team, "sed -i s/1.0.0/1.1.0/ live/apps/web.yaml");
    assert!(text.contains("Not downloaded from https://charts.example"), "{text}");
}

#[test]
fn a_root_that_joins_another_deletes_nothing() {
    let other = application("path: b").replace("name: app", "name: other");
    let team = without_project(&[
        ("one/a.yaml", &application("path: a")),
        ("two/b.yaml", &other),
        ("a/claim.yaml", CLAIM),
        ("b/b.yaml", &config_map("b")),
    ]);
    let text = review(&team, "git mv one/a.yaml two; echo '# Moved.' >>two/a.yaml");
    assert!(text.contains("Moved: one/a.yaml") && !text.contains("to destroy"), "{text}");
    assert_eq!(team.run(&with_programs("cs diff --fail-on outage")).0, 1);
}

#[test]
fn deleting_a_copy_of_a_cluster_loses_nothing() {
    for (directory, is_copy) in [
        ("clusters_backup_20260708_1942", true),
        ("clusters.bak", true),
        ("db-bak", false),
        ("aws-backup-202607081942", false),
    ] {
        let team = without_project(&[
            ("clusters/dev/app.yaml", super::diff::FLUX),
            ("app/a.yaml", &config_map("a")),
            (&format!("{directory}/prod/app.yaml"), &super::diff::FLUX.replace("./app", "./gone")),
            (&format!("{directory}/prod/claim.yaml"), CLAIM),
        ]);
        let text = review(&team, &format!("git rm -qr {directory}"));
        assert_eq!(text.contains("DATA-LOSS"), !is_copy, "{text}");
        assert_ne!(team.run(&with_programs("cs diff --fail-on data-loss")).0, 0);
    }
}

#[test]
fn a_second_way_into_a_bootstrapped_directory_is_no_second_cluster() {
    let pointer = |name: &str| {
        format!(
            "apiVersion: kustomize.toolkit.fluxcd.io/v1\nkind: Kustomization\nmetadata: {{name: {name}, namespace: flux-system}}\n\
             spec: {{path: ./clusters/lab, prune: true, sourceRef: {{kind: GitRepository, name: flux-system}}}}\n"
        )
    };
    let team = without_project(&[
        ("start/kustomization.yaml", "resources: [lab.yaml]\n"),
        ("start/lab.yaml", &pointer("lab")),
        ("clusters/lab/flux-system/kustomization.yaml", "resources: [gotk-sync.yaml]\n"),
        ("clusters/lab/flux-system/gotk-sync.yaml", &pointer("flux-system")),
        ("clusters/lab/kustomization.yaml", "resources: [web.yaml]\n"),
        ("clusters/lab/web.yaml", &pointer("web").replace("clusters/lab", "web")),
        ("web/a.yaml", &config_map("a")),
        ("web/claim.yaml", CLAIM),
    ]);
    let text = review(&team, "rm web/claim.yaml");
    assert!(text.contains("Plan: 1 to destroy"), "{text}");
}

#[test]
fn a_directory_whose_parts_are_deployed_is_no_build_of_its_own() {
    let team = without_project(&[
        ("root/app.yaml", &application("path: infra/certs/prod")),
        ("root/plugin.yaml", &application("path: ., plugin: {}").replace(": app,", ": other,")),
        ("infra/certs/prod/kustomization.yaml", "resources: [a.yaml]\n"),
        ("infra/certs/prod/a.yaml", &config_map("a")),
    ]);
    team.write("infra/certs/kustomization.yaml", "resources: [missing.yaml]\n");
    let text = review(&team, "true");
    assert!(text.contains("+resources: [missing.yaml]") && !text.contains("BROKEN"), "{text}");
}

#[test]
fn the_expected_output_of_a_test_is_no_cluster() {
    let team = without_project(&[
        ("root/app.yaml", &application("path: app")),
        ("app/a.yaml", &config_map("a")),
        ("tests/chart.expected.yaml", &application("path: other").replace(": app,", ": sample,")),
        ("other/b.yaml", &config_map("b")),
    ]);
    let text = review(&team, "sed -i s/sample/changed/ tests/chart.expected.yaml");
    assert!(text.contains("name: changed") && !text.contains("Plan:"), "{text}");

    let team = without_project(&[
        ("clusters/prod/app.yaml", super::diff::FLUX),
        ("clusters/docs/app.yaml", &super::diff::FLUX.replace("./app", "./other")),
        ("app/a.yaml", &config_map("a")),
        ("other/b.yaml", &config_map("b")),
    ]);
    let text = review(&team, "sed -i s/other/app/ clusters/docs/app.yaml");
    assert!(text.contains("1 to destroy"), "{text}");
}

#[test]
fn the_source_of_the_root_is_this_repository_at_every_depth() {
    let kustomization = |name: &str, source: &str| {
        let own = super::diff::FLUX.replace("name: flux-system}", &format!("name: {source}}}"));
        own.replace("app", name)
    };
    for (source, is_rendered) in [("home", true), ("other", false)] {
        let team = without_project(&[
            ("clusters/prod/all.yaml", &kustomization("all", "home")),
            ("all/web.yaml", &kustomization("web", source)),
            ("web/a.yaml", &config_map("a")),
        ]);
        let text = review(&team, "sed -i s/one/two/ web/a.yaml");
        assert_eq!(text.contains("one -> two"), is_rendered, "{text}");
    }
}

#[test]
fn a_cluster_that_gets_a_name_stays_the_same_cluster() {
    let secret = "apiVersion: v1\nkind: Secret
metadata: {name: home, namespace: argocd, labels: {argocd.argoproj.io/secret-type: cluster}}
stringData: {name: homestead, server: 'https://kubernetes.default.svc'}\n";
    let own = application("path: app")
        .replace("destination: {", "destination: {server: 'https://kubernetes.default.svc', ");
    let team = without_project(&[
        ("root/app.yaml", &own),
        ("app/claim.yaml", CLAIM),
        ("app/cluster.yaml", secret),
    ]);
    let edit = "sed -i 's/server: [^,]*/name: homestead/' root/app.yaml";
    let text = review(&team, edit);
    assert!(text.contains("Plan: 1 to change.") && !text.contains("DATA-LOSS"), "{text}");

    // The Secret may as well be that of another cluster's Argo CD, so a project's target keeps its objects.
    team.ok(&with_programs("git checkout -q .; cs init --person alice"));
    let target = "[environments.prod.targets.far]\nkind = \"directory\"\npath = \"root\"\n\
        render = \"argocd\"\ndestination = \"homestead\"\n";
    team.ok(&format!("echo '{target}' >> countersign.toml; save; git push -q origin main"));
    let text = review(&team, edit);
    assert!(text.contains("DATA-LOSS"), "{text}");
}

#[test]
fn a_catalog_from_which_a_cluster_picks_is_no_cluster_itself() {
    let sync = |name: &str, path: &str| {
        format!(
            "apiVersion: kustomize.toolkit.fluxcd.io/v1\nkind: Kustomization\nmetadata: {{name: {name}, namespace: flux-system}}\n\
             spec: {{path: {path}, prune: true, interval: 1m, sourceRef: {{kind: GitRepository, name: flux-system}}}}\n"
        )
    };
    let team = without_project(&[
        ("clusters/home/kustomization.yaml", "resources: [../../apps/a.yaml, ../../apps/b.yaml]\n"),
        ("apps/a.yaml", &sync("a", "parts/a")),
        ("apps/b.yaml", &sync("b", "parts/b")),
        ("apps/unused.yaml", &sync("unused", "parts/unused")),
        ("parts/a/a.yaml", &config_map("a")),
        ("parts/b/b.yaml", &config_map("b")),
        ("parts/unused/c.yaml", &config_map("c")),
    ]);
    let text = review(&team, "rm parts/a/a.yaml; cp parts/unused/c.yaml parts/a");
    assert!(text.contains("1 to destroy") && !text.contains("apps"), "{text}");
}

#[test]
fn an_overlay_that_only_holds_the_settings_of_a_set_is_no_cluster() {
    let set = "apiVersion: argoproj.io/v1alpha1\nkind: ApplicationSet\nmetadata: {name: apps, namespace: argocd}\n\
        spec:\n  generators: [{git: {repoURL: 'https://git.example/shop', files: [{path: 'apps/**/config.json'}]}}]\n  \
        template:\n    metadata: {name: 'apps-{{name}}'}\n    \
        spec: {source: {repoURL: 'https://git.example/shop', path: '{{source}}'}, destination: {namespace: argocd}}\n";
    let remote = application("chart: web, targetRevision: 1.0.0")
        .replace("git.example/shop", "charts.example");
    let team = without_project(&[
        ("bootstrap/set.yaml", set),
        ("apps/web/base/kustomization.yaml", "resources: [web.yaml]\n"),
        ("apps/web/base/web.yaml", &remote),
        ("apps/web/overlays/main/kustomization.yaml", "resources: [../../base]\n"),
        ("apps/web/overlays/main/config.json", r#"{"name": "web", "source": "apps/web/base"}"#),
    ]);
    let edit = "sed -i s/1.0.0/2.0.0/ apps/web/base/web.yaml";
    let text = review(&team, edit);
    assert!(text.contains("2.0.0") && !text.contains("main"), "{text}");
    // Now nothing tells that the overlay belongs to that cluster.
    team.ok("git checkout -q .; git mv apps/web/overlays/main/config.json apps/web; git commit -qm Move");
    let text = review(&team, edit);
    assert!(text.contains("in bootstrap and main"), "{text}");
}

#[test]
fn an_overlay_and_its_committed_build_are_one_cluster() {
    let root = application("path: apps, directory: {include: prod.generated.yaml}")
        .replace("name: app,", "name: root,");
    let web = application("path: web");
    let team = without_project(&[
        ("install/root.yaml", &root),
        ("apps/prod.generated.yaml", &web),
        ("apps/prod/kustomization.yaml", "namespace: argocd\nresources: [web.yaml]\n"),
        ("apps/prod/web.yaml", &web),
        ("web/a.yaml", &config_map("a")),
    ]);
    let text = review(&team, "sed -i s/one/two/ web/a.yaml");
    assert!(text.contains("Plan: 1 to change"), "{text}");

    team.write("apps/prod/web.yaml", &application("path: web, kustomize: {namePrefix: eu-}"));
    team.write("web/kustomization.yaml", "resources: [a.yaml]\n");
    let text = review(&team, "git checkout -q web/a.yaml; save; sed -i s/one/two/ web/a.yaml");
    assert!(text.contains("shop/eu-a"), "other settings make it a cluster: {text}");
}

#[test]
fn a_directory_that_a_downloaded_chart_deploys_is_no_cluster_of_its_own() {
    let home = tempfile::tempdir().unwrap();
    let named = |name: &str, source: &str| {
        application(source).replace("name: app,", &format!("name: {name},"))
    };
    let chart = home.path().join("web");
    std::fs::create_dir_all(chart.join("templates")).unwrap();
    std::fs::write(chart.join("Chart.yaml"), CHART).unwrap();
    std::fs::write(chart.join("templates/shop.yaml"), named("shop", "path: parts/shop")).unwrap();
    publish(home.path(), &chart, "1.0.0");
    let server = file_server(home.path());
    let charts =
        format!("helmCharts: [{{name: web, version: 1.0.0, repo: 'http://{}'}}]\n", server.address);
    let team = without_project(&[
        ("bootstrap/root.yaml", &named("root", "path: all")),
        ("all/kustomization.yaml", &charts),
        ("parts/shop/app.yaml", &application("path: web")),
        ("web/a.yaml", &config_map("a")),
    ]);
    let text = team.ok(&with_programs("sed -i s/one/two/ web/a.yaml; cs -q diff --download"));
    assert!(text.contains("Plan: 1 to change") && !text.contains("Not "), "{text}");
}
