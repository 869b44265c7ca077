//! Edits, branches and commits.

use super::{assert_prints, commit, committed, run_git, web};

const SCALED: &str = "Scales Deployment shop/web from 2 to 5.";
const LOST: &str = "DATA-LOSS: deletes PersistentVolumeClaim shop/uploads";

#[test]
fn uncommitted_edits_come_first_and_then_the_branch() {
    let shop = committed();
    shop.run(&["diff"]).exits(0).says(&["countersign diff HEAD"]);
    run_git(&shop, &["switch", "--quiet", "--create", "more"]);
    shop.write("shop/k8s/web.yaml", web(5, "1.0"));
    commit(&shop, "More");
    assert_prints(&shop.run(&["diff"]).exits(0), &[SCALED]);

    std::fs::remove_file(shop.path("shop/k8s/claim.yaml")).unwrap();
    let run = shop.run(&["diff"]).exits(0);
    assert_prints(&run, &["uncommitted", LOST]);
    assert!(!run.stdout.contains("replicas"), "{}", run.stdout);
}

#[test]
fn nothing_is_written_to_the_repository_and_no_key_is_made() {
    let shop = committed();
    shop.write("shop/k8s/new.yaml", web(1, "1.0").replace("name: web,", "name: new,"));
    let state = || [run_git(&shop, &["count-objects"]), run_git(&shop, &["status", "--short"])];
    let before = state();
    assert_prints(&shop.run(&["diff"]).exits(0), &["Creates Deployment shop/new"]);
    assert_eq!(state(), before);
    assert!(!shop.path("state/keys").exists() && !shop.path("state/masking").exists());
}

#[test]
fn a_commit_or_a_range_needs_no_checkout() {
    let shop = committed();
    shop.write("shop/k8s/web.yaml", web(5, "1.0"));
    commit(&shop, "More");
    run_git(&shop, &["rm", "--quiet", "-r", "k8s"]);
    shop.write("shop/notes.txt", "gone\n");
    commit(&shop, "Close the shop");

    assert_prints(&shop.run(&["diff", "HEAD~"]).exits(0), &["\"More\"", SCALED]);
    assert_prints(&shop.run(&["diff", "HEAD~2..HEAD~"]).exits(0), &[SCALED]);
    assert_prints(&shop.run(&["diff", "HEAD~2"]).exits(0), &["Creates"]);
    assert_prints(&shop.run(&["diff", "HEAD"]).exits(0), &[LOST, "Not understood", "notes.txt"]);
    assert_eq!(shop.run(&["diff", "nowhere"]).exits(1).says(&["nowhere"]).stdout, "");
}

#[test]
fn fail_on_takes_a_class_or_a_denial() {
    let shop = committed();
    shop.write("shop/k8s/web.yaml", web(2, "1.1"));
    for (threshold, code) in [("mutating", 2), ("disruptive", 2), ("outage,deny", 0), ("bad", 64)] {
        shop.run(&["diff", "--fail-on", threshold]).exits(code);
    }
    shop.write(
        "policies/frozen.rego",
        "package frozen\n\ndeny contains \"it is frozen\" if true\n",
    );
    let run = shop.run(&["diff", "--policy", "../policies", "--fail-on", "deny"]).exits(10);
    assert_prints(&run, &["DENIED", "it is frozen"]);
}

#[test]
fn a_manifest_that_does_not_parse_is_never_no_change() {
    let shop = committed();
    shop.write("shop/k8s/web.yaml", web(2, "1.0") + "  paused: [\n");
    let run = shop.run(&["diff", "--fail-on", "disruptive"]);
    assert_ne!(run.code, Some(0), "{run:#?}");
    assert_prints(&run, &["web.yaml"]);
    assert!(!run.stdout.contains("No object changes"), "{run:#?}");
}

#[test]
fn a_root_module_is_named_and_not_run() {
    let shop = committed();
    shop.write("shop/infra/main.tf", "resource \"terraform_data\" \"web\" {}\n");
    let report = shop.run(&["diff", "-o", "json"]).exits(0).json();
    assert_eq!(report["modulesNotRun"], serde_json::json!(["infra"]));
    shop.run(&["diff", "--fail-on", "deny"]).exits(1).says(&["has no review"]);
    assert_prints(
        &shop.run(&["diff"]).exits(0),
        &["Not rendered: effect unknown", "terraform show -json"],
    );
}

#[test]
fn diff_and_plan_give_the_same_review() {
    let shop = committed();
    shop.run(&["init"]).exits(0);
    commit(&shop, "Countersign");
    run_git(&shop, &["switch", "--quiet", "--create", "manifests"]);
    shop.write("shop/k8s/web.yaml", web(5, "1.1"));
    std::fs::remove_file(shop.path("shop/k8s/claim.yaml")).unwrap();

    let draft = shop.run(&["diff", "-o", "json"]).exits(0).json();
    shop.run(&["plan"]).exits(0);
    let planned = shop.run(&["review", "plans/manifests", "-o", "json"]).exits(0).json();
    assert_eq!(draft["class"], "data-loss");
    for member in ["summary", "changes", "impact"] {
        assert_eq!(draft["reviews"][0][member], planned[0][member], "{member}");
    }
}
