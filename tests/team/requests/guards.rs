//! Attempts to bypass approvals or to block the pull request check.

use std::os::unix::fs::symlink;
use std::path::Path;

use countersign_core::document::exit_code::Code;
use serde_json::json;

use super::pipeline::{ci, event, run};
use super::planned::NAME;
use super::{FLAGS, Shop, remote};
use crate::support::git::git;
use crate::support::project::Project;

const EVIL: &str = "kind: ConfigMap\napiVersion: v1\nmetadata: {name: evil, namespace: shop}\n";

/// Commits another text of a file to the protected branch.
fn on_main(shop: &Shop, name: &str, change: impl Fn(String) -> String) {
    let trusted = shop.project.root().join("trusted");
    git(&trusted, &["switch", "--quiet", "main"]);
    let text = std::fs::read_to_string(trusted.join(name)).unwrap();
    std::fs::write(trusted.join(name), change(text)).unwrap();
    git(&trusted, &["commit", "--quiet", "--all", "--message", "Changed on main"]);
}

#[test]
fn a_link_or_a_submodule_cannot_stand_for_a_targets_folder() {
    let shop = Shop::new();
    std::fs::rename(shop.project.file("manifests"), shop.project.file("other")).unwrap();
    symlink("other", shop.project.file("manifests")).unwrap();
    shop.commit("A link");
    shop.verify().assert_message(Code::ApprovalRequired, "manifests is a symlink");
    shop.git(&["rm", "--quiet", "--cached", "manifests"]);
    let module = format!("160000,{},manifests", "1".repeat(40));
    shop.git(&["update-index", "--add", "--cacheinfo", &module]);
    shop.git(&["commit", "--quiet", "--message", "A submodule"]);
    shop.verify().assert_message(Code::ApprovalRequired, "manifests is a submodule");
}

#[test]
fn manifests_beneath_plans_are_deployed_with_a_target_that_is_the_whole_project() {
    let shop = Shop::of(Project::new().without_signed_sources());
    shop.write("plans/x/evil.yaml", EVIL);
    shop.commit("A manifest in another place");
    shop.verify().assert_code(Code::Ok);
    on_main(&shop, "countersign.toml", |text| text.replace("path = \"manifests\"", "path = \".\""));
    shop.verify().assert_message(Code::ApprovalRequired, "plans/x/evil.yaml: it is a manifest");
}

#[test]
fn an_approved_plan_of_an_edit_that_was_taken_back_is_not_applied() {
    let shop = Shop::approved();
    shop.git(&["checkout", "--quiet", "main", "--", "manifests"]);
    shop.commit("Taken back");
    shop.verify().assert_message(Code::PlanStale, "edits it, and the pull request does not");
}

#[test]
fn a_protected_branch_that_moved_back_is_checked_like_any_push() {
    let shop = Shop::approved();
    let merged = shop.merged();
    let new = git(&merged, &["rev-parse", "HEAD"]);
    git(&merged, &["reset", "--quiet", "--hard", "HEAD^1"]);
    let said = ci(&shop, &merged, &json!({"before": new}), &["merged"]);
    said.assert_message(Code::ApprovalRequired, &format!("{FLAGS}: no plan covers it"));
}

#[test]
fn gitlab_compares_with_the_tip_of_the_protected_branch() {
    let shop = Shop::approved();
    let old = shop.git(&["rev-parse", "main"]);
    remote(&shop);
    on_main(&shop, FLAGS, |text| format!("# First.\n{text}"));
    shop.git(&["push", "--quiet", "origin", "main"]);
    let head = shop.git(&["rev-parse", "HEAD"]);
    let request = [
        ("GITLAB_CI", "true"),
        ("CI_MERGE_REQUEST_IID", "1"),
        ("CI_MERGE_REQUEST_DIFF_BASE_SHA", &old),
        ("CI_MERGE_REQUEST_TARGET_BRANCH_NAME", "main"),
        ("CI_MERGE_REQUEST_SOURCE_BRANCH_NAME", "feature/More_Flags"),
        ("CI_MERGE_REQUEST_SOURCE_PROJECT_PATH", "fork/web"),
        ("CI_PROJECT_PATH", "shop/web"),
        ("CI_COMMIT_SHA", &head),
    ];
    run(&shop, &shop.path(), &request, &["ci", "request"])
        .assert_message(Code::PlanStale, "it differs from plan");
    // A pipeline of the fork has the fork's copy of the ledger.
    let fork = [&request[..6], &[("CI_PROJECT_PATH", "fork/web")], &request[7..]].concat();
    let fork = [&fork[..], &[("CI_MERGE_REQUEST_PROJECT_PATH", "shop/web")]].concat();
    run(&shop, &shop.path(), &fork, &["ci", "request"])
        .assert_message(Code::NotApplyable, "this pipeline runs in a fork");
}

