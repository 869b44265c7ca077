//! What an answer or an agent cannot bring into a plan, into its edits or to a model.

use serde_json::json;

use super::{plan, project, run_git, take_changes};
use crate::agents::mcp::Client;
use crate::cli::kube_project::KubeProject;
use crate::cli::shop::{Shop, copy};
use crate::support::git::git;

const LOGIN: &str = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: login, namespace: shop}\ndata: {password: canary-Zq81xTw4}\n";

fn diff(path: &str, old: &str, new: &str) -> String {
    let before = if old.is_empty() { "/dev/null".to_owned() } else { format!("a/{path}") };
    let lines = |mark: char, text: &str| {
        text.lines().flat_map(|line| [&mark.to_string(), line, "\n"].map(str::to_owned)).collect()
    };
    let (old, new): (String, String) = (lines('-', old), lines('+', new));
    format!("--- {before}\n+++ b/{path}\n@@ -1 +1 @@\n{old}{new}")
}

fn add_target(shop: &Shop, name: &str, settings: &str) {
    let target = format!("[environments.prod.targets.{name}]\n{settings}\n\n[policy]");
    let config = shop.text("shop/countersign.toml").replace("[policy]", &target);
    shop.write("shop/countersign.toml", config);
    run_git(shop, "add -A");
    run_git(shop, "commit -q -m more");
}

#[test]
fn a_rename_copies_no_secret_of_the_cluster() {
    let project = KubeProject::new();
    let mut web = project.deployment("web", "example.org/web:1");
    web["spec"]["template"]["spec"]["containers"][0]["env"] =
        json!([{"name": "DB_PASSWORD", "value": "canary-Zq81xTw4"}, {"name": "A", "value": "a"}]);
    project.ours(&web);
    let rename = |field: &str| {
        let path = format!("/spec/template/spec/containers/0/{field}");
        let patch = json!([{"op": "replace", "path": path, "value": "other"}]);
        let command = format!("kubectl patch deploy web --type json -p '{patch}'");
        plan(&project.shop, &command, &["--namespace", project.name()])
    };
    for field in ["env/0/name", "name"] {
        let run = rename(field).exits(1).says(&["would copy DB_PASSWORD"]);
        assert!(!format!("{run:?}").contains("canary"), "{run:#?}");
    }
    rename("env/1/name").exits(0);
}

#[test]
fn the_secret_of_an_ignored_input_stays_out_of_the_plan() {
    let shop = project("folder");
    shop.write("shop/.git/info/exclude", "local.*\n");
    shop.write("shop/local.md", format!("```sh\nkubectl apply -f - <<'EOF'\n{LOGIN}EOF\n```\n"));
    shop.run(&["plan", "-f", "local.md"]).exits(1).says(&["Git ignores local.md"]);

    // The hook reads files outside the project, which may be in the same repository.
    std::fs::remove_dir_all(shop.path("shop/.git")).unwrap();
    shop.write("top/.gitignore", "local.yaml\n");
    shop.write("top/local.yaml", LOGIN);
    copy(&shop.path("shop"), &shop.path("top/shop"));
    git(&shop.path("top"), &["init", "-q"]);
    let command = "kubectl -n shop apply -f ../local.yaml";
    let event = json!({"tool_input": {"command": command}, "cwd": shop.path("top/shop")});
    let run =
        shop.fed(&["-C", "../top/shop", "hook", "codex"], event.to_string().as_bytes()).exits(0);
    assert!(run.stdout.contains("Git ignores ../local.yaml"), "{run:#?}");
}

#[test]
fn objects_of_ignored_files_are_not_shown() {
    let shop = project("folder");
    shop.write("shop/.git/info/exclude", "local.yaml\n");
    shop.write("shop/manifests/local.yaml", LOGIN.replace("login", "unshared"));
    let mut client = Client::start(shop.command(&["mcp"]));
    for tool in ["object_list", "evidence_collect"] {
        let (shown, _) = client.call(tool, &json!({}));
        assert!(shown.contains("flags") && !shown.contains("unshared"), "{shown}");
    }
    client.refuses("object_read", &json!({"kind": "cm", "name": "unshared"}), "Git ignores it");
    let (shown, _) = client.call("evidence_collect", &json!({"about": ["unshared"]}));
    assert!(shown.contains("whether it exists is not known"), "{shown}");
    client.leaves();
}

