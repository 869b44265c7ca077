//! A team survives a lost key, a leaver and its own set-up.

use super::briefing::{SIGN, team_with_refs};
use super::exceptions::{Office, try_attacks_on};
use super::team::Team;

/// Commits are alice's, and rule changes need two of the three.
fn office() -> Office {
    let setup = "git config --global user.name Alice; git config --global user.email alice@example.com
        for key in new spare; do ssh-keygen -q -t ed25519 -N '' -f ../$key; done
        for environment in prod staging; do cs trust quorum $environment --from data-loss --require approver=2; done";
    Office::new("", &[], setup)
}

#[test]
fn the_author_counts_for_the_key_of_a_third_person_and_nothing_else() {
    try_attacks_on(&office(), "recovery-");
}

#[test]
fn two_people_replace_the_key_of_the_third_and_it_signs_afterwards() {
    let office = office();
    office.ok(r#"cs trust add carol --key ../new.pub --role approver; cs trust revoke "$(fingerprint carol)""#);
    office.says("cs plan; approve alice; check", 11, "1 of 2 required approvals (alice)");
    office.says("approve bob; check; land", 0, "Recorded plans/one-rules");
    office.says("branch two; bump manifests 2; cs plan; approve new; check; land", 0, "Recorded");
    assert_eq!(office.kinds(""), "rule-change approved");
}

#[test]
fn the_only_signature_of_a_replacement_is_asked_of_the_third_person() {
    let setup = "git config --global user.name Alice; git config --global user.email alice@example.com
        ssh-keygen -q -t ed25519 -N '' -f ../new
        for environment in prod staging; do cs trust quorum $environment --from data-loss --require approver=1; done";
    let office = Office::new("", &[], setup);
    office.ok(r#"cs trust add carol --key ../new.pub --role approver; cs trust revoke "$(fingerprint carol)""#);
    office.says("cs plan", 0, "Missing: 1 approver (bob).");
    office.says("approve alice", 1, "who can sign: bob Caused by");
    office.says("approve bob; check; land", 0, "Recorded plans/one-rules");
}

/// Carol's pull request revokes the key of bob, and alice has yet to sign.
fn revocation_in_a_ref() -> Team {
    let team = team_with_refs();
    team.ok("git tag start main; cs trust revoke $(ssh-keygen -lf ../bob.pub | cut -d' ' -f2)");
    team.says("check", 11, "");
    team.ok(&format!("git clean -qfd; {SIGN}sign carol"));
    team
}

const THIEF_REJECTS: &str = "git clean -qfd; cs reject --pr one --key ../bob --reason";

#[test]
fn a_signer_confirms_a_rejection_that_no_check_has_set_aside_yet() {
    let team = revocation_in_a_ref();
    team.ok(&format!("{THIEF_REJECTS} mine"));
    let (code, said) = team.run(&format!("{SIGN}sign alice"));
    assert!(code == 1 && said.contains("--acknowledge rejection"), "{said}");
    assert!(said.contains("is set aside") && !said.contains("Not to be merged"), "{said}");
}

#[test]
fn a_key_cannot_reject_its_own_revocation_before_any_judge() {
    let team = revocation_in_a_ref();
    team.says(&format!("{THIEF_REJECTS} mine; check"), 11, "Your rejection does not stop");
    let comment = team.read("../comment").replace('`', "");
    assert!(comment.contains("The rejection by bob is set aside"), "{comment}");
    assert_eq!(comment.matches("“mine”").count(), 1, "{comment}");
    let (code, said) = team.run(&format!("git clean -qfd; {SIGN}sign alice"));
    assert!(code != 0 && said.contains("--acknowledge rejection"), "{said}");
    team.ok(&format!("{SIGN}sign alice --acknowledge rejection; check"));

    // No check sees this one.
    team.says(&format!("{THIEF_REJECTS} again; land"), 0, "Recorded");
    team.ok("git clean -qfd; cs audit");
    assert!(team.verify("start", None).passed);
}

#[test]
fn a_rejection_on_the_branch_ends_with_its_file_only_in_the_recovery_of_its_key() {
    let office = office();
    office
        .ok(r#"cs trust revoke "$(fingerprint carol)"; planned; approve alice; approve bob; check
        cs reject --pr one --key ../carol --reason mine; git pull -q origin one; check"#);
    assert!(office.verify("start", Some("one")).passed);
    office.ok(
        r#"forge carol approval plans/one-change/change.json now '1 hour' 's/"approve"/"reject"/'"#,
    );
    office.says("check", 12, "git rm 'plans/one-change/approvals/carol-");
    assert!(!office.verify("start", Some("one")).passed);
    office.ok("git rm -q plans/*/approvals/carol-*; check; git tag recovery");
    office.says(
        "cs reject --pr one --key ../bob --reason no; check",
        12,
        "bob rejected the pull request, and a later push removed",
    );
    office.says("git reset -q --hard recovery; land; cs audit", 0, "The audit passes");
    assert!(office.verify("start", None).passed);
}

#[test]
fn any_other_rejection_of_a_revocation_stands() {
    let team = revocation_in_a_ref();
    let both =
        format!("{THIEF_REJECTS} mine; cs reject --pr one --key ../alice --reason no; check");
    team.says(&both, 12, "");
    assert!(team.read("../comment").replace('`', "").contains("because alice rejected it"));
    team.says("git clean -qfd; echo '# more' >> countersign.toml; check", 12, "");
    assert!(team.read("../comment").replace('`', "").contains("because alice and bob rejected it"));
}

#[test]
fn the_requester_of_a_recovery_can_reject_it_without_a_role() {
    let office = Office::new("", &[], "enrol dave developer");
    office.ok(
        "cs trust remove carol; save; cs plan --base main --requested-by dave; approve bob; verify",
    );
    office.says("cs reject $(new_plan) --key ../dave --reason no; verify", 12, "dave rejected");
}

#[test]
fn commands_and_the_doctor_name_a_trap() {
    let office = office();
    assert!(!office.ok("cs trust renew").contains("warning"));
    office.says("cs trust remove bob", 0, "the highest quorum of prod and staging needs everybody");
    office.says(
        "cs -q doctor",
        1,
        "advice no person in trust.json can get a configuration change approved",
    );
    office.says(
        "git checkout -q .; for environment in prod staging; do cs trust quorum $environment --from data-loss --require approver=1; done
        sed -i '1i key-recovery = false' countersign.toml; cs trust quorum prod --from data-loss --require approver=2",
        0,
        "if alice or bob or carol cannot be reached, too few approvers are left to replace them. To avoid that, put `key-recovery = true`",
    );
}

#[test]
fn the_founder_hands_the_machines_over_and_leaves() {
    let setup = "for role in planner applier; do
            ssh-keygen -q -t ed25519 -N '' -f ../ci-$role
            cs trust add ci-$role --key ../ci-$role.pub --role $role --machine --owner alice
        done
        for environment in prod staging; do cs trust quorum $environment --from data-loss --require approver=2; done";
    let office = Office::new("", &[], setup);
    office.says("cs trust remove alice", 17, "--hand-over-to PERSON");
    office.says("cs trust remove alice --hand-over-to dave", 17, "dave");
    office.says("cs trust remove alice --hand-over-to bob", 0, "bob is responsible for ci-planner");
    // Carol is the author, and bob the only other person.
    let pipeline = "export COUNTERSIGN_PLANNER_KEY=$PWD/../ci-planner COUNTERSIGN_APPLIER_KEY=$PWD/../ci-applier";
    office.says(&format!("{pipeline}; check --requested-by carol"), 11, "is not approved");
    assert!(office.read("../comment").contains("removes planner"));
    office.says(
        &format!("{pipeline}; approve carol; approve bob; check --requested-by carol; land"),
        0,
        "Recorded",
    );
}

const EDIT: &str = "sed -i 's/one/one1/' manifests/a.yaml; cs plan; approve bob";

/// Has changed its rules without approval since the first commit, and pushed that.
fn team_with_a_long_set_up() -> Team {
    let team = Team::new("", &[]);
    team.ok(
        "git switch -q main; sed -i 's/^kind = \"local\".*/kind = \"git\"/' countersign.toml; save
        cs trust quorum prod --require approver=1; save",
    );
    team
}

#[test]
fn the_rules_of_the_first_push_are_the_starting_point() {
    let team = team_with_a_long_set_up();
    team.ok("git push -q origin main; cs ledger create");
    team.says(&format!("branch one; {EDIT}; land"), 0, "Recorded plans/one");
    team.says("cs audit", 0, "");
}

#[test]
fn a_ledger_from_before_the_first_push_is_given_its_starting_point() {
    let team = team_with_a_long_set_up();
    team.ok(
        "git push -q origin main:refs/heads/side; git -C ../remote update-ref -d refs/heads/main
        cs ledger create --trusted .; git push -q origin main",
    );
    team.says("cs -q doctor", 1, "countersign ledger start");
    team.says(&format!("cs ledger start; branch one; {EDIT}; land"), 0, "Recorded plans/one");
}

#[test]
fn a_later_push_cannot_move_the_starting_point() {
    let team = team_with_a_long_set_up();
    team.ok("git push -q origin main; cs ledger create");
    // No plan has been merged yet, and the push brings a ledger of its own.
    team.ok("cs trust remove carol; save; git push -q origin main; cs ledger start
        sed -i 's/^kind = \"git\"/&\\nbranch = \"other\"/' countersign.toml; save; git push -q origin main; cs ledger create");
    team.says(&format!("branch one; {EDIT}; land"), 11, "without the previous quorum");
}

#[test]
fn a_second_ledger_says_that_it_cannot_set_the_starting_point() {
    let team = team_with_a_long_set_up();
    team.ok("sed -i 's/^kind = \"git\"/&\\nbranch = \"other\"/' countersign.toml; save; git push -q origin main; cs ledger create");
    team.says("cs ledger start", 1, "--rules-since");
}

#[test]
fn no_starting_point_comes_after_a_plan_of_the_team() {
    let team = team_with_a_long_set_up();
    team.ok("branch one; sed -i s/one/two/ manifests/a.yaml; cs plan --trusted .; merge
        cs trust remove carol; save; git push -q origin main; cs ledger create");
    team.says(
        "branch two; sed -i s/two/three/ manifests/a.yaml; cs plan; approve bob; land",
        11,
        "without the previous quorum",
    );
}

#[test]
fn no_starting_point_comes_after_a_standing_approval() {
    let team = team_with_a_long_set_up();
    team.ok("cs standing create values --trusted . --env prod --until $(date -u -d '9 days' +%F) --object '/ConfigMap/shop/*b' --field /data/value --class disruptive; save
        cs trust remove carol; save; git push -q origin main; cs ledger create");
    team.says(&format!("branch one; {EDIT}; land"), 11, "without the previous quorum");
}

#[test]
fn the_exact_revert_of_a_pushed_trust_json_is_refused_with_a_way_on_that_works() {
    let team = team_with_refs();
    team.says("cs trust renew; land", 11, "revert it");
    team.says(
        "branch two; git checkout -q main^ -- trust.json; check",
        17,
        "merge it past the check",
    );
    team.says("git clean -qfd; land", 11, "later merges are applied again");
    team.says("branch three; sed -i s/one/two/ manifests/a.yaml; check", 11, "");
    team.says(&format!("git clean -qfd; {SIGN}sign bob; land"), 0, "Recorded");
}
