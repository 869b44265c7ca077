//! Argo CD's application controller on a cluster of its own, for the scripts in `tests/team/setup`.

use std::path::PathBuf;

use serde_json::json;

use super::argocd::prepared_cluster;
use super::servers::{Server, command};
use super::yaml;

/// Writes `$ROOT/kubeconfig` when all is up. The controller listens on every address, so this runs only
/// in a script's network, which has nothing but loopback, and ends with it.
#[test]
#[ignore = "started by a script"]
fn serve() {
    let root = PathBuf::from(std::env::var_os("ROOT").expect("started by a script only"));
    let home = root.join("argocd");
    std::fs::create_dir(&home).unwrap();
    let anything =
        json!({"sourceRepos": ["*"], "destinations": [{"server": "*", "namespace": "*"}]});
    let cluster = prepared_cluster(&[
        yaml("{apiVersion: v1, kind: Namespace, metadata: {name: shop}}"),
        json!({"apiVersion": "argoproj.io/v1alpha1", "kind": "AppProject", "metadata": {"name": "default", "namespace": "argocd"}, "spec": anything}),
        json!({"apiVersion": "v1", "kind": "Secret", "stringData": {"server.secretkey": "only-for-this-test"},
            "metadata": {"name": "argocd-secret", "namespace": "argocd", "labels": {"app.kubernetes.io/part-of": "argocd"}}}),
    ]);
    let kubeconfig = cluster.administrator().kubeconfig(&home);
    let redis = Server::start(&home, |port| {
        command(&home, &format!("redis-server --bind 127.0.0.1 --port {port}"))
    });
    let component = |name: &str, options: String| {
        let mut argocd = command(&home, &format!("argocd --redis {} {options}", redis.address));
        argocd.env("ARGOCD_BINARY_NAME", name).env("KUBECONFIG", &kubeconfig);
        argocd.env("ARGOCD_FAKE_IN_CLUSTER", "true").env("ARGOCD_GPG_ENABLED", "false");
        argocd.env("ARGOCD_ASK_PASS_SOCK", home.join("ask.sock"));
        argocd
    };
    let repos = Server::start(&home, |port| {
        let listen = format!(
            "--address 127.0.0.1 --port {port} --metrics-address 127.0.0.1 --metrics-port 0"
        );
        component("argocd-repo-server", format!("{listen} --disable-tls"))
    });
    let _controller = Server::start(&home, |port| {
        let others =
            format!("--repo-server {0} --commit-server {0} --repo-server-plaintext", repos.address);
        component(
            "argocd-application-controller",
            format!("{others} --namespace argocd --metrics-port {port}"),
        )
    });
    std::os::unix::fs::symlink(&kubeconfig, root.join("kubeconfig")).unwrap();
    loop {
        std::thread::park();
    }
}
