//! `ci` on a pull request, with a GitHub event file and a bare repository as the remote.

use std::ffi::OsString;
use std::path::Path;
use std::sync::Arc;

use countersign_core::document::exit_code::Code;
use serde_json::json;

use super::planned::NAME;
use super::{FLAGS, Shop, remote};
use crate::support::apply::now;
use crate::support::git::git;
use crate::support::project::{Clock, CommandEnv, CommandOutput};

/// A command of a pipeline on GitHub in a checkout, with an event.
pub(super) fn ci(
    shop: &Shop,
    directory: &Path,
    event: &serde_json::Value,
    arguments: &[&str],
) -> CommandOutput {
    let root = shop.project.root();
    std::fs::write(root.join("event.json"), event.to_string()).unwrap();
    std::fs::write(root.join("summary.md"), "").unwrap();
    let [event, summary] = ["event.json", "summary.md"].map(|name| root.join(name));
    let variables = [
        ("GITHUB_EVENT_PATH", event.to_str().unwrap()),
        ("GITHUB_STEP_SUMMARY", summary.to_str().unwrap()),
    ];
    run(shop, directory, &variables, &[&["ci"], arguments].concat())
}

/// A command of a pipeline, with the variables of its service.
pub(crate) fn run(
    shop: &Shop,
    directory: &Path,
    variables: &[(&str, &str)],
    arguments: &[&str],
) -> CommandOutput {
    let root = shop.project.root();
    // These tests may run in a pipeline themselves.
    let own = |name: &OsString| {
        let name = name.to_string_lossy();
        ["GITHUB_", "GITLAB_", "CI_"].iter().any(|start| name.starts_with(start))
            || variables.iter().any(|(set, _)| *set == name)
    };
    let mut environment: Vec<(OsString, OsString)> =
        std::env::vars_os().filter(|(name, _)| !own(name)).collect();
    environment.extend(variables.iter().map(|(name, value)| (name.into(), value.into())));
    let place = CommandEnv {
        directory: directory.to_owned(),
        home: root.join("home"),
        state: root.join("state"),
        environment,
    };
    let clock: Clock = Arc::new(now);
    place.run(&clock, arguments)
}

pub(crate) fn event(shop: &Shop, repository: &str) -> serde_json::Value {
    json!({
        "repository": {"full_name": "shop/web"},
        "pull_request": {
            "base": {"sha": shop.git(&["rev-parse", "main"]), "ref": "main"},
            "user": {"login": "Erin"},
            "head": {
                "sha": shop.git(&["rev-parse", "HEAD"]), "ref": "feature/More_Flags",
                "repo": {"full_name": repository},
            },
        },
    })
}

#[test]
fn a_request_is_planned_approved_checked_merged_and_recorded() {
    let shop = Shop::new();
    let root = shop.project.root().to_owned();
    shop.edit();
    shop.commit("Edited");
    remote(&shop);
    let pushed = |path: &str| {
        git(&root.join("remote.git"), &["show", &format!("feature/More_Flags:{path}")])
    };
    let line = ["request", "--comment", "../comment.md"];

    // Nobody approved it yet.
    let said = ci(&shop, &shop.path(), &event(&shop, "shop/web"), &line);
    said.assert_message(Code::ApprovalRequired, "is not approved");
    assert!(
        said.out.contains(&format!("::error file={FLAGS},title=Countersign::plan")),
        "{}",
        said.out
    );
    let plan = pushed(&format!("plans/{NAME}/plan.json"));
    assert!(plan.contains("\"requestedBy\":\"erin\""), "{plan}");
    let comment = std::fs::read_to_string(root.join("comment.md")).unwrap();
    assert!(comment.starts_with("<!-- countersign -->\nChanges "), "{comment}");
    assert!(comment.contains("\n**Needs 2 signatures ("), "{comment}");
    assert_eq!(std::fs::read_to_string(root.join("summary.md")).unwrap(), comment);

    // Both sign whatever waits for them, and push that.
    let bytes = std::fs::read(shop.project.file(&format!("plans/{NAME}/plan.json"))).unwrap();
    let digest = countersign_core::document::ids::Digest::of(&bytes).to_string();
    shop.git(&["config", "gpg.format", "ssh"]);
    for person in ["alice", "bob"] {
        let key = format!("../keys/{person}");
        shop.git(&["config", "user.signingkey", root.join("keys").join(person).to_str().unwrap()]);
        shop.git(&["config", "commit.gpgsign", "true"]);
        shop.project.run_ok(&["approve", "--key", &key, "--digest", &digest, "--push"]);
        assert!(shop.git(&["cat-file", "commit", "HEAD"]).contains("BEGIN SSH SIGNATURE"));
    }
    assert_eq!(shop.git(&["status", "--porcelain"]), "");
    let tip = shop.git(&["rev-parse", "HEAD"]);
    let said = ci(&shop, &shop.path(), &event(&shop, "shop/web"), &line);
    said.assert_code(Code::Ok);
    let comment = std::fs::read_to_string(root.join("comment.md")).unwrap();
    let verdict = "**This pull request may be merged.** Its approvals are valid until 2";
    assert!(comment.contains(verdict), "{comment}");
    // The plan came out the same, so nothing was pushed.
    assert_eq!(git(&root.join("remote.git"), &["rev-parse", "feature/More_Flags"]), tip);

    let merged = shop.merged();
    let push = json!({"before": shop.git(&["rev-parse", "main"])});
    let said = ci(&shop, &merged, &push, &["merged"]);
    said.assert_code(Code::Ok);
    assert!(said.out.contains("was written already"), "{}", said.out);
    // A second run finds it done.
    ci(&shop, &merged, &push, &["merged"]).assert_code(Code::Ok);
}

