//! Without a project, `diff` finds the clusters and branches that a change reaches, and no others.

use super::WEB;
use super::diff::{FLUX, with_programs, without_project};
use super::nothing_invented::{CHART, application, review};
use crate::team::requests::team::config_map;

/// A commit that merges `HEAD`, and keeps the files from before it.
const MERGE_OF_HEAD: &str = "$(git commit-tree -m merge -p HEAD^ -p HEAD HEAD^^{tree})";

#[test]
fn an_application_gets_the_commits_of_the_branch_that_it_follows() {
    let root = application("path: app,\n  targetRevision: live\n  ");
    for (tip, is_reached) in [("HEAD", true), ("HEAD^", false), (MERGE_OF_HEAD, true)] {
        let team = without_project(&[("root/app.yaml", &root), ("app/web.yaml", WEB)]);
        let text = team.ok(&with_programs(&format!(
            "sed -i s/web:1/web:2/ app/web.yaml; git commit -qam new
            git update-ref refs/remotes/origin/live {tip}; cs -q diff HEAD"
        )));
        let is_rendered = text.contains("~ Deployment") && !text.contains("Not ");
        assert_eq!(is_rendered, is_reached, "{text}");
    }
}

#[test]
fn a_switch_to_a_branch_that_only_merged_the_commit_has_an_unknown_effect() {
    let root = application("path: app,\n  targetRevision: main\n  ");
    let team = without_project(&[("root/app.yaml", &root), ("app/web.yaml", WEB)]);
    let text = team.ok(&with_programs(&format!(
        "sed -i s/main/live/ root/app.yaml; git commit -qam switch
        git update-ref refs/remotes/origin/live {MERGE_OF_HEAD}; cs -q diff HEAD"
    )));
    assert!(text.contains("Not "), "{text}");
}

#[test]
fn so_has_a_patch_that_switches_an_application_from_or_to_such_a_branch() {
    let plain = "resources: [app.yaml]\n";
    let patched = format!(
        "{plain}patches:\n- target: {{kind: Application}}\n  \
         patch: |\n    - {{op: replace, path: /spec/source/targetRevision, value: main}}\n"
    );
    for (old, new) in [(plain, patched.as_str()), (&patched, plain)] {
        let team = without_project(&[
            ("root/app.yaml", &application("path: app,\n  targetRevision: live\n  ")),
            ("root/kustomization.yaml", old),
            ("app/web.yaml", WEB),
        ]);
        team.write("root/kustomization.yaml", new);
        let text = team.ok(&with_programs(&format!(
            "git commit -qam switch
            git update-ref refs/remotes/origin/live {MERGE_OF_HEAD}; cs -q diff HEAD"
        )));
        assert!(text.contains("Not "), "{text}");
    }
}

#[test]
fn a_root_chart_has_the_values_of_the_application_further_down_that_installs_it() {
    let named = |name: &str, source: &str| application(source).replace("name: app", name);
    let app = application("path: app, kustomize: {namePrefix: '{{ .Values.prefix }}'}");
    let root = "path: root, helm: {parameters: [{name: prefix, value: real-}]}";
    let team = without_project(&[
        ("root/Chart.yaml", CHART),
        ("root/values.yaml", "prefix: default-\n"),
        ("root/templates/app.yaml", &app),
        ("root/templates/argocd.yaml", &named("name: argocd", "path: argocd")),
        ("argocd/root.yaml", &named("name: root", root)),
        ("app/kustomization.yaml", "resources: [web.yaml]\n"),
        ("app/web.yaml", WEB),
    ]);
    let text = review(&team, "sed -i s/web:1/web:2/ app/web.yaml");
    assert!(text.contains("shop/real-web") && !text.contains("default-web"), "{text}");
}

#[test]
fn a_second_installation_of_the_root_chart_does_not_replace_it() {
    let named = |name: &str, source: &str| application(source).replace("name: app", name);
    let only_in_root = |text: String| format!("{{{{ if .Values.first }}}}\n{text}{{{{ end }}}}\n");
    let second = "path: root, helm: {valuesObject: {first: false}}";
    let team = without_project(&[
        ("root/Chart.yaml", CHART),
        ("root/values.yaml", "first: true\n"),
        ("root/templates/app.yaml", &only_in_root(application("path: app"))),
        ("root/templates/tenants.yaml", &only_in_root(named("name: tenants", "path: tenants"))),
        ("tenants/second.yaml", &named("name: second", second)),
        ("app/web.yaml", WEB),
    ]);
    let text = review(&team, "sed -i s/web:1/web:2/ app/web.yaml");
    assert!(text.contains("~ Deployment shop/web") && !text.contains("Not "), "{text}");
}

