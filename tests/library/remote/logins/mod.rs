//! Signing in to a cluster, compared with kubectl.

mod as_kubectl;
mod issuer;
mod pins;
mod renewal;

use std::fs;
use std::process::Command;

use serde_json::{Value, json};

use crate::cli::shop::{Run, Shop};
use crate::support::cluster::cluster;
use crate::support::cluster::user::User;
use crate::support::programs;

const V1: &str = "client.authentication.k8s.io/v1";
const INIT: [&str; 5] = ["init", "--context", "prod", "--namespace", "shop"];

/// A person's machine with a kubeconfig in the usual place.
struct Machine {
    shop: Shop,
}

impl Machine {
    fn new() -> Self {
        let shop = Shop::bare();
        fs::remove_dir_all(shop.path("shop/manifests")).unwrap();
        Self { shop }
    }

    /// Writes the kubeconfig. `cluster_patch` is merged into the entry of the test cluster.
    fn configure(&self, user: &Value, cluster_patch: &Value) {
        let served = cluster();
        let mut config = served.administrator().kubeconfig_value(served.server(), served.ca_pem());
        config["users"][0]["user"] = user.clone();
        json_patch::merge(&mut config["clusters"][0]["cluster"], cluster_patch);
        self.write("config", &config.to_string());
    }

    /// Writes a file beside the kubeconfig.
    fn write(&self, name: &str, text: &str) {
        self.shop.write(&format!("alice/.kube/{name}"), text);
    }

    /// Writes a plugin that counts its runs in `$RUNS`, and returns the user that has it.
    fn plugin(&self, script: &str) -> Value {
        let count = "echo >> \"$HOME/runs\"; RUNS=$(wc -l < \"$HOME/runs\")";
        self.write("plugin", &format!("#!/bin/sh\n{count}\n{script}\n"));
        crate::support::git::make_executable(self.shop.path("alice/.kube/plugin"));
        json!({"exec": {"apiVersion": V1, "command": "./plugin", "interactiveMode": "IfAvailable"}})
    }

    /// Makes this the only authority that the system trusts.
    fn trust(&self, pem: &str) {
        self.shop.write("alice/roots/system.pem", pem);
        let folder = self.shop.path("alice/roots").display().to_string();
        self.shop.exports("SSL_CERT_FILE", &format!("{folder}/system.pem"));
        self.shop.exports("SSL_CERT_DIR", &folder);
    }

    fn plugin_runs(&self) -> usize {
        fs::read(self.shop.path("alice/runs")).unwrap_or_default().len()
    }

    fn kubectl(&self, arguments: &[&str]) -> Run {
        let ours = self.shop.command(&[]);
        let mut command = Command::new(programs::kubectl().join("kubectl"));
        command.env_clear().envs(ours.get_envs().filter_map(|(name, value)| Some((name, value?))));
        let output = command.args(arguments).output().unwrap();
        let [stdout, stderr] =
            [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
        Run { line: arguments.join(" "), code: output.status.code(), stdout, stderr }
    }
}

/// A command that prints a credential.
fn print(status: &Value) -> String {
    let credential = json!({"apiVersion": V1, "kind": "ExecCredential", "status": status});
    format!("printf %s '{credential}'")
}

/// A user with a token who may identify the cluster.
fn reader() -> User {
    let user = cluster().user();
    let rules = json!([{"apiGroups": [""], "resources": ["namespaces"], "verbs": ["get"]}]);
    cluster().grant(&user, None, &rules);
    let system = "/api/v1/namespaces/kube-system";
    user.client().wait_for(system, "a right", |answer| answer["kind"] == "Namespace");
    user
}