#[test]
fn the_variables_of_gitlab_say_the_same() {
    let shop = Shop::new();
    let root = shop.project.root().to_owned();
    shop.edit();
    shop.commit("Edited");
    remote(&shop);
    let (base, head) = (shop.git(&["rev-parse", "main"]), shop.git(&["rev-parse", "HEAD"]));
    let request = [
        ("GITLAB_CI", "true"),
        ("CI_MERGE_REQUEST_IID", "1"),
        ("CI_MERGE_REQUEST_DIFF_BASE_SHA", &base),
        ("CI_MERGE_REQUEST_TARGET_BRANCH_NAME", "main"),
        ("CI_MERGE_REQUEST_SOURCE_BRANCH_NAME", "feature/More_Flags"),
        ("CI_MERGE_REQUEST_SOURCE_PROJECT_PATH", "shop/web"),
        ("CI_PROJECT_PATH", "shop/web"),
        ("CI_COMMIT_SHA", &head),
    ];
    let said = run(&shop, &shop.path(), &request, &["ci", "request", "--requested-by", "erin"]);
    said.assert_message(Code::ApprovalRequired, "is not approved");
    assert!(!said.out.contains("::error"), "{}", said.out);
    let tip = git(&root.join("remote.git"), &["rev-parse", "feature/More_Flags"]);
    assert_ne!(tip, head, "the plan was pushed");
    shop.approve(NAME);
    shop.commit("Approved");
    run(&shop, &shop.path(), &request, &["ci", "request", "--requested-by", "erin"])
        .assert_code(Code::Ok);
    let push = [("GITLAB_CI", "true"), ("CI_COMMIT_BEFORE_SHA", base.as_str())];
    run(&shop, &shop.merged(), &push, &["ci", "merged"]).assert_code(Code::Ok);
}

#[test]
fn a_fork_is_checked_and_plans_nothing() {
    let shop = Shop::new();
    shop.edit();
    shop.commit("Edited");
    let said = ci(&shop, &shop.path(), &event(&shop, "mallory/web"), &["request"]);
    said.assert_message(Code::ApprovalRequired, "no plan covers it");
    assert!(!shop.project.file("plans").exists());
    // A program gets one document, whatever the verdict.
    for (more, code) in [(&["--report-only"][..], Code::Ok), (&[], Code::ApprovalRequired)] {
        let line = [&["request", "-o", "json"], more].concat();
        let said = ci(&shop, &shop.path(), &event(&shop, "mallory/web"), &line);
        said.assert_code(code);
        let document: serde_json::Value = serde_json::from_str(&said.out).unwrap();
        assert!(document.is_object(), "{document}");
    }
}

#[test]
fn what_was_merged_without_a_plan_is_found() {
    let shop = Shop::new();
    shop.edit();
    shop.commit("Edited");
    let merged = shop.merged();
    let push = json!({"before": shop.git(&["rev-parse", "main"])});
    ci(&shop, &merged, &push, &["merged"])
        .assert_message(Code::ApprovalRequired, "no plan covers it");
}
