//! Pull requests, from the edit to the check.

use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Digest;
use serde_json::{Value, json};

use super::downloads::{file_server, publish, release};
use super::{URL, copy_fixture, object, stream, yaml};
use crate::team::requests::Shop;

pub(super) const CLAIM: &str = "apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data, namespace: shop}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
";

fn target(name: &str, controller: &str) -> String {
    format!(
        "[environments.prod.targets.{name}]\nkind = 'directory'\npath = 'cluster'\nrender = '{controller}'\n"
    )
}

/// The fixture with these objects in its entry point. `more` continues the section `[gitops]`.
fn shop(roots: &[Value], more: &str, files: &[(&str, &str)]) -> Shop {
    let text = stream(roots);
    let target = target("main", if text.contains("fluxcd") { "flux" } else { "argocd" });
    let settings = format!("{target}[gitops]\nrepositories = ['{URL}']\n{more}\n");
    let shop = crate::targets::rendered::shop(
        &settings,
        &[("cluster/all.yaml", &text), ("apps/plain/claim.yaml", CLAIM)],
    );
    copy_fixture(&shop.path());
    files.iter().for_each(|(name, text)| shop.write(name, text));
    shop.commit("Applications");
    shop.git(&["-C", "../trusted", "checkout", "--quiet", "--detach", "feature/More_Flags"]);
    shop
}

/// Plans the edits. Returns the changes of all plans, each as `ACTION Kind` with its JSON.
fn plan(shop: &Shop) -> Vec<(String, Value)> {
    shop.plan(&["--trusted", "../trusted"]);
    let changes = plans(shop).into_iter().flat_map(|name| shop.opened(&name).effect.changes);
    let action = |before: &Value, after: &Value| match (before, after) {
        (Value::Null, _) => "create",
        (_, Value::Null) => "delete",
        _ => "update",
    };
    changes
        .map(|one| (format!("{} {}", action(&one.before, &one.after), one.id.kind), json!(one)))
        .collect()
}

fn summary(changes: &[(String, Value)]) -> String {
    let mut all: Vec<&str> = changes.iter().map(|(what, _)| what.as_str()).collect();
    all.sort_unstable();
    all.join(", ")
}

fn plans(shop: &Shop) -> Vec<String> {
    let all = std::fs::read_dir(shop.project.file("plans")).into_iter().flatten().flatten();
    let all = all.filter(|one| one.path().join("plan.json").exists());
    all.map(|one| one.file_name().into_string().unwrap()).collect()
}

/// The request is refused until its plans are approved.
#[track_caller]
pub(crate) fn approve(shop: &Shop) {
    shop.commit("Planned");
    shop.verify().assert_code(Code::ApprovalRequired);
    for folder in plans(shop).iter().map(|name| format!("plans/{name}")) {
        let digest = Digest::of(shop.read(&format!("{folder}/plan.json")).as_bytes()).to_string();
        for key in ["../keys/alice", "../keys/bob"] {
            let all = "--acknowledge=data-loss,outage,effect-unknown";
            shop.project.run_ok(&[
                "approve",
                &folder,
                "--trusted",
                "../trusted",
                "--key",
                key,
                "--digest",
                &digest,
                all,
            ]);
        }
    }
    shop.commit("Approved");
    shop.verify().assert_code(Code::Ok);
}

fn set(generator: &str, spec: &str) -> Value {
    let name = if generator.starts_with("git") { "{{path.basename}}" } else { "{{name}}" };
    let template =
        json!({"metadata": {"name": name}, "spec": object("Application", "", spec)["spec"]});
    object(
        "ApplicationSet",
        "all",
        &json!({"generators": [yaml(generator)], "template": template}).to_string(),
    )
}

#[test]
fn a_new_folder_of_a_set_is_planned_approved_and_applied() {
    let generator = format!("git: {{repoURL: '{URL}', directories: [{{path: 'live/*'}}]}}");
    let shop = shop(&[set(&generator, "source: {path: '{{path}}'}")], "", &[]);
    shop.write(
        "live/db/kustomization.yaml",
        "configMapGenerator: [{name: logo, files: [logo.bin]}]",
    );
    std::fs::write(shop.project.file("live/db/logo.bin"), [0xff, 0, 0xfe]).unwrap();
    assert_eq!(summary(&plan(&shop)), "create Application, create ConfigMap");
    approve(&shop);
    shop.project.run_ok(&[
        "apply",
        &format!("plans/{}", plans(&shop)[0]),
        "--trusted",
        "../trusted",
    ]);
}

