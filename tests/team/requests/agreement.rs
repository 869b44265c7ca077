//! The check, the audit and the verifier read the same records in the same way.

use super::briefing::{SIGN, team_with_refs};
use super::exceptions::Office;

const SIGNED: &str = "sed -i s/one/two/ manifests/a.yaml; planned; approve bob";
const LIST: &str = r#"{"kind":"ConfigMapList","items":[]}"#;

/// Has the three judge the pull request that a script makes, and takes its merge back.
#[track_caller]
fn assert_all_agree(office: &Office, script: &str, passes: bool) {
    office.ok(script);
    for command in ["verify", "merge; cs audit"] {
        let (code, said) = office.run(command);
        let expected = if passes { 0..=0 } else { 11..=13 };
        assert!(expected.contains(&code), "{script}\n{command}: {code}\n{said}");
    }
    let report = office.verify("start", None);
    assert_eq!(report.passed, passes, "{script}\n{report}");
    office.ok("git reset -q --hard start; git push -qf origin main; branch one");
}

#[test]
fn of_two_changes_with_one_plan_the_rejected_or_signed_one_counts() {
    let office = Office::new("", &[], "");
    let copy = "mkdir plans/a-change
        sed s/one-change/a-change/ plans/one-change/change.json > plans/a-change/change.json";
    assert_all_agree(&office, &format!("{SIGNED}; {copy}"), true);

    let rejected = r#"sed -i s/one/two/ manifests/a.yaml; planned
        forge bob approval "$(new_plan)" now '1 hour'; verify
        forge carol approval plans/one-change/change.json now '1 hour' 's/"approve"/"reject"/'"#;
    assert_all_agree(&office, &format!("{rejected}; {copy}"), false);
}

#[test]
fn a_change_counts_only_under_its_own_name() {
    let office = Office::new("", &[], "");
    let of_hook = "echo true > hook; planned; approve bob";
    for script in [
        format!("{of_hook}; mv plans/one-change plans/other-change"),
        format!("{of_hook}; mv plans/one-change/change.json plans/one-change/plan.json"),
    ] {
        assert_all_agree(&office, &script, false);
    }

    office.ok(&format!(r#"{SIGNED}; mv plans/one-change/* "$(dirname "$(new_plan)")""#));
    office.says("verify", 13, "move that file");
    assert!(!office.verify("start", Some("one")).passed);
    assert_all_agree(&office, "mv plans/*/change.json plans/one-change", true);
}

#[test]
fn only_harmless_records_pass_unsigned() {
    let office = Office::new("", &[("other/countersign.toml", "name = \"other\"\n")], "");
    for project in [".", "other"] {
        let directory = format!("{project}/plans/x/receipts");
        for (content, passes) in [("{}", true), ("1 2", false), (LIST, false)] {
            let script = format!("mkdir -p {directory}; echo '{content}' > {directory}/a.json");
            assert_all_agree(&office, &script, passes);
        }
    }
}

#[test]
fn the_requester_stops_a_plan_until_they_withdraw_that() {
    let office = Office::new("", &[], "enrol dave developer");
    office
        .ok("sed -i s/one/two/ manifests/a.yaml; check --requested-by alice || approve bob; check");
    let reject = |who| {
        format!("cs reject --pr one --key ../{who} --reason wait; git pull -q origin one; check")
    };
    office.says(&reject("dave"), 0, "Your rejection does not stop");
    office.says(&reject("alice"), 12, "alice rejected");
    office.ok("sleep 1; approve alice; check");
}

#[test]
fn the_audit_and_the_verifier_both_tell_of_a_late_signature() {
    let team = team_with_refs();
    team.says("git tag start main; sed -i s/one/two/ manifests/a.yaml; check", 11, "");
    team.ok("sha256sum plans/*/plan.json | cut -c 1-64 > ../digest");
    team.says("git clean -qfd; land", 11, "countersign approve --pr NUMBER");
    team.ok("git clean -qfd; cs approve --pr one --key ../bob --digest $(cat ../digest); cs ci merged --base HEAD^");
    team.says("git clean -qfd; cs audit", 0, "bob signed after the merge");
    assert!(team.verify("start", None).to_string().contains("AFTER THE MERGE"));

    team.says("branch two; sed -i s/two/three/ manifests/a.yaml; check", 11, "");
    team.ok(&format!("git clean -qfd; {SIGN}sign bob; land"));
    assert!(!team.ok("git clean -qfd; cs audit --since HEAD^").contains("after the merge"));
}
