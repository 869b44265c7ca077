//! Targets rendered by Kustomize or Helm. Approvals cover the rendered output.

mod alarms;
mod builds;
mod after_init;
mod as_api_server;
mod catalogs;
mod charts;
mod clusters;
mod commands;
mod controllers;
mod diff;
mod doubts;
mod every_edit;
mod first_lines;
mod found_clusters;
mod gate;
mod generated;
mod guards;
mod hidden_values;
mod hooks;
mod leftovers;
mod lookups;
mod mistakes;
mod moved_targets;
mod new_entry_points;
mod nothing_invented;
mod one_planner;
mod one_review;
mod overlays;
mod precautions;
mod previews;
mod random_values;
mod review_rules;
mod reached_clusters;
mod repaired_builds;
mod said_once;
mod secrets_in_diffs;
mod successors;
mod true_words;
mod undeployed_files;
mod unreleased_charts;
mod warnings;
mod whole_story;
mod will_not_apply;
mod partly_read;

use countersign_manifest::document::effect::TargetIdentity;

use crate::support::programs::{helm, kubectl};
use crate::support::project::Project;
use crate::team::requests::Shop;

/// A shop whose overlays share a base, with targets of this configuration and the files given.
pub(crate) fn shop(targets: &str, files: &[(&str, &str)]) -> Shop {
    let project = Project::new().with_programs(vec![kubectl(), helm()]);
    std::fs::remove_dir_all(project.file("manifests")).unwrap();
    let path = project.file("countersign.toml");
    let text = std::fs::read_to_string(&path).unwrap();
    let (head, rest) = text.split_once("[environments").unwrap();
    let (_, rest) = rest.split_once("[policy]").unwrap();
    std::fs::write(&path, format!("{head}{targets}\n[policy]{rest}")).unwrap();
    for (name, text) in files {
        let path = project.file(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text).unwrap();
    }
    Shop::of(project)
}

/// The edits can be planned only as source text, for this reason.
#[track_caller]
fn assert_effect_unknown(shop: &Shop, because: &str) {
    shop.plan(&["--trusted", "."]);
    let target = shop.opened("feature-more-flags").effect.target;
    let TargetIdentity::Source { reason, .. } = target else { panic!("{target:?}") };
    assert!(reason.contains(because), "{reason}");
    std::fs::remove_dir_all(shop.project.file("plans/feature-more-flags")).unwrap();
}

/// A target of the environment that alice and bob approve.
const PROD: &str = "\
[environments.prod.targets.shop]
kind = \"directory\"
path = \"overlays/prod\"
render = \"kustomize\"
";

const BASE: &str = "resources: [web.yaml]\n";
const WEB: &str = "\
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: shop}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {containers: [{name: web, image: example.org/web:1}]}
";
const OVERLAY: &str = "resources: [../../base]\nreplicas: [{name: web, count: 3}]\n";

/// The base and one overlay.
const FILES: [(&str, &str); 3] = [
    ("base/kustomization.yaml", BASE),
    ("base/web.yaml", WEB),
    ("overlays/prod/kustomization.yaml", OVERLAY),
];
