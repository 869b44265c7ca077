//! A merged plan is applied once, and named until then.

use super::team::Team;

#[test]
fn a_merged_plan_is_named_until_a_second_person_approves_it() {
    let team = Team::new("", &[]);
    let named = "plans/one is merged, and not applied";
    let sign = |who: &str| {
        format!(
            "branch {who}; cs approve plans/one --key ../{who} --digest $(sha256sum plans/one/plan.json | cut -c 1-64); check; land"
        )
    };
    team.says("sed -i s/one/two/ manifests/a.yaml; cs plan; land", 11, named);
    assert_eq!(team.json("cs status")[0]["mergedUnapplied"], true);
    team.says("branch other; land", 0, named);
    team.says(&sign("carol"), 0, named);
    team.says(&sign("bob"), 0, "Recorded plans/one");
    let again = team.says("git clean -qfd; cs ci merged --base HEAD^", 0, "plans/one is done");
    assert!(!again.contains(named), "{again}");
}

#[test]
fn a_ledger_that_cannot_be_read_does_not_say_that_a_plan_is_unapplied() {
    let team = Team::new("", &[]);
    team.ok("sed -i s/one/two/ manifests/a.yaml; cs plan; approve bob; land; git clean -qfd");
    let break_ledger = "chmod 777 ~/.local/state/countersign/ledgers/*";
    let text = team.says(&format!("{break_ledger}; cs drift"), 1, "is applied is not known");
    assert!(!text.contains("not applied"), "{text}");
}

#[test]
fn an_applied_plan_does_not_cover_its_edit_a_second_time() {
    let team = Team::new("", &[]);
    team.ok("sed -i s/one/two/ manifests/a.yaml; cs plan; approve bob; land; git clean -qfd");
    team.says("cs ci merged --base HEAD^", 0, "plans/one is done");
    team.says(
        "git revert -m 1 --no-edit HEAD; git revert --no-edit HEAD; cs ci merged --base HEAD^",
        12,
        "was already used",
    );
}

#[test]
fn a_plan_that_was_merged_under_another_name_is_used_up_too() {
    let team = Team::new("", &[]);
    team.ok(r"sed -i s/one/two/ manifests/a.yaml; cs plan; approve bob
        mv plans/one plans/other; sed -i 's/$/\r/' plans/other/plan.json; land; git clean -qfd");
    team.says(
        "git revert -m 1 --no-edit HEAD; git revert --no-commit HEAD; git mv plans/other plans/one
        git commit -qm Again; cs ci merged --base HEAD^",
        12,
        "was already used",
    );
}
