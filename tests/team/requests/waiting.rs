//! Everything that waits is listed, can be signed where it is listed, and can be stopped.

use super::exceptions::Office;
use super::team::Team;

#[test]
fn a_rejection_stops_a_request_that_a_standing_approval_covers() {
    let office = Office::new("", &[], "");
    office.ok(
        "bump staging 2; check; cs reject --request one --key ../bob --reason 'it corrupts carts'",
    );
    office.says("git pull -q origin one; check", 12, "bob rejected the pull request");
    assert!(office.read("../comment").contains("Rejected by bob: “it corrupts carts”"));
    // Bots update a branch only if they know all its authors.
    assert_eq!(office.ok("git log -1 --format=%ae -- standing-approvals"), "carol@example.com\n");
    office.says(
        "cs approve --request one --key ../alice; git pull -q origin one; check",
        12,
        "bob rejected",
    );
    office.says(
        "git tag rejected; cs approve --request one --key ../bob; git pull -q origin one; check",
        0,
        "under auto-approval rule images",
    );

    office.says("branch merged; git merge -q rejected; land", 12, "bob rejected the pull request");
    assert_eq!(office.json("cs log"), serde_json::json!([]));
}

#[test]
fn a_force_push_drops_no_rejection() {
    let office = Office::new("", &[], "");
    let dropped = "bob rejected the pull request, and a later push removed that rejection";
    office.ok("bump staging 2; check; cs reject --request one --key ../bob --reason no");
    office.says("check", 12, dropped);
    office.ok("cs approve --request one --key ../bob; check");

    office.says("branch two; bump manifests 2; check", 11, "is not approved");
    office.ok("cs reject --request two --key ../bob --reason no");
    office.says("branch two; bump manifests 2; check", 12, dropped);
    office.says("branch two; bump manifests 3; check", 11, "is not approved");
}

#[test]
fn a_proposed_standing_approval_is_listed_shown_signed_and_rejected() {
    let office = Office::new("", &[], "");
    office.says("propose carts --env prod --object 'apps/Deployment/shop/cart' --image-tags --class disruptive; check", 11, "approve --pr");
    let comment = office.read("../comment");
    assert!(comment.contains("apps/Deployment/shop/cart"), "{comment}");
    let verdict = "Needs 1 signature (bob or carol), because it proposes auto-approval rule carts.";
    assert!(comment.contains(verdict), "{comment}");
    office.says("cs status --requests", 0, verdict);
    office.says(
        "cs status --requests",
        0,
        "one: waiting for approvals. Auto-approval rule carts in prod",
    );
    let listed = &office.json("cs status --requests")[0];
    assert_eq!(listed["standing"]["missing"][0]["could"], serde_json::json!(["bob", "carol"]));

    office.says(
        "cs approve --request one --key ../bob --digest $(digest trust.json)",
        12,
        "nothing was signed",
    );
    office.says(
        "cs reject --request one --key ../bob --reason no; cs status --requests",
        0,
        "one: denied or rejected",
    );
    let sign = format!("cs -q approve --request one --key ../bob --digest {}", listed["digest"]);
    office.says(&sign, 0, "apps/Deployment/shop/cart");
    office.ok("git pull -q origin one; check; land");
    assert_eq!(office.rows("").pop().unwrap()["reason"], "grants auto-approval rule carts");
}

#[test]
fn the_end_of_a_standing_approval_is_announced() {
    let office = Office::new("", &[], "");
    assert!(!office.ok("cs status").contains("auto-approval rule"));
    assert!(office.later(24 * 20, &["status"]).out.contains("auto-approval rule images ends at"));
    assert!(office.later(24 * 20, &["doctor"]).out.contains("auto-approval rule images ends at"));
    office.says("sed -i s/50/60/ policies/replicas.rego; check", 11, "is not approved");
    assert!(
        office.read("../comment").contains("This configuration ends auto-approval rule images")
    );
    office.says("approve bob; verify", 0, "This configuration ends auto-approval rule images");
    office.says("land; cs status", 0, "images is not in force: it was signed under other policies");
}

#[test]
fn an_emergency_says_so_first_and_can_land_again_with_the_usual_quorum() {
    let office = Office::new("", &[], "");
    office.ok("bump manifests 2; cs plan; alone carol; check");
    let comment = office.read("../comment");
    assert!(
        comment.lines().nth(1).unwrap().starts_with("**EMERGENCY: carol alone approved**"),
        "{comment}"
    );
    office.ok(
        "land; branch back; git revert -m 1 --no-edit HEAD; cs plan --base main; approve bob; land",
    );
    office.ok("branch again; git revert -m 1 --no-edit HEAD; git push -q origin HEAD");
    office.says("cs status --requests", 0, "again: waiting for approvals");
    // Its old plan can be approved, which is then no review.
    office.ok("cs approve --request again --key ../bob --digest $(digest plans/one-manifests/plan.json); git pull -q origin again; verify");
    // A job that can plan replaces it.
    office.says("git reset -q --hard HEAD^; check", 11, "plan again-manifests is not approved");
    office.says("approve bob; check; land", 0, "Recorded plans/again-manifests");
}

#[test]
fn a_rule_change_without_a_receipt_is_applied_if_it_was_approved() {
    let team = Team::new("", &[]);
    team.ok("cs trust renew --days 90; cs plan; approve bob; merge
        branch two; sed -i s/one/two/ manifests/a.yaml; cs plan; approve bob; land");
    team.says("cs status", 0, "plans/one-rules: applied");
    team.ok("branch three; cs trust renew --days 80; cs plan; merge");
    team.says("cs status", 0, "plans/three-rules: waiting for approvals");
}

#[test]
fn branches_with_the_same_letters_get_different_plans() {
    let team = Team::new("", &[("manifests/b.yaml", &super::team::config_map("b"))]);
    team.says(
        "branch fix/web; sed -i s/one/two/ manifests/a.yaml; check",
        11,
        "plan fix-web is not",
    );
    team.says("branch fix-web; sed -i s/one/two/ manifests/b.yaml; check", 11, "plan fix-web-");
}
