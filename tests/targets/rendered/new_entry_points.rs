//! A cluster or overlay that was added after `init` is built and assessed, although it is no target.

use crate::team::requests::signed_sources::{deployment, rewrite_rules};
use crate::team::requests::team::Team;

const CLAIM: &str = "apiVersion: v1\nkind: PersistentVolumeClaim\nmetadata: {name: uploads, namespace: shop}\n\
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}\n";
const CLUSTER: &str = "[environments.prod.targets.eu]\nkind = \"directory\"\npath = \"clusters/eu\"\nrender = \"flux\"\n";
const DROP_CLAIM: &str = "echo 'resources: [../base/web]' > apps/us/kustomization.yaml";

fn flux(site: &str) -> String {
    format!(
        "apiVersion: kustomize.toolkit.fluxcd.io/v1\nkind: Kustomization\nmetadata: {{name: apps, namespace: flux-system}}\n\
         spec: {{interval: 1m, path: ./apps/{site}, prune: true, sourceRef: {{kind: GitRepository, name: flux-system}}}}\n"
    )
}

/// Alice makes the edits, so that bob and carol can both approve them.
fn need_two_for_data_loss(team: &Team) {
    team.ok(
        "git config --global user.name Alice; git config --global user.email alice@example.com",
    );
    rewrite_rules(team, "cs trust quorum prod --from data-loss --require approver=2");
}

/// Two clusters with the same bases, of which only `eu` is a target. Data loss needs two approvers.
fn two_clusters() -> Team {
    let both = "resources: [../base/web, ../base/uploads]\n";
    let team = Team::new(
        CLUSTER,
        &[
            ("clusters/eu/apps.yaml", &flux("eu")),
            ("clusters/us/apps.yaml", &flux("us")),
            ("apps/eu/kustomization.yaml", both),
            ("apps/us/kustomization.yaml", both),
            ("apps/base/web/all.yaml", &deployment("web")),
            ("apps/base/web/kustomization.yaml", "resources: [all.yaml]\n"),
            ("apps/base/uploads/all.yaml", CLAIM),
            ("apps/base/uploads/kustomization.yaml", "resources: [all.yaml]\n"),
        ],
    );
    need_two_for_data_loss(&team);
    team
}

#[test]
fn an_object_that_moves_in_a_new_cluster_shows_its_risk_and_no_mark() {
    let team = two_clusters();
    let (_, text) = team.run("sed -i 's/name: apps/name: shop/' clusters/us/apps.yaml; cs -q diff");
    assert!(text.contains("old owner may delete") && !text.contains("annotation"), "{text}");
    assert_eq!(text.matches("+ Kustomization").count(), 1, "{text}");
}

#[test]
fn data_loss_in_a_new_cluster_is_denied_and_needs_the_quorum_of_data_loss() {
    let team = two_clusters();
    team.says(&format!("{DROP_CLAIM}; cs diff --fail-on data-loss"), 2, "uploads");
    team.says("check", 10, "The change affects what clusters/us deploys");
    team.says("ACCEPT='--accept data_loss'; approve bob; check", 10, "1 of 2");
    team.says("ACCEPT='--accept data_loss'; approve carol; check", 0, "may be merged");
    // Neither searches for entry points.
    team.says("land; cs audit --rebuild", 0, "one-us");
}

#[test]
fn a_plan_that_leaves_out_the_new_cluster_does_not_pass() {
    let team = two_clusters();
    // The author plans with a configuration that hides the cluster.
    team.ok(&format!(
        "git worktree add -q --detach ../trusted main; {DROP_CLAIM}
        cp -r ../trusted ../own; sed -i 's|^]|\"/clusters/\"]|' ../own/countersign.toml
        cs plan --trusted ../own; approve bob"
    ));
    team.says("cs verify --request --trusted ../trusted", 13, "no plan of prod has it");
}

