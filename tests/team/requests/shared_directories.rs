//! No environment decides alone about a file that another one deploys too.

use super::signed_sources::{deployment, rewrite_rules};
use super::team::{Team, config_map};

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

const WITHOUT_NAMESPACE: &str =
    "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: b}\ndata: {k: one}\n";

fn with_default_namespaces() -> String {
    SHARED
        .replace("[\"shop\"]", "[\"shop\"]\nnamespace = \"shop\"")
        .replace("[\"trial\"]", "[\"trial\"]\nnamespace = \"trial\"")
}

/// The directory of dev lies inside that of prod.
fn nested() -> String {
    with_default_namespaces()
        .replace("common\"\nnamespaces = [\"trial", "common/dev\"\nnamespaces = [\"trial")
}

/// `../base` is a checkout of main.
fn with_dev(targets: &str, files: &[(&str, &str)]) -> Team {
    let team = Team::new(targets, files);
    rewrite_rules(&team, "cs trust quorum dev --require approver=1");
    team.ok("git worktree add -q --detach ../base main");
    team
}

#[test]
fn one_environment_cannot_approve_the_text_of_a_file_that_another_shares() {
    let notes = [
        ("common/b.yaml", &*config_map("b")),
        ("common/notes.txt", "one\n"),
        ("common/db/kustomization.yaml", "# Nothing.\n"),
    ];
    let team = with_dev(SHARED, &notes);
    // An object belongs to the environment that has its namespace.
    team.says("sed -i s/one/two/ common/b.yaml; cs plan; approve bob; check", 0, "env prod");
    let edit = "branch two; echo two > common/notes.txt; cs plan --env prod; approve bob
        cs verify --request --trusted ../base";
    team.says(edit, 11, "no plan of dev");
    // Nor can it move an object of the other, which its plan does not show.
    let edit = "branch three; mkdir common/old
        { cat common/b.yaml; echo ---; sed 's/shop/trial/; s/name: b/name: c/' common/b.yaml; } > common/old/b.yaml
        sed -i s/shop/trial/ common/b.yaml; cs plan --env dev; approve bob
        cs verify --request --trusted ../base";
    team.says(edit, 13, "also moves ConfigMap shop/b");
    let edit = "git add -A; git commit -qm three --allow-empty; branch four; mv common/db/kustomization.yaml common/db/off.txt
        sed s/shop/trial/ common/b.yaml > common/c.yaml; cs plan --env dev; approve bob
        cs verify --request --trusted ../base";
    team.says(edit, 13, "several environments share it");
}

#[test]
fn what_both_environments_may_deploy_is_not_left_to_one() {
    let config = with_default_namespaces();
    let team = with_dev(
        &config,
        &[
            ("common/b.yaml", WITHOUT_NAMESPACE),
            ("common/c.yaml", &config_map("c").replace("shop", "trial")),
            ("common/d.off", &config_map("d")),
            ("common/kustomization.yaml", "resources: [b.yaml, c.yaml]\n"),
        ],
    );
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
    let team = with_dev(&format!("{SHARED}{paths}"), &[("common/b.yaml", &config_map("b"))]);
    let text = team.ok("sed -i s/one/two/ common/b.yaml; cs plan; approve bob; check");
    assert!(text.contains("env dev") && text.contains("env prod"), "{text}");
    // The scope of the directories still holds.
    let (code, text) =
        team.run("branch two; sed s/shop/payments/ common/b.yaml > common/c.yaml; cs plan");
    assert!(code != 0 && text.contains("payments"), "{text}");
}

#[test]
fn an_outer_directory_has_a_say_in_what_it_includes() {
    let files = [("common/dev/b.yaml", WITHOUT_NAMESPACE)];
    let by_dev = "sed -i s/one/two/ common/dev/b.yaml; cs plan --env dev; approve bob; cs verify --request --trusted ../base";
    let team = with_dev(&nested(), &files);
    team.says(by_dev, 11, "no plan of prod");
    team.says("cs plan --base main; approve carol; check", 11, "-prod-common: 0 of 1");
    team.ok("approve bob; check; land");

    let excluded = nested().replace("\"common\"", "\"common\"\nexclude = [\"/dev/\"]");
    with_dev(&excluded, &files).ok(by_dev);
}

