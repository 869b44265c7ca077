//! An agent that has only the MCP tools finds an object, its files and its users, and changes it.

use serde_json::json;

use super::{document, project, run_git, take_changes};
use crate::agents::mcp::Client;
use crate::cli::kube_project::KubeProject;

#[test]
fn an_agent_reads_an_overlay_and_changes_it() {
    let shop = project("overlays");
    let mut client = Client::start(shop.command(&["mcp"]));
    let listed = client.data("object_list", &json!({"kind": "deploy"}));
    let names: Vec<_> =
        listed["objects"].as_array().unwrap().iter().map(|one| &one["name"]).collect();
    assert_eq!(names, ["web", "s-web"]);

    let web = json!({"kind": "Deployment", "name": "web", "target": "prod"});
    let read = client.data("object_read", &web);
    assert_eq!(read["object"]["spec"]["replicas"], 3);
    assert_eq!(read["files"], json!(["base/deployment.yaml", "overlays/prod/kustomization.yaml"]));
    assert_eq!(
        client.data("object_dependents", &web)["dependents"][0]["object"],
        "Service prod/web"
    );
    let files = client.data("file_list", &json!({"under": "base/s"}));
    assert_eq!(
        files["files"],
        json!([{"path": "base/service.yaml", "targets": ["prod/prod", "prod/staging"]}])
    );
    let file = client.data("file_read", &json!({"path": "base/cronjob.yaml"}));
    assert_eq!(file["text"], shop.text("shop/base/cronjob.yaml"));

    let content = "kubectl -n prod set image deploy/web web=registry.example/web:2";
    let planned = client
        .data("plan_propose", &json!({"content": content, "name": "two", "request": "version 2"}));
    assert_eq!(planned["plans"][0]["digest"], shop.digest("two"));
    assert_eq!(document(&shop, "two")["proposal"]["intent"]["request"], "version 2");
    let image =
        "prod Deployment/web /spec/template/spec/containers/0/image = \"registry.example/web:2\"";
    assert_eq!(take_changes(&shop), [image]);
    client.leaves();
}

#[test]
fn an_agent_edits_around_a_hidden_value_and_removes_it_but_never_sees_it() {
    let shop = project("folder");
    let head =
        "apiVersion: v1\nkind: Pod\nmetadata: {name: db, namespace: shop}\nspec:\n  containers:\n";
    let container = "  - name: db\n    image: db:1\n    env:\n    - name: DB_PASSWORD\n      value: canary1one\n    - name: API_TOKEN\n      value: canary2two\n";
    shop.write("shop/manifests/db.yaml", format!("{head}{container}"));
    run_git(&shop, "add -A");
    run_git(&shop, "commit -q -m db");
    let mut client = Client::start(shop.command(&["mcp"]));
    let read = client.data("file_read", &json!({"path": "manifests/db.yaml"}));
    let shown = read["text"].as_str().unwrap();
    let mut propose = |edited: String| {
        let diff = similar::TextDiff::from_lines(shown, &edited);
        let diff =
            diff.unified_diff().header("a/manifests/db.yaml", "b/manifests/db.yaml").to_string();
        let (text, _) = client.call("plan_propose", &json!({"content": diff}));
        assert!(!text.contains("canary"), "{text}");
        (take_changes(&shop), text)
    };
    let at = "shop Pod/db /spec/containers/0";
    assert_eq!(propose(shown.replace("db:1", "db:2")).0, [format!("{at}/image = \"db:2\"")]);
    let without_token = shown.split("    - name: API_TOKEN").next().unwrap();
    assert_eq!(propose(without_token.to_owned()).0, [format!("{at}/env/1 removed")]);
    propose(shown.replace("DB_PASSWORD", "GREETING"));
    let (changes, text) = propose(format!("{shown}    - name: COPY\n      value: <hidden 1>\n"));
    assert!(changes.is_empty() && text.contains("placeholder"), "{text}");
    client.leaves();
}

#[test]
fn a_service_is_used_by_what_has_its_address_in_an_argument() {
    let shop = project("folder");
    let container = json!({"name": "a", "image": "a:1", "args": ["--api=http://web:80/a"]});
    let job = json!({
        "apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "a", "namespace": "shop"},
        "spec": {"template": {"spec": {"containers": [container]}}},
    });
    shop.write("shop/manifests/job.json", job.to_string());
    let mut client = Client::start(shop.command(&["mcp"]));
    let found = client.data("object_dependents", &json!({"kind": "svc", "name": "web"}));
    assert_eq!(found["dependents"][0]["object"], "Job shop/a");
    client.leaves();
}

#[test]
fn read_tools_show_no_secret_and_no_file_that_is_not_a_source() {
    let shop = project("overlays");
    let secret = "apiVersion: v1\nkind: Secret\nmetadata: {name: own}\nstringData: {a: canary-in-a-secret}\n";
    shop.write("shop/base/secret.yaml", secret);
    shop.write(
        "shop/base/kustomization.yaml",
        shop.text("shop/base/kustomization.yaml") + "  - secret.yaml\n",
    );
    for path in ["shop/.env", "shop/notes.txt", "outside.yaml"] {
        shop.write(path, "a: canary-elsewhere\n");
    }
    let mut client = Client::start(shop.command(&["mcp"]));
    let secrets = client.data("object_list", &json!({"kind": "secrets", "target": "staging"}));
    assert_eq!(secrets["total"], 2);
    let objects = secrets["objects"].as_array().unwrap().iter();
    let objects =
        objects.map(|one| ("object_read", json!({"name": one["name"], "target": "staging"})));
    let files = ["base/secret.yaml", "overlays/staging/kustomization.yaml"]
        .map(|path| ("file_read", json!({"path": path})));
    for (tool, arguments) in objects.chain(files) {
        let shown = client.data(tool, &arguments).to_string();
        // The second is how `canary` begins in Base64.
        assert!(!shown.contains("canary") && !shown.contains("Y2FuYXJ5"), "{shown}");
    }
    for path in [
        ".env",
        "notes.txt",
        "../outside.yaml",
        "overlays/staging/password.txt",
        "countersign.toml",
    ] {
        client.refuses(
            "file_read",
            &json!({"path": path}),
            "is not a file that a target is made from",
        );
    }
    client.leaves();
}

#[test]
fn a_cluster_is_read_only_within_its_target() {
    let project = KubeProject::new();
    project.ours(&project.map("flags", &json!({"beta": "on"})));
    project.ours(&project.object(
        "v1",
        "Secret",
        "login",
        &json!({"stringData": {"a": "canary-live"}}),
    ));
    let mut client = Client::start(project.shop.command(&["mcp"]));
    let flags = client.data("object_read", &json!({"kind": "cm", "name": "flags"}));
    assert_eq!(flags["object"]["data"]["beta"], "on");
    let (shown, _) = client.call("object_read", &json!({"kind": "Secret", "name": "login"}));
    assert!(!shown.contains("canary") && !shown.contains("Y2FuYXJ5"), "{shown}");
    let outside = client.call(
        "object_read",
        &json!({"kind": "Service", "namespace": "default", "name": "kubernetes"}),
    );
    assert!(outside.1, "{outside:?}");
    client.leaves();
}
