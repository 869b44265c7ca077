//! `diff` without other programs than Git. `tests/targets/rendered/diff.rs` has overlays, charts and modules.

mod complete;
mod conventions;
mod examples;
mod files;
mod history;
mod module_plans;
mod repositories;
mod routine;
mod templates;
mod unread;

use super::init_builds::repository;
use super::shop::{Run, Shop};
use crate::support::git::git;

const CLAIM: &str = "apiVersion: v1\nkind: PersistentVolumeClaim\n\
    metadata: {name: uploads, namespace: shop}\n\
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}\n";

fn web(replicas: u32, tag: &str) -> String {
    format!(
        "apiVersion: apps/v1\nkind: Deployment\nmetadata: {{name: web, namespace: shop}}
spec:
  replicas: {replicas}
  selector: {{matchLabels: {{app: web}}}}
  template:
    metadata: {{labels: {{app: web}}}}
    spec: {{containers: [{{name: web, image: 'registry.example/web:{tag}'}}]}}\n"
    )
}

/// A repository with one commit, and without a project.
fn committed() -> Shop {
    let shop = repository(&[("k8s/web.yaml", &web(2, "1.0")), ("k8s/claim.yaml", CLAIM)]);
    run_git(&shop, &["init", "--quiet", "--initial-branch", "main"]);
    commit(&shop, "Start");
    shop
}

fn run_git(shop: &Shop, arguments: &[&str]) -> String {
    git(&shop.path("shop"), arguments)
}

fn commit(shop: &Shop, subject: &str) {
    run_git(shop, &["add", "--all"]);
    run_git(shop, &["commit", "--quiet", "--message", subject]);
}

/// Expects phrases on stdout, wherever lines are wrapped.
#[track_caller]
fn assert_prints(run: &Run, phrases: &[&str]) {
    let words = run.stdout.split_whitespace().collect::<Vec<_>>().join(" ");
    for phrase in phrases {
        assert!(words.contains(phrase), "no {phrase:?} in {}\n{}", run.stdout, run.stderr);
    }
}
