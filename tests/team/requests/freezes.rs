//! A frozen environment takes emergencies and rule changes, and everything else afterwards.

use countersign_core::document::exit_code::Code;
use serde_json::json;

use super::exceptions::Office;

/// Freezes an environment from an hour ago until two hours from now.
fn freeze(environment: &str) -> String {
    format!(
        r#"printf '[[environments.{environment}.freezes]]\nfrom = %s\nuntil = %s\nreason = "year-end sale"\n' \
        "$(at '1 hour ago')" "$(at '2 hours')" >>countersign.toml"#
    )
}

#[test]
fn an_approved_plan_waits_and_keeps_its_approvals() {
    let office = Office::new("", &[], &freeze("prod"));
    office.says("bump manifests 2; cs plan", 0, "prod is frozen until");
    office.says("verify", 19, "prod is frozen until");
    office.says("approve bob; check", 19, "year-end sale");
    assert!(office.read("../comment").contains("prod is frozen until"));
    office.says("cs status", 0, "plans/one-manifests: frozen");
    office.says("cs apply plans/one-manifests --trusted .", 19, "--emergency");
    office.says("land", 19, "prod is frozen until");
    assert_eq!(office.json("cs log"), json!([]));
    office.later(3, &["ci", "merged", "--base", "HEAD^"]).assert_code(Code::Ok);
    assert_eq!(office.json("cs log")[0]["receipt"]["outcome"], "applied");
}

#[test]
fn the_job_of_an_earlier_merge_waits_too() {
    let office = Office::new("", &[], "");
    office.ok("bump manifests 2; cs plan; approve bob; merge; git tag waiting");
    office
        .ok(&format!("branch two; {}; cs plan --target rules; approve bob; land", freeze("prod")));
    office.says("git switch -q --detach waiting; cs ci merged --base HEAD^", 19, "prod is frozen");
    office.later(3, &["ci", "merged", "--base", "HEAD^"]).assert_code(Code::Ok);
}

#[test]
fn other_environments_go_on_and_the_quorum_can_lift_it() {
    let office = Office::new("", &[], &freeze("prod"));
    office.ok("bump staging 2; verify");
    // The request's own copy of the rules lifts nothing.
    office.says(
        "branch two; sed -i '/freezes/,$d' countersign.toml; bump manifests 2; verify",
        16,
        "both the configuration and a target",
    );
    office.ok("branch three; sed -i '/freezes/,$d' countersign.toml; cs plan --target rules");
    office.ok("approve bob; check; land");
    office.ok("branch four; bump manifests 2; cs plan; approve bob; check");
}

#[test]
fn a_standing_approval_waits_too_and_needs_nobody_afterwards() {
    let office = Office::new("", &[], &freeze("staging"));
    office.says("bump staging 2; check", 19, "staging is frozen until");
    office.ok("test ! -e plans/one-apps");
    office.later(3, &["verify", "--request", "--trusted", "../trusted"]).assert_code(Code::Ok);
}

#[test]
fn what_a_rule_covers_can_pass_as_an_emergency() {
    let setup = r#"printf '[requests]\nrecords = "ref"\n' >> countersign.toml
        cs trust emergency staging --role on-call"#;
    let office = Office::new("", &[], &format!("{}; {setup}", freeze("staging")));
    office.says("bump staging 2; check", 19, "staging is frozen until");
    assert!(!office.read("../comment").contains("no auto-approval rule covers"));
    office.ok("git clean -qfd; digests=$(grep -oE '[0-9a-f]{64}' ../comment | paste -sd,)
        cs approve --pr one --emergency --reason down --key ../carol --digest $digests");
    office.says("check", 0, "EMERGENCY");
}

#[test]
fn in_a_freeze_the_verdict_asks_for_what_no_rule_covers() {
    let setup = r#"printf '[requests]\nrecords = "ref"\n' >> countersign.toml"#;
    let office = Office::new("", &[], &format!("{}; {setup}", freeze("staging")));
    office.says("sed -i 's/replicas: 2/replicas: 3/' staging/web.yaml; check || true", 0, "frozen");
    let verdict = "because the check has not auto-approved its change of staging";
    assert!(office.read("../comment").contains(verdict));
    office.says("git clean -qfd; cs status --requests", 0, verdict);
}

#[test]
fn an_emergency_passes_also_beside_the_whole_quorum() {
    let office = Office::new("", &[], &freeze("prod"));
    office.says("bump manifests 2; cs plan; approve bob; verify", 19, "frozen");
    office.says("alone carol; verify", 0, "EMERGENCY");
    office.ok("land");
    assert_eq!(office.json("cs log")[0]["receipt"]["basis"]["emergency"]["signer"], "carol");
    assert_eq!(office.kinds(""), "emergency");

    // Its review applies nothing, so the freeze does not concern it.
    let review = "branch two; cs approve plans/one-manifests --key ../bob --digest $(digest plans/one-manifests/plan.json)";
    let said = office.says(review, 0, "Reviewed by bob");
    assert!(!said.contains("frozen"), "{said}");
}

#[test]
fn an_emergency_carries_no_waiting_change_along() {
    let office = Office::new("", &[], &freeze("prod"));
    let plan = |name: &str, edit: &str| {
        format!(
            "sed '{edit}' manifests/web.yaml | cs plan -f - --name {name} --env prod --target manifests"
        )
    };
    let apply_alone = |name: &str| {
        format!(
            "cs approve plans/{name} --key ../carol --digest $(digest plans/{name}/plan.json) --emergency --reason down
            cs apply plans/{name} --trusted ."
        )
    };
    office.ok(&plan("feature", "s/web:1/web:2/"));
    office.ok(&plan("both", "s/web:1/web:2/; s/replicas: 2/replicas: 3/"));
    office.says(&apply_alone("both"), 19, "also makes the change of plans/feature");
    // Hiding what waits does not help.
    office.ok("cp -r plans/both both; mv plans moved; ln -s moved plans");
    office.says("cs apply both --trusted .", 19, "cannot be listed");
    office.ok("rm -r plans both; mv moved plans");
    office.ok(&format!("rm -r plans/both; {}", plan("fix", "s/replicas: 2/replicas: 3/")));
    office.ok(&apply_alone("fix"));
    assert!(office.read("manifests/web.yaml").contains("web:1"));
}
