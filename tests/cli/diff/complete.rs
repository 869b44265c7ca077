//! A review has every edit that Git shows, and its first line covers the whole change.

use proptest::sample::subsequence;
use proptest::test_runner::{Config, TestRng, TestRunner};

use super::super::shop::Shop;
use super::{assert_prints, commit, committed, repository, run_git, web};

/// Each file, a part of its text, and what an edit makes of that. The new text has a word of its own.
const EDITS: [(&str, &str, &str); 8] = [
    ("deploy/dev/web.yaml", "web:1.0", "web:edit-a"),
    ("deploy/prod/web.yaml", "web:1.0", "web:edit-b"),
    ("deploy/staging/web.yaml", "replicas: 2", "replicas: 3 # edit-c"),
    ("deploy/prod/flags.yaml", "kind:", "# edit-d\nkind:"),
    ("deploy/dev/flags.yaml", "a: b", "a: edit-e"),
    ("jsonnet/prod.libsonnet", "small", "edit-f"),
    ("infra/main.tf", "true", "edit-g"),
    ("deploy/prod/web.yaml", "name: web, image", "name: web, args: [edit-h], image"),
];

fn in_three_environments() -> Shop {
    let flags =
        "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: flags, namespace: shop}\ndata: {a: b}\n";
    let module = "resource \"terraform_data\" \"a\" {\n  provisioner \"local-exec\" {\n    command = \"true\"\n  }\n}\n";
    let shop =
        repository(&[("jsonnet/prod.libsonnet", "{size: 'small'}\n"), ("infra/main.tf", module)]);
    for environment in ["dev", "prod", "staging"] {
        shop.write(&format!("shop/deploy/{environment}/web.yaml"), web(2, "1.0"));
        shop.write(&format!("shop/deploy/{environment}/flags.yaml"), flags);
    }
    run_git(&shop, &["init", "--quiet", "--initial-branch", "main"]);
    commit(&shop, "Start");
    shop
}

fn replace(shop: &Shop, path: &str, old: &str, new: &str) {
    let path = format!("shop/{path}");
    let text = std::fs::read_to_string(shop.path(&path)).unwrap();
    shop.write(&path, text.replace(old, new));
}

#[test]
fn every_edit_in_the_diff_of_git_is_in_the_review() {
    let shop = in_three_environments();
    run_git(&shop, &["tag", "start"]);
    let config =
        Config { cases: 6, max_shrink_iters: 10, failure_persistence: None, ..Config::default() };
    let seed = TestRng::deterministic_rng(config.rng_algorithm);
    let edits = subsequence(EDITS.to_vec(), 2..=EDITS.len());
    let result = TestRunner::new_with_rng(config, seed).run(&edits, |edits| {
        run_git(&shop, &["reset", "--quiet", "--hard", "start"]);
        for (path, old, new) in &edits {
            replace(&shop, path, old, new);
        }
        commit(&shop, "Edit");
        let of_git = run_git(&shop, &["show", "--format="]);
        for format in ["text", "markdown"] {
            let review = shop.run(&["diff", "HEAD", "-o", format]).exits(0).stdout;
            for word in ('a'..='h').map(|letter| format!("edit-{letter}")) {
                assert_eq!(review.contains(&word), of_git.contains(&word), "{word}\n{review}");
            }
            if format == "text" {
                let first = review.lines().next().unwrap();
                let changes_prod = edits.iter().any(|(path, ..)| *path == "deploy/prod/web.yaml");
                assert!(first.len() <= 100 && first.contains("prod") == changes_prod, "{review}");
            }
        }
        Ok(())
    });
    result.unwrap();
}

#[test]
fn the_capacity_of_several_environments_is_added_up() {
    let shop = in_three_environments();
    let edit_all = |old: &str, new: &str| {
        for environment in ["dev", "prod", "staging"] {
            replace(&shop, &format!("deploy/{environment}/web.yaml"), old, new);
        }
    };
    edit_all("name: web, image", "name: web, resources: {requests: {cpu: 1}}, image");
    commit(&shop, "Ask for a core");
    edit_all("replicas: 2", "replicas: 7");
    assert_prints(&shop.run(&["diff"]).exits(0), &["+15 CPU cores"]);
}

#[test]
fn a_change_that_will_not_apply_has_its_errors_and_no_effects() {
    let shop = committed();
    replace(&shop, "k8s/web.yaml", "replicas: 2", "replicas: '0'");
    insta::assert_snapshot!(shop.run(&["diff"]).exits(0).stdout);
}

