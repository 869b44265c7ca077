//! The edges of coverage: renames, comments, and what may accompany a change of the rules.

use serde_json::json;

use super::team::{MODULE, OVERLAY, Team, config_map};

#[test]
fn rules_may_change_with_an_exempt_file_but_not_with_a_target_that_cannot_be_built() {
    let remote = "resources: ['http://127.0.0.1:9/one.yaml']\n";
    let team = Team::new(
        &format!("{OVERLAY}[requests]\nexempt = [\"*.txt\"]\n"),
        &[("overlay/kustomization.yaml", remote)],
    );
    team.ok("echo '# note' | tee -a countersign.toml manifests/a.txt; cs plan; approve bob; check");
    let edit = "sed -i s/one/two/ overlay/kustomization.yaml; check";
    team.says(edit, 16, "changes both the configuration and a target");
}

#[test]
fn a_comment_needs_a_plan_unless_the_rules_exempt_it() {
    let team = Team::new("", &[]);
    team.says("echo '# note' >> manifests/a.yaml; check", 11, "is not approved");
}

#[test]
fn a_module_is_listed_as_unplanned_until_it_has_a_plan() {
    let team = Team::new(MODULE, &[("infra/main.tf", "locals {}\n")]);
    team.ok("echo '# note' >> infra/main.tf");
    assert_eq!(team.json("check --report-only")["unplanned"], json!(["prod/infra"]));
    team.ok("cs plan --base main --source-only 'no credentials'");
    assert_eq!(team.json("check --report-only")["unplanned"], json!([]));
}

#[test]
fn commits_that_cancel_out_get_the_advice_to_squash() {
    let team = Team::new("", &[]);
    let plain = team
        .ok("echo one > README.md; git add -A; git commit -qm one; echo two > README.md; check");
    assert!(!plain.contains("Squash"), "{plain}");
    team.ok("sed -i s/one/two/ manifests/a.yaml; git commit -qam try; git revert --no-edit HEAD");
    team.says("check", 0, "Squash this pull request");
    team.says("cat ../comment", 0, "Squash this pull request");
}

#[test]
fn a_rename_hides_no_content_from_the_plan() {
    let twice = format!("{0}---\n{0}", config_map("b"));
    let team = Team::new("", &[("manifests/b.txt", &twice), ("manifests/c.txt", &config_map("c"))]);
    team.ok("mv manifests/c.txt manifests/c.yaml; cs plan; approve bob; check");
    let edit =
        "branch two; mv manifests/b.txt manifests/b.yaml; sed -i s/one/two/ manifests/a.yaml";
    team.says(&format!("{edit}; cs plan; approve bob; check"), 13, "add a blank line");
    team.ok("echo >> manifests/b.yaml; cs plan --base main; approve bob; check");

    let team = Team::new("", &[("manifests/b.yaml", &twice)]);
    let edit = "mv manifests/b.yaml manifests/b.txt; sed -i s/one/two/ manifests/a.yaml";
    team.says(&format!("{edit}; cs plan; approve bob; check"), 13, "add a blank line");
}
