//! `countersign drift` for clusters and folders.

use serde_json::{Value, json};

use super::{commit, differences, drift, edit, manifests, restore, ship, web};
use crate::cli::kube_project::KubeProject;
use crate::cli::shop::Shop;
use crate::support::cluster::client::{MERGE, path};

fn scale(project: &KubeProject<'_>, by: &str, replicas: u8) {
    let place = format!("{}/scale?fieldManager={by}", path(&web(project, 1, &[])));
    let patch = json!({"spec": {"replicas": replicas}});
    assert_eq!(project.admin().patch(&place, MERGE, &patch).0, 200);
}

#[test]
fn changes_by_people_are_named_and_restored_and_those_of_controllers_are_left() {
    let project = KubeProject::new();
    let shop = &project.shop;
    let [flags, prices] =
        ["flags", "prices"].map(|name| project.map(name, &json!({"a": "1", "b": "1"})));
    let service =
        project.object("v1", "Service", "web", &json!({"spec": {"ports": [{"port": 80}]}}));
    let all = [flags.clone(), prices.clone(), web(&project, 1, &[]), service];
    ship(shop, "first", &manifests(shop, &all));
    edit(&project, "reloader", &flags, &json!({"metadata": {"annotations": {"seen": "yes"}}}));
    scale(&project, "autoscaler", 1);
    assert_eq!(drift(shop, 0)["compared"], 4);

    edit(&project, "kubectl-edit", &flags, &json!({"data": {"a": "2", "b": null, "c": "2"}}));
    scale(&project, "kubectl", 2);
    project.gone(&prices);
    let mark = project.cluster.mark();
    let report = drift(shop, 2);
    let expected =
        ["flags .data.a", "flags .data.b", "flags .data.c", "prices missing", "web .spec.replicas"];
    assert_eq!(differences(&report), expected);
    let field = &report["items"][0]["fields"][0];
    assert_eq!([&field["applied"], &field["live"], &field["by"]], ["1", "2", "kubectl-edit"]);
    for (format, line) in [
        ("text", ".data.a: was \"1\", is \"2\" (by kubectl-edit at "),
        ("markdown", "  - `.data.a`: was `\"1\"`, is `\"2\"` (by `kubectl-edit` at "),
    ] {
        let page = shop.run(&["drift", "--trusted", ".", "-o", format]).exits(2).stdout;
        let object = format!("ConfigMap {}/prices", project.name());
        assert!(page.contains(line) && page.contains(&object), "{page}");
    }
    assert_eq!(project.writes(mark), []);

    restore(shop);
    assert_eq!(
        [project.data("flags"), project.data("prices")],
        [flags["data"].clone(), prices["data"].clone()]
    );
    assert_eq!(project.admin().read(&path(&flags))["metadata"]["annotations"]["seen"], "yes");
    drift(shop, 0);

    // What cannot be read is neither missing nor in order.
    project.ungranted();
    let report = drift(shop, 1);
    assert_eq!((&report["state"], &report["items"]), (&json!("unreadable"), &json!([])));
}

#[test]
fn a_changed_secret_is_found_and_restored_without_being_shown_or_recorded() {
    let project = KubeProject::new();
    let shop = &project.shop;
    let place = format!("Secret/{}/login#/stringData/word", project.name());
    let entry = format!(
        "\n[secrets.word]\nenv = \"WORD\"\ntargets = [\"main\"]\npointers = [\"{place}\"]\n"
    );
    shop.write("shop/countersign.toml", shop.text("shop/countersign.toml") + &entry);
    shop.exports("WORD", "canary-applied");
    let data = json!({"stringData": {"word": {"$secret": "word"}}});
    let secret = project.object("v1", "Secret", "login", &data);
    ship(shop, "first", &manifests(shop, std::slice::from_ref(&secret)));
    drift(shop, 0);
    let by_hand = json!({"stringData": {"word": "canary-by-hand", "more": "canary-added"}});
    edit(&project, "kubectl-edit", &secret, &by_hand);
    assert_eq!(differences(&drift(shop, 2)), ["login .data.more", "login .data.word"]);
    restore(shop);
    drift(shop, 0);
    let all = shop.told() + &shop.text(&format!("{}/applied/prod/main.json", shop.ledger()));
    // The second is how `canary` begins in Base64.
    assert!(!all.contains("canary") && !all.contains("Y2FuYXJ5"), "{all}");

    shop.write("state/masking", "ab".repeat(32));
    assert!(drift(shop, 1)["unreadable"][0].as_str().unwrap().contains("masking key"));
}

#[test]
fn a_file_that_changed_since_its_plan_is_named_with_its_author() {
    let shop = Shop::approved();
    assert_eq!(drift(&shop, 0)["compared"], 0);
    shop.run(&["apply", "plans/scale-web", "--trusted", "."]).exits(0);
    let file = "shop/manifests/shop/web.yaml";
    let commented = format!("# A comment\n{}", shop.text(file));
    shop.write(file, &commented);
    assert_eq!(drift(&shop, 0)["compared"], 2);

    shop.write(file, commented.replace("replicas: 5", "replicas: 7"));
    assert_eq!(drift(&shop, 2)["items"][0]["by"], Value::Null);
    commit(&shop);
    let report = drift(&shop, 2);
    assert_eq!(differences(&report), ["web.yaml .spec.replicas"]);
    assert_eq!(report["items"][0]["by"], "Person");
    restore(&shop);
    assert!(shop.text(file).contains("replicas: 5"));
    drift(&shop, 0);
}

#[test]
fn drift_is_kept_or_overwritten_by_a_plan_of_another_name() {
    let project = KubeProject::new();
    let shop = &project.shop;
    let flags = project.map("flags", &json!({"a": "1"}));
    let before = shop.run(&["drift", "--trusted", "."]).exits(0).stdout;
    assert!(before.contains("nothing was compared"), "{before}");
    ship(shop, "first", &manifests(shop, std::slice::from_ref(&flags)));

    edit(&project, "kubectl-edit", &flags, &json!({"data": {"a": "2"}}));
    let changed = project.map("flags", &json!({"a": "2"}));
    let kept = ship(shop, "kept", &manifests(shop, &[changed])).stdout;
    assert!(kept.contains("records what the cluster has as applied"), "{kept}");
    drift(shop, 0);

    project.gone(&flags);
    let again = ["--again", "plans/first"];
    shop.run(&[&["plan", "--trusted", "."], &again[..]].concat()).exits(1).says(&["--name"]);
    ship(shop, "second", &again);
    assert_eq!(project.data("flags"), flags["data"]);
}