#[test]
fn the_diff_of_a_file_that_nothing_reads_has_no_secret() {
    let shop = committed();
    shop.write(
        "shop/settings.libsonnet",
        "{\n  size: 'large',\n  password: 'CANARY8f3kq92mzx',\n}\n",
    );
    shop.write("shop/db-password.txt", "CANARY-horse\n");
    for format in ["text", "markdown", "html"] {
        let review = shop.run(&["diff", "-o", format]).exits(0).stdout;
        assert!(review.contains("large") && !review.contains("CANARY"), "{review}");
    }
}

#[test]
fn an_error_in_one_environment_hides_no_outage_in_another() {
    let shop = in_three_environments();
    replace(&shop, "deploy/dev/web.yaml", "replicas: 2", "replica: 5");
    replace(&shop, "deploy/prod/web.yaml", "replicas: 2", "replicas: 0");
    let review = shop.run(&["diff"]).exits(0).stdout;
    assert!(review.starts_with("OUTAGE in prod") && review.contains("will be refused"), "{review}");
}

#[test]
fn a_reference_in_a_module_is_shown_and_a_literal_secret_is_not() {
    let shop = committed();
    let setting = |value: &str| {
        format!("  set {{\n    name  = \"oauth.clientSecret\"\n    value = {value}\n  }}\n")
    };
    let body = setting("data.vault.all.data[\"client\"]") + &setting("\"CANARY8f3kq92mzx\"");
    shop.write("shop/infra/main.tf", format!("resource \"helm_release\" \"a\" {{\n{body}}}\n"));
    let review = shop.run(&["diff"]).exits(0).stdout;
    assert!(review.contains("data.vault.all") && !review.contains("CANARY"), "{review}");
}

#[test]
fn one_edit_with_different_effects_is_one_row() {
    let shop = committed();
    let write = |tag: &str| {
        for (name, replicas) in [("a", 2), ("b", 2), ("c", 2), ("idle", 0)] {
            let text = web(replicas, tag).replacen("name: web", &format!("name: {name}"), 1);
            shop.write(&format!("shop/k8s/{name}.yaml"), text);
        }
    };
    write("1.0");
    commit(&shop, "More workloads");
    write("1.1");
    let run = shop.run(&["diff"]).exits(0);
    assert_eq!(run.stdout.matches("  ~ ").count(), 1, "{}", run.stdout);
    assert_prints(&run, &["their pods restart (3 of them)", "(Deployment shop/idle)"]);
}

#[test]
fn a_moved_secret_changes_only_if_its_bytes_do() {
    let shop = committed();
    shop.write(
        "shop/old/a.libsonnet",
        "{\n  a: 1,\n  size: 'large',\n  password: 'CANARY8f3kq92mzx',\n}\n",
    );
    shop.write("shop/old/password.txt", "CANARY-horse\n");
    commit(&shop, "Add settings");
    super::run_git(&shop, &["mv", "old", "new"]);
    for (old, new, changes_secret) in
        [("", "", false), ("large", "small", false), ("8f3", "7e2", true)]
    {
        replace(&shop, "new/a.libsonnet", old, new);
        let review = shop.run(&["diff", "--full"]).exits(0).stdout;
        assert_eq!(review.matches("Moved: ").count(), 2, "{review}");
        assert_eq!(review.contains("(hidden, new)"), changes_secret, "{review}");
        assert!(!review.contains("CANARY") && !review.contains("sha256"), "{review}");
    }
}

#[test]
fn the_headline_names_an_environment_that_only_an_unrendered_edit_has() {
    let shop = committed();
    replace(&shop, "k8s/web.yaml", "replicas: 2", "replicas: 3");
    shop.write("shop/apps/staging/web.libsonnet", "{replicas: 3}\n");
    shop.run(&["diff"]).exits(0).prints("Edits staging/.");
}

#[test]
fn a_long_alarm_about_a_rename_keeps_the_whole_name() {
    let shop = committed();
    replace(&shop, "k8s/claim.yaml", "uploads", "pictures-of-all-customers-data");
    commit(&shop, "Name the claim");
    replace(&shop, "k8s/claim.yaml", "pictures-of-all-customers", "photographs");
    let sentence = ": deletes PersistentVolumeClaim shop/pictures-of-all-customers-data";
    shop.run(&["diff"]).exits(0).prints(sentence);
}

#[test]
fn an_item_of_a_new_object_begins_with_its_name() {
    let shop = committed();
    shop.write(
        "shop/k8s/rules.yaml",
        "apiVersion: monitoring.coreos.com/v1\nkind: PrometheusRule\nmetadata: {name: web, namespace: shop}\n\
         spec: {groups: [{name: web, interval: 1m, rules: [{record: 'web:up', expr: 'sum by (namespace, job) (up)'}]}]}\n",
    );
    assert_prints(&shop.run(&["diff"]).exits(0), &["- record: web:up + expr: sum"]);
}
