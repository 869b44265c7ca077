//! A change of the rules needs the quorum before it.

use super::team::Team;

const LOWER: &str = "cs trust quorum prod --require approver=1 --requester-may-approve";
const EDIT: &str = "sed -i 's/one/one1/' manifests/a.yaml; cs plan; approve bob";

/// Data loss needs two approvers.
fn team() -> Team {
    let team = Team::new("", &[]);
    team.ok("git switch -q main; cs trust quorum prod --from data-loss --require approver=2 --requester-may-approve
        git commit -qa --amend -m Start; git push -qf origin main; branch one");
    team
}

#[test]
fn the_highest_previous_quorum_approves_what_the_review_says() {
    let team = team();
    team.says(
        &format!("{LOWER} --from data-loss; cs trust remove bob; check"),
        11,
        "trust.json: plan one-rules is not approved",
    );
    team.says(
        "cs review plans/one-rules",
        0,
        "sets 1 × approver instead of 2 × approver in prod, from class data-loss",
    );
    assert!(team.read("../comment").contains("removes bob"));
    team.says("approve alice; approve carol; check", 11, "1 of 2 required");
    team.says(
        "rm plans/*/approvals/carol*; approve bob; check; land",
        0,
        "Recorded plans/one-rules",
    );
    // The history still has the plan.
    team.says("branch two; git rm -qr plans; sed -i 's/one/two/' manifests/a.yaml; cs plan; approve alice; land", 0, "Recorded plans/two");
}

#[test]
fn a_merged_rule_change_waits_for_nobody() {
    let team = Team::new("", &[]);
    team.ok("sed -i s/50/60/ policies/replicas.rego; cs plan --target rules; approve bob; merge");
    team.says("cs approve --key ../carol", 1, "no plan here is waiting");
}

#[test]
fn every_kind_of_rule_needs_approval() {
    let team = Team::new("", &[]);
    for (edit, sentence) in [
        (
            "sed -i '1i approve-rule-changes = false' countersign.toml",
            "lets rules change without approval",
        ),
        ("git rm -q policies/replicas*", "removes a policy"),
        ("echo '* -diff' > manifests/.gitattributes", "how Git checks files out"),
        ("mkdir -p .gitea/workflows; ln -s x .gitea/workflows/a.yml", "changes the pipeline"),
        (
            "cs trust quorum dev --require approver=1 --requester-may-approve",
            "lets authors approve their own plans in dev",
        ),
    ] {
        team.says(&format!("branch one; {edit}; check"), 11, sentence);
        team.ok("approve bob; check");
    }
    team.says("cs trust renew --days 9; git worktree add -q --detach ../t main; save; cs verify --request --trusted ../t", 11, "needs a plan");
}

#[test]
fn nothing_is_applied_under_rules_that_bypassed_the_check() {
    let team = team();
    let start = team.ok("git rev-parse main");
    team.says(
        &format!("{LOWER} --from data-loss; sed -i '1i approve-rule-changes = false' countersign.toml; land"),
        11,
        "nothing was applied",
    );
    team.says(&format!("branch two; {EDIT}; land"), 11, "without the previous quorum");
    team.ok(&format!("branch late; cs plan --target rules --base {}; approve bob", start.trim()));
    team.says("cs ci merged --base main^", 11, "without the previous quorum");
    team.ok("approve alice; check; land");
    team.says(&format!("branch three; {EDIT}; land"), 0, "Recorded plans/three");
}

#[test]
fn an_old_approval_cannot_bring_replaced_rules_back() {
    let team = Team::new("", &[]);
    let loosen = "printf '[requests]\\nexempt = [\"x\"]\\n' >> countersign.toml";
    team.ok(&format!("{loosen}; cs plan; approve bob; land; branch back; git checkout -q main^ countersign.toml; cs plan; approve bob; land"));
    team.says(
        &format!("branch again; {loosen}; merge; branch two; {EDIT}; land"),
        11,
        "without the previous quorum",
    );
    team.says("cs ci merged --base HEAD^ --rules-since HEAD^", 0, "Recorded plans/two");
}

#[test]
fn the_approval_of_a_kept_push_cannot_bring_it_back() {
    let team = Team::new("", &[]);
    let loosen = "printf '[requests]\\nexempt = [\"x\"]\\n' >> countersign.toml";
    team.ok(&format!(
        "git tag first main; {loosen}; merge
        branch late; cs plan --target rules --base first; approve bob; land; git tag kept
        branch back; git rm -qr plans; git checkout -q first countersign.toml; cs plan; approve bob; land"
    ));
    let again = format!("branch again; {loosen}; git checkout -q kept plans; check");
    team.says(&again, 11, "it was merged before");
    team.ok(&format!("branch anew; {loosen}; cs plan; approve bob; check; land"));
}

#[test]
fn an_expired_root_and_a_policy_that_denies_everything_can_be_replaced() {
    let team = Team::new(
        "",
        &[("policies/freeze.rego", "package freeze\n\ndeny contains \"frozen\" if true\n")],
    );
    team.ok(r#"git switch -q main; sed -i 's/"expiresAt": "..../"expiresAt": "2020/' trust.json; git commit -qa --amend -m Start; git push -qf origin main"#);
    team.ok(
        "branch one; cs trust renew; rm policies/freeze.rego; cs plan; approve bob; check; land",
    );
    team.says(&format!("branch two; {EDIT}; land"), 0, "Recorded plans/two");
}

#[test]
fn policies_that_do_not_compile_or_fail_their_tests_are_refused_although_approved() {
    let team = Team::new("", &[]);
    for (edit, reason) in [
        ("echo 'deny contains msg if {' >> policies/replicas.rego", "policies/replicas.rego:"),
        ("echo 'deny contains 1 if time.now_ns() > 0' >> policies/replicas.rego", "time.now_ns"),
        (
            "git rm -q policies/*_test.rego; echo 'deny contains a if { a = b; b = a }' >> policies/replicas.rego",
            "policies/replicas.rego:",
        ),
        ("sed -i s/50/1000/ policies/replicas.rego", "test_a_slip_of_the_finger_is_denied fails"),
        (
            "sed -i s/500/5/ policies/replicas_test.rego",
            "test_a_slip_of_the_finger_is_denied fails",
        ),
    ] {
        team.says(&format!("branch one; {edit}; cs plan; approve bob; check"), 1, reason);
        team.says("cs -q doctor", 1, "problem the policies do not compile, or their tests fail");
    }
    team.ok("branch one; git rm -q policies/*_test.rego; cs plan; approve bob; check");
}

#[test]
fn broken_policies_stop_neither_their_repair_nor_the_removal_of_a_person() {
    let team = Team::new("", &[("policies/broken.rego", "package broken {")]);
    team.ok("cs trust remove carol; cs plan; approve bob; check; land");
    team.ok("branch two; git rm -q policies/broken.rego; cs plan; approve bob; check; land");
    team.says(&format!("branch three; {EDIT}; land"), 0, "Recorded plans/three");
}

#[test]
fn tests_that_only_conftest_can_run_do_not_stop_its_rules() {
    let team = Team::new("", &[]);
    team.write(
        "conftest/a.rego",
        "package main\n\ndeny contains \"no\" if input.kind == \"Pod\"\n",
    );
    team.write(
        "conftest/a_test.rego",
        "package main\n\ntest_pod if deny with input as parse_config(\"yaml\", \"kind: Pod\")\n",
    );
    team.ok(r#"sed -i 's/^bundles = .*/bundles = ["policies", {path = "conftest", input = "object"}]/' countersign.toml
        cs plan; approve bob; check"#);
    team.says(
        "echo 'deny contains {' >> conftest/a.rego; save; cs plan --base main; approve bob; check",
        1,
        "conftest/a.rego:",
    );
}

#[test]
fn a_project_without_the_key_gets_a_notice() {
    let team = Team::new("", &[]);
    team.ok("sed -i '1i approve-rule-changes = false' countersign.toml; merge; branch two; cs trust remove bob; check");
    assert!(
        team.read("../comment").lines().nth(1).unwrap().contains("approve-rule-changes = true")
    );
}

#[test]
fn one_plan_covers_the_commits_of_a_rebase_merge() {
    let team = Team::new("", &[]);
    team.ok("echo '# more' >> countersign.toml; save; cs trust renew --days 9; save; cs plan --base main; approve bob; git branch -f main");
    team.says(&format!("branch two; {EDIT}; land"), 0, "Recorded plans/two");
}
