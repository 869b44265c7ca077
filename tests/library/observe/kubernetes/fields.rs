//! Ignored fields and field ownership.

use countersign_kubernetes::preview::{ClusterConnection, observe};
use countersign_manifest::document::effect::PreviewState;
use countersign_project::custody::vault::Vault;
use countersign_remote::kubernetes::ClusterConfig;
use serde_json::{Value, json};

use super::super::label;
use super::{Stage, access, state, texts};
use crate::support::cluster::client::MERGE;
use crate::support::cluster::inputs::proposal;
use crate::support::proxy::RecordedRequest;

/// Scaling is written down as somebody's own only where somebody owned the replicas before.
#[test]
fn what_an_autoscaler_writes_is_outside_the_plan_unless_the_operation_sets_it() {
    for (before, said) in [(json!({}), false), (json!({"replicas": 1}), true)] {
        scaled(&before, said);
    }
}

fn scaled(before: &Value, said: bool) {
    let stage = Stage::new();
    stage.made("kubectl", &stage.deployment("web", before.clone()));
    let path = stage.namespace.path_of("apps/v1", "deployments/web/scale");
    let (status, answer) =
        stage.cluster.admin().patch(&path, MERGE, &json!({"spec": {"replicas": 4}}));
    assert_eq!(status, 200, "{answer}");
    let live = stage.cluster.admin().read(&stage.namespace.path_of("apps/v1", "deployments/web"));
    let entries = live["metadata"]["managedFields"].as_array().unwrap();
    assert_eq!(entries.iter().any(|entry| entry["subresource"] == "scale"), said);
    let change = stage.one(json!({"apply": stage.deployment("web", json!({"paused": true}))}));
    assert_eq!(state(&change), (PreviewState::Server, ""));
    assert_eq!(change.after["spec"]["paused"], true);
    for side in [&change.before, &change.after] {
        assert!(side["spec"].is_object() && side.pointer("/spec/replicas").is_none(), "{side}");
    }
    let change = stage.one(json!({
        "apply": stage.deployment("web", json!({"replicas": 2})), "force": "allowed",
    }));
    assert_eq!(change.before["spec"]["replicas"], 4);
    assert_eq!(change.after["spec"]["replicas"], 2);
}

#[test]
fn what_the_target_leaves_to_others_is_on_neither_side_and_set_by_no_operation() {
    let mut stage = Stage::new();
    stage.lines =
        "ignore = { ConfigMap = [\"/data/theirs\", \"/metadata/annotations/note\"] }".to_owned();
    let mut live = stage.configmap("flags", json!({"theirs": "1", "a": "1"}));
    live["metadata"]["annotations"] = json!({"note": "x"});
    stage.made("other", &live);
    let change = stage.one(json!({"apply": stage.configmap("flags", json!({"b": "2"}))}));
    assert_eq!(*change.before, stage.configmap("flags", json!({"a": "1"})));
    assert_eq!(*change.after, stage.configmap("flags", json!({"a": "1", "b": "2"})));
    let said = stage.refused(json!({"apply": stage.configmap("flags", json!({"theirs": "2"}))}));
    assert!(said.contains("target main leaves /data/theirs to others"), "{said}");
}

#[test]
fn a_removal_that_somebody_else_undoes_is_said_to_be_without_effect() {
    let stage = Stage::new();
    let both = stage.configmap("flags", json!({"shared": "1", "ours": "2"}));
    stage.made("countersign", &both);
    stage.made("other", &stage.configmap("flags", json!({"shared": "1"})));
    let change = stage.one(json!({"apply": stage.configmap("flags", json!({}))}));
    assert_eq!(texts(&change.without_effect), ["/data/shared"]);
    assert_eq!(*change.after, stage.configmap("flags", json!({"shared": "1"})));
}

#[test]
fn many_objects_of_a_kind_are_read_by_one_list_and_few_by_their_names() {
    let stage = Stage::new();
    let (proxy, folder) = (stage.cluster.proxy(), tempfile::tempdir().unwrap());
    let kubeconfig = vec![stage.user.kubeconfig_via(folder.path(), &proxy)];
    let access = ClusterConfig { kubeconfig, ..access(&stage.user, stage.folder.path()) };
    let reach = ClusterConnection::new(access, label("main"), Vault::empty());
    let names = ["c0", "c1", "c2", "c3", "c4"];
    for name in names {
        stage.made("countersign", &stage.configmap(name, json!({"a": "1"})));
    }
    let maps = stage.namespace.path("configmaps");
    let few = names[..3].iter().map(|name| format!("{maps}/{name}")).collect();
    for (names, expected) in [(&names[..], vec![maps]), (&names[..3], few)] {
        let change = |name| json!({"apply": stage.configmap(name, json!({"a": "2"}))});
        let operations: Vec<Value> = names.iter().copied().map(change).collect();
        let found = observe(proposal(json!(operations)), &stage.target(), &reach).unwrap();
        let seen = proxy.take_requests();
        assert!(!seen.iter().any(|seen| seen.writes), "{seen:?}");
        let read =
            |seen: &&RecordedRequest| seen.method == "GET" && seen.target.contains("/configmaps");
        let path = |seen: &RecordedRequest| seen.target.split('?').next().unwrap().to_owned();
        let mut reads: Vec<String> = seen.iter().filter(read).map(path).collect();
        reads.sort();
        assert_eq!(reads, expected);
        assert_eq!(found.changes.len(), names.len());
        for change in &found.changes {
            assert_eq!(
                (&change.before["data"], &change.after["data"]),
                (&json!({"a": "1"}), &json!({"a": "2"}))
            );
            assert_eq!(change.before["kind"], "ConfigMap");
        }
    }
}
