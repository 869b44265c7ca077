//! Neither hiding a change from the plan nor editing the cluster mid-apply causes more to be
//! written than was approved.

use countersign_core::document::canonical;
use countersign_kubernetes::preview::ClusterTarget;
use countersign_manifest::document::receipt::Outcome;
use countersign_plan::Plan;
use countersign_project::custody::vault::Vault;
use serde_json::{Value, json};

use super::harness::{Hooks, Stage, applied};
use super::network::through;
use crate::support::proxy::{Fault, Rule, writes};

/// A plan with another proposal in it, as a planner could write it who passes the intake by.
fn forged(plan: &Plan, does: impl Fn(&mut Value)) -> Vec<u8> {
    let mut document = serde_json::to_value(plan.document()).unwrap();
    does(&mut document["proposal"]["operations"][0]["body"]);
    canonical::to_bytes(&document).unwrap()
}

#[test]
fn a_plan_that_would_write_what_it_does_not_show_does_not_open() {
    let stage = Stage::new();
    stage.ours(&stage.configmap("x", json!({"a": "1"})));
    let named =
        json!({"apiVersion": "v1", "kind": "ConfigMap", "namespace": stage.name(), "name": "x"});
    let merges = stage.plan(json!([{"patch": {"resource": named, "merge": {"data": {"a": "2"}}}}]));
    let applies = stage.plan(json!([applied(&stage.configmap("x", json!({"a": "2"})))]));
    let operates = stage.plan(json!([{"patch": {"resource": named, "operations": [
        {"op": "replace", "path": "/data/a", "value": "2"}]}}]));
    let last = "kubectl.kubernetes.io/last-applied-configuration";
    let nobody = json!([{}]);
    let add = |path: &str, value: &Value| {
        let (path, value) = (path.to_owned(), value.clone());
        move |body: &mut Value| {
            let operation = json!({"op": "add", "path": path, "value": value});
            body["patch"]["operations"].as_array_mut().unwrap().push(operation);
        }
    };
    let cases: Vec<(&str, Vec<u8>)> = vec![
        (
            "owners",
            forged(&merges, |b| b["patch"]["merge"]["metadata"]["managedFields"] = nobody.clone()),
        ),
        ("status", forged(&merges, |b| b["patch"]["merge"]["status"] = json!({"phase": "x"}))),
        (
            "copy",
            forged(&merges, |b| b["patch"]["merge"]["metadata"]["annotations"][last] = json!("{}")),
        ),
        ("copy", forged(&applies, |b| b["metadata"]["annotations"][last] = json!("{}"))),
        ("owners", forged(&operates, add("/metadata/managedFields", &nobody))),
        (
            "copy",
            forged(
                &operates,
                add(
                    "/metadata/annotations/kubectl.kubernetes.io~1last-applied-configuration",
                    &json!("{}"),
                ),
            ),
        ),
        ("copy", forged(&operates, add("/metadata/annotations", &json!({last: "{}"})))),
    ];
    for (what, bytes) in cases {
        let opened = Plan::open(bytes);
        let said = opened
            .err()
            .map(|error| countersign_core::error_chain::to_line(&error))
            .unwrap_or_default();
        assert!(said.contains("omitted from plans"), "{what}: {said:?}");
    }
}

#[test]
fn an_object_adopted_by_argo_after_planning_is_left_alone() {
    for resumes in [false, true] {
        let stage = Stage::new();
        stage.ours(&stage.configmap("x", json!({"a": "1"})));
        let resource = json!({"apiVersion": "v1", "kind": "ConfigMap", "namespace": stage.name(), "name": "x"});
        let plan =
            stage.plan(json!([{"patch": {"resource": resource, "merge": {"data": {"a": "2"}}}}]));
        if resumes {
            // A round that begins, and ends before its first write.
            drop(stage.spent(&stage.ledger(), &plan, false));
        }
        stage
            .cluster
            .admin()
            .apply_as("argocd-controller", &stage.configmap("x", json!({"a": "1"})));
        let ended = match resumes {
            true => stage.resume(&plan),
            false => stage.apply(&plan),
        };
        ended.must(Outcome::FailedClean);
        assert!(ended.stop().contains("is kept by Argo CD"), "{}", ended.stop());
        assert!(ended.writes.is_empty(), "{:?}", ended.writes);
    }
}

