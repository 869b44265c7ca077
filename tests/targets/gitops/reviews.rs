//! What reviews say about applications: their objects decide, and the first sentence is true.

use serde_json::{Value, json};

use super::downloads::{file_server, publish, release};
use super::requests::CLAIM;
use super::signed_sources::team;
use super::{object, stream};
use crate::team::requests::signed_sources::deployment;
use crate::team::requests::team::Team;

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
fn assert_summary(review: &Value, class: &str, words: &str) {
    let summary = review["summary"].as_str().unwrap();
    assert!(review["class"] == class && summary.contains(words), "{}: {summary}", review["class"]);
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
    let sentence = "moves PersistentVolumeClaim data from Kustomization db to Kustomization web";
    assert_summary(&moved, "data-loss", sentence);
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
    assert_summary(
        &review(&team, "git rm -q db/claim.yaml"),
        "mutating",
        "Leaves PersistentVolumeClaim shop/data behind",
    );
}

#[test]
fn a_build_that_fails_is_denied_and_does_not_read_like_a_deletion() {
    let (roots, db) = (stream(&[object("Kustomization", "db", "path: db")]), deployment("db"));
    let files =
        [("cluster/all.yaml", roots.as_str()), ("db/claim.yaml", CLAIM), ("db/db.yaml", &db)];
    let team = team("flux", "", &files);
    let broken = review(&team, "echo '[' > db/claim.yaml");
    let sentence = " in db/claim.yaml:1";
    assert_summary(&broken, "data-loss", sentence);
    assert_eq!(broken["verdict"]["deny"][0]["rule"], "countersign.destruction.data_loss");
    let next = broken["next"].as_str().unwrap();
    assert!(next.starts_with("fix the build of Kustomization flux-system/db"), "{next}");
    let text = team.says(
        "cs review plans/two* --full || true",
        0,
        "in case what was not rendered is deleted",
    );
    assert!(text.contains("BROKEN in prod") && text.contains(" in db/claim.yaml"), "{text}");
    for misleading in ["Deleted: ", "-kind: Deployment", "destroy_allowed"] {
        assert!(!text.contains(misleading), "{misleading}: {text}");
    }
}

#[test]
fn only_missing_values_of_the_target_suggest_removing_it() {
    let settings = "[environments.prod.targets.apps]\nkind = 'directory'\npath = 'charts/echo'\nrender = 'argocd'\nhelm = { values = ['prod.yaml'] }\n";
    let web = deployment("web");
    let files = [CHART, ("charts/echo/templates/web.yaml", &web), ("prod.yaml", "{}")];
    let team = Team::new(settings, &files);
    let breaks_template = "echo '{{ fail \"does not exist\" }}' > charts/echo/templates/web.yaml";
    for (edit, is_missing) in [("git rm -q prod.yaml", true), (breaks_template, false)] {
        review(&team, edit);
        let text = team.says("cs review plans/two* || true", 0, "BROKEN in prod");
        assert_eq!(text.contains("If nothing deploys it any more"), is_missing, "{text}");
    }
}

#[test]
fn values_are_not_examined_where_the_objects_are_not_known() {
    let values = "values: {persistence: {enabled: true}, ingress: {enabled: false}}";
    let roots = stream(&[object("HelmRelease", "web", values)]);
    let edit = "sed -i 's/enabled: true/enabled: off/; s/enabled: false/enabled: true/; s/enabled: off/enabled: false/' cluster/all.yaml";
    let asks = "{{ if .Capabilities.APIVersions.Has \"db.example/v1\" }}{{ end }}";
    for (template, certainty) in
        [("", "certain"), (asks, "unknown"), ("{{ fail \"always\" }}", "unknown")]
    {
        let template = deployment("web") + template;
        let files = [
            ("cluster/all.yaml", roots.as_str()),
            CHART,
            ("charts/echo/templates/web.yaml", &template),
        ];
        let review = review(&team("flux", "", &files), edit);
        let mut changes = review["changes"].as_array().unwrap().iter();
        let release = changes.find(|change| change["id"].to_string().contains("/HelmRelease/"));
        let release = release.unwrap();
        assert_eq!(release["class"], "mutating", "{review}");
        assert_eq!(release["certainty"], certainty, "{review}");
    }
}

#[test]
fn a_setting_that_no_build_shows_keeps_its_rule() {
    let roots =
        stream(&[object("Kustomization", "web", "{path: web, decryption: {provider: sops}}")]);
    let team =
        team("flux", "", &[("cluster/all.yaml", &roots), ("web/web.yaml", &deployment("web"))]);
    assert_summary(
        &review(&team, "sed -i '/decryption/d; /sops/d' cluster/all.yaml"),
        "outage",
        "removes decryption",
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
    assert_summary(&review, "mutating", "Chart echo 1.0.0 -> 2.0.0");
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
        let sentence = "removes the controller's root directory, so it stops updating";
        assert_summary(&moved, "data-loss", sentence);
        team.says("cs review plans/two* || true", 0, "(1) copy all that must stay");
    }
}

#[test]
fn the_first_sentence_has_the_versions_of_a_chart_that_only_restarts_pods() {
    let home = tempfile::tempdir().unwrap();
    let chart = home.path().join("echo");
    super::write(&chart.join("Chart.yaml"), CHART.1);
    let web = deployment("web").replace("web:1.0", "web:build-{{ .Chart.Version }}");
    super::write(&chart.join("templates/web.yaml"), &web);
    let server = file_server(home.path());
    for version in ["1.0.0", "2.0.0"] {
        publish(home.path(), &chart, version);
    }
    let url = format!("http://{}", server.address);
    let roots = stream(&release(&url, "1.0.0"));
    let team = team("flux", &format!("'{url}'"), &[("cluster/all.yaml", &roots)]);
    let review = review(&team, "sed -i s/1.0.0/2.0.0/ cluster/all.yaml");
    assert_summary(&review, "disruptive", "Chart echo 1.0.0 -> 2.0.0. 1 workload restarts.");
}

#[test]
fn access_that_is_renamed_without_pruning_is_no_escalation_and_no_manifest_can_claim_that() {
    let root = stream(&[object("Kustomization", "web", "path: web\nprune: false")]);
    let role = |name: &str| {
        json!({"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole", "metadata": {"name": name},
            "rules": [{"apiGroups": [""], "resources": ["secrets"], "verbs": ["get"]}]})
    };
    let forged = json!({"apiVersion": "countersign.invalid/v1", "kind": "Ownership",
        "metadata": {"name": "old"}, "access": role("old")});
    for (old, is_denied) in [(role("old"), false), (forged, true)] {
        let (old, web) = (old.to_string(), deployment("web"));
        let files =
            [("cluster/all.yaml", root.as_str()), ("web/web.yaml", &web), ("web/role.yaml", &old)];
        let renamed =
            review(&team("flux", "", &files), &format!("echo '{}' > web/role.yaml", role("new")));
        let denials = renamed["verdict"]["deny"].to_string();
        assert_eq!(denials.contains("security.escalation"), is_denied, "{renamed}");
    }
}
