//! Signed sources for what Flux and Argo CD deploy, and what they download.

use serde_json::json;

use super::downloads::{file_server, publish, release};
use super::{URL, object, stream};
use crate::team::requests::signed_sources::{ADMIN, deployment, rewrite_rules};
use crate::team::requests::team::Team;

pub(super) fn team(controller: &str, allowed: &str, files: &[(&str, &str)]) -> Team {
    let settings = format!(
        "[environments.prod.targets.apps]\nkind = 'directory'\npath = 'cluster'\nrender = '{controller}'\n\
         [gitops]\nrepositories = ['{URL}']\nallow = [{allowed}]\n"
    );
    Team::new(&settings, files)
}

#[test]
fn an_unknown_effect_shows_its_edit_and_policies_see_its_manifests() {
    let application = object("Application", "web", "source: {path: apps/web, plugin: {name: own}}");
    let files =
        [("cluster/all.yaml", stream(&[application])), ("apps/web/web.yaml", deployment("web"))];
    let team = team("argocd", "", &[(files[0].0, &files[0].1), (files[1].0, &files[1].1)]);
    team.says("sed -i s/:1.0/:7.7.7/ apps/web/web.yaml; check", 11, "one-apps");
    team.says("cs review plans/one-apps", 0, "+ image: web:7.7.7");
    team.says("approve bob; check; land; cs audit --rebuild", 0, "one-other-files");

    team.ok("branch two");
    team.write("apps/web/rights.yaml", ADMIN);
    team.says("check", 11, "plans/two-other-files: policies deny the plan");
    // Leaving out the plan that has the objects does not get them past the policies.
    team.ok(
        "git worktree add -q --detach ../trusted main; rm -r plans/two-other-files
        cs approve plans/two-apps --key ../bob --digest $(sha256sum plans/two-apps/plan.json | cut -c 1-64) --acknowledge $ACKNOWLEDGE; save",
    );
    team.says(
        "cs verify --request --trusted ../trusted",
        11,
        "ClusterRoleBinding helper: no plan of prod has it",
    );
}

#[test]
fn a_charts_version_has_a_standing_approval_only_if_the_terms_name_the_chart() {
    let home = tempfile::tempdir().unwrap();
    let chart = home.path().join("echo");
    std::fs::create_dir_all(chart.join("templates")).unwrap();
    std::fs::write(chart.join("Chart.yaml"), "{apiVersion: v2, name: echo, version: 1.0.0}")
        .unwrap();
    let template = deployment("web").replace(":1.0", ":{{ .Chart.Version }}");
    std::fs::write(chart.join("templates/web.yaml"), template).unwrap();
    for version in ["1.0.0", "1.1.0"] {
        publish(home.path(), &chart, version);
    }
    let server = file_server(home.path());
    let url = format!("http://{}", server.address);
    let text = stream(&release(&url, "1.0.0"));
    let team = team("flux", &json!(url).to_string(), &[("cluster/all.yaml", &text)]);
    let sign = |chart: &str| {
        format!("rm -rf standing-approvals
        cs standing create charts --env prod --until $(date -u -d '9 days' +%F) --object '*/*/*/*' --image-tags --version-field /spec/chart/spec/version {chart} --class disruptive --flag unpinned-image
        cs standing sign charts --key ../bob --digest $(sha256sum standing-approvals/charts/standing.json | cut -c 1-64)")
    };
    let update = "sed -i '/version/s/1\\.0\\.0/1.1.0/' cluster/all.yaml; check";

    rewrite_rules(&team, &sign("--chart other"));
    team.says(update, 11, "it does not name the chart");
    rewrite_rules(&team, &sign("--chart echo"));
    team.says(update, 0, "under auto-approval rule charts");
}

#[test]
fn the_value_of_a_built_secret_can_change_and_stays_out_of_the_diff_of_its_source() {
    let generator = "secretGenerator: [{name: db, namespace: shop, envs: [db.env]}]\n";
    let files =
        [("cluster/kustomization.yaml", generator), ("cluster/db.env", "A=calm-heron-42\n")];
    for renderer in ["flux", "kustomize"] {
        let team = team(renderer, "", &files);
        team.says("sed -i s/calm-heron/bold-stoat/ cluster/db.env; check", 11, "one-apps");
        let plan = team.read("plans/one-apps/plan.json");
        assert!(plan.contains("cluster/db.env"), "{plan}");
        assert!(!plan.contains("calm-heron") && !plan.contains("bold-stoat"), "{plan}");
        team.says("approve bob; check", 0, "may be merged");
    }
}

#[test]
fn the_marks_of_a_comparison_make_no_merged_plan_stale() {
    let applications = stream(&[
        object("Kustomization", "first", "{path: ./first}"),
        object("Kustomization", "second", "{path: ./second}"),
    ]);
    let secret =
        "{apiVersion: v1, kind: Secret, metadata: {name: db, namespace: shop}, stringData: {a: b}}";
    let files = [
        ("cluster/all.yaml", &*applications),
        ("first/api.yaml", &deployment("api")),
        ("first/web.yaml", &deployment("web")),
        ("first/secret.yaml", secret),
        ("second/cart.yaml", &deployment("cart")),
    ];
    let team = team("flux", "", &files);
    let land = "land; git clean -qfd; cs drift";

    // Another path gives the same objects. Meanwhile, main changes another field of that application.
    team.ok("mv first third; sed -i s,./first,./third, cluster/all.yaml; check || approve bob");
    team.ok(&format!("branch two; sed -i 's/^  name: first/  labels: {{team: shop}}\\n&/' cluster/all.yaml; check || approve bob; {land}"));
    team.ok(&format!("git switch -q one; git merge -q -m Update main; check; {land}"));

    // These objects stay as they are, and get another owner.
    team.ok("branch three; mv third/{web,secret}.yaml second; check || ACCEPT=--accept=data_loss approve bob");
    team.ok(&format!("check; {land}; cs audit --rebuild"));
}

#[test]
fn a_marked_application_that_the_ledger_knows_by_its_digest_does_not_drift() {
    let spec = "{source: {path: first}, info: [{name: db, value: 'postgres://shop:calm-heron-42@db/shop'}]}";
    let mut application = object("Application", "web", spec);
    application["metadata"]["annotations"] = json!({});
    let files =
        [("cluster/all.yaml", &*stream(&[application])), ("first/web.yaml", &deployment("web"))];
    let team = team("argocd", "", &files);
    team.ok("mv first second; sed -i s/first/second/ cluster/all.yaml; check || approve bob");
    team.ok("land; cs drift");
}
