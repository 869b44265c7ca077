//! What people expect from Git and conftest.

use super::super::shop::Shop;
use super::{assert_prints, commit, committed, run_git, web};

const STOPPED: &str = "Deployment shop/web";

/// The last commit of `main` is harmless, and the checked-out branch stops a Deployment.
fn on_a_branch() -> Shop {
    let shop = committed();
    shop.write("shop/README.md", "The shop\n");
    commit(&shop, "Describe the shop");
    run_git(&shop, &["tag", "v1"]);
    run_git(&shop, &["switch", "--quiet", "--create", "stop"]);
    shop.write("shop/k8s/web.yaml", web(0, "1.0"));
    commit(&shop, "Stop");
    shop
}

#[test]
fn on_another_branch_main_is_the_base() {
    let shop = on_a_branch();
    for base in [&["main"][..], &["--base", "main"], &["--base", "v1"]] {
        let run = shop.run(&[&["diff", "--fail-on", "outage"], base].concat()).exits(2);
        assert_prints(&run, &["branch stop against", STOPPED]);
    }
    std::fs::remove_file(shop.path("shop/k8s/claim.yaml")).unwrap();
    assert_prints(&shop.run(&["diff", "main"]).exits(0), &["uncommitted", STOPPED, "DATA-LOSS"]);
}

#[test]
fn a_hint_names_the_default_branch_as_it_is_called() {
    let shop = on_a_branch();
    run_git(&shop, &["branch", "--move", "main", "master"]);
    shop.run(&["diff", "--", "README.md"]).exits(64).says(&["--base master -- PATH"]);
    std::fs::remove_file(shop.path("shop/k8s/claim.yaml")).unwrap();
    shop.run(&["diff"]).exits(0).says(&["--base master"]);
}

#[test]
fn a_tag_or_a_detached_checkout_still_names_one_commit() {
    let shop = on_a_branch();
    let is_last_commit_of_main = |name| {
        let run = shop.run(&["diff", name, "--fail-on", "outage"]).exits(0);
        assert_prints(&run, &["No object changes", "Describe the shop"]);
    };
    is_last_commit_of_main("v1");
    run_git(&shop, &["switch", "--quiet", "--detach"]);
    shop.run(&["diff", "main"]).says(&["--base main"]);
    is_last_commit_of_main("main");
    run_git(&shop, &["switch", "--quiet", "main"]);
    is_last_commit_of_main("main");
}

#[test]
fn paths_narrow_the_change_and_a_misspelled_one_is_refused() {
    let shop = on_a_branch();
    std::fs::remove_file(shop.path("shop/k8s/claim.yaml")).unwrap();
    shop.run(&["diff", "main", "--fail-on", "data-loss", "--", "k8s"]).exits(2);
    shop.run(&["diff", "main", "--fail-on", "data-loss", "--", "k8s/web.yaml"]).exits(0);
    shop.run(&["-C", "k8s", "diff", "--fail-on", "data-loss", "--", "claim.yaml"]).exits(2);
    shop.run(&["diff", "main", "--", "k8"]).exits(64).says(&["neither side", "k8"]);
    shop.run(&["diff", "main", "--", "../elsewhere"]).exits(64);
    shop.run(&["diff", "--", "README.md"]).exits(64).says(&["leave out the `--`"]);
}

#[test]
fn a_folder_of_conftest_runs_as_it_is() {
    let shop = on_a_branch();
    let rule = "package main\n\ndeny contains \"it needs a team\" if {\n\
        input.kind == \"Deployment\"\nnot input.metadata.labels.team\n}\n";
    shop.write("policy/team.rego", rule);
    shop.write("policy/freeze.yaml", "freeze: {until: 2031-01-15}\n");
    let run = shop.run(&["diff", "--policy", "../policy", "--fail-on", "deny"]).exits(10);
    assert_prints(&run, &["it needs a team"]);

    // Words in comments and messages say nothing about the input.
    let rule = "package main\n\n# Not for input.effect.\nwarn contains \"see resource_changes\" if input.kind\n";
    shop.write("policy/words.rego", rule);
    let run = shop.run(&["diff", "--policy", "../policy", "--fail-on", "deny"]).exits(10);
    assert_prints(&run, &["it needs a team"]);
    std::fs::remove_file(shop.path("policy/words.rego")).unwrap();

    let rule = "package main\n\ndeny contains \"no new bucket\" if input.resource_changes[_].type == \"aws_s3_bucket\"\n";
    shop.write("policy/buckets.rego", rule);
    shop.run(&["diff", "--policy", "../policy"]).exits(1).says(&["both objects and Terraform"]);
    std::fs::remove_file(shop.path("policy/team.rego")).unwrap();
    let plan = serde_json::json!({
        "format_version": "1.2", "terraform_version": "1.9.0", "planned_values": {},
        "resource_changes": [{
            "address": "aws_s3_bucket.a", "mode": "managed", "type": "aws_s3_bucket", "name": "a",
            "provider_name": "registry.terraform.io/hashicorp/aws",
            "change": {"actions": ["create"], "before": null, "after": {"bucket": "a"}},
        }],
    });
    shop.write("plan.json", plan.to_string());
    let run = shop.run(&["diff", "../plan.json", "--policy", "../policy", "--fail-on", "deny"]);
    assert_prints(&run.exits(10), &["no new bucket"]);
}

#[test]
fn a_hook_with_a_new_image_is_made_anew_as_in_a_plan() {
    let job = |annotations: &str, tag: &str| {
        format!(
            "apiVersion: batch/v1\nkind: Job\n\
             metadata: {{name: migrate, namespace: shop, annotations: {{{annotations}}}}}\n\
             spec: {{template: {{spec: {{restartPolicy: Never, containers: [{{name: a, image: 'a:{tag}'}}]}}}}}}\n"
        )
    };
    for (annotations, code) in [("helm.sh/hook: post-upgrade", 0), ("", 10)] {
        let shop = committed();
        shop.write("shop/k8s/job.yaml", job(annotations, "1"));
        commit(&shop, "Migrate");
        shop.write("shop/k8s/job.yaml", job(annotations, "2"));
        assert_prints(&shop.run(&["diff", "--fail-on", "deny"]).exits(code), &["Job shop/migrate"]);
    }
}
