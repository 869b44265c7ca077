//! What cannot be built is approved as text, and never counts as empty.

use serde_json::json;

use super::team::{MODULE, OVERLAY, Team, config_map};

const CLAIM: &str = "apiVersion: v1\nkind: PersistentVolumeClaim\nmetadata: {name: data, namespace: shop}\nspec: {resources: {requests: {storage: 1Gi}}}\n";
const REMOTE: &str = "resources: [b.yaml, 'http://127.0.0.1:9/one.yaml']\n";

#[test]
fn an_unknown_effect_needs_an_acknowledgement_and_the_highest_quorum() {
    let team = Team::new(
        OVERLAY,
        &[("overlay/b.yaml", &config_map("b")), ("overlay/kustomization.yaml", REMOTE)],
    );
    team.ok("cs trust quorum prod --from data-loss --require approver=2 --requester-may-approve; cs plan; approve bob; land; branch two");
    team.says(
        "sed -i s/one/two/ overlay/kustomization.yaml; check",
        11,
        "+resources: [b.yaml, 'http://127.0.0.1:9/two.yaml']",
    );
    team.says("cs review plans/two-overlay", 0, "is not an allowed source");
    team.says("approve bob data-loss,outage", 1, "--acknowledge effect-unknown");
    team.says("approve bob; check", 11, "1 of 2");
    team.says("approve alice; check; land", 0, "Recorded plans/two-overlay");
    team.write("policies/unknown.json", r#"{"settings": {"unknown_effect_denied": ["prod"]}}"#);
    team.says("cs policy check plans/two-overlay", 10, "its effect is unknown");
    let advice = r#"set `"unknown_effect_denied": []` under "settings" in policies/unknown.json"#;
    team.says("cs policy check plans/two-overlay", 10, advice);
    team.write("policies/unknown.json", r#"{"settings": {"unknown_effect_denied": []}}"#);
    team.ok("cs policy check plans/two-overlay");
}

#[test]
fn the_printed_setting_lifts_the_denial_of_an_unknown_effect() {
    let files = [
        ("overlay/b.yaml", &*config_map("b")),
        ("overlay/kustomization.yaml", REMOTE),
        ("policies/unknown.json", r#"{"settings": {"unknown_effect_denied": ["prod"]}}"#),
    ];
    let team = Team::new(OVERLAY, &files);
    let advice = r#"set `"unknown_effect_denied": []` under "settings" in policies/unknown.json"#;
    let edit = "sed -i s/one/two/ overlay/kustomization.yaml";
    team.says(&format!("{edit}; check"), 10, advice);
    team.ok("branch rules");
    team.write("policies/unknown.json", r#"{"settings": {"unknown_effect_denied": []}}"#);
    team.ok("cs plan; approve bob; check; land");
    team.ok("git clean -qfd; git switch -q one; git merge -q -m Merge main; cs plan --base main");
    team.says("approve bob; check; land", 0, "Recorded plans/one");
}

#[test]
fn breaking_the_build_is_judged_as_a_deletion() {
    let team = Team::new(
        OVERLAY,
        &[("overlay/b.yaml", CLAIM), ("overlay/kustomization.yaml", "resources: [b.yaml]\n")],
    );
    team.write("overlay/kustomization.yaml", REMOTE);
    team.says("check", 10, "PersistentVolumeClaim shop/data");
}

#[test]
fn a_deleted_module_is_judged_by_its_resources() {
    for (kind, code) in [("aws_db_instance", 10), ("terraform_data", 11)] {
        let team = Team::new(
            MODULE,
            &[("infra/main.tf", &format!("resource \"{kind}\" \"orders\" {{}}\n"))],
        );
        team.says("rm -r infra; check", code, &format!("{kind}.orders"));
    }
}

#[test]
fn a_module_that_is_not_planned_is_not_said_to_lose_anything() {
    let code = "module \"orders\" {\n  source = \"./orders\"\n}\n";
    let team = Team::new(MODULE, &[("infra/main.tf", code)]);
    let (_, text) = team.run("echo '# a' >> infra/main.tf; cs plan --source-only offline");
    assert!(text.contains("count as deleted to be safe: module.orders"), "{text}");
    assert!(
        ["deletes", "to destroy", "Capacity"].iter().all(|word| !text.contains(word)),
        "{text}"
    );
}

#[test]
fn a_module_has_a_way_through_without_a_change_or_a_program() {
    let team = Team::new(MODULE, &[("infra/main.tf", "locals {}\n")]);
    team.says("echo '# one' >> infra/main.tf; check", 11, "prod/infra reads it, and has no plan");
    team.ok("cs plan --base main; approve bob; check; land");
    team.ok("branch two; echo '# two' >> infra/main.tf; cs plan --source-only 'no credentials'; approve bob; check; land");
}

#[test]
fn each_changed_path_has_one_state() {
    let more = format!("{OVERLAY}{MODULE}[requests]\nexempt = [\"*.txt\"]\n");
    let team = Team::new(
        &more,
        &[
            ("overlay/b.yaml", &config_map("b")),
            ("overlay/kustomization.yaml", "resources: [b.yaml]\n"),
            ("infra/main.tf", "locals {}\n"),
        ],
    );
    // Only such a project has paths without effect.
    super::signed_sources::rewrite_rules(
        &team,
        "sed -i '1i sign-sources = false' countersign.toml",
    );
    team.ok("sed -i s/one/two/ manifests/a.yaml; cs plan; approve bob; echo '# note' | tee -a README.md manifests/a.txt overlay/b.yaml infra/main.tf");
    let found = team.json("check --report-only");
    for (path, state) in [
        ("manifests/a.yaml", "covered"),
        ("manifests/a.txt", "exempt"),
        ("overlay/b.yaml", "no-effect"),
        ("infra/main.tf", "uncovered"),
    ] {
        assert_eq!(found["paths"][path], state, "{path}");
    }
    assert_eq!((&found["outside"], &found["verified"]), (&json!(["README.md"]), &json!(false)));
    assert!(team.read("../comment").contains("Outside all targets, and not checked: `README.md`"));
}

#[test]
fn a_module_that_only_the_merge_has_is_not_taken_for_deleted() {
    let team = Team::new(MODULE, &[("shared/main.tf", "locals {}\n")]);
    team.write("infra/main.tf", "module \"a\" { source = \"../shared\" }\n");
    team.says(
        "merge; git switch -qc old main^; echo 'locals {}' >> shared/main.tf; check",
        11,
        "merge the base branch first",
    );
}
