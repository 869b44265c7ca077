//! The same chart through Helm and through plans leaves the same objects, written in the same order.

use std::collections::BTreeMap;
use std::process::Command;

use serde_json::{Value, json};

use super::{commit, differences, document, drift, ship};
use crate::cli::kube_project::KubeProject;
use crate::support::cluster::audit::Mark;
use crate::support::programs;
use crate::support::trust::run;

const DEFINITIONS: &str = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";

/// A project whose target is the chart in `chart/`, which has no template yet.
pub(super) fn release() -> KubeProject<'static> {
    let project = KubeProject::new();
    let path = std::env::var("PATH").unwrap();
    project.shop.exports("PATH", &format!("{}:{path}", programs::helm().display()));
    project.configure("source = \"chart\"\nrender = \"helm\"\n");
    commit(&project.shop);
    project.shop.write("shop/chart/Chart.yaml", "apiVersion: v2\nname: shop\nversion: 1.0.0\n");
    project
}

pub(super) fn template(project: &KubeProject<'_>, name: &str, text: &str) {
    project.shop.write(&format!("shop/chart/templates/{name}.yaml"), text);
}

/// A ConfigMap without a namespace.
pub(super) fn map(name: &str, annotations: &str, data: &str) -> String {
    format!(
        "---\napiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: {name}\n  annotations: {{{annotations}}}\ndata: {{{data}}}\n"
    )
}

/// A Job that is a hook of these events. It needs no pod to complete.
pub(super) fn hook(name: &str, events: &str, annotations: &str) -> String {
    format!(
        "---\napiVersion: batch/v1\nkind: Job\nmetadata:\n  name: {name}\n  annotations: {{helm.sh/hook: '{events}', {annotations}}}\n\
         spec:\n  completions: 0\n  template: {{spec: {{restartPolicy: Never, containers: [{{name: a, image: 'example.org/a:1'}}]}}}}\n"
    )
}

/// Gives the user every right, for definitions and for Helm's record.
pub(super) fn empower(project: &KubeProject<'_>) {
    let all = json!([{"apiGroups": ["*"], "resources": ["*"], "verbs": ["*"]}]);
    project.cluster.grant(&project.user, None, &all);
    let secrets = project.namespace.path("secrets");
    project.user.client().wait_for(&secrets, "a right", |answer| answer["items"].is_array());
}

pub(super) fn helm(project: &KubeProject<'_>, arguments: &[&str]) {
    let mut command = Command::new(programs::helm().join("helm"));
    command.env_clear().env("HOME", project.shop.path("alice"));
    // The etcd of the tests serves no streaming lists.
    command.env("KUBE_FEATURE_WatchListClient", "false");
    run(command
        .current_dir(project.shop.path("shop"))
        .args(arguments)
        .args(["-n", project.name()]));
}

fn write_chart(project: &KubeProject<'_>, version: u8) {
    let group = format!("{}.example.org", project.name());
    let schema = json!({"type": "object", "description": format!("version {version}")});
    let definition = json!({
        "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": {"name": format!("tills.{group}")},
        "spec": {"group": group, "scope": "Namespaced", "names": {"kind": "Till", "plural": "tills"},
            "versions": [{"name": "v1", "served": true, "storage": true, "schema": {"openAPIV3Schema": schema}}]},
    });
    project.shop.write("shop/chart/crds/tills.yaml", definition.to_string());
    let facts = format!(
        "version: overridden, version: '{version}', home: '{{{{ .Release.Namespace }}}}', upgrade: '{{{{ .Release.IsUpgrade }}}}', \
         server: '{{{{ .Capabilities.KubeVersion.Minor }}}}', jobs: '{{{{ .Capabilities.APIVersions.Has \"batch/v1/Job\" }}}}'"
    );
    let mut objects = map("settings", "", &facts);
    if version == 1 {
        objects += &map("dropped", "", "a: b");
        objects += &map("kept", "helm.sh/resource-policy: keep", "a: b");
    }
    template(project, "objects", &objects);
    let goes = "helm.sh/hook-delete-policy: hook-succeeded";
    let hooks = [
        hook("a-second", "pre-install,pre-upgrade", "helm.sh/hook-weight: '10'"),
        hook("b-first", "pre-install", &format!("helm.sh/hook-weight: '9', {goes}")),
        hook("after", "post-upgrade", goes),
        hook("check", "test", ""),
        hook("farewell", "pre-delete", ""),
    ];
    template(project, "hooks", &hooks.concat());
}

