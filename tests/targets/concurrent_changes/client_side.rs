//! Client-side changes between plan and apply: the cluster connection, a secret value or the clock.

use std::sync::Arc;

use countersign_core::document::exit_code::Code;
use serde_json::{Value, json};

use super::PlannedProject;
use crate::cli::kube_project::{KubeProject, PLAN, applies};
use crate::support::cluster::authority::Authority;
use crate::support::cluster::cluster;
use crate::support::project::Clock;

/// A plan that creates the ConfigMap `web`, approved.
fn creates() -> PlannedProject {
    let project = KubeProject::new();
    project.approved(&json!([applies(&project.map("web", &json!({"a": "2"})))]));
    PlannedProject(project)
}

/// The line that begins so in the configuration.
fn line(project: &PlannedProject, begins: &str) -> String {
    let toml = project.shop.text("shop/countersign.toml");
    toml.lines().find(|line| line.starts_with(begins)).unwrap().to_owned()
}

impl PlannedProject {
    fn rewrite(&self, from: &str, to: &str) {
        let toml = self.shop.text("shop/countersign.toml");
        self.shop.write("shop/countersign.toml", toml.replace(from, to));
    }
}

#[test]
fn a_repinned_target_does_not_match_the_plan() {
    let project = creates();
    let uid = "00000000-0000-4000-8000-000000000000";
    let pinned = line(&project, "cluster = ");
    project.rewrite(&pinned, &format!("cluster = \"{uid}\""));
    project.refuses(13, &[uid, &cluster().uid()]);
    // Whoever plans against it is told at once.
    let mark = cluster().mark();
    let map = project.map("web", &json!({"a": "2"}));
    project.plan(&json!([applies(&map)])).exits(13).says(&[
        &format!(
            "context \"prod\" is cluster {}, and target main is pinned to {uid}",
            cluster().uid()
        ),
        "pin the other one with `countersign init --context`",
    ]);
    assert_eq!(project.cluster.audit(project.user.name(), mark), [], "not even a dry run");
    project.rewrite(uid, &cluster().uid());
    project.apply().exits(0);
}

#[test]
fn a_cluster_copy_with_a_different_ca_is_refused() {
    let project = creates();
    let other = Authority::new();
    let proxy = cluster().proxy_signed_by(&other);
    let server = format!("https://{}", proxy.address());
    let config = project.user.kubeconfig_value(&server, other.pem());
    project.shop.write("alice/.kube/config", config.to_string());
    project
        .refuses(13, &["context \"prod\" trusts sha256:", "and the target is pinned to sha256:"]);
    assert_eq!(proxy.take_requests(), [], "no credential went to it");
    // Nor one that only calls itself the pinned one.
    project.through(&proxy);
    project.refuses(1, &["does not belong to the trusted authority"]);
    assert_eq!(proxy.take_requests(), []);
}

#[test]
fn a_context_that_leads_nowhere_is_named() {
    let project = creates();
    let mut config = project.user.kubeconfig_value(cluster().server(), cluster().ca_pem());
    config["contexts"][0]["name"] = json!("staging");
    project.shop.write("alice/.kube/config", config.to_string());
    project.refuses(1, &["\"prod\"", "\"staging\""]);
}

#[test]
fn a_secret_that_has_another_value_now_is_named_and_not_shown() {
    let project = KubeProject::new();
    project.configure("");
    let toml = project.shop.text("shop/countersign.toml");
    let entry = format!(
        "\n[secrets.db-password]\nfile = \"../password\"\ntargets = [\"main\"]\n\
         pointers = [\"Secret/{}/db#/stringData/password\"]\n",
        project.name()
    );
    project.shop.write("shop/countersign.toml", format!("{toml}{entry}"));
    project.shop.write("password", "canary-of-monday");
    let secret = project.object(
        "v1",
        "Secret",
        "db",
        &json!({
            "stringData": {"password": {"$secret": "db-password"}},
        }),
    );
    project.approved(&json!([applies(&secret)]));
    project.shop.write("password", "canary-of-tuesday");
    let named = format!(
        "Secret {}/db: /data/password would get another secret value than when planned",
        project.name()
    );
    let run = project.refuses(13, &["[plan_stale]", &named]);
    assert!(!run.stderr.contains("canary"), "{run:#?}");
    project.shop.write("password", "canary-of-monday");
    project.apply().exits(0);
    let (_, found) = project.admin().get(&format!("{}/db", project.namespace.path("secrets")));
    assert_eq!(found["data"]["password"], "Y2FuYXJ5LW9mLW1vbmRheQ==");
}

#[test]
fn a_clock_that_is_wrong_by_days_applies_nothing() {
    let project = creates();
    let mark = project.cluster.mark();
    let late = |seconds: i64| -> Clock {
        Arc::new(move || countersign_project::clock::now().plus_seconds(seconds))
    };
    let line = ["apply", PLAN, "--trusted", "."];
    project.run_at(&late(5 * 86_400), &line).assert_message(Code::ApprovalInvalid, "expired");
    project
        .run_at(&late(-86_400), &line)
        .assert_message(Code::ApprovalInvalid, "it is from the future");
    assert_eq!(project.writes(mark), []);
    assert_eq!(project.data("web"), Value::Null);
    project.run_at(&late(0), &line).assert_code(Code::Ok);
}