#[test]
fn an_application_that_is_commented_out_is_no_cluster() {
    let off = FLUX.replace("./app", "./trial/off/app").replace("name: app", "name: off-app");
    let team = without_project(&[
        ("cluster/app.yaml", FLUX),
        ("app/a.yaml", &config_map("a")),
        ("trial/kustomization.yaml", "resources:\n- a.yaml\n# - ./off/sync.yaml  (for now)\n"),
        ("trial/a.yaml", &config_map("b")),
        ("trial/off/sync.yaml", &off),
        ("trial/off/app/web.yaml", WEB),
    ]);
    let text = review(&team, "sed -i s/web:1/web:2/ trial/off/app/web.yaml");
    assert!(!text.contains("~ Deployment") && text.contains("only as a comment"), "{text}");
}

#[test]
fn prose_in_a_comment_turns_nothing_off() {
    let team = without_project(&[
        (
            "k8s/kustomization.yaml",
            "resources: [a.yaml]\n# - db is applied separately\n# - db/job.yaml\n",
        ),
        ("k8s/a.yaml", &config_map("a")),
        ("k8s/db/kustomization.yaml", "resources: [web.yaml]\n"),
        ("k8s/db/web.yaml", WEB),
    ]);
    let text = review(&team, "sed -i s/web:1/web:2/ k8s/db/web.yaml");
    assert!(text.contains("~ Deployment"), "{text}");
}

#[test]
fn an_unused_list_of_shared_parts_is_no_cluster() {
    let patch = r#"prune: true, patches: [{target: {kind: Kustomization},
  patch: '[{"op": "add", "path": "/spec/targetNamespace", "value": "live"}]'}]"#;
    let root = FLUX.replace("name: app", "name: infra").replace("./app", "./infra/staging");
    let team = without_project(&[
        ("clusters/staging/infra.yaml", &root.replace("prune: true", patch)),
        ("infra/staging/kustomization.yaml", "resources: [../common/web]\n"),
        ("infra/common/kustomization.yaml", "resources: [web]\n"),
        ("infra/common/web/kustomization.yaml", "resources: [sync.yaml]\n"),
        ("infra/common/web/sync.yaml", FLUX),
        ("app/web.yaml", WEB),
    ]);
    let text = review(&team, "sed -i s/web:1/web:2/ app/web.yaml");
    assert!(text.contains("Deployment live/web") && !text.contains("common"), "{text}");
}

#[test]
fn a_cluster_may_be_named_like_a_shared_directory() {
    let of = |path: &str| FLUX.replace("./app", path);
    let team = without_project(&[
        ("clusters/shared/app.yaml", &of("./apps/shared")),
        ("clusters/shared/kustomization.yaml", "resources: [app.yaml]\n"),
        ("clusters/prod/app.yaml", &of("./apps/prod")),
        ("clusters/prod/infra.yaml", &of("./infra").replace("name: app", "name: infra")),
        ("apps/shared/web.yaml", WEB),
        ("apps/prod/a.yaml", &config_map("a")),
        ("infra/b.yaml", &config_map("b")),
    ]);
    let text = review(&team, "sed -i s/web:1/web:2/ apps/shared/web.yaml");
    assert!(text.contains("~ Deployment shop/web"), "{text}");
}

#[test]
fn a_leftover_definition_of_an_application_is_no_cluster() {
    for (directory, is_cluster) in [("leftover/app", false), ("sites/edge", true)] {
        let team = without_project(&[
            ("cluster/app.yaml", FLUX),
            ("cluster/other.yaml", &FLUX.replace("app,", "other,")),
            (&format!("{directory}/ks.yaml"), FLUX),
            ("other/a.yaml", &config_map("a")),
            ("app/web.yaml", WEB),
        ]);
        let text = review(&team, "sed -i s/web:1/web:2/ app/web.yaml");
        let wanted = if is_cluster { "Plan: 2 to change" } else { "Plan: 1 to change" };
        assert!(text.contains(wanted), "{text}");
    }
}

#[test]
fn a_cluster_with_files_of_its_own_is_no_leftover() {
    let team = without_project(&[
        ("clusters/hub/app.yaml", FLUX),
        ("clusters/hub/other.yaml", &FLUX.replace("app,", "other,")),
        ("clusters/app/ks.yaml", &FLUX.replace("./app", "./site")),
        ("other/a.yaml", &config_map("a")),
        ("app/a.yaml", &config_map("b")),
        ("site/web.yaml", WEB),
    ]);
    let text = review(&team, "sed -i 's/replicas: 2/replicas: 0/' site/web.yaml");
    assert!(text.starts_with("OUTAGE"), "{text}");
}
