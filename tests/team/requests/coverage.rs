//! The edges of coverage: shared folders, comments, and what may accompany a change of the rules.

use serde_json::json;

use super::team::{MODULE, OVERLAY, Team, config_map};

const SHARED: &str = r#"
[environments.prod.targets.common]
kind = "directory"
path = "common"
namespaces = ["shop"]
[environments.dev.targets.common]
kind = "directory"
path = "common"
namespaces = ["trial"]
"#;

#[test]
fn one_environment_cannot_approve_the_text_of_a_file_that_another_shares() {
    let notes = [("common/b.yaml", &*config_map("b")), ("common/notes.txt", "one\n")];
    let team = Team::new(SHARED, &notes);
    team.ok("git switch -q main; cs trust quorum dev --require approver=1
        git commit -qa --amend -m Start; git push -qf origin main; branch one");
    // An object belongs to the environment that has its namespace.
    team.says("sed -i s/one/two/ common/b.yaml; cs plan; approve bob; check", 0, "env prod");
    let edit = "branch two; echo two > common/notes.txt; cs plan --env prod; approve bob; check";
    team.says(edit, 13, "several environments share it");
}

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