#[test]
fn a_push_of_signatures_overwrites_nothing() {
    let shop = Shop::new();
    shop.edit();
    shop.plan(&[]);
    shop.commit("Planned");
    let remote = remote(&shop);
    let tip = || git(&remote, &["rev-parse", "feature/More_Flags"]);
    // Somebody else works on the same branch.
    git(shop.project.root(), &["clone", "--quiet", "remote.git", "other"]);
    let other = shop.project.root().join("other");
    git(&other, &["switch", "--quiet", "feature/More_Flags"]);
    git(&other, &["commit", "--quiet", "--allow-empty", "--message", "Hours of work"]);
    git(&other, &["push", "--quiet"]);
    let newest = tip();
    let bytes = std::fs::read(shop.project.file(&format!("plans/{NAME}/plan.json"))).unwrap();
    let digest = countersign_core::document::ids::Digest::of(&bytes).to_string();
    let line = ["approve", "--key", "../keys/alice", "--digest", &digest, "--push"];
    shop.project.run(&line).assert_message(Code::Error, "somebody else pushed to branch");
    assert_eq!(tip(), newest);
    // The signature is not lost: the next push has it.
    shop.git(&["pull", "--quiet", "--rebase"]);
    shop.project.run_ok(&["approve", "--key", "../keys/alice", "--push"]);
    let pushed = git(&remote, &["ls-tree", "-r", "--name-only", "feature/More_Flags"]);
    assert!(pushed.contains(&format!("plans/{NAME}/approvals/alice-")), "{pushed}");
    assert!(git(&remote, &["log", "--format=%s", "feature/More_Flags"]).contains("Hours of work"));
}

#[test]
fn a_merge_queue_checks_and_plans_nothing() {
    let shop = Shop::approved();
    let remote = remote(&shop);
    let (base, head) = (shop.git(&["rev-parse", "main"]), shop.git(&["rev-parse", "HEAD"]));
    let group = json!({"merge_group": {
        "base_sha": base, "base_ref": "refs/heads/main", "head_sha": head,
        "head_ref": "refs/heads/gh-readonly-queue/main/pr-1",
    }});
    ci(&shop, &shop.path(), &group, &["request"]).assert_code(Code::Ok);
    assert!(!git(&remote, &["branch"]).contains("gh-readonly-queue"));
}

#[test]
fn a_queue_entry_fails_behind_the_end_of_an_auto_approval_rule() {
    let shop = Shop::approved();
    let request = shop.git(&["rev-parse", "HEAD"]);
    shop.git(&["switch", "--quiet", "main"]);
    let rule = "standing create flags --env prod --until 2026-06-01 --object /ConfigMap/shop/flags \
        --version-field /data/beta --class disruptive --key ../keys/alice";
    shop.project.run_ok(&Vec::from_iter(rule.split_whitespace()));
    shop.commit("Propose a rule");
    shop.git(&["switch", "--quiet", "-"]);
    remote(&shop);
    shop.git(&["switch", "--quiet", "--detach", "main"]);
    shop.git(&["rm", "--quiet", "-r", "standing-approvals"]);
    shop.commit("End the rule");
    let ahead = shop.git(&["rev-parse", "HEAD"]);
    shop.git(&["merge", "--quiet", "--no-edit", &request]);
    let group = json!({"merge_group": {
        "base_sha": ahead, "base_ref": "refs/heads/main", "head_sha": shop.git(&["rev-parse", "HEAD"]),
    }});
    ci(&shop, &shop.path(), &group, &["request"])
        .assert_message(Code::PlanStale, "queue this one again");
}

#[test]
fn a_plan_whose_files_are_not_merged_keeps_its_approvals() {
    let shop = Shop::new();
    shop.edit();
    shop.plan(&[]);
    shop.approve(NAME);
    shop.git(&["checkout", "--quiet", "manifests"]);
    shop.commit("The plan alone");
    let merged = shop.merged();
    let push = json!({"before": shop.git(&["rev-parse", "main"])});
    let said = ci(&shop, &merged, &push, &["merged"]);
    assert!(said.code != Code::Ok, "{said:?}");
    assert!(!merged.join(format!("plans/{NAME}/receipts")).exists());
    assert!(std::fs::read_to_string(merged.join(FLAGS)).unwrap().contains("beta: \"off\""));
}

