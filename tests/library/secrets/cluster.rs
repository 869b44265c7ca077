//! Values that only the cluster has, without `sign-sources`: bound, hidden, and never overwritten with
//! their masks.

use serde_json::{Value, json};

use super::tables::MARK;
use super::{apply, approve};
use crate::cli::kube_project::{KubeProject, PLAN};

const CONTAINER: &str = "/spec/template/spec/containers/0";

/// An operation on a field of the container of `web`.
pub(super) fn patch(
    project: &KubeProject<'_>,
    op: &str,
    field: &str,
    value: impl Into<Value>,
) -> Value {
    let resource = project.deletion("apps/v1", "Deployment", "web")["delete"].take();
    let argument = if op == "copy" { "from" } else { "value" };
    let step = json!({"op": op, "path": format!("{CONTAINER}/{field}"), argument: value.into()});
    json!({"patch": {"resource": resource, "operations": [step]}, "wait": {"ready": false}})
}

fn deploy(project: &KubeProject<'_>, password: &str) {
    let mut deployment = project.deployment("web", "postgres:1");
    deployment["spec"]["replicas"] = json!(0);
    deployment.pointer_mut(CONTAINER).unwrap()["env"] = json!([
        {"name": "DB_PASSWORD", "value": password},
        {"name": "DB_URL", "value": format!("postgres://app:{password}@db/shop")},
    ]);
    project.ours(&deployment);
}

fn project() -> KubeProject<'static> {
    let project = KubeProject::new();
    let config = project.shop.text("shop/countersign.toml");
    project.shop.write("shop/countersign.toml", format!("sign-sources = false\n{config}"));
    deploy(&project, "canary-one");
    project
}

fn new_image(project: &KubeProject<'_>) -> Value {
    json!([patch(project, "replace", "image", "postgres:2")])
}

#[test]
fn a_changed_hidden_value_makes_the_plan_stale() {
    let project = project();
    project.approved(&new_image(&project));
    assert!(project.document().to_string().contains(")@db/shop"));
    deploy(&project, "canary-two");
    assert!(!project.refuses(13, &["another secret value"]).stderr.contains(MARK));
}

#[test]
fn a_patch_cannot_rename_or_copy_a_secret_into_view() {
    let project = project();
    for operation in [
        patch(&project, "copy", "workingDir", format!("{CONTAINER}/env/0/value")),
        patch(&project, "replace", "env/0/name", "GREETING"),
    ] {
        project.approved(&json!([operation]));
        assert!(!project.document().to_string().contains(MARK));
    }
    project.apply().exits(0);
}

#[test]
fn what_the_author_sets_is_shown_and_shifted_secrets_are_unchanged() {
    let project = project();
    let variable = json!({"name": "API_TOKEN", "value": "x; reboot"});
    let review = project.plan(&json!([patch(&project, "add", "env/0", variable)])).exits(0).stdout;
    assert!(review.contains("x; reboot") && !review.contains("env[DB_"), "{review}");
}

#[test]
fn a_default_password_does_not_hide_the_image() {
    let project = KubeProject::new();
    deploy(&project, "postgres");
    let review = project.plan(&new_image(&project)).exits(0).stdout;
    assert!(review.contains("postgres: 1 -> 2"), "{review}");
}

/// `not-secret` stands in for another version of the rules.
#[test]
fn a_plan_applies_after_the_detector_has_learned_or_forgotten_something() {
    for learns in [true, false] {
        let project = project();
        let strict = project.shop.text("shop/countersign.toml");
        project.configure("not-secret = [\"DB_PASSWORD\", \"DB_URL\"]");
        let lax = project.shop.text("shop/countersign.toml");
        let (then, now) = if learns { (lax, strict) } else { (strict, lax) };
        project.shop.write("shop/countersign.toml", then);
        project.approved(&new_image(&project));
        assert_eq!(project.document().to_string().contains(MARK), learns);
        project.shop.write("shop/countersign.toml", now);
        project.apply().exits(0);
    }
}

#[test]
fn another_masking_key_is_named_and_costs_no_approval() {
    let project = project();
    let shop = &project.shop;
    project.approved(&new_image(&project));
    shop.write("team-key", shop.text("state/masking"));
    shop.write("state/masking", "ab".repeat(32));
    let says = ["another masking key", "[secrets.masking-key]"];
    project.refuses(1, &says);
    project.plan(&new_image(&project)).exits(1).says(&says);
    project.plan_locked().exits(1).says(&says);

    let entry = "\n[secrets.masking-key]\ncommand = [\"cat\", \"../team-key\"]\n";
    shop.write("shop/countersign.toml", shop.text("shop/countersign.toml") + entry);
    project.plan_locked().exits(0);
    project.apply().exits(0);
}

#[test]
fn an_undo_keeps_the_hidden_values() {
    let project = project();
    project.approved(&new_image(&project));
    project.apply().exits(0);
    project.shop.run(&["plan", "--undo", PLAN, "--name", "back"]).exits(0);
    approve(&project.shop, "back");
    apply(&project.shop, "back").exits(0);
    let (_, live) = project.admin().get(&project.namespace.path_of("apps/v1", "deployments/web"));
    let container = live.pointer(CONTAINER).unwrap();
    assert_eq!(container["image"], "postgres:1");
    assert_eq!(container["env"][0]["value"], "canary-one");
}

#[test]
fn masks_and_ciphertext_are_never_written_to_a_cluster() {
    let project = project();
    let mask = format!("hmac-sha256:{}", "0".repeat(64));
    let copied = json!([patch(&project, "replace", "env/0/value", mask)]);
    project.plan(&copied).exits(1).says(&["digest of a hidden value"]);
    let data = json!({"stringData": {"a": super::folders::CIPHERTEXT}});
    let secret = project.object("v1", "Secret", "login", &data);
    project.plan(&json!([{"apply": secret}])).exits(1).says(&["sops"]);
}
