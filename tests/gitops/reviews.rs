//! What reviews say about applications: their objects decide, and the first sentence is true.

use serde_json::{Value, json};

use super::downloads::{file_server, publish, release};
use super::requests::CLAIM;
use super::signed_sources::team;
use super::{object, stream};
use crate::requests::signed_sources::deployment;
use crate::requests::team::Team;

const CHART: (&str, &str) =
    ("charts/echo/Chart.yaml", "{apiVersion: v2, name: echo, version: 1.0.0}");

/// Plans an edit on a new branch, and returns the review.
fn review(team: &Team, script: &str) -> Value {
    team.ok(&format!(
        "git reset -q --hard; branch two; {script}; save; cs plan --base main || true"
    ));
    let printed = team.ok("cs review plans/two* -o json 2>/dev/null || true");
    serde_json::from_str::<Value>(&printed).unwrap()[0].take()
}

#[track_caller]
fn assert_begins(review: &Value, class: &str, start: &str) {
    let summary = review["summary"].as_str().unwrap();
    assert!(
        review["class"] == class && summary.starts_with(start),
        "{}: {summary}",
        review["class"]
    );
}

#[test]
fn a_move_is_denied_and_its_safe_order_is_not() {
    let roots = ["db", "web"].map(|name| object("Kustomization", name, &format!("path: {name}")));
    let (roots, web, db) = (stream(&roots), deployment("web"), deployment("db"));
    let files = [
        ("cluster/all.yaml", roots.as_str()),
        ("db/claim.yaml", CLAIM),
        ("db/db.yaml", &db),
        ("web/web.yaml", &web),
    ];
    let team = team("flux", "", &files);
    let moved = review(&team, "git mv db/claim.yaml web/");
    let sentence = "Moves PersistentVolumeClaim shop/data from Kustomization flux-system/db to Kustomization flux-system/web";
    assert_begins(&moved, "data-loss", sentence);
    assert_eq!(moved["verdict"]["deny"][0]["rule"], "countersign.destruction.data_loss");
    let guard = "kustomize.toolkit.fluxcd.io/prune: disabled";
    team.says("cs review plans/two* || true", 0, &format!("(1) give it the annotation `{guard}`"));

    team.ok("git switch -q main");
    team.write(
        "db/claim.yaml",
        &CLAIM.replace("shop}", &format!("shop, annotations: {{{guard}}}}}")),
    );
    team.ok("git commit -qam Guard");
    assert_eq!(review(&team, "git mv db/claim.yaml web/")["changes"], json!([]));
    assert_begins(
        &review(&team, "git rm -q db/claim.yaml"),
        "mutating",
        "Leaves PersistentVolumeClaim shop/data behind",
    );
    let broken = review(&team, "echo '[' > db/claim.yaml");
    assert_begins(&broken, "data-loss", "Cannot build Kustomization flux-system/db, so");
}

#[test]
fn rules_guess_from_values_only_where_the_objects_are_not_known() {
    let values = "values: {persistence: {enabled: true}, ingress: {enabled: false}}";
    let roots = stream(&[object("HelmRelease", "web", values)]);
    let edit = "sed -i 's/enabled: true/enabled: off/; s/enabled: false/enabled: true/; s/enabled: off/enabled: false/' cluster/all.yaml";
    let asks = "{{ if .Capabilities.APIVersions.Has \"db.example/v1\" }}{{ end }}";
    for (template, class, flags) in [
        ("", "mutating", json!([])),
        (asks, "data-loss", json!([])),
        ("{{ fail \"always\" }}", "data-loss", json!(["exposure"])),
    ] {
        let template = deployment("web") + template;
        let files = [
            ("cluster/all.yaml", roots.as_str()),
            CHART,
            ("charts/echo/templates/web.yaml", &template),
        ];
        let review = review(&team("flux", "", &files), edit);
        let release = &review["changes"][0];
        assert_eq!((&release["class"], &release["flags"]), (&json!(class), &flags), "{review}");
    }
}

#[test]
fn a_setting_that_no_build_shows_keeps_its_rule() {
    let roots =
        stream(&[object("Kustomization", "web", "{path: web, decryption: {provider: sops}}")]);
    let team =
        team("flux", "", &[("cluster/all.yaml", &roots), ("web/web.yaml", &deployment("web"))]);
    assert_begins(
        &review(&team, "sed -i '/decryption/d; /sops/d' cluster/all.yaml"),
        "outage",
        "Removes decryption",
    );
}

#[test]
fn a_selector_of_undeclared_clusters_keeps_its_rule() {
    let template = json!({
        "metadata": {"name": "web-{{name}}"}, "spec": object("Application", "", "source: {path: web}")["spec"],
    });
    let generator = json!({"clusters": {"selector": {"matchLabels": {"tier": "any"}}}});
    let spec = json!({"generators": [generator], "template": template});
    let roots = stream(&[object("ApplicationSet", "all", &spec.to_string())]);
    let team =
        team("argocd", "", &[("cluster/all.yaml", &roots), ("web/web.yaml", &deployment("web"))]);
    assert_eq!(review(&team, "sed -i s/any/gold/ cluster/all.yaml")["class"], "data-loss");
}

#[test]
fn a_download_is_a_note_and_no_change() {
    let home = tempfile::tempdir().unwrap();
    let chart = home.path().join("echo");
    super::write(&chart.join("Chart.yaml"), CHART.1);
    super::write(&chart.join("templates/web.yaml"), &deployment("web"));
    let server = file_server(home.path());
    for version in ["1.0.0", "2.0.0"] {
        publish(home.path(), &chart, version);
    }
    let url = format!("http://{}", server.address);
    let team = team(
        "flux",
        &format!("'{url}'"),
        &[("cluster/all.yaml", &stream(&release(&url, "1.0.0")))],
    );
    let review = review(&team, "sed -i s/1.0.0/2.0.0/ cluster/all.yaml");
    assert_begins(&review, "mutating", "Changes chart");
    assert_eq!(review["changes"].as_array().unwrap().len(), 1, "{review}");
    assert_eq!(review["buildRecords"][0]["after"]["kind"], "RemoteSources");
    assert_eq!(review["verdict"]["warn"], json!([]));
    let text = team.says("cs review plans/two*", 0, "echo 2.0.0");
    assert!(text.contains("Downloads ") && !text.contains("RemoteSources"), "{text}");
}

#[test]
fn a_root_folder_that_moves_stops_the_controller() {
    let sync = json!({"kind": "GitRepository", "url": super::URL, "ref": "refs/heads/main", "path": "cluster"});
    for root in [
        object("FluxInstance", "flux", &json!({"sync": sync}).to_string()),
        object("Kustomization", "flux-system", "path: cluster"),
    ] {
        let roots = stream(&[root, object("Kustomization", "db", "path: db")]);
        let team = team("flux", "", &[("cluster/all.yaml", &roots), ("db/claim.yaml", CLAIM)]);
        let moved = review(&team, "git mv cluster next; sed -i s/cluster/next/ next/all.yaml");
        let sentence = "Removes the controller's root folder, so it stops updating";
        assert_begins(&moved, "data-loss", sentence);
        team.says("cs review plans/two* || true", 0, "(1) copy all that must stay");
    }
}
