//! Helm and Argo CD never prune a hook, but Flux prunes a committed manifest that looks like one.

use super::diff::{FLUX, without_project};
use super::nothing_invented::{CHART, application, review};
use crate::team::requests::team::config_map;

const JOB: &str = "apiVersion: batch/v1\nkind: Job\n\
    metadata: {name: migrate-one, annotations: {argocd.argoproj.io/hook: Sync}}\n\
    spec: {template: {spec: {restartPolicy: Never, containers: [{name: a, image: 'a:1'}]}}}\n";

const RELEASE: &str = "apiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease
metadata: {name: web, namespace: shop}
spec:
  interval: 1h
  chart: {spec: {chart: ./chart, sourceRef: {kind: GitRepository, name: flux-system, namespace: flux-system}}}
  values: {migrates: true}\n";

/// A hook as `helm template` prints it for this release.
fn helm_hook(release: &str) -> String {
    let labels = format!("metadata: {{labels: {{release: {release}, heritage: Helm}}, ");
    JOB.replace("argocd.argoproj.io/hook: Sync", "helm.sh/hook: pre-upgrade")
        .replace("metadata: {", &labels)
}

#[test]
fn a_hook_that_goes_or_gets_another_name_destroys_nothing() {
    for (edit, said) in [
        ("rm app/job.yaml", "Stops running Job shop/migrate-one"),
        ("sed -i s/migrate-one/migrate-two/ app/job.yaml", "Plan: 1 to add."),
    ] {
        let team = without_project(&[
            ("root/app.yaml", &application("path: app")),
            ("app/a.yaml", &config_map("a")),
            ("app/job.yaml", JOB),
        ]);
        let text = review(&team, edit);
        assert!(text.contains(said), "{text}");
        assert!(!text.contains("to destroy") && !text.contains("work in flight"), "{text}");
    }
}

#[test]
fn beside_a_release_only_the_hook_of_its_chart_is_not_deleted() {
    let template = format!("{{{{ if .Values.migrates }}}}\n{}{{{{ end }}}}\n", helm_hook("web"));
    let committed = |release: &str| helm_hook(release).replace("migrate-one", "committed");
    let edit_release = "sed -i s/1h/2h/ app/release.yaml";
    for (release, edit, is_deleted) in [
        ("web", "sed -i s/true/false/ app/release.yaml".to_owned(), false),
        ("web", "rm app/templates/job.yaml; sed -i /job/d app/kustomization.yaml".to_owned(), true),
        ("web", format!("echo > app/templates/job.yaml; {edit_release}"), true),
        ("web", format!("sed -i /job/d app/kustomization.yaml; {edit_release}"), true),
        ("other", format!("sed -i /job/d app/kustomization.yaml; {edit_release}"), true),
    ] {
        let team = without_project(&[
            ("cluster/app.yaml", FLUX),
            ("app/kustomization.yaml", "resources:\n- release.yaml\n- templates/job.yaml\n"),
            ("app/release.yaml", RELEASE),
            ("app/templates/job.yaml", &committed(release)),
            ("chart/Chart.yaml", CHART),
            ("chart/templates/job.yaml", &template),
        ]);
        let text = review(&team, &edit);
        assert_eq!(text.contains("1 to destroy"), is_deleted, "{edit}\n{text}");
        assert_eq!(text.contains("deletes no run of it"), !is_deleted, "{edit}\n{text}");
    }
}

#[test]
fn a_committed_hook_that_goes_with_its_release_is_deleted() {
    let team = without_project(&[
        ("cluster/app.yaml", FLUX),
        ("app/kustomization.yaml", "resources:\n- release.yaml\n- job.yaml\n- a.yaml\n"),
        ("app/release.yaml", RELEASE),
        ("app/job.yaml", &helm_hook("web")),
        ("app/a.yaml", &config_map("a")),
        ("chart/Chart.yaml", CHART),
    ]);
    let text = review(&team, "sed -i '/job/d; /release/d' app/kustomization.yaml");
    assert!(text.contains("2 to destroy") && !text.contains("is a hook"), "{text}");
}

#[test]
fn a_hook_for_the_deletion_of_its_release_does_not_restart() {
    for (event, restarts) in [("post-delete", false), ("post-delete,post-install", true)] {
        let hook = format!(
            "apiVersion: apps/v1\nkind: DaemonSet\nmetadata: {{name: clean, labels: {{release: web, heritage: Helm}}, annotations: {{helm.sh/hook: '{event}'}}}}
spec: {{selector: {{matchLabels: {{a: b}}}}, template: {{metadata: {{labels: {{a: b}}}}, spec: {{containers: [{{name: c, image: 'c:1.4'}}]}}}}}}\n"
        );
        let chart = [("chart/Chart.yaml", CHART), ("chart/templates/hook.yaml", &hook)];
        let of_argo_cd = application("path: chart");
        let release = RELEASE.replace("./chart,", "./chart, reconcileStrategy: Revision,");
        let of_flux = [("cluster/app.yaml", FLUX), ("app/release.yaml", release.as_str())];
        for deployer in [&[("root/app.yaml", of_argo_cd.as_str())][..], &of_flux] {
            let team = without_project(&[&chart, deployer].concat());
            let text = review(&team, "sed -i s/1.4/1.5/ chart/templates/hook.yaml");
            assert_eq!(text.contains("restarts"), restarts, "{text}");
        }
    }
}

#[test]
fn two_applications_do_not_share_an_object_whose_name_is_generated() {
    let job = JOB.replace("name: migrate-one", "generateName: migrate-");
    let owner = |name: &str| {
        application(&format!("path: {name}")).replace("name: app", &format!("name: {name}"))
    };
    let team = without_project(&[
        ("root/cart.yaml", &owner("cart")),
        ("root/web.yaml", &owner("web")),
        ("cart/a.yaml", &config_map("a")),
        ("cart/job.yaml", &job),
        ("web/job.yaml", &job),
    ]);
    let text = review(&team, "rm cart/job.yaml");
    assert!(text.contains("-kind: Job") && !text.contains("to destroy"), "{text}");
}
