//! A registry that is busy or gone costs no plan and no approval.

use serde_json::json;

use super::as_helm::package;
use super::downloads::release;
use super::registry::{CHART, Registry};
use super::signed_sources::team;
use super::{object, stream, write};
use crate::team::requests::signed_sources::deployment;
use crate::team::requests::team::Team;

const UPGRADE: &str = "sed -i '/version/s/1\\.0\\.0/1.1.0/' cluster/all.yaml";

const DEFINITION: &str = "{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, \
    metadata: {name: stores.a.example}, spec: {group: a.example, scope: Namespaced, \
    names: {kind: Store, plural: stores}, versions: [{name: v1, served: true, storage: true}]}}";

fn team_with_chart(more: &[(&str, &str)]) -> (Team, Registry) {
    let (home, registry) = (tempfile::tempdir().unwrap(), Registry::start());
    let chart = home.path().join("echo");
    write(&chart.join("Chart.yaml"), "{apiVersion: v2, name: echo, version: 1.0.0}");
    let template = deployment("web").replace(":1.0", ":{{ .Chart.Version }}");
    write(&chart.join("templates/web.yaml"), &template);
    write(&chart.join("crds/store.yaml"), DEFINITION);
    for version in ["1.0.0", "1.1.0"] {
        registry.push(version, &[(CHART, &package(home.path(), &chart, version))]);
    }
    let text = stream(&release(&registry.url(), "1.0.0"));
    let files = [&[("cluster/all.yaml", text.as_str())], more].concat();
    (team("flux", &json!(registry.url()).to_string(), &files), registry)
}

#[test]
fn an_approved_plan_outlasts_an_outage() {
    let (team, registry) = team_with_chart(&[]);
    let kept = "COUNTERSIGN_DOWNLOADS=$PWD/../kept";
    team.says(&format!("{UPGRADE}; {kept} check"), 11, "one-apps");
    assert_eq!(std::fs::read_dir(team.path("../kept")).unwrap().count(), 2);
    let approved = team.ok("approve bob >/dev/null; git rev-parse HEAD:plans");

    registry.state().refusals = vec!["503 Service Unavailable"; 50];
    team.says("check", 1, "still answers 503");
    registry.state().refusals = vec!["404 Not Found"; 50];
    team.says("check", 1, "cannot be downloaded, so plans/one-apps is left as it is");
    team.says("cs plan --base main", 1, "or delete plans/one-apps");
    assert_eq!(team.ok("save; git rev-parse HEAD:plans"), approved);

    registry.state().refusals.clear();
    registry.state().storage_logins.clear();
    team.says(&format!("{kept} check"), 0, "may be merged");
    assert_eq!(registry.state().storage_logins.len(), 0, "the charts were kept");

    // The way on, if the source stays away.
    registry.state().refusals = vec!["404 Not Found"; 50];
    team.ok("rm -r plans/one-apps; check || true; grep -q effect-unknown plans/one-apps/plan.json");
}

#[test]
fn a_server_that_stays_busy_can_be_taken_out() {
    let settings = "resources: [all.yaml]\nconfigMapGenerator: [{name: notes, namespace: shop, files: [notes.md]}]";
    let (team, registry) =
        team_with_chart(&[("cluster/kustomization.yaml", settings), ("cluster/notes.md", "a")]);
    registry.state().refusals = vec!["503 Service Unavailable"; 500];
    team.says("echo b > cluster/notes.md; check", 1, "changes only countersign.toml");
    team.says("branch two; echo b > README.md; check", 1, "still answers 503");

    team.says(
        "branch three; sed -i 's/^allow = .*/allow = []/' countersign.toml; check",
        11,
        "rules",
    );
    team.says("approve bob; check", 0, "may be merged");
    team.ok("land");
    team.says("branch four; echo > cluster/all.yaml; check", 10, "Wrote plans/four-apps");
}

#[test]
fn an_outage_of_one_chart_does_not_hide_a_deletion_in_another() {
    let store = "{{ if .Capabilities.APIVersions.Has \"a.example/v1\" }}\n\
        {apiVersion: a.example/v1, kind: Store, metadata: {name: orders}}\n{{ end }}";
    let (team, registry) = team_with_chart(&[
        ("cluster/db.yaml", &stream(&[object("HelmRelease", "db", "{}")])),
        ("charts/echo/Chart.yaml", "{apiVersion: v2, name: echo, version: 1.0.0}"),
        ("charts/echo/templates/db.yaml", &deployment("db")),
        ("charts/echo/templates/store.yaml", store),
    ]);
    team.says("rm charts/echo/templates/store.yaml; check", 10, "orders");
    let planned = team.read("plans/one-apps/plan.json");
    registry.state().refusals = vec!["404 Not Found"; 500];
    team.says("check", 1, "cannot be downloaded, so plans/one-apps is left as it is");
    assert_eq!(team.read("plans/one-apps/plan.json"), planned);

    // A source that stays away does not hinder other edits, or a second run for them.
    team.says(
        "branch two; sed -i s/:1.0/:2.0/ charts/echo/templates/db.yaml; check",
        11,
        "two-apps",
    );
    team.says("check", 11, "two-apps");
    team.says("sed -i s/:2.0/:3.0/ charts/echo/templates/db.yaml; check", 11, "two-apps");
    team.says("rm charts/echo/templates/store.yaml; check", 11, "two-apps");
}
