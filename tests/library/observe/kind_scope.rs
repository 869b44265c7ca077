//! An object's author cannot choose whether its kind is namespaced.

use super::{observed, project, said, target};

fn definition(scope: &str) -> String {
    format!(
        "{{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {{name: grants.x.io}}, spec: {{group: x.io, scope: {scope}, names: {{plural: grants, kind: Grant}}}}}}"
    )
}

fn grant(name: &str, namespace: &str) -> String {
    let namespace = if namespace.is_empty() { "" } else { &format!(", namespace: {namespace}") };
    format!("{{apiVersion: x.io/v1, kind: Grant, metadata: {{name: {name}{namespace}}}}}")
}

const EVERYTHING: &str = "";
const LIMITED: &str = "namespaces = [\"s\"]";
const WITH_CLUSTER: &str = "namespaces = [\"s\"]\ncluster-scoped = true";

/// What these applies get on a tree of these objects, for a target with these lines.
fn tried(tree: &[&str], lines: &str, applied: &[&str]) -> Result<(), String> {
    let files = tree.iter().enumerate().map(|(n, text)| (format!("{n}.yaml"), *text));
    let files: Vec<_> = files.collect();
    let files: Vec<_> = files.iter().map(|(name, text)| (name.as_str(), *text)).collect();
    let folder = project(&files);
    let operations: String = applied.iter().map(|object| format!("- apply: {object}\n")).collect();
    observed(folder.path(), &target(lines), &operations).map(|_| ()).map_err(|error| said(&error))
}

#[test]
fn an_object_of_another_form_than_its_definition_is_refused() {
    let (cluster, namespaced) = (definition("Cluster"), definition("Namespaced"));
    for lines in [EVERYTHING, LIMITED, WITH_CLUSTER] {
        let found = tried(&[&cluster], lines, &[&grant("a", "s")]).unwrap_err();
        let wanted = "Grant.x.io s/a is namespaced, and CustomResourceDefinition grants.x.io says that its kind is cluster-scoped";
        assert!(found.contains(wanted), "{lines}: {found}");
        assert!(tried(&[&namespaced], lines, &[&grant("a", "s")]).is_ok(), "{lines}");
    }
    for lines in [EVERYTHING, WITH_CLUSTER] {
        let found = tried(&[&namespaced], lines, &[&grant("a", "")]).unwrap_err();
        assert!(found.contains("says that its kind is namespaced"), "{lines}: {found}");
        assert!(tried(&[&cluster], lines, &[&grant("a", "")]).is_ok(), "{lines}");
    }
}

#[test]
fn a_definition_of_the_same_plan_counts_in_either_order() {
    let cluster = definition("Cluster");
    let good = grant("a", "");
    let bad = grant("a", "s");
    for lines in [EVERYTHING, WITH_CLUSTER] {
        for applied in [[cluster.as_str(), &good], [&good, &cluster]] {
            let found = tried(&[], lines, &applied);
            assert!(found.is_ok(), "{lines}: {found:?}");
        }
        for applied in [[cluster.as_str(), &bad], [&bad, &cluster]] {
            let found = tried(&[], lines, &applied).unwrap_err();
            assert!(found.contains("Grant.x.io s/a"), "{lines}: {found}");
        }
    }
}

#[test]
fn a_definition_that_another_one_contradicts_is_refused() {
    let (cluster, namespaced) = (definition("Cluster"), definition("Namespaced"));
    let found = tried(&[&namespaced], EVERYTHING, &[&cluster]).unwrap_err();
    assert!(found.contains("says that Grant is cluster-scoped, and by"), "{found}");
    assert!(tried(&[&grant("a", "")], EVERYTHING, &[&cluster]).is_ok());
}

#[test]
fn a_folder_that_contradicts_itself_is_in_the_way_of_no_other_object() {
    let (definition, object) = (definition("Cluster"), grant("a", "s"));
    let note = "{apiVersion: v1, kind: ConfigMap, metadata: {name: note, namespace: s}}";
    assert!(tried(&[&definition, &object], EVERYTHING, &[note]).is_ok());
    // Objects of a kind that nobody defines may leave their namespace to others.
    assert!(tried(&[&grant("a", "")], EVERYTHING, &[&grant("b", "s")]).is_ok());
}

#[test]
fn a_limited_target_takes_no_kind_of_unknown_form() {
    let wrong_name = definition("Namespaced").replace("name: grants.x.io", "name: other.x.io");
    let wrong_scope = definition("Somewhere");
    for tree in [vec![], vec![grant("z", "s")], vec![wrong_name], vec![wrong_scope]] {
        let tree: Vec<_> = tree.iter().map(String::as_str).collect();
        for lines in [LIMITED, WITH_CLUSTER, "cluster-scoped = false"] {
            let found = tried(&tree, lines, &[&grant("a", "s")]).unwrap_err();
            assert!(found.contains("whether Grant has a namespace is not known"), "{found}");
            assert!(found.contains("put its CustomResourceDefinition into the tree"), "{found}");
        }
        assert!(tried(&tree, EVERYTHING, &[&grant("a", "s")]).is_ok());
    }
    let future = "{apiVersion: v1, kind: Future, metadata: {name: a, namespace: s}}";
    assert!(tried(&[], LIMITED, &[future]).unwrap_err().contains("is not known"));
}

#[test]
fn a_crd_cannot_override_a_builtin_kind() {
    let lie = "{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: clusterroles.rbac.authorization.k8s.io}, spec: {group: rbac.authorization.k8s.io, scope: Namespaced, names: {plural: clusterroles, kind: ClusterRole}}}";
    let role =
        "{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: all}}";
    assert!(tried(&[lie, role], EVERYTHING, &[role]).is_ok());
    assert!(tried(&[lie], LIMITED, &[role]).unwrap_err().contains("outside the scope"));
}