#[test]
fn moving_an_application_changes_none_of_its_objects() {
    let shop = shop(&[object("Kustomization", "web", "path: apps/base")], "", &[]);
    shop.git(&["mv", "apps/base", "apps/moved"]);
    shop.project.edit("cluster/all.yaml", "apps/base", "apps/moved");
    assert_eq!(summary(&plan(&shop)), "update Kustomization");
}

#[test]
fn prune_settings_and_finalizers_decide_what_is_deleted() {
    let flux = |more: &str| object("Kustomization", "db", &format!("path: apps/plain\n{more}"));
    let argocd =
        |more: &str| object("Application", "db", &format!("source: {{path: apps/plain}}\n{more}"));
    let generated = set("list: {elements: [{name: db}]}", "source: {path: apps/plain}");
    let mut preserved = generated.clone();
    preserved["spec"]["syncPolicy"] = json!({"preserveResourcesOnDeletion": true});
    let (claim, owner) = ("apps/plain/claim.yaml", "cluster/all.yaml");
    for (root, removed, is_deleted) in [
        (flux(""), claim, true),
        (flux("prune: false"), claim, false),
        (flux("prune: false\ndeletionPolicy: Delete"), owner, true),
        (flux("deletionPolicy: Orphan"), owner, false),
        (argocd("syncPolicy: {automated: {prune: true}}"), claim, true),
        (argocd("syncPolicy: {automated: {selfHeal: true}}"), claim, false),
        (argocd("syncPolicy: {automated: {prune: true}}"), owner, false),
        (generated, owner, true),
        (preserved, owner, false),
    ] {
        let shop = shop(std::slice::from_ref(&root), "", &[]);
        shop.git(&["rm", "--quiet", removed]);
        let changes = summary(&plan(&shop));
        assert_eq!(
            changes.contains("delete PersistentVolumeClaim"),
            is_deleted,
            "{root} {changes}"
        );
        assert_eq!(changes.contains("delete Ownership"), !is_deleted, "{root} {changes}");
    }
}

/// The ids of the rules that deny the plans.
fn denials(shop: &Shop) -> Vec<String> {
    let folder = format!("plans/{}", plans(shop)[0]);
    let checked =
        shop.project.run(&["policy", "check", &folder, "--trusted", "../trusted", "-ojson"]);
    let checked: Value = serde_json::from_str(&checked.out).unwrap();
    let all = checked[0]["verdict"]["deny"].as_array().unwrap().iter();
    all.map(|one| one["rule"].as_str().unwrap().rsplit('.').next().unwrap().to_owned()).collect()
}

#[test]
fn a_removed_application_loses_data_only_if_its_objects_do_or_are_unknown() {
    let files = [
        (
            "apps/web/map.yaml",
            "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a, namespace: shop}\n",
        ),
        ("apps/broken/kustomization.yaml", "resources: [absent.yaml]\n"),
    ];
    for (folder, is_denied) in [("web", false), ("plain", true), ("broken", true)] {
        let stays = object("Kustomization", "stays", "path: apps/base");
        let mut goes =
            object("Kustomization", "goes", &format!("{{path: apps/{folder}, prune: true}}"));
        goes["metadata"]["annotations"] = json!({"countersign.invalid/objects-listed": "true"});
        let shop = shop(&[stays.clone(), goes], "", &files);
        shop.write("cluster/all.yaml", &stream(&[stays]));
        plan(&shop);
        assert_eq!(denials(&shop).contains(&"data_loss".to_owned()), is_denied, "{folder}");
    }
}

#[test]
fn a_shared_variable_may_change_many_namespaces_and_those_of_the_system() {
    let map = |namespace| {
        json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a", "namespace": namespace},
            "data": {"issuer": "${ISSUER}"}})
    };
    let maps = stream(&["a", "b", "c", "kube-system"].map(map));
    let root =
        object("Kustomization", "all", "{path: apps/maps, postBuild: {substitute: {ISSUER: one}}}");
    let shop = shop(&[root], "", &[("apps/maps/all.yaml", &maps)]);
    shop.project.edit("cluster/all.yaml", "one", "two");
    assert_eq!(plan(&shop).len(), 5);
    assert_eq!(denials(&shop), [""; 0]);
}

#[test]
fn an_object_that_is_left_behind_needs_an_approval_and_loses_no_data() {
    let shop = shop(&[object("Kustomization", "db", "{path: apps/plain, prune: false}")], "", &[]);
    shop.git(&["rm", "--quiet", "apps/plain/claim.yaml"]);
    assert_eq!(plan(&shop)[0].1["class"], "mutating");
    approve(&shop);
    shop.project.run_ok(&[
        "apply",
        &format!("plans/{}", plans(&shop)[0]),
        "--trusted",
        "../trusted",
    ]);
}

