//! Later requests remove applied plans, and the history keeps them.

use super::signed_sources::{rewrite_rules, shop};
use super::team::Team;

/// Proposes an edit on a new branch, and approves its plan.
fn propose(team: &Team, branch: &str, edit: &str) -> String {
    let said = team.says(&format!("branch {branch}; {edit}; check"), 11, "is not approved");
    team.says("approve bob; check", 0, "may be merged");
    said
}

fn plans(team: &Team) -> String {
    team.ok("git ls-tree --name-only main:plans | xargs").trim().to_owned()
}

#[test]
fn only_one_of_two_open_requests_removes_a_plan_so_both_merge() {
    let team = shop("");
    propose(&team, "one", "sed -i s/a1/a2/ overlay/kustomization.yaml");
    team.ok("land");
    let second = propose(&team, "two", "sed -i s/a2/a3/ overlay/kustomization.yaml");
    assert!(second.contains("Removed plans/one-overlay"), "{second}");
    let third = propose(&team, "three", "sed -i 's/replicas: 2/replicas: 3/' base/web.yaml");
    assert!(!third.contains("Removed"), "{third}");
    team.ok("land; git switch -q two; land");
    // The overlay `staging` has no target, and is built from the edited base too.
    assert_eq!(plans(&team), "three-change three-overlay three-staging two-change two-overlay");
    team.says("cs audit", 0, "one-overlay");
    team.says("cs log", 0, "one-overlay");

    // The name of a removed plan is not used again.
    propose(&team, "one", "sed -i s/a3/a4/ overlay/kustomization.yaml");
    team.ok("land");
    assert_eq!(plans(&team), "one-2-change one-overlay-2");
}

#[test]
fn a_plan_stays_until_it_is_applied_and_a_deleted_branch_frees_it() {
    let team = shop("");
    propose(&team, "one", "sed -i s/a1/a2/ overlay/kustomization.yaml");
    team.ok("merge");
    let edit = "sed -i s/w1/w2/ overlay/kustomization.yaml";
    let removes =
        |branch: &str| team.run(&format!("branch {branch}; {edit}; check")).1.contains("Removed");
    assert!(!removes("early"));
    team.ok("git switch -q main; cs ci merged --base HEAD^");
    assert!(removes("closed"));
    assert!(!removes("waiting"));
    team.ok("git push -q origin :closed");
    assert!(removes("next"));

    rewrite_rules(
        &team,
        "sed -i '1i sign-sources = false' countersign.toml; git push -q origin :next",
    );
    assert!(!removes("older-project"));
}

#[test]
fn undo_drift_and_reverts_work_without_the_folder() {
    let team = Team::new("", &[("manifests/b.yaml", &super::team::config_map("b"))]);
    propose(&team, "one", "sed -i s/one/two/ manifests/a.yaml");
    team.ok("land");
    propose(&team, "two", "sed -i s/one/two/ manifests/b.yaml");
    team.ok("land");
    assert_eq!(plans(&team), "two-change two");

    // Without the stored record, only the plans say what was applied.
    team.ok("rm -r ~/.local/state/countersign/ledgers/*/applied");
    let drift = "sed -i s/two/three/ manifests/a.yaml; cs drift --trusted . --plan";
    team.says(drift, 2, "plans/restore-");
    team.ok("git checkout -q .; branch undo; cs plan --undo plans/one --edit");
    assert!(team.read("manifests/a.yaml").contains("value: one"));

    // The revert brings plans/one back.
    team.ok("git checkout -q .");
    propose(&team, "revert", "git revert --no-edit -m 1 main");
    team.says("land; cs audit", 0, "revert");
    assert_eq!(plans(&team), "revert-change revert");
}

#[test]
fn a_merged_pull_request_names_its_plans_with_or_without_the_suffix_of_its_change() {
    let second = "[environments.prod.targets.more]\nkind = \"directory\"\npath = \"more\"\n";
    let team = Team::new(second, &[("more/b.yaml", &super::team::config_map("b"))]);
    let refs = r#"printf '\n[requests]\nrecords = "ref"\n' >> countersign.toml"#;
    super::signed_sources::rewrite_rules(&team, refs);
    let merge = |branch: &str, edit: &str| {
        team.ok(&format!(
            "branch {branch}; {edit}; check || true
            digests=$(sha256sum plans/*/plan.json | cut -c 1-64 | paste -sd,); git clean -qfd
            for who in alice bob; do cs approve --pr {branch} --key ../$who --digest $digests; done
            land; git clean -qfd"
        ));
    };
    merge("one", "sed -i s/one/two/ more/b.yaml");
    for name in ["one", "one-change", "one-more"] {
        team.says(&format!("cs status plans/{name}"), 0, "plans/one-more: applied");
        team.says(&format!("cs review plans/{name}"), 0, "ConfigMap shop/b");
        team.says(&format!("cs log {name}"), 0, "1 receipt");
    }
    // A plan in the work tree comes first, from any directory.
    let local = "branch local; sed -i s/two/six/ more/b.yaml; cs plan --name one; cd more";
    team.says(&format!("{local}; cs review plans/one"), 0, "six");
    team.ok("git checkout -q .");
    team.says("branch undo; cs plan --undo plans/one --edit; git diff", 0, "+data: {value: one}");

    team.ok("git checkout -q .");
    merge("both", "sed -i s/value/other/ more/b.yaml manifests/a.yaml");
    team.says("cs plan --undo plans/both", 1, "plans/both-more");
}
