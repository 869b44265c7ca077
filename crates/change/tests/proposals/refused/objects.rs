//! Required and forbidden fields of objects.

use super::super::{filled, problems, proposal, take};
use super::{check, op, raw};

#[test]
fn an_object_needs_a_valid_identity() {
    let one = |rest: &str| format!("- apply: {{apiVersion: v1, kind: ConfigMap, {rest}}}\n");
    check(&[
        op(
            &one("metadata: {name: a}"),
            "no metadata.namespace",
            (4, 54),
            "/operations/0/apply/metadata",
        ),
        op(
            &one("metadata: {name: ../../etc, namespace: shop}"),
            "not a name that Kubernetes takes",
            (4, 61),
            "/operations/0/apply/metadata/name",
        ),
        op(
            &one("metadata: {name: a/b, namespace: shop}"),
            "not a name that Kubernetes takes",
            (4, 61),
            "/operations/0/apply/metadata/name",
        ),
        op(
            &one("metadata: {name: a, namespace: ../x}"),
            "not a name that Kubernetes takes",
            (4, 75),
            "/operations/0/apply/metadata/namespace",
        ),
        op(
            &one("metadata: {namespace: a}"),
            "metadata.name is missing",
            (4, 54),
            "/operations/0/apply/metadata/name",
        ),
        op(
            "- apply: {apiVersion: v1, kind: Namespace, metadata: {name: a, namespace: b}}\n",
            "cluster-scoped",
            (4, 75),
            "/operations/0/apply/metadata/namespace",
        ),
        op(
            "- apply: {apiVersion: v1, kind: List, items: []}\n",
            "is a list",
            (4, 10),
            "/operations/0/apply",
        ),
        op(
            &one("metadata: {name: a, namespace: b}, items: [1]"),
            "has a top-level `items`",
            (4, 86),
            "/operations/0/apply/items",
        ),
        op(
            "- apply: {apiVersion: v1, kind: secret, metadata: {name: a, namespace: b}}\n",
            "kind secret is spelled Secret",
            (4, 33),
            "/operations/0/apply/kind",
        ),
        op(
            "- patch: {resource: {apiVersion: v1, kind: ConfigMap, namespace: s, name: a}, merge: {items: []}}\n",
            "a top-level `items`",
            (4, 87),
            "/operations/0/patch/merge/items",
        ),
        op(
            "- patch: {resource: {apiVersion: v1, kind: ConfigMap, namespace: s, name: a}, operations: [{op: add, path: /items, value: []}]}\n",
            "a top-level `items`",
            (4, 102),
            "/operations/0/patch/operations/0/path",
        ),
        raw(
            "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a, namespace: b}\nitems:\n- apiVersion: v1\n",
            "has a top-level `items`",
            (5, 3),
            "/items",
        ),
        op("- apply: []\n", "a list, where an object is expected", (4, 10), "/operations/0/apply"),
        op(
            "- apply: {apiVersion: kustomize.config.k8s.io/v1beta1, kind: Kustomization}\n",
            "Kustomization",
            (4, 10),
            "/operations/0/apply",
        ),
        raw(
            "kind: ConfigMap\nmetadata: {name: a, namespace: b}\n",
            "apiVersion is missing",
            (1, 1),
            "/apiVersion",
        ),
        raw("just words\n", "neither a document nor", (1, 1), ""),
        raw("- kind: list\n", "neither a document nor", (1, 1), ""),
        raw("", "nothing to plan", (0, 0), ""),
        raw("# only a comment\n", "nothing to plan", (0, 0), ""),
    ]);
}

#[test]
fn what_only_the_server_writes_is_refused_by_name() {
    let named = "metadata: {name: a, namespace: b";
    for (field, at) in [
        (format!("{named}}}, status: {{phase: x}}"), "/operations/0/apply/status"),
        (format!("{named}, uid: x}}"), "/operations/0/apply/metadata/uid"),
        (format!("{named}, managedFields: [x]}}"), "/operations/0/apply/metadata/managedFields"),
        (
            "metadata: {generateName: a, namespace: b}".to_owned(),
            "/operations/0/apply/metadata/generateName",
        ),
    ] {
        let text = proposal(&format!("- apply: {{apiVersion: v1, kind: ConfigMap, {field}}}\n"));
        let found = problems(text.as_str());
        assert!(found.iter().any(|l| l.pointer.as_str() == at && l.line == 4), "{found:?}");
    }
    let manifest = "apiVersion: v1\nkind: ConfigMap\nmetadata: {generateName: a, namespace: b}\n";
    assert_eq!(problems(manifest)[0].pointer.as_str(), "/metadata/generateName");
    let patch = |body: &str| {
        format!(
            "- patch: {{resource: {{apiVersion: v1, kind: ConfigMap, namespace: s, name: a}}, {body}}}\n"
        )
    };
    for body in [
        "merge: {status: {}}",
        "merge: {metadata: {uid: x}}",
        "operations: [{op: add, path: /metadata/uid, value: x}]",
        "operations: [{op: remove, path: /status/phase}]",
        "operations: [{op: replace, path: /metadata, value: {uid: x}}]",
        "operations: [{op: copy, from: /data, path: /status}]",
        "operations: [{op: move, from: /data, path: /metadata}]",
    ] {
        let found = problems(proposal(&patch(body)));
        assert!(
            found.iter().any(|l| l.message.contains("by the server alone")),
            "{body}: {found:?}"
        );
    }
}

