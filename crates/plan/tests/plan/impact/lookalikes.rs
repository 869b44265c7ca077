//! Edits that look like a loss or a gain of another kind, each beside one that is.

use serde_json::{Value, json};

use super::harness::Table;
use super::neighbors::{custom, folder};
use super::repairs::{named, with};
use super::rows::object;

#[test]
fn a_project_gains_nothing_by_listing_the_kinds_that_a_wildcard_admitted() {
    let mut table = Table::default();
    let from = |group: &str| {
        let spec = json!({"clusterResourceWhitelist": [{"group": group, "kind": "*"}]});
        folder([custom("argoproj.io/v1alpha1", "AppProject", spec)]).update(
            "argoproj.io/AppProject/shop/x",
            "/spec/clusterResourceWhitelist",
            json!([{"group": "storage.k8s.io", "kind": "StorageClass"}]),
        )
    };
    table.row("covered", &from("*"), "M~", ".");
    table.row("another group", &from("cilium.io"), "M!", "privilege");
    let limited = json!({"namespaceResourceWhitelist": [{"group": "apps", "kind": "Deployment"}]});
    let project = folder([custom("argoproj.io/v1alpha1", "AppProject", limited)]);
    let unlimited = project.update("argoproj.io/AppProject/shop/x", "/spec", json!({}));
    table.row("no list", &unlimited, "M!", "privilege");
    table.end();
}

#[test]
fn a_certificate_may_go_to_the_production_server_of_its_authority() {
    let mut table = Table::default();
    let issuer = |name: &str, host: &str| {
        let acme = json!({"acme": {"server": format!("https://{host}/directory")}});
        named(custom("cert-manager.io/v1", "Issuer", acme), name)
    };
    let switch = |old: &str, new: &str| {
        folder([
            issuer("staging", "acme-staging-v02.api.letsencrypt.org"),
            issuer("production", "acme-v02.api.letsencrypt.org"),
            issuer("private", "ca.example"),
            custom("cert-manager.io/v1", "Certificate", json!({"issuerRef": {"name": old}})),
        ])
        .update("cert-manager.io/Certificate/shop/x", "/spec/issuerRef/name", json!(new))
    };
    table.says(&switch("staging", "production"), "M~", "uses its production server");
    table.row("back", &switch("production", "staging"), "O~", ".");
    table.row("from a private one", &switch("private", "production"), "O~", ".");
    table.end();
}

#[test]
fn a_policy_of_cilium_without_a_direction_may_let_everything_through() {
    let mut table = Table::default();
    let rules = json!([{"fromEntities": ["host"]}]);
    let spec = |rest: Value| with(rest, "/endpointSelector", json!({}));
    let policy = custom(
        "cilium.io/v2",
        "CiliumNetworkPolicy",
        spec(json!({"ingress": rules, "egress": [{}]})),
    );
    let name = "cilium.io/CiliumNetworkPolicy/shop/x";
    let pool = custom("cilium.io/v2", "CiliumLoadBalancerIPPool", json!({}));
    let shop = folder([policy, pool]);
    table.row(
        "removed",
        &shop.clone().update(name, "/spec", spec(json!({"egress": [{}]}))),
        "O~",
        "exposure",
    );
    let denying = spec(json!({"egress": [{}], "ingressDeny": rules}));
    table.row("still denied", &shop.clone().update(name, "/spec", denying), "O~", ".");
    let narrowed =
        shop.update(name, "/spec/endpointSelector", json!({"matchLabels": {"app": "web"}}));
    assert!(!format!("{:?}", narrowed.run().of(name)).contains("CiliumLoadBalancerIPPool"));
    table.end();
}

#[test]
fn a_policy_of_kyverno_that_spells_out_audit_removes_no_guard() {
    let mut table = Table::default();
    for (old, class, flags) in [
        (json!({}), "M~", "."),
        (json!({"validationFailureAction": "Enforce"}), "M!", "admission guard-removed"),
    ] {
        let policy = folder([custom("kyverno.io/v1", "Policy", old.clone())]);
        let audited = policy.update(
            "kyverno.io/Policy/shop/x",
            "/spec/validationFailureAction",
            json!("Audit"),
        );
        table.row(&old.to_string(), &audited, class, flags);
    }
    table.end();
}

#[test]
fn a_policy_in_a_new_namespace_cuts_nobody_off() {
    let mut table = Table::default();
    let spec = json!({"spec": {"action": "ALLOW", "rules": [{"from": [{"source": {"namespaces": ["shop"]}}]}]}});
    let policy =
        folder([]).create(object("security.istio.io/v1", "AuthorizationPolicy", "db", spec));
    table.row("an old namespace", &policy, "O~", ".");
    let namespace = named(object("v1", "Namespace", "", json!({})), "db");
    table.says(&policy.create(namespace), "A~", "affects nothing that runs");
    table.end();
}

#[test]
fn a_host_that_was_invalid_was_not_served() {
    let mut table = Table::default();
    for (old, class) in [("ldap.", "M!"), ("ldap.old.example", "O~")] {
        let path =
            json!({"path": "/", "backend": {"service": {"name": "web", "port": {"number": 80}}}});
        let rules = json!({"rules": [{"host": old, "http": {"paths": [path]}}]});
        let ingress = folder([custom("networking.k8s.io/v1", "Ingress", rules)]);
        let name = "networking.k8s.io/Ingress/shop/x";
        table.row(
            old,
            &ingress.update(name, "/spec/rules/0/host", json!("ldap.example")),
            class,
            "exposure",
        );
    }
    table.end();
}