#[test]
fn every_input_of_what_cannot_be_built_is_gated() {
    let chart = json!({"repoURL": "https://charts.example", "chart": "db", "helm": {"valueFiles": ["$own/apps/base/web.yaml"]}});
    let program = ("program/main.jsonnet", "std.parseYaml(importstr '../apps/base/web.yaml')");
    let child = stream(&[object("Application", "child", "source: {path: apps/base}")]);
    for root in [
        object("Application", "plugin", "source: {path: apps/overlay, plugin: {name: own}}"),
        object("Application", "parent", "source: {path: children, plugin: {}}"),
        object(
            "Application",
            "alias",
            "source: {path: apps/overlay, repoURL: 'https://other.example/a'}",
        ),
        object(
            "Application",
            "chart",
            &json!({"sources": [chart, {"repoURL": URL, "ref": "own"}]}).to_string(),
        ),
        object("Application", "program", "source: {path: program}"),
        object("Kustomization", "external", "sourceRef: {kind: ExternalArtifact, name: live}"),
        object(
            "ResourceSet",
            "all",
            "{inputsFrom: [{name: live}], resources: [{kind: Kustomization, spec: {path: apps/base}}]}",
        ),
        object(
            "HelmRelease",
            "apps",
            &json!({"chart": null, "values": {"repoURL": URL}}).to_string(),
        ),
        set("scmProvider: {}", "source: {path: 'apps/generated/{{name}}'}"),
        set("clusters: {}", "source: {path: 'apps/generated/{{name}}'}"),
    ] {
        let other = object("Application", "other", "source: {path: apps/plain}");
        let shop = shop(&[root.clone(), other], "", &[("children/child.yaml", &child), program]);
        shop.project.edit("apps/base/web.yaml", "web:1", "web:2");
        shop.project.edit("apps/plain/one.yaml", "data: {}", "data: {a: b}");
        // Where no build reaches the Deployment, the plan of other files shows it.
        let changes = summary(&plan(&shop)).replace("update Deployment, ", "");
        assert_eq!(changes, "update ConfigMap, update UnknownEffect", "{root}");
        approve(&shop);
        shop.project.edit("apps/base/web.yaml", "web:2", "web:3");
        shop.commit("Later");
        shop.verify().assert_code(Code::PlanStale);
    }
}

#[test]
fn an_application_that_cannot_be_built_is_gated_in_any_spelling_of_its_path() {
    for path in [".", "./apps/base"] {
        let source = format!("source: {{path: '{path}', plugin: {{name: own}}}}");
        let shop = shop(&[object("Application", "plugin", &source)], "", &[]);
        shop.project.edit("apps/base/web.yaml", "web:1", "web:2");
        shop.commit("Edited");
        let uncovered = "the unknown effect application.argocd.plugin";
        shop.verify().assert_message(Code::ApprovalRequired, uncovered);
    }
}

#[test]
fn an_edit_that_only_the_cluster_would_render_needs_a_plan() {
    let path = "charts/echo/templates/claim.yaml";
    let template =
        ["{{ if .Capabilities.APIVersions.Has \"a/v1\" }}\n", CLAIM, "{{ end }}"].concat();
    let shop = shop(&[object("HelmRelease", "web", "{}")], "", &[(path, &template)]);
    shop.project.edit(path, "1Gi", "2Gi");
    assert_eq!(summary(&plan(&shop)), "update BuildInputs");
}

#[test]
fn a_release_that_is_installed_anew_recreates_its_objects() {
    let shop = shop(
        &[object("HelmRelease", "web", "storageNamespace: first")],
        "",
        &[("charts/echo/templates/claim.yaml", CLAIM)],
    );
    shop.project.edit("cluster/all.yaml", "first", "second");
    assert_eq!(
        summary(&plan(&shop)),
        "update ConfigMap, update HelmRelease, update PersistentVolumeClaim"
    );
    shop.commit("Planned");
    shop.verify().assert_message(Code::PolicyDenied, "destruction.data_loss");
}

#[test]
fn breaking_a_build_shows_its_objects_as_deleted() {
    let shop = shop(&[object("Kustomization", "db", "{path: apps/plain, prune: false}")], "", &[]);
    shop.write("apps/plain/one.yaml", "kind: [");
    let changes = summary(&plan(&shop));
    assert!(
        changes.contains("create UnknownEffect")
            && changes.contains("delete PersistentVolumeClaim"),
        "{changes}"
    );
}