#[test]
fn no_secret_value_is_taken_in() {
    let secret = |data: &str| {
        proposal(&format!(
            "- apply:\n    apiVersion: v1\n    kind: Secret\n    metadata: {{name: a, namespace: b}}\n    {data}\n"
        ))
    };
    for (data, pointer) in [
        ("data: {p: c2VjcmV0}", "/operations/0/apply/data/p"),
        ("stringData: {p: hunter2}", "/operations/0/apply/stringData/p"),
        ("data: {p: {$secret: x, more: y}}", "/operations/0/apply/data/p"),
        ("data: {p: {$secret: Not_A_Label}}", "/operations/0/apply/data/p"),
        ("data: {$secret: x}", "/operations/0/apply/data/$secret"),
        ("data: hunter2", "/operations/0/apply/data"),
        ("type: {$secret: x}", "/operations/0/apply/type/$secret"),
    ] {
        let found = problems(secret(data));
        assert!(found.iter().any(|l| l.pointer.as_str() == pointer), "{data}: {found:?}");
        assert!(found.iter().all(|l| !l.to_string_with_hint().contains("hunter2")), "{found:?}");
    }
    assert!(take(secret("data: {p: {$secret: db-password}}"), &filled()).is_ok());
    // The reader's own problems name the place alone.
    for data in ["data: {p: 0755}", "stringData: {p: 1:30}", "data: {p: 90071992547409931000}"] {
        let found = problems(secret(data));
        let value = data.trim_end_matches('}').rsplit(' ').next().unwrap();
        assert!(found.iter().all(|l| !l.to_string_with_hint().contains(value)), "{found:?}");
    }
    let copy = "- apply: {apiVersion: v1, kind: Secret, metadata: {name: a, namespace: b, annotations: {kubectl.kubernetes.io/last-applied-configuration: hunter2}}}\n";
    assert!(problems(proposal(copy))[0].message.contains("holds the values of a Secret"));
    let patch = |body: &str| {
        proposal(&format!(
            "- patch: {{resource: {{apiVersion: v1, kind: Secret, namespace: s, name: a}}, {body}}}\n"
        ))
    };
    for body in [
        "merge: {data: {p: x}}",
        "merge: {stringData: {p: x}}",
        "operations: [{op: add, path: /data/p, value: x}]",
        "operations: [{op: replace, path: /data, value: {p: x}}]",
        "operations: [{op: test, path: /data/p, value: x}]",
        "operations: [{op: copy, from: /data/p, path: /metadata/labels/p}]",
        "operations: [{op: move, from: /metadata/labels/p, path: /data/p}]",
        "operations: [{op: add, path: /data/p/q, value: x}]",
        "operations: [{op: add, path: /metadata/labels, value: {p: {$secret: x}}}]",
    ] {
        let found = problems(patch(body));
        assert!(found.iter().any(|l| l.message.contains("secret")), "{body}: {found:?}");
    }
    assert!(take(patch("merge: {data: {p: {$secret: x}, old: null}}"), &filled()).is_ok());
    let elsewhere = "- apply: {apiVersion: v1, kind: ConfigMap, metadata: {name: a, namespace: b}, data: {a: {$secret: x}}}\n";
    check(&[op(
        elsewhere,
        "`$secret` where no secret belongs",
        (4, 90),
        "/operations/0/apply/data/a/$secret",
    )]);
    let stack = |parameters: &str| {
        proposal(&format!(
            "- stack: {{name: edge, template: {{Resources: {{A: {{Type: AWS::SNS::Topic}}}}, Parameters: {{P: {{Type: String, NoEcho: true}}, Q: {{Type: String}}}}}}, parameters: {parameters}}}\n"
        ))
    };
    assert!(problems(stack("{P: hunter2}"))[0].message.contains("a literal secret value"));
    assert!(!problems(stack("{Q: {$secret: x}}")).is_empty());
    assert!(take(stack("{P: {$secret: x}, Q: plain}"), &filled()).is_ok());
}
