//! Releases that a program other than Helm's command has installed, and objects that move between
//! releases.

use serde_json::{Value, json};

use super::helm::{empower, helm, map, release, template};
use super::{commit, differences, drift, edit, plan, ship};
use crate::cli::kube_project::KubeProject;

/// Installs the chart, with the field manager that Helm's library has in the program `client`.
fn install_as(project: &KubeProject<'_>, client: &str, server_side: bool) {
    empower(project);
    helm(project, &["install", "main", "chart", &format!("--server-side={server_side}")]);
    let path = project.namespace.path("configmaps/settings");
    let rename =
        json!([{"op": "replace", "path": "/metadata/managedFields/0/manager", "value": client}]);
    assert_eq!(project.admin().patch(&path, "application/json-patch+json", &rename).0, 200);
}

#[test]
fn fields_that_the_chart_drops_go_whoever_installed_them() {
    let project = release();
    template(&project, "all", &map("settings", "", "a: one, b: one, c: one"));
    install_as(&project, "deployer_v1.0.0", false);
    let settings = project.map("settings", &json!({}));
    edit(&project, "deployer_v1.1.0", &settings, &json!({"data": {"upgraded": "one"}}));
    edit(&project, "injector", &settings, &json!({"data": {"injected": "one"}}));

    template(&project, "all", &map("settings", "", "a: two, c: one"));
    ship(&project.shop, "takeover", &[]);
    assert_eq!(project.data("settings"), json!({"a": "two", "c": "one", "injected": "one"}));
    commit(&project.shop);
    // The earlier client still shares what the takeover did not change.
    template(&project, "all", &map("settings", "", "a: two"));
    ship(&project.shop, "later", &[]);
    assert_eq!(project.data("settings"), json!({"a": "two", "injected": "one"}));
    assert_eq!(differences(&drift(&project.shop, 0)), [""; 0]);
}

#[test]
fn a_release_of_flux_needs_force_once() {
    let project = release();
    let label = "labels: {helm.toolkit.fluxcd.io/name: main}\n  annotations";
    let by_flux = map("settings", "", "a: one, b: one, c: one").replace("annotations", label);
    template(&project, "all", &by_flux);
    install_as(&project, "helm-controller", true);

    template(&project, "all", &map("settings", "", "a: one, c: one"));
    let refused = plan(&project.shop, "takeover", &[]);
    assert!(refused.stdout.contains("BLOCKED") && refused.stdout.contains("Flux"), "{refused:#?}");
    ship(&project.shop, "takeover", &["--force-conflicts"]);
    assert_eq!(project.data("settings"), json!({"a": "one", "c": "one"}));
    commit(&project.shop);
    template(&project, "all", &map("settings", "", "a: two"));
    ship(&project.shop, "later", &[]);
    assert_eq!(project.data("settings"), json!({"a": "two"}));
}

#[test]
fn what_another_release_has_adopted_is_left_alone() {
    let project = release();
    let shop = &project.shop;
    empower(&project);
    template(&project, "all", &(map("settings", "", "a: one") + &map("moved", "", "a: one")));
    ship(shop, "install", &[]);
    commit(shop);
    shop.write("other/Chart.yaml", "apiVersion: v2\nname: other\nversion: 1.0.0\n");
    shop.write("other/templates/all.yaml", map("moved", "", "a: other"));
    helm(&project, &["install", "other", "../other", "--take-ownership", "--force-conflicts"]);
    let owner = format!("release {}/other", project.name());

    template(&project, "more", &map("more", "", "a: one"));
    plan(shop, "upgrade", &[]).exits(1).says(&["/moved is in", &owner]);
    std::fs::remove_dir_all(shop.path("shop/chart")).unwrap();
    let review = ship(shop, "uninstall", &[]);
    let said = (review.stdout + &review.stderr).split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(said.contains(&format!("moved is left alone: {owner}")), "{said}");
    assert_eq!(project.data("settings"), Value::Null);
    assert_eq!(project.data("moved"), json!({"a": "other"}));
}

#[test]
fn a_hook_that_no_policy_deletes_keeps_its_uid_as_with_helm() {
    let (ours, theirs) = (release(), release());
    empower(&theirs);
    let hook = "helm.sh/hook: 'pre-install,pre-upgrade', helm.sh/hook-delete-policy: hook-failed";
    let mut uids = Vec::new();
    for version in ["one", "two"] {
        let data = format!("a: {version}");
        for project in [&ours, &theirs] {
            template(project, "all", &(map("settings", "", &data) + &map("claim", hook, &data)));
        }
        helm(&theirs, &["upgrade", "--install", "main", "chart"]);
        ship(&ours.shop, version, &[]);
        commit(&ours.shop);
        uids.push([&ours, &theirs].map(|project| {
            assert_eq!(project.data("claim"), json!({"a": version}));
            project.admin().read(&project.namespace.path("configmaps/claim"))["metadata"]["uid"]
                .clone()
        }));
    }
    assert_eq!(uids[0], uids[1]);
}