#[test]
fn older_trust_is_refused_and_broken_rules_can_be_mended() {
    let shop = Shop::new();
    let trust = shop.read("trust.json");
    let version = |text: &str, version: u64| {
        let mut trust: serde_json::Value = serde_json::from_str(text).unwrap();
        trust["version"] = json!(version);
        trust.to_string()
    };
    on_main(&shop, "trust.json", |text| version(&text, 9));
    shop.git(&["reset", "--quiet", "--hard", "main"]);
    shop.write("trust.json", &version(&trust, 8));
    shop.commit("The older one");
    shop.verify().assert_message(Code::TrustInvalid, "trust.json has version 8");

    // Somebody merged a mistake without the check.
    on_main(&shop, "countersign.toml", |text| format!("{text}\nbrnach = 1\n"));
    shop.git(&["reset", "--quiet", "--hard", "main"]);
    let request = |shop: &Shop, at: &Path| ci(shop, at, &event(shop, "fork/web"), &["request"]);
    shop.edit();
    shop.commit("An edit");
    request(&shop, &shop.path())
        .assert_message(Code::TrustInvalid, "countersign.toml does not load");
    shop.project.edit("countersign.toml", "\nbrnach = 1\n", "");
    shop.commit("Fixed, with an edit");
    request(&shop, &shop.path())
        .assert_message(Code::TrustInvalid, "countersign.toml does not load");
    shop.git(&["reset", "--quiet", "--hard", "main"]);
    shop.project.edit("countersign.toml", "\nbrnach = 1\n", "");
    shop.write("trust.json", &version(&trust, 8));
    shop.commit("Fixed, with older trust");
    request(&shop, &shop.path()).assert_message(Code::TrustInvalid, "trust.json has version 8");
    shop.git(&["checkout", "--quiet", "main", "--", "trust.json"]);
    shop.commit("Fixed");
    request(&shop, &shop.path()).assert_code(Code::Ok);
}

#[test]
fn the_last_file_of_a_target_can_go() {
    let shop = Shop::new();
    shop.git(&["switch", "--quiet", "main"]);
    shop.write("alone/one.yaml", EVIL);
    let toml = shop.read("countersign.toml");
    let target = "[environments.prod.targets.alone]\nkind = \"directory\"\npath = \"alone\"\n";
    shop.write("countersign.toml", &format!("{toml}\n{target}"));
    shop.git(&["add", "--all"]);
    shop.git(&["commit", "--quiet", "--amend", "--message", "One more target"]);
    git(&shop.project.root().join("trusted"), &["checkout", "--quiet", "--detach", "main"]);
    shop.git(&["switch", "--quiet", "-C", "less"]);
    shop.git(&["rm", "--quiet", "alone/one.yaml"]);
    assert!(!shop.project.file("alone").exists());
    shop.plan(&[]);
    shop.approve("less-alone");
    shop.commit("Nothing left");
    shop.verify().assert_code(Code::Ok);
    let merged = shop.merged();
    let push = json!({"before": shop.git(&["rev-parse", "main"])});
    ci(&shop, &merged, &push, &["merged"]).assert_code(Code::Ok);
}

#[test]
fn whatever_keeps_a_request_from_being_checked_stands_in_its_comment() {
    let shop = Shop::new();
    symlink("old.yaml", shop.project.file("manifests/shop/link.yaml")).unwrap();
    shop.commit("A link");
    let line = ["request", "--comment", "../comment.md"];
    let event = event(&shop, "shop/web");
    ci(&shop, &shop.path(), &event, &line).assert_message(Code::Error, "becomes a symlink");
    let comment = std::fs::read_to_string(shop.project.root().join("comment.md")).unwrap();
    assert!(comment.starts_with("<!-- countersign -->\n**Not to be merged yet:**"), "{comment}");
    assert!(comment.contains("becomes a symlink"), "{comment}");
    let said = ci(&shop, &shop.path(), &event, &["request", "--report-only"]);
    said.assert_code(Code::Ok);
    assert!(said.out.contains("becomes a symlink"), "{}", said.out);
}