#[test]
fn no_ignored_file_is_created() {
    let shop = project("folder");
    shop.write("shop/.git/info/exclude", "local.yaml\n");
    let answer = diff("manifests/local.yaml", "", &LOGIN.replace("password", "a"));
    plan(&shop, &answer, &["--edit"]).exits(1).says(&["is ignored by Git"]);
    assert!(!shop.path("shop/manifests/local.yaml").exists());
}

#[test]
fn an_overlay_cannot_include_the_ignored_state_of_a_module() {
    let shop = project("overlays");
    shop.write("shop/base/state/main.tf", "\n");
    add_target(&shop, "infra", "kind = \"opentofu\"\nprogram = \"tofu\"\npath = \"base/state\"");
    shop.write("shop/.git/info/exclude", "*.tfstate\n");
    shop.write("shop/base/state/terraform.tfstate", "canary\n");
    let more = "configMapGenerator: [{name: state, files: [terraform.tfstate]}]\n";
    let answer = diff("base/state/kustomization.yaml", "", more)
        + &diff(
            "overlays/prod/kustomization.yaml",
            "resources:",
            "resources:\n  - ../../base/state",
        );
    plan(&shop, &answer, &["--target", "prod", "--trusted", "."])
        .exits(1)
        .says(&["cannot be rendered", "terraform.tfstate"]);
}

#[test]
fn only_files_that_a_target_reads_are_edited() {
    let shop = project("overlays");
    let path = "shop/overlays/prod/kustomization.yaml";
    shop.write(path, shop.text(path) + "commonAnnotations: {made-by: Makefile}\n");
    let unread = ["Makefile", "overlays/prod/Makefile", "cluster/Makefile", "notes.yaml"];
    for path in unread.iter().chain(&["app/app.conf"]) {
        shop.write(&format!("shop/{path}"), "a: 1\n");
    }
    let generator = "configMapGenerator: [{name: app, namespace: app, files: [app.conf]}]\n";
    shop.write("shop/app/kustomization.yaml", generator);
    let (metadata, own) = (
        json!({"name": "app", "namespace": "flux-system"}),
        json!({"kind": "GitRepository", "name": "flux-system"}),
    );
    let app = json!({
        "apiVersion": "kustomize.toolkit.fluxcd.io/v1", "kind": "Kustomization", "metadata": metadata,
        "spec": {"path": "./app", "interval": "1m", "prune": true, "sourceRef": own},
    });
    let release = json!({
        "apiVersion": "helm.toolkit.fluxcd.io/v2", "kind": "HelmRelease", "metadata": metadata,
        "spec": {"chart": {"spec": {"chart": "chart", "sourceRef": own}}},
    });
    shop.write("shop/cluster/all.yaml", format!("{app}\n---\n{release}\n"));
    shop.write("shop/chart/Chart.yaml", "apiVersion: v2\nname: a\nversion: 1.0.0\n");
    shop.write("shop/chart/a.conf", "a: 1\n");
    let map = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\ndata: {a: {{ .Files.Get \"a.conf\" | quote }}}\n";
    shop.write("shop/chart/templates/a.yaml", map);
    add_target(&shop, "flux", "kind = \"directory\"\npath = \"cluster\"\nrender = \"flux\"");
    let edit = |path: &str| diff(path, "a: 1", "a: 2");
    let read = edit("app/app.conf") + &edit("chart/a.conf");
    for path in unread {
        plan(&shop, &(edit(path) + &read), &["--edit", "--trusted", "."])
            .exits(1)
            .says(&[&format!("no target is made from {path}")]);
    }
    assert_eq!(run_git(&shop, "status --porcelain"), "");
    plan(&shop, &read, &["--trusted", "."]).exits(0);
    let changes = take_changes(&shop);
    assert!(changes.contains(&"flux ConfigMap/a /data/a = \"a: 2\\n\"".to_owned()), "{changes:?}");
}
