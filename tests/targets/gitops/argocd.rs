//! Compares with the real Argo CD: its repo server, and the generators in its API server.

use std::path::Path;

use countersign_manifest::document::effect::Renderer;
use serde_json::{Value, json};

use super::servers::{Server, command};
use super::{Fixture, as_applied, by_name, object, run, unknown, yaml};
use crate::support::cluster::Cluster;

struct ArgoCd {
    api: Server,
    _others: [Server; 2],
    _cluster: Cluster,
}

/// A cluster with the kinds and settings of Argo CD, and these objects.
pub(super) fn prepared_cluster(objects: &[Value]) -> Cluster {
    let cluster = Cluster::dedicated();
    let admin = cluster.admin();
    for kind in ["Application", "ApplicationSet", "AppProject"] {
        let plural = format!("{}s", kind.to_lowercase());
        let schema = json!({"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": true}});
        admin.apply(&json!({
                "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
                "metadata": {"name": format!("{plural}.argoproj.io")},
                "spec": {
                    "group": "argoproj.io", "scope": "Namespaced", "names": {"kind": kind, "plural": plural},
                    "versions": [{"name": "v1alpha1", "served": true, "storage": true, "schema": schema}],
                },
            }));
        admin.wait_for(&format!("/apis/argoproj.io/v1alpha1/{plural}"), "served", |list| {
            list["items"].is_array()
        });
    }
    admin.apply(&yaml("{apiVersion: v1, kind: Namespace, metadata: {name: argocd}}"));
    let options = "--enable-helm --load-restrictor LoadRestrictionsNone";
    for (kind, name, data) in [
        ("ConfigMap", "argocd-cm", json!({"kustomize.buildOptions": options})),
        ("Secret", "argocd-secret", json!({})),
    ] {
        let metadata = json!({"name": name, "namespace": "argocd", "labels": {"app.kubernetes.io/part-of": "argocd"}});
        admin.apply(&json!({"apiVersion": "v1", "kind": kind, "metadata": metadata, "data": data}));
    }
    objects.iter().for_each(|one| _ = admin.apply(one));
    cluster
}

impl ArgoCd {
    fn start(home: &Path, objects: &[Value]) -> Self {
        let cluster = prepared_cluster(objects);
        let kubeconfig = cluster.administrator().kubeconfig(home);
        let redis = Server::start(home, |port| {
            command(home, &format!("redis-server --bind 127.0.0.1 --port {port}"))
        });
        let component = |name: &str, options: &str| {
            Server::start(home, |port| {
                let listen = format!("--address 127.0.0.1 --port {port} --metrics-port 0");
                let mut argocd =
                    command(home, &format!("argocd {listen} --redis {} {options}", redis.address));
                argocd.env("ARGOCD_BINARY_NAME", name).env("KUBECONFIG", &kubeconfig);
                argocd.env("ARGOCD_FAKE_IN_CLUSTER", "true").env("ARGOCD_GPG_ENABLED", "false");
                argocd.env("ARGOCD_ASK_PASS_SOCK", home.join("ask.sock"));
                argocd.env("ARGOCD_PLUGINSOCKFILEPATH", home.join("shop/teams"));
                argocd
            })
        };
        let repos = component("argocd-repo-server", "--disable-tls --metrics-address 127.0.0.1");
        let options = "--namespace argocd --insecure --disable-auth --repo-server-plaintext";
        let others = format!("--repo-server {0} --dex-server {0}", repos.address);
        let api = component("argocd-server", &format!("{options} {others}"));
        Self { api, _others: [repos, redis], _cluster: cluster }
    }

    fn ask(&self, path: &str, body: Option<Value>) -> Value {
        let line = format!(
            "curl -sS --fail-with-body --max-time 120 http://{}/api/v1/{path}",
            self.api.address
        );
        let mut curl = command(Path::new("/"), &line);
        if let Some(body) = body {
            curl.args(["--header", "Content-Type: application/json", "--data", &body.to_string()]);
        }
        serde_json::from_str(&run(&mut curl)).unwrap()
    }
}

fn cluster_secret(name: &str) -> Value {
    let labels = json!({"argocd.argoproj.io/secret-type": "cluster", "region": name});
    json!({
        "apiVersion": "v1", "kind": "Secret",
        "metadata": {"name": name, "namespace": "argocd", "labels": labels},
        "stringData": {"name": name, "server": format!("https://{name}.invalid"), "config": "{}"},
    })
}

#[test]
fn applications_and_sets_give_what_argo_cd_gives() {
    let mut fixture = Fixture::new(Renderer::Argocd);
    let url = format!("file://{}", fixture.path().display());
    fixture.settings.repositories.push(url.clone());
    fixture.commit();
    let application = |(name, mut sources): (String, Value)| {
        sources.as_array_mut().unwrap().iter_mut().for_each(|one| one["repoURL"] = json!(url));
        object("Application", &name, &json!({"source": null, "sources": sources}).to_string())
    };
    let applications: Vec<Value> =
        fixture.cases("applications", &url).into_iter().map(application).collect();
    let clusters = ["eu", "us"].map(cluster_secret);
    let argocd = ArgoCd::start(fixture.home.path(), &[applications.as_slice(), &clusters].concat());

    for application in applications {
        let name = application["metadata"]["name"].as_str().unwrap().to_owned();
        let answer = argocd.ask(&format!("applications/{name}/manifests"), None);
        let texts = answer["manifests"].as_array().unwrap().iter();
        let mut theirs =
            by_name(texts.map(|text| as_applied(yaml(text.as_str().unwrap()), "shop")));
        // The repo server returns test hooks, and the controller ignores them.
        theirs.retain(|_, one| one["metadata"]["annotations"]["helm.sh/hook"] != "test");
        assert_eq!(
            json!(fixture.deploy(&[application])).to_string(),
            json!(theirs).to_string(),
            "{name}"
        );
    }

    for (name, mut spec) in fixture.cases("sets", &url) {
        let [title, note] = ["name", "note"].map(|field| spec[field].take());
        spec["template"] = json!({
            "metadata": {"name": title, "annotations": {"note": note}},
            "spec": object("Application", "", "source: {path: apps/plain}")["spec"],
        });
        let set = object("ApplicationSet", &name, &spec.to_string());
        let essence =
            |one: &Value| json!({"kind": "", "metadata": one["metadata"], "spec": one["spec"]});
        let answer = argocd.ask("applicationsets/generate", Some(json!({"applicationSet": set})));
        let theirs = by_name(answer["applications"].as_array().unwrap().iter().map(essence));
        let ours = fixture.deploy(&[clusters.as_slice(), &[set]].concat());
        assert_eq!(unknown(&ours), "");
        let ours = by_name(ours.values().filter(|one| one["kind"] == "Application").map(essence));
        assert_eq!(json!(ours).to_string(), json!(theirs).to_string(), "{name}");
    }
}

#[test]
fn of_two_sources_with_one_object_the_last_wins() {
    let sources =
        ["apps/base", "apps/overridden"].map(|path| json!({"repoURL": super::URL, "path": path}));
    let application = object("Application", "web", &json!({"sources": sources}).to_string());
    let objects = Fixture::new(Renderer::Argocd).deploy(&[application]);
    assert_eq!(objects.len(), 1);
    assert!(objects["Deployment web"].to_string().contains("web:9"));
}