/// The objects of the release, without what differs between any two of them.
fn objects(project: &KubeProject<'_>) -> Value {
    let mut found = BTreeMap::new();
    let jobs = project.namespace.path_of("batch/v1", "jobs");
    for list in [project.namespace.path("configmaps"), jobs] {
        let is_settled = |list: &Value| !list.to_string().contains("deletionTimestamp");
        let list = project.admin().wait_for(&list, "no deletion", is_settled);
        for one in list["items"].as_array().unwrap() {
            let (metadata, pod) = (&one["metadata"], &one["spec"]["template"]["spec"]);
            // The labels of a Job have its uid.
            let labels = if pod.is_null() { &metadata["labels"] } else { &Value::Null };
            let parts = json!([labels, metadata["annotations"], one["data"], pod]);
            found.insert(metadata["name"].as_str().unwrap().to_owned(), parts);
        }
    }
    found.remove("kube-root-ca.crt");
    let definition =
        project.admin().read(&format!("{DEFINITIONS}/tills.{}.example.org", project.name()));
    found.insert("tills".to_owned(), definition["spec"].clone());
    serde_json::from_str(&json!(found).to_string().replace(project.name(), "NAMESPACE")).unwrap()
}

/// What happened to the hooks and to the objects between them, in order.
fn steps(project: &KubeProject<'_>, since: Mark) -> Vec<String> {
    let done = project.writes(since).into_iter().filter(|event| event.code < 300);
    let named = done.filter(|event| event.resource == "jobs" || event.name == "settings");
    let mut steps: Vec<_> = named
        .map(|event| format!("{}{}", if event.verb == "delete" { "-" } else { "+" }, event.name))
        .collect();
    steps.dedup();
    steps
}

#[test]
fn install_upgrade_and_uninstall_do_what_helm_does() {
    let (ours, theirs) = (release(), release());
    let config = ours.shop.text("shop/countersign.toml");
    ours.shop.write("shop/countersign.toml", config.replace("scoped = false", "scoped = true"));
    [&ours, &theirs].into_iter().for_each(empower);
    let expected: [&[&str]; 3] = [
        &["+b-first", "+a-second", "-b-first", "+settings"],
        &["-a-second", "+a-second", "+settings", "+after", "-after"],
        &["+farewell", "-settings"],
    ];
    for (version, expected) in (1..).zip(expected) {
        let mark = ours.cluster.mark();
        if version < 3 {
            write_chart(&ours, version);
            write_chart(&theirs, version);
            helm(&theirs, &["upgrade", "--install", "main", "chart"]);
        } else {
            std::fs::remove_dir_all(ours.shop.path("shop/chart")).unwrap();
            helm(&theirs, &["uninstall", "main"]);
        }
        let review = ship(&ours.shop, &format!("version-{version}"), &[]).stdout;
        assert!(review.contains("Hook 1, pre-") && review.contains("test (1)"), "{review}");
        commit(&ours.shop);
        assert_eq!(steps(&theirs, mark), expected);
        assert_eq!(steps(&ours, mark), expected);
        assert_eq!(objects(&ours), objects(&theirs), "version {version}");
        assert_eq!(differences(&drift(&ours.shop, 0)), [""; 0]);
    }
    assert_eq!(ours.data("kept"), json!({"a": "b"}));
    for project in [ours, theirs] {
        let definition = format!("{DEFINITIONS}/tills.{}.example.org", project.name());
        project.admin().delete(&definition, &Value::Null);
    }
}

#[test]
fn a_release_that_helm_installed_is_taken_over() {
    let project = release();
    empower(&project);
    let shop = &project.shop;
    template(&project, "all", &(map("settings", "", "a: one, b: one") + &map("old", "", "a: one")));
    helm(&project, &["install", "main", "chart"]);
    // Git has never seen that version, so only Helm's record knows of `old`.
    template(&project, "all", &map("settings", "", "a: two"));
    let review = ship(shop, "takeover", &[]).stdout;
    let review = review.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(review.contains("Helm's record stays at revision 1"), "{review}");
    assert_eq!(document(shop, "takeover")["proposal"]["tracking"]["release"]["action"], "upgrade");
    assert_eq!(project.data("settings"), json!({"a": "two"}));
    assert_eq!(project.data("old"), Value::Null);

    commit(shop);
    let again = shop.run(&["plan", "--trusted", ".", "-o", "json"]).exits(0).json();
    assert_eq!(again["plans"], json!([]), "{again}");
}