#[test]
fn signatures_go_to_the_branch_and_not_to_the_protected_one_that_it_was_made_from() {
    let shop = Shop::new();
    let remote = remote(&shop);
    let main = git(&remote, &["rev-parse", "main"]);
    shop.git(&["switch", "--quiet", "--create", "more", "--track", "origin/main"]);
    shop.edit();
    shop.plan(&[]);
    shop.commit("Planned");
    let bytes = std::fs::read(shop.project.file("plans/more/plan.json")).unwrap();
    let digest = countersign_core::document::ids::Digest::of(&bytes).to_string();
    shop.project.run_ok(&["approve", "--key", "../keys/alice", "--digest", &digest, "--push"]);
    assert_eq!(git(&remote, &["rev-parse", "main"]), main);
    assert!(git(&remote, &["log", "--format=%s", "more"]).starts_with("Approve more"));
}

#[test]
fn an_edit_that_was_taken_back_on_the_protected_branch_needs_new_approvals() {
    let shop = Shop::approved();
    let merged = shop.merged();
    git(&merged, &["push", "--quiet", ".", "HEAD:main"]);
    let old = shop.git(&["rev-parse", "main~1"]);
    shop.git(&["switch", "--quiet", "--detach", "main"]);
    shop.git(&["checkout", "--quiet", &old, "--", "manifests"]);
    shop.commit("Taken back");
    shop.git(&["branch", "--force", "main"]);
    git(&shop.project.root().join("trusted"), &["checkout", "--quiet", "--detach", "main"]);
    // The same edit on a branch of the same name.
    shop.git(&["switch", "--quiet", "-C", "feature/More_Flags"]);
    shop.edit();
    shop.plan(&["--base", "main"]);
    shop.commit("Once more");
    assert!(shop.project.file(&format!("plans/{NAME}-2/plan.json")).exists());
    shop.verify().assert_message(Code::ApprovalRequired, "is not approved");
}

#[test]
fn what_is_exempt_is_not_planned_and_a_template_is_no_comment() {
    let shop = Shop::new();
    let toml = shop.read("countersign.toml");
    let rules = "[requests]\nexempt = [\"*.png\"]\nexempt-class-none = true\n";
    shop.write("countersign.toml", &format!("{toml}\n{rules}"));
    shop.write("manifests/chart/web.yaml", "# One.\na: b\n");
    shop.commit("Rules");
    git(
        &shop.project.root().join("trusted"),
        &["checkout", "--quiet", &shop.git(&["rev-parse", "HEAD"])],
    );
    std::fs::write(shop.project.file("manifests/shop.png"), [0x89, 0xff, 0x00]).unwrap();
    let said = shop.plan(&[]);
    assert!(said.out.starts_with("No file of a target has uncommitted edits"), "{}", said.out);
    shop.commit("A picture");
    shop.verify().assert_code(Code::Ok);
    shop.write("manifests/chart/web.yaml", "# Two.\na: b\n");
    shop.commit("A comment");
    shop.verify().assert_code(Code::Ok);
    shop.write("manifests/chart/web.yaml", "# {{ fail \"no\" }}\na: b\n");
    shop.commit("A template");
    shop.verify().assert_message(Code::ApprovalRequired, "no plan covers it");
}

#[test]
fn attributes_for_git_are_a_rule_and_need_no_plan_of_the_target() {
    let shop = Shop::new();
    shop.write("manifests/.gitattributes", "*.yaml text eol=lf\n");
    shop.plan(&[]);
    shop.approve(&format!("{NAME}-rules"));
    shop.commit("Attributes");
    shop.verify().assert_code(Code::Ok);
}

#[test]
fn a_checkout_without_the_request_says_nothing_about_it() {
    let shop = Shop::new();
    shop.edit();
    shop.commit("Edited");
    let event = event(&shop, "fork/web");
    ci(&shop, &shop.project.root().join("trusted"), &event, &["request"])
        .assert_message(Code::NotApplyable, "the pull request is not checked out");
}

#[test]
fn a_plan_with_a_custom_name_belongs_to_the_pull_request() {
    let shop = Shop::new();
    shop.edit();
    shop.plan(&["--name", "flags"]);
    shop.approve("flags");
    shop.commit("Edited and approved");
    remote(&shop);
    ci(&shop, &shop.path(), &event(&shop, "shop/web"), &["request"]).assert_code(Code::Ok);
    assert!(!shop.project.file(&format!("plans/{NAME}")).exists());
}
