//! A push past the check is kept by approving its difference.

use super::team::{OVERLAY, Team, config_map};

const BUILT: [(&str, &str); 1] = [("overlay/kustomization.yaml", "resources: [b.yaml]\n")];

fn keep(team: &Team, file: &str) {
    team.ok(&format!("sed -i s/one/two/ {file}; cs plan; approve bob; land; git clean -qfd"));
    let push = format!(
        "sed -i s/two/hot/ {file}; save; git push -q origin main; cs ci merged --base HEAD^"
    );
    let before = team.ok("git rev-parse main");
    team.says(&push, 11, &format!("countersign plan --base {}", before.trim()));
    team.says("cs drift", 2, "pushed past the check");

    // Bob opens the request, and carol, who pushed, does not become an approver by that.
    let plan = format!(
        "branch keep; cs plan --base {}; git add -A; git commit -qm Keep --author 'Bob <bob@example.com>'",
        before.trim()
    );
    team.says(&format!("{plan}; check"), 11, "0 of 1 required");
    team.says("cs approve --request keep --key ../carol --digest $(sha256sum plans/keep*/plan.json | cut -c 1-64)", 1, "would not count");
    team.says("approve carol; check", 11, "0 of 1 required");
    team.ok("cs approve --request keep --key ../bob --digest $(sha256sum plans/keep*/plan.json | cut -c 1-64); git pull -q origin keep");
    team.says("check; land", 0, "Recorded plans/keep");
    team.says("cs drift", 0, "no drift");
    // The push stays in the audit as what it was.
    let audit = team.says("cs audit", 11, "uncovered");
    assert_eq!(audit.lines().filter(|line| line.contains("no plan")).count(), 1, "{audit}");
}

#[test]
fn the_edit_of_a_plain_folder_is_kept() {
    keep(&Team::new("", &[]), "manifests/a.yaml");
}

#[test]
fn the_edit_of_a_built_folder_is_kept() {
    keep(&Team::new(OVERLAY, &[BUILT[0], ("overlay/b.yaml", &config_map("b"))]), "overlay/b.yaml");
}

#[test]
fn a_plan_keeps_nothing_that_the_branch_has_changed_again() {
    let team = Team::new("", &[]);
    team.ok("git switch -q main; sed -i s/one/hot/ manifests/a.yaml; save
        branch keep; cs plan --base HEAD^; approve bob
        git switch -q main; sed -i s/hot/one/ manifests/a.yaml; save; git switch -q keep; git merge -q -m Merge main");
    team.says("cs ci request --base main", 13, "plan keep edits it, and the pull request does not");
}

#[test]
fn the_pusher_does_not_count_after_the_plan_is_merged() {
    let team = Team::new("", &[]);
    team.ok("git switch -q main; sed -i s/one/hot/ manifests/a.yaml; save; git push -q origin main
        branch keep; cs plan --base HEAD^; git add -A; git commit -qm Keep --author 'Bob <bob@example.com>'; merge");
    let sign =
        "cs -q approve plans/keep --digest $(sha256sum plans/keep/plan.json | cut -c 1-64) --key";
    team.ok(&format!("branch again; {sign} ../carol"));
    team.says("land", 0, "not applied");
    team.ok(&format!("branch right; {sign} ../bob"));
    team.says("land", 0, "Recorded plans/keep");
}