#[test]
fn an_inner_directory_passes_only_its_own_objects_unsigned() {
    let config =
        nested() + "[environments.dev]\nsign-from = \"outage\"\n[requests]\nrecords = \"ref\"\n";
    let own = config_map("c").replace("shop", "trial");
    let team =
        with_dev(&config, &[("common/dev/b.yaml", WITHOUT_NAMESPACE), ("common/dev/c.yaml", &own)]);
    team.ok("sed -i s/one/two/ common/dev/c.yaml; check");
    team.says(
        "branch two; sed -i s/one/two/ common/dev/b.yaml; check",
        11,
        "an approver runs `countersign approve --pr two`",
    );
    team.says("cat ../comment", 0, "it changes prod, where every change is signed");
}

#[test]
fn policies_see_a_shared_manifest_in_the_namespace_of_each_environment() {
    for namespace in ["shop", "trial"] {
        let policy = format!(
            "package team.frozen\n\ndeny contains {{\"msg\": \"it is frozen\"}} if input.effect.changes[_].resource.namespace == \"{namespace}\"\n"
        );
        let files = [("common/b.yaml", WITHOUT_NAMESPACE), ("policies/frozen.rego", &policy)];
        let team = with_dev(&with_default_namespaces(), &files);
        let (code, text) = team.run("sed -i s/one/two/ common/b.yaml; check");
        assert!(code != 0 && text.contains("policies deny the plan: team.frozen"), "{text}");
    }
}

const WEB: &str = "apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {containers: [{name: web, image: 'web:1', envFrom: [{configMapRef: {name: b}}]}]}
";

#[test]
fn each_environment_judges_a_shared_manifest_among_its_own_objects() {
    let files = [("common/dev/b.yaml", WITHOUT_NAMESPACE), ("common/dev/web.yaml", WEB)];
    for config in [with_default_namespaces(), nested()] {
        let team = Team::new(&config, &files);
        rewrite_rules(
            &team,
            "cs trust quorum dev --require approver=1; cs trust quorum prod --from outage --require approver=2",
        );
        for (branch, edit) in [
            ("used", "rm common/dev/b.yaml"),
            (
                "copied",
                "cp common/dev/web.yaml .; sed -i 's/replicas: 2/replicas: 0/' common/dev/web.yaml",
            ),
            ("moved", "mv common/dev/web.yaml ."),
        ] {
            team.says(
                &format!("branch {branch}; {edit}; cs plan; approve bob; check"),
                11,
                "-prod-common: 1 of 2",
            );
        }
    }
}

#[test]
fn an_outer_directory_has_a_say_in_hidden_and_encrypted_files() {
    let paths = "[environments.prod]\npaths = [\"/manifests/\"]\n[environments.dev]\npaths = [\"/common/dev/\"]\n";
    let team = with_dev(&(nested() + paths), &[("common/dev/b.yaml", WITHOUT_NAMESPACE)]);
    for (branch, edit) in [
        ("hidden", "sed 's/name: b/name: c/' common/dev/b.yaml > common/dev/.c.yaml"),
        ("encrypted", r"printf '\0GITCRYPT\0one' > common/dev/c.yaml"),
    ] {
        let by_dev = "cs plan --env dev; approve bob; cs verify --request --trusted ../base";
        team.says(&format!("branch {branch}; {edit}; {by_dev}"), 11, "no plan of prod");
        team.says("cs plan --base main; approve bob; check", 0, "env prod");
    }
}

#[test]
fn a_shared_object_gets_a_namespace_in_a_new_file() {
    for config in [with_default_namespaces(), nested()] {
        let team = with_dev(&config, &[("common/dev/b.yaml", WITHOUT_NAMESPACE)]);
        let edit = "sed -i 's/name: b/&, namespace: trial/' common/dev/b.yaml; cs plan";
        team.says(edit, 1, "also move it to a new file");
        let moved = "mv common/dev/b.yaml common/dev/own.yaml; cs plan; approve bob; check";
        team.says(moved, 0, "- ConfigMap shop/b");
    }
}

