//! Dependents that host names and rule files lead to.

use countersign_manifest::document::effect::Class;
use serde_json::{Value, json};

use super::corpus::{Files, Verdict, review_folder};

fn object(version: &str, kind: &str, name: &str, spec: Value) -> Value {
    let metadata = json!({"name": name, "namespace": "shop"});
    json!({"apiVersion": version, "kind": kind, "metadata": metadata, "spec": spec})
}

fn file(path: &str, objects: &[Value]) -> Files {
    [(path.to_owned(), objects.iter().map(|one| format!("---\n{one}\n")).collect())].into()
}

fn deleting(gone: Value, others: &[Value]) -> Value {
    review_folder("", [&file("apps/all.yaml", others), &file("gone.yaml", &[gone]), &Files::new()])
}

#[test]
fn a_host_name_in_a_variable_leads_to_the_caller() {
    let callers = [
        ("a", "DB_HOST", "db"),
        ("b", "DSN", "postgres://app@db.shop.svc.cluster.local:5432/orders"),
        ("c", "PEERS", "other:1,db.shop:2"),
        ("no-address", "ROLE", "db"),
        ("other-namespace", "DB_HOST", "db.blog"),
        ("outside", "DB_HOST", "db.shop.example"),
    ];
    let callers = callers.map(|(name, variable, value)| {
        let container = json!({"name": "a", "env": [{"name": variable, "value": value}]});
        object(
            "apps/v1",
            "Deployment",
            name,
            json!({"template": {"spec": {"containers": [container]}}}),
        )
    });
    let verdict = Verdict::of(&deleting(object("v1", "Service", "db", json!({})), &callers), "");
    assert_eq!(verdict.class, Class::Outage);
    assert_eq!(verdict.dependents, ["a", "b", "c"].map(|n| format!("apps/Deployment/shop/{n}")));
}

#[test]
fn an_issuer_leads_through_its_certificate_to_the_ingress() {
    let issued = json!({"secretName": "tls", "issuerRef": {"name": "ca"}});
    let others = [
        object("cert-manager.io/v1", "Certificate", "web", issued),
        object("networking.k8s.io/v1", "Ingress", "web", json!({"tls": [{"secretName": "tls"}]})),
    ];
    let review = deleting(object("cert-manager.io/v1", "Issuer", "ca", json!({})), &others);
    let wanted = ["cert-manager.io/Certificate/shop/web", "networking.k8s.io/Ingress/shop/web"];
    assert_eq!(Verdict::of(&review, "").dependents, wanted);
}

#[test]
fn too_many_pruned_objects_are_named_by_kind_and_leave_the_plan_complete() {
    let spec = json!({"padding": "x".repeat(300)});
    let many: Vec<Value> =
        (0..1100).map(|n| object("v1", "Service", &format!("s{n}"), spec.clone())).collect();
    let prunes = json!({"path": "./infra/apps", "prune": true});
    let review =
        deleting(object("kustomize.toolkit.fluxcd.io/v1", "Kustomization", "root", prunes), &many);
    assert_eq!(Verdict::of(&review, "").dependents, ["/Service//*"]);
    assert_eq!(review["complete"], true);
}

#[test]
fn a_file_that_is_no_manifest_has_the_least_class_whatever_its_name() {
    for path in ["a/README.md", "a/main.ts"] {
        let [before, after] = ["a", "b"].map(|text| Files::from([(path.into(), text.into())]));
        let review = review_folder("", [&Files::new(), &before, &after]);
        assert_eq!(Verdict::of(&review, "").class, Class::Mutating, "{path}");
        assert_eq!(review["impact"]["unexamined"].as_array().unwrap().len(), 1, "{review}");
        assert!(!review.to_string().contains("may restart"), "{review}");
    }
}
