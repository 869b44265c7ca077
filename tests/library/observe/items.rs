//! kubectl treats anything with top-level `items` as a list. That must not bypass the scope.

use countersign_directory::preview::Tree;
use countersign_manifest::document::operation::{Action, Patch, PatchBody, ResourceRef};
use countersign_plan::check::directory::{PatchBudget, evaluate_action};
use countersign_project::config::Limits;
use serde_json::json;

use super::{configmap, observed, project, said, target};

const BINDING: &str =
    "{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: {name: b}}";

fn tree(text: &str) -> Result<Vec<String>, String> {
    let folder = project(&[("a.yaml", text)]);
    let tree = Tree::read(folder.path(), &target(""), &Limits::default());
    let tree = tree.map_err(|error| said(&error))?;
    Ok(tree.into_objects().into_keys().map(|id| id.to_string()).collect())
}

#[test]
fn a_list_is_its_items_whatever_its_name() {
    for head in [
        "kind: List",
        "kind: ClusterRoleBindingList",
        "kind: SecretList\nmetadata: {name: innocent, namespace: s}",
        "kind: ConfigMapList\nmetadata: {name: innocent}",
    ] {
        let text = format!("apiVersion: v1\n{head}\nitems: [{BINDING}]\n");
        let found = tree(&text).unwrap();
        assert_eq!(found, ["rbac.authorization.k8s.io/ClusterRoleBinding//b"], "{text}");
    }
}

#[test]
fn secret_values_in_a_list_with_a_name_are_seen() {
    let secret = "{apiVersion: v1, kind: Secret, metadata: {name: k, namespace: s}, stringData: {p: hunter2}}";
    let text = format!(
        "apiVersion: v1\nkind: SecretList\nmetadata: {{name: few, namespace: s}}\nitems: [{secret}]\n"
    );
    let folder = project(&[("a.yaml", &format!("{text}---\n{}", configmap("a", "x")))]);
    let change = "- delete: {apiVersion: v1, kind: ConfigMap, namespace: s, name: a}\n";
    let seen = observed(folder.path(), &target(""), change).unwrap();
    let text = super::old_texts(&seen)["a.yaml"].as_deref().unwrap();
    assert!(text.contains("stringData: {p: (secret 1)}"), "{text}");
    assert!(!format!("{seen:?}").contains("hunter2"));
}

#[test]
fn a_document_with_items_is_not_an_object() {
    for (kind, items) in [
        ("ConfigMap", format!("items: [{BINDING}]")),
        ("ConfigMap", "items: []".to_owned()),
        ("ConfigMap", "items: {}".to_owned()),
        ("ConfigMap", "items: null".to_owned()),
        ("ConfigMap", "items: text".to_owned()),
        ("ConfigMap", format!("Items: [{BINDING}]")),
        ("ConfigMap", format!("item\u{17f}: [{BINDING}]")),
        ("ConfigMapList", "items: {}".to_owned()),
        ("ConfigMapList", format!("ITEMS: [{BINDING}]")),
    ] {
        let text =
            format!("apiVersion: v1\nkind: {kind}\nmetadata: {{name: a, namespace: s}}\n{items}\n");
        assert!(tree(&text).unwrap().is_empty(), "{text}");
    }
    let kustomize = format!(
        "apiVersion: kustomize.config.k8s.io/v1beta1\nkind: Kustomization\nmetadata: {{name: a}}\nitems: [{BINDING}]\n"
    );
    assert!(tree(&kustomize).unwrap().is_empty());
}

#[test]
fn no_operation_brings_items() {
    let before = serde_json::from_value(json!({"apiVersion": "v1", "kind": "ConfigMap",
        "metadata": {"name": "a", "namespace": "s"}, "data": {"a": "x"}}))
    .unwrap();
    let resource: ResourceRef = serde_json::from_value(
        json!({"apiVersion": "v1", "kind": "ConfigMap", "name": "a", "namespace": "s"}),
    )
    .unwrap();
    let patch = |patch| Action::Patch(PatchBody { resource: resource.clone(), patch });
    let apply = |items| {
        Action::Apply(json!({"apiVersion": "v1", "kind": "ConfigMap",
            "metadata": {"name": "a", "namespace": "s"}, "items": items}))
    };
    let binding = json!({"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRoleBinding",
        "metadata": {"name": "b"}});
    for action in [
        apply(json!([binding])),
        apply(json!([])),
        apply(json!(null)),
        apply(json!(1)),
        patch(Patch::Merge(json!({"items": [binding]}))),
        patch(Patch::Merge(json!({"Items": {}}))),
        patch(Patch::Operations(json!([{"op": "add", "path": "/items", "value": [binding]}]))),
        patch(Patch::Operations(json!([{"op": "move", "from": "/data", "path": "/items"}]))),
        patch(Patch::Operations(json!([{"op": "copy", "from": "/data", "path": "/items"}]))),
    ] {
        let found =
            evaluate_action(&action, &before, None, &mut PatchBudget::default()).unwrap_err();
        assert!(found.contains("ConfigMap has a top-level `items`"), "{action:?}: {found}");
    }
    let named = json!({"apiVersion": "v1", "kind": "ConfigMapList",
        "metadata": {"name": "a", "namespace": "s"}, "items": [binding]});
    let found =
        evaluate_action(&Action::Apply(named), &json!(null), None, &mut PatchBudget::default());
    assert!(found.unwrap_err().contains("is a list, not an object"));
}

#[test]
fn nested_items_are_ordinary_fields() {
    let text = configmap("a", "x") + "  items: \"1\"\n";
    assert_eq!(tree(&text).unwrap(), ["/ConfigMap/s/a"]);
}
