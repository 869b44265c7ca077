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
    let notes = [
        ("common/b.yaml", &*config_map("b")),
        ("common/notes.txt", "one\n"),
        ("common/db/kustomization.yaml", "# Nothing.\n"),
    ];
    let team = Team::new(SHARED, &notes);
    team.ok("git switch -q main; cs trust quorum dev --require approver=1
        git commit -qa --amend -m Start; git push -qf origin main; branch one");
    // An object belongs to the environment that has its namespace.
    team.says("sed -i s/one/two/ common/b.yaml; cs plan; approve bob; check", 0, "env prod");
    let edit = "branch two; echo two > common/notes.txt; cs plan --env prod; approve bob; check";
    team.says(edit, 13, "several environments share it");
    // Nor can it move an object of the other, which its plan does not show.
    let edit = "branch three; mkdir common/old
        { cat common/b.yaml; echo ---; sed 's/shop/trial/; s/name: b/name: c/' common/b.yaml; } > common/old/b.yaml
        sed -i s/shop/trial/ common/b.yaml; cs plan --env dev; approve bob
        git worktree add -q --detach ../base main; cs verify --request --trusted ../base";
    team.says(edit, 13, "also moves ConfigMap shop/b");
    let edit = "git add -A; git commit -qm three --allow-empty; branch four; mv common/db/kustomization.yaml common/db/off.txt
        sed s/shop/trial/ common/b.yaml > common/c.yaml; cs plan --env dev; approve bob
        cs verify --request --trusted ../base";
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

#[test]
fn what_both_environments_may_deploy_is_not_left_to_one() {
    let config = SHARED
        .replace("[\"shop\"]", "[\"shop\"]\nnamespace = \"shop\"")
        .replace("[\"trial\"]", "[\"trial\"]\nnamespace = \"trial\"");
    let team = Team::new(
        &config,
        &[
            (
                "common/b.yaml",
                "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: b}\ndata: {k: one}\n",
            ),
            ("common/c.yaml", &config_map("c").replace("shop", "trial")),
            ("common/d.off", &config_map("d")),
            ("common/kustomization.yaml", "resources: [b.yaml, c.yaml]\n"),
        ],
    );
    team.ok("git switch -q main; cs trust quorum dev --require approver=1
        git commit -qa --amend -m Start; git push -qf origin main; branch one
        git worktree add -q --detach ../base main");
    let by_dev = "sed -i s/one/two/ common/c.yaml; cs plan --env dev; approve bob; cs verify --request --trusted ../base";
    team.says(&format!("sed -i s/one/two/ common/b.yaml; {by_dev}"), 11, "no plan of prod");
    team.ok("cs plan --base main; approve bob; check");

    let listed = "branch two; mv common/d.off common/d.txt; sed -i 's/]/, d.txt]/' common/kustomization.yaml";
    team.says(&format!("{listed}; {by_dev}"), 13, "several environments share it");
}

#[test]
fn paths_let_both_environments_sign_a_shared_file() {
    let paths =
        "[environments.prod]\npaths = [\"/common/\"]\n[environments.dev]\npaths = [\"/common/\"]\n";
    let team = Team::new(&format!("{SHARED}{paths}"), &[("common/b.yaml", &config_map("b"))]);
    team.ok("git switch -q main; cs trust quorum dev --require approver=1
        git commit -qa --amend -m Start; git push -qf origin main; branch one");
    let text = team.ok("sed -i s/one/two/ common/b.yaml; cs plan; approve bob; check");
    assert!(text.contains("env dev") && text.contains("env prod"), "{text}");
    // The scope of the directories still holds.
    let (code, text) =
        team.run("branch two; sed s/shop/payments/ common/b.yaml > common/c.yaml; cs plan");
    assert!(code != 0 && text.contains("payments"), "{text}");
}