#[test]
fn nor_does_it_pass_beside_an_edit_of_a_plain_folder_that_the_new_overlay_reads() {
    let team = Team::new(
        "",
        &[
            ("manifests/kustomization.yaml", "resources: [a.yaml]\n"),
            ("us/kustomization.yaml", "namePrefix: us-\nresources: [../manifests, ../parts]\n"),
            ("parts/kustomization.yaml", "resources: [web.yaml, claim.yaml]\n"),
            ("parts/web.yaml", &deployment("web")),
            ("parts/claim.yaml", CLAIM),
        ],
    );
    team.ok("git worktree add -q --detach ../trusted main
        sed -i s/one/two/ manifests/a.yaml; echo 'resources: [web.yaml]' > parts/kustomization.yaml
        cp -r ../trusted ../own; sed -i 's|^]|\"/us/\"]|' ../own/countersign.toml
        cs plan --trusted ../own; approve bob");
    team.says("cs verify --request --trusted ../trusted", 13, "no plan of prod has it");
}

#[test]
fn an_edit_of_a_shared_base_is_assessed_in_both_clusters() {
    let team = two_clusters();
    team.ok("sed -i s/1.0/1.1/ apps/base/web/all.yaml; check || true");
    assert_eq!(team.ok("ls plans"), "one-change\none-eu\none-us\n");
    team.says("cs review plans/one-us", 0, "web: 1.0 -> 1.1");
    team.says("cs review plans/*", 0, "Deployment shop/web eu, us");
    team.says("approve bob; check", 0, "may be merged");
}

#[test]
fn a_deleted_cluster_is_assessed_too() {
    let team = two_clusters();
    team.says("git rm -qr clusters/us; cs diff", 0, "The change affects what clusters/us deploys");
}

fn with_overlay(kustomization: &str) -> Team {
    let team = Team::new("", &[("us/kustomization.yaml", kustomization), ("us/claim.yaml", CLAIM)]);
    need_two_for_data_loss(&team);
    team
}

#[test]
fn breaking_the_build_of_a_new_overlay_lowers_nothing() {
    let team = with_overlay("namePrefix: us-\nresources: [claim.yaml]\n");
    team.ok("echo 'resources: [gone.yaml]\nnamePrefix: us-' > us/kustomization.yaml");
    team.says("cs diff --fail-on data-loss", 1, "Not understood: us/kustomization.yaml");
    team.says("check || true; approve bob; check", 11, "one-us");
    team.says("approve carol; check", 0, "may be merged");
}

#[test]
fn an_overlay_that_never_built_stays_out_of_other_edits() {
    let team = with_overlay("namePrefix: us-\nresources: [gone.yaml]\n");
    team.ok("sed -i s/one/two/ manifests/a.yaml; echo on > switch; check || true");
    assert_eq!(team.ok("ls plans"), "one\none-change\n");
    team.says("approve bob; check", 0, "may be merged");
}

#[test]
fn another_values_file_of_a_chart_is_named_and_can_be_listed_as_not_deployed() {
    let team = Team::new(
        "[environments.prod.targets.web]\nkind = \"directory\"\npath = \"chart\"\nrender = \"helm\"\n",
        &[
            ("chart/Chart.yaml", "apiVersion: v2\nname: web\nversion: 1.0.0\n"),
            ("chart/values.yaml", "size: 1Gi\n"),
            ("chart/values.minikube.yaml", "size: 2Gi\n"),
            ("chart/templates/claim.yaml", &CLAIM.replace("1Gi", "{{ .Values.size }} ")),
        ],
    );
    let edit = "sed -i s/uploads/media/ chart/templates/claim.yaml; cs diff; git restore chart";
    team.says(edit, 0, "The change affects what chart/values.minikube.yaml deploys");
    rewrite_rules(
        &team,
        r#"sed -i 's/^not-deployed = \[/&"values.minikube.yaml", /' countersign.toml"#,
    );
    let text = team.says(edit, 0, "media");
    assert!(!text.contains("minikube"), "{text}");
}

#[test]
fn listed_values_files_do_not_hide_an_undeclared_chart() {
    let team = Team::new(
        "",
        &[
            ("db/Chart.yaml", "apiVersion: v2\nname: db\nversion: 1.0.0\n"),
            ("db/templates/claim.yaml", CLAIM),
        ],
    );
    let list = r#"sed -i 's/^not-deployed = \[/&"values.*.yaml", /' countersign.toml"#;
    rewrite_rules(&team, list);
    team.ok("echo {} | tee db/values.kind.yaml db/values.minikube.yaml; sed -i s/uploads/media/ db/templates/claim.yaml");
    team.says("cs diff --fail-on data-loss", 2, "The change affects what db deploys");
}

#[test]
fn a_missing_program_makes_the_effect_unknown_and_blocks_nothing() {
    let team = with_overlay("namePrefix: us-\nresources: [claim.yaml]\n");
    team.ok(
        "sed -i s/us-/eu-/ us/kustomization.yaml; mkdir ../bin; ln -s \"$(command -v git)\" ../bin",
    );
    team.says("PATH=$PWD/../bin cs plan", 0, "EFFECT-UNKNOWN");
}

#[test]
fn without_signed_sources_the_check_warns_and_doctor_prints_the_target() {
    let team = two_clusters();
    rewrite_rules(&team, "sed -i '/^sign-sources/d; 1a sign-sources = false' countersign.toml");
    let text = team.says(&format!("{DROP_CLAIM}; check"), 0, "what clusters/us deploys");
    assert!(!team.path("plans").exists(), "{text}");
    team.says("cs diff --fail-on data-loss", 1, "Not understood: apps/us/kustomization.yaml");

    let advice = team.ok("cs doctor || true");
    let table = advice.lines().map(str::trim).skip_while(|line| !line.contains("targets.us]"));
    let table: Vec<&str> = table.take(4).collect();
    rewrite_rules(&team, &format!("echo '{}' >> countersign.toml", table.join("\n")));
    team.says(&format!("{DROP_CLAIM}; check"), 10, "one-us");
}