#[test]
fn a_patch_changes_no_field_that_somebody_took_since() {
    let stage = Stage::new();
    stage.ours(&stage.configmap("x", json!({"a": "1"})));
    let resource =
        json!({"apiVersion": "v1", "kind": "ConfigMap", "namespace": stage.name(), "name": "x"});
    let plan =
        stage.plan(json!([{"patch": {"resource": resource, "merge": {"data": {"a": "2"}}}}]));
    // The same value, so that nothing but its owners changes.
    stage.theirs(&stage.configmap("x", json!({"a": "1"})));
    let ended = stage.apply(&plan);
    ended.must(Outcome::FailedClean);
    assert!(ended.stop().contains("/data/a of \"somebody\""), "{}", ended.stop());
    assert!(ended.writes.is_empty(), "{:?}", ended.writes);
}

#[test]
fn a_role_that_was_widened_since_is_more_than_was_approved() {
    let stage = Stage::new();
    stage.cluster.grant(
        &stage.user,
        None,
        &json!([
            {"apiGroups": ["*"], "resources": ["*"], "verbs": ["get", "list"]},
            {"apiGroups": ["rbac.authorization.k8s.io"], "resources": ["roles", "rolebindings"],
                "verbs": ["get", "list", "create", "patch", "bind"]},
        ]),
    );
    stage.user.client().wait_for(
        "/apis/rbac.authorization.k8s.io/v1/clusterroles",
        "a right",
        |answer| answer["items"].is_array(),
    );
    let role = |resources: &str, verbs: &str| {
        let rules = json!([{"apiGroups": [""], "resources": [resources], "verbs": [verbs]}]);
        stage.ours(&stage.object(
            "rbac.authorization.k8s.io/v1",
            "Role",
            "viewer",
            json!({"rules": rules}),
        ));
    };
    role("configmaps", "get");
    let binding = stage.object(
        "rbac.authorization.k8s.io/v1",
        "RoleBinding",
        "viewers",
        json!({
            "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": "viewer"},
            "subjects": [{"kind": "ServiceAccount", "name": "web", "namespace": stage.name()}],
        }),
    );
    let plan = stage.plan(json!([applied(&binding)]));
    let worse = || {
        let target =
            ClusterTarget { target: stage.target(), connection: stage.reach(Vault::empty()) };
        countersign_gate::observe::RiskMonitor::new(&plan).risk_increase_now(&target).unwrap()
    };
    assert_eq!(worse().lines(), Vec::<String>::new());
    role("*", "*");
    let found = worse().lines().join("; ");
    assert!(
        found.contains("viewers: its flags have escalation now, and had not when planned"),
        "{found}"
    );
}

#[test]
fn a_namespace_that_the_plan_made_is_not_exchanged_between_two_waves() {
    let (stage, space) = Stage::with_more(&["configmaps"]);
    exchanged(&stage, &space);
}

#[test]
fn a_namespace_swap_is_detected_after_a_lost_create_response() {
    let (stage, space) = Stage::with_more(&["configmaps"]);
    let (stage, proxy) = through(stage);
    proxy.add(Rule::each(Fault::CutAfter).filter(writes).times(1));
    exchanged(&stage, &space);
}

/// Somebody exchanges the namespace that a plan has made, before anything is written into it.
fn exchanged(stage: &Stage, space: &str) {
    let path = format!("/api/v1/namespaces/{space}");
    let namespace = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": space,
        "labels": {"pod-security.kubernetes.io/enforce": "restricted"}}});
    let inside = json!({"apiVersion": "v1", "kind": "ConfigMap",
        "metadata": {"name": "in", "namespace": space}, "data": {"a": "1"}});
    let plan = stage.plan(json!([{"apply": namespace}, {"apply": inside}]));
    let admin = stage.cluster.admin();
    let exchange = |wave| {
        if wave == 0 {
            return Ok(());
        }
        admin.delete(&path, &Value::Null);
        admin.wait_for(&path, "gone", Value::is_null);
        admin.apply(&json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": space}}));
        Ok(())
    };
    let ended = stage.apply_with(&plan, Hooks { recheck: &exchange, ..Hooks::default() });
    let (status, _) = admin.get(&format!("{path}/configmaps/in"));
    admin.delete(&path, &Value::Null);
    ended.must(Outcome::Partial);
    assert!(ended.stop().contains("deleted and recreated after"), "{}", ended.stop());
    assert_eq!(status, 404);
}