#[test]
fn a_chart_that_becomes_available_makes_the_plan_stale() {
    let home = tempfile::tempdir().unwrap();
    let server = file_server(home.path());
    let url = format!("http://{}", server.address);
    let shop = shop(&release(&url, "1.0.0"), &format!("allow = ['{url}']"), &[]);
    shop.project.edit("cluster/all.yaml", "1.0.0", "2.0.0");
    assert_eq!(summary(&plan(&shop)), "update HelmRelease, update UnknownEffect");
    approve(&shop);
    for version in ["1.0.0", "2.0.0"] {
        publish(home.path(), &shop.project.file("charts/echo"), version);
    }
    assert_ne!(shop.verify().code, Code::Ok);

    shop.git(&["rm", "--quiet", "-r", "plans"]);
    shop.git(&["reset", "--quiet", "HEAD~2"]);
    let changes = plan(&shop);
    assert_eq!(summary(&changes), "update ConfigMap, update HelmRelease, update RemoteSources");
    let (_, sources) = changes.iter().find(|(what, _)| what.ends_with("RemoteSources")).unwrap();
    assert_eq!(sources["flags"], json!(["unpinned-image"]));
    approve(&shop);
}

#[test]
fn secrets_of_a_chart_change_without_entering_the_plan() {
    let secret = "apiVersion: v1\nkind: Secret\nmetadata: {name: login}
stringData: {fixed: first-canary, generated: {{ randAlpha 20 }} }\n";
    let path = "charts/echo/templates/secret.yaml";
    let shop = shop(&[object("HelmRelease", "web", "{}")], "", &[(path, secret)]);
    shop.project.edit(path, "first", "second");
    assert_eq!(summary(&plan(&shop)), "update Secret");
    assert!(!shop.read(&format!("plans/{}/plan.json", plans(&shop)[0])).contains("canary"));
    approve(&shop);
}

#[test]
fn each_cluster_gets_a_plan_even_on_a_long_branch() {
    let declared = |name: &str| {
        format!("[[gitops.clusters]]\nname = '{name}'\nserver = 'https://{name}.example'\n")
    };
    let own = |name: &str| {
        format!(
            "{}{}destination = '{name}'\n",
            declared(name),
            target(&format!("production-cluster-{name}"), "argocd")
        )
    };
    let roots = [set(
        "clusters: {}",
        "{source: {path: apps/base}, destination: {name: null, server: '{{server}}'}}",
    )];
    let shop = shop(&roots, &[own("eu"), own("us"), declared("new")].concat(), &[]);
    shop.git(&["switch", "--quiet", "-c", &"renovate-".repeat(9)]);
    shop.project.edit("apps/base/web.yaml", "web:1", "web:2");
    // The cluster without a target shares one with Argo CD's own.
    assert_eq!(summary(&plan(&shop)), "update Deployment, ".repeat(3) + "update UnknownEffect");
    assert_eq!(plans(&shop).len(), 3);
    for format in ["text", "markdown"] {
        let folders: Vec<String> = plans(&shop).iter().map(|one| format!("plans/{one}")).collect();
        let mut arguments = vec!["review", "--trusted", "../trusted", "--output", format];
        arguments.extend(folders.iter().map(String::as_str));
        for review in [shop.project.run(&arguments).out, shop.project.run_in_job(&arguments).out] {
            let is_row = |line: &&str| line.starts_with("  ~ ") || line.starts_with("- change ");
            let rows = review.lines().filter(is_row).filter(|row| row.contains("Deployment"));
            assert_eq!(rows.count(), 1, "{review}");
        }
    }
    approve(&shop);
}

#[test]
fn only_what_an_edit_reaches_is_built_again() {
    let roots =
        ["base", "plain"].map(|name| object("Kustomization", name, &format!("path: apps/{name}")));
    let shop = shop(&roots, "", &[]);
    let builds = || {
        let cache =
            std::fs::read_dir(shop.project.root().join("state/gitops-cache")).unwrap().flatten();
        let built = cache.filter(|one| one.path().extension().is_some_and(|end| end == "objects"));
        built
            .map(|one| (one.path(), one.metadata().unwrap().modified().unwrap()))
            .collect::<Vec<_>>()
    };
    shop.write("apps/base/README.md", "Not deployed.");
    assert_eq!(summary(&plan(&shop)), "");
    // The first edit of a cluster fills the cache with its applications.
    shop.project.edit("apps/base/web.yaml", "web:1", "web:2");
    assert_eq!(summary(&plan(&shop)), "update Deployment");
    std::fs::remove_dir_all(shop.project.file("plans")).unwrap();
    let known = builds();
    shop.project.edit("apps/base/web.yaml", "web:2", "web:3");
    assert_eq!(summary(&plan(&shop)), "update Deployment");
    assert_eq!(builds().iter().filter(|one| !known.contains(one)).count(), 1);
}
