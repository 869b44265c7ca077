//! Changes that look dangerous, and whose users are known to keep what they need.

use countersign_manifest::document::effect::{Class, Flag};
use serde_json::{Value, json};

use super::harness::{Table, Trial};
use super::neighbors::{custom, folder};
use super::repairs::{named, signed_row, with};
use super::rows::object;

const RBAC: &str = "rbac.authorization.k8s.io/v1";

fn role(name: &str, resource: &str, verb: &str) -> Value {
    let rules = json!([{"apiGroups": [""], "resources": [resource], "verbs": [verb]}]);
    named(object(RBAC, "ClusterRole", "", json!({"rules": rules})), name)
}

fn binding(role: &str, namespace: &str, account: &str) -> Value {
    let kind = if namespace.is_empty() { "ClusterRoleBinding" } else { "RoleBinding" };
    let fields = json!({"roleRef": {"kind": "ClusterRole", "name": role},
        "subjects": [{"kind": "ServiceAccount", "namespace": "shop", "name": account}]});
    named(object(RBAC, kind, namespace, fields), role)
}

#[test]
fn a_second_role_is_an_escalation_only_for_what_its_account_could_not_do() {
    let mut table = Table::default();
    let (old, bound) = (role("old", "secrets", "list"), binding("old", "", "web"));
    let new = role("new", "secrets", "watch");
    let trials = |held: [&Value; 2], role: &Value, binding: Value| {
        let start = folder(held.map(Value::clone));
        [
            start.clone().create(role.clone()).create(binding.clone()),
            start.create(binding).create(role.clone()),
        ]
    };
    for trial in trials([&old, &bound], &new, binding("new", "", "web")) {
        signed_row(&mut table, "held", &trial, "A!", "privilege");
        table.mentions(&trial, "A!", "could already take over");
    }

    let hook = |object: &Value| {
        with(object.clone(), "/metadata/annotations", json!({"helm.sh/hook": "pre-install"}))
    };
    let web = || binding("new", "", "web");
    let account = |name| json!({"kind": "ServiceAccount", "namespace": "shop", "name": name});
    let both = with(web(), "/subjects", json!([account("web"), account("job")]));
    for (case, trials) in [
        ("another account", trials([&old, &bound], &new, binding("new", "", "job"))),
        ("a further account", trials([&old, &bound], &new, both)),
        ("another power", trials([&old, &bound], &role("new", "pods", "create"), web())),
        ("held in one namespace", trials([&old, &binding("old", "shop", "web")], &new, web())),
        ("bound by a hook", trials([&old, &hook(&bound)], &new, web())),
        ("the role is a hook", trials([&hook(&old), &bound], &new, web())),
    ] {
        for trial in trials {
            table.row(case, &trial, "A!", "escalation privilege");
        }
    }
    let built_in = folder([old.clone(), bound.clone()]).create(binding("view", "", "web"));
    let outcome = built_in.create(role("view", "secrets", "watch")).run();
    let view = outcome.of("rbac.authorization.k8s.io/ClusterRole//view");
    assert!(view.flags.contains(&Flag::Escalation), "{view:?}");
    table.row("unbound", &folder([old, bound]).create(new), "A!", "escalation privilege");
    table.end();
}

#[test]
fn a_service_that_goes_with_its_monitor_is_no_outage() {
    let mut table = Table::default();
    let ports = json!([{"name": "metrics", "port": 9090}]);
    let service = custom("v1", "Service", json!({"selector": {"app": "web"}, "ports": ports}));
    let service = with(service, "/metadata/labels", json!({"scraped": "yes"}));
    let monitor = |label: &str| {
        let selector = json!({"matchLabels": {"scraped": label}});
        let spec = json!({"selector": selector, "endpoints": [{"port": "metrics"}]});
        custom("monitoring.coreos.com/v1", "ServiceMonitor", spec)
    };
    let deleted = |service: &Value, label: &str| -> Trial {
        folder([service.clone(), monitor(label)]).delete("/Service/shop/x")
    };
    let both = |service: &Value, label: &str| {
        deleted(service, label).delete("monitoring.coreos.com/ServiceMonitor/shop/x")
    };
    signed_row(&mut table, "both", &both(&service, "yes"), "R~", ".");
    table.row("the monitor stays", &deleted(&service, "yes"), "O!", ".");
    table.row("another monitor", &both(&service, "no"), "O!", ".");

    let ports = json!([{"name": "metrics", "port": 9090}, {"name": "http", "port": 80}]);
    for (field, value) in [("/spec/ports", ports), ("/spec/type", json!("LoadBalancer"))] {
        table.row(field, &both(&with(service.clone(), field, value), "yes"), "O!", ".");
    }
    let backend = json!({"defaultBackend": {"service": {"name": "x", "port": {"number": 9090}}}});
    let routed = both(&service, "yes").with(custom("networking.k8s.io/v1", "Ingress", backend));
    table.row("routed", &routed, "O!", ".");
    table.end();
}

#[test]
fn an_ingress_may_go_once_a_route_serves_all_its_requests() {
    let backend = json!({"service": {"name": "web", "port": {"number": 80}}});
    let rule =
        json!({"host": "shop.example", "http": {"paths": [{"path": "/", "backend": backend}]}});
    let ingress =
        object("networking.k8s.io/v1", "Ingress", "shop", json!({"spec": {"rules": [rule]}}));
    let spec = json!({"hostnames": ["shop.example"], "parentRefs": [{"name": "public"}],
        "rules": [{"backendRefs": [{"name": "web", "port": 80}]}]});
    let route = custom("gateway.networking.k8s.io/v1", "HTTPRoute", spec);
    let edited = |field: &str, value: Value| with(route.clone(), field, value);
    for (route, is_outage) in [
        (route.clone(), false),
        (edited("/spec/hostnames", json!(["*.example"])), false),
        (edited("/spec/hostnames", json!([])), true),
        (edited("/spec/hostnames", json!(["other.example"])), true),
        (edited("/spec/rules", json!([{"backendRefs": [{"name": "other"}]}])), true),
        (edited("/spec/rules/0/matches", json!([{"path": {"value": "/api"}}])), true),
    ] {
        let name = "networking.k8s.io/Ingress/shop/x";
        let outcome = folder([ingress.clone(), route]).delete(name).run();
        let deleted = outcome.of(name);
        assert_eq!(deleted.class >= Class::Outage, is_outage, "{deleted:?}");
        assert!(is_outage || deleted.is_in_doubt(), "{deleted:?}");
    }
}