const NESTED_PATHS: &str =
    "[environments.prod]\npaths = [\"/common/\"]\n[environments.dev]\npaths = [\"/common/dev/\"]\n";

#[test]
fn both_environments_sign_a_shared_file_that_is_no_manifest() {
    let team = with_dev(&nested(), &[("common/dev/b.yaml", WITHOUT_NAMESPACE)]);
    let edit =
        "echo 'creation_rules: []' > common/dev/.sops.yaml; echo Hello > common/dev/README.md";
    let by_dev = "cs plan --env dev; approve bob; cs verify --request --trusted ../base";
    team.says(&format!("{edit}; {by_dev}"), 11, "no plan of prod");
    team.ok("cs plan --base main; approve bob; check; land; git clean -qfd; cs audit");
    assert!(team.verify("main^", None).passed);

    for (branch, edit) in [
        ("copied", "cp common/dev/{README,a}.md; mv common/dev/{README,b}.md"),
        ("out", "mv common/dev/README.md manifests"),
    ] {
        team.ok(&format!("git -C ../base checkout -q --detach main; branch {branch}; {edit}"));
        team.says(by_dev, 11, "no plan of prod");
        team.ok("cs plan --base main; approve bob; check");
    }

    let patch = "branch two; echo 'spec: {replicas: 0}' >> common/dev/.sops.yaml; cs plan; approve bob; check";
    assert_ne!(team.run(patch).0, 0);
}

#[test]
fn a_directory_of_some_namespaces_can_have_settings_of_sops() {
    let team = with_dev(&nested(), &[("common/b.yaml", &config_map("b"))]);
    team.says("echo 'creation_rules: []' > common/.sops.yaml; check", 11, "is not approved");
    team.ok("approve bob; check");
}

#[test]
fn the_plan_of_an_outer_directory_is_enough_for_its_paths() {
    let team = with_dev(&(nested() + NESTED_PATHS), &[("common/dev/b.yaml", WITHOUT_NAMESPACE)]);
    team.ok("sed -i s/one/two/ common/dev/b.yaml; cs plan; approve bob; check; land");
    assert_eq!(team.ok("ls plans"), "one-change\none-dev-common\none-prod-common\n");
    assert!(team.verify("main^", None).passed);
}

#[test]
fn a_rule_for_an_overlay_does_not_sign_for_the_directory_of_its_input() {
    let overlay = |environment: &str| {
        format!(
            "[environments.{environment}.targets.preview]\nkind = \"directory\"\npath = \"{environment}\"\nrender = \"kustomize\"\nnamespaces = [\"{environment}\"]\n"
        )
    };
    let files = [
        ("common/web.txt", &*deployment("web")),
        ("common/kustomization.yaml", "resources: [web.txt]\n"),
        ("prod/kustomization.yaml", "namespace: prod\nresources: [../common]\n"),
        ("dev/kustomization.yaml", "namespace: dev\nresources: [../common]\n"),
    ];
    let (only_prod, _) = SHARED.split_once("[environments.dev").unwrap();
    for directories in [SHARED, only_prod] {
        let team = with_dev(&format!("{directories}{}{}", overlay("prod"), overlay("dev")), &files);
        rewrite_rules(&team, "for name in prod dev; do
            cs standing create $name --env $name --until $(date -u -d '9 days' +%F) --object apps/Deployment/$name/web --image-tags --class disruptive --flag unpinned-image
            cs standing sign $name --key ../bob --digest $(sha256sum standing-approvals/$name/standing.json | cut -c 1-64); done");
        team.says("sed -i s/:1.0/:1.1/ common/web.txt; check", 11, "is not approved");
        team.ok("approve bob; check; land; git clean -qfd; cs audit --rebuild");
        assert!(team.verify("main^", None).passed);
    }
}
