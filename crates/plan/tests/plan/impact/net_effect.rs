//! Rights, routes and open ports that the changes of a plan keep, lose or gain together.

use serde_json::{Value, json};

use super::harness::{Table, Trial};
use super::rows::object;

const RBAC: &str = "rbac.authorization.k8s.io/v1";

fn role(name: &str, resources: &[&str]) -> Value {
    let rules = json!([{"apiGroups": [""], "resources": resources, "verbs": ["list"]}]);
    object(RBAC, "Role", "ops", json!({"metadata": {"name": name}, "rules": rules}))
}

fn binding(name: &str, role: &str, account: &str) -> Value {
    let rest = json!({"metadata": {"name": name}, "roleRef": {"kind": "Role", "name": role},
        "subjects": [{"kind": "ServiceAccount", "name": account}]});
    object(RBAC, "RoleBinding", "ops", rest)
}

fn rbac_id(kind: &str, name: &str) -> String {
    format!("rbac.authorization.k8s.io/{kind}/ops/{name}")
}

/// The account `ci` may list Secrets and pods.
fn bound() -> Trial {
    Trial::empty().with(role("a", &["secrets", "pods"])).with(binding("a", "a", "ci"))
}

/// Expects that no change is worse than a change of configuration, or has a flag.
fn expect_quiet(table: &mut Table, case: &str, trial: &Trial) {
    for (id, judged) in trial.run().judged {
        let is_quiet = judged.class <= countersign_manifest::document::effect::Class::Mutating
            && judged.flags.is_empty();
        table.check(case, is_quiet, &format!("{id}: {judged:?}"));
    }
}

#[test]
fn rights_that_only_move_are_neither_lost_nor_new() {
    let mut table = Table::default();
    let unbound = || bound().delete(&rbac_id("RoleBinding", "a"));
    expect_quiet(&mut table, "binding renamed", &unbound().create(binding("b", "a", "ci")));
    let renamed = unbound()
        .delete(&rbac_id("Role", "a"))
        .create(role("b", &["pods", "secrets"]))
        .create(binding("b", "b", "ci"));
    expect_quiet(&mut table, "role renamed", &renamed);
    let split = bound()
        .update(&rbac_id("Role", "a"), "/rules/0/resources", json!(["pods"]))
        .create(role("b", &["secrets"]))
        .create(binding("b", "b", "ci"));
    expect_quiet(&mut table, "role split", &split);

    let moved = unbound().create(binding("b", "a", "intern"));
    table.says(&moved, "O~", "ServiceAccount ops/ci loses the role a");
    table.of("another subject", &moved, &rbac_id("RoleBinding", "b"), "A!", "escalation privilege");
    table.end();
}

#[test]
fn a_rename_does_not_hide_who_else_gets_the_role() {
    let mut table = Table::default();
    let rename = |trial: Trial, role: Value| {
        trial
            .delete(&rbac_id("RoleBinding", "a"))
            .delete(&rbac_id("Role", "a"))
            .create(role)
            .create(binding("b", "b", "ci"))
    };
    let waiting =
        rename(bound().with(binding("waiting", "b", "intern")), role("b", &["secrets", "pods"]));
    table.of(
        "a binding waits for the name",
        &waiting,
        &rbac_id("Role", "b"),
        "A!",
        "escalation privilege",
    );
    let mut aggregated = role("b", &["secrets", "pods"]);
    aggregated["metadata"]["labels"] =
        json!({"rbac.authorization.k8s.io/aggregate-to-view": "true"});
    table.of(
        "aggregated",
        &rename(bound(), aggregated),
        &rbac_id("Role", "b"),
        "A!",
        "escalation privilege",
    );
    table.end();
}

#[test]
fn an_escalation_names_its_permission() {
    let mut table = Table::default();
    let create = |group: &str, resource: &str, verb: &str| {
        let rules = json!([{"apiGroups": [group], "resources": [resource], "verbs": [verb]}]);
        Trial::empty().create(object(RBAC, "ClusterRole", "", json!({"rules": rules})))
    };
    table.says(
        &create("", "secrets", "list"),
        "A!",
        "may list secrets, which is enough to take over",
    );
    table.says(
        &bound().create(binding("b", "a", "intern")),
        "A!",
        "the role a, which may list secrets",
    );
    table.row("reads a group", &create("reports.example", "*", "list"), "A!", "privilege");
    table.row("manages a kind", &create("", "configmaps", "*"), "A!", "privilege");
    for (group, resource, verb) in [
        ("", "*", "get"),
        ("*", "*", "list"),
        ("argoproj.io", "*", "create"),
        ("", "serviceaccounts", "*"),
        ("", "pods", "*"),
        ("rbac.authorization.k8s.io", "roles", "*"),
    ] {
        table.row(
            &format!("{verb} {group}/{resource}"),
            &create(group, resource, verb),
            "A!",
            "escalation privilege",
        );
    }
    table.end();
}

fn route(name: &str, rules: Value) -> Value {
    let spec =
        json!({"parentRefs": [{"name": "public"}], "hostnames": ["shop.example"], "rules": rules});
    object(
        "gateway.networking.k8s.io/v1",
        "HTTPRoute",
        "shop",
        json!({"metadata": {"name": name}, "spec": spec}),
    )
}

#[test]
fn routes_are_compared_by_where_requests_go() {
    let mut table = Table::default();
    let name = "gateway.networking.k8s.io/HTTPRoute/shop/a";
    let rule = |path: &str, service: &str| json!({"matches": [{"path": {"value": path}}], "backendRefs": [{"name": service, "port": 80}]});
    let rules = json!([rule("/", "web"), rule("/cart", "web"), rule("/api", "db")]);
    let live = || Trial::shop().with(route("a", rules.clone()));
    expect_quiet(&mut table, "renamed", &live().delete(name).create(route("b", rules.clone())));
    let without =
        |kept: [usize; 2]| live().update(name, "/spec/rules", json!(kept.map(|at| &rules[at])));
    expect_quiet(&mut table, "a path that / covers", &without([0, 2]));
    expect_quiet(
        &mut table,
        "split",
        &without([0, 1]).create(route("b", json!([rule("/api", "db")]))),
    );
    let header = json!([{"type": "ResponseHeaderModifier"}]);
    expect_quiet(&mut table, "header", &live().update(name, "/spec/rules/0/filters", header));
    table.says(
        &without([0, 1]),
        "R?",
        "sends requests for shop.example/api to shop/web:80 instead",
    );
    table.says(&without([1, 2]), "O~", "no longer serves shop.example/");

    let ingress = "networking.k8s.io/Ingress/shop/shop";
    let port = "/spec/rules/0/http/paths/0/backend/service/port";
    expect_quiet(
        &mut table,
        "port by number",
        &Trial::shop().update(ingress, port, json!({"number": 80})),
    );
    let annotated = |class: &str| {
        Trial::shop().update_all(
            ingress,
            &[
                ("/spec/ingressClassName", Value::Null),
                ("/metadata/annotations", json!({"kubernetes.io/ingress.class": class})),
            ],
        )
    };
    expect_quiet(&mut table, "the same class", &annotated("nginx"));
    table.says(&annotated("alb"), "O~", "from nginx to alb");
    let mut open = Trial::shop().live[&super::harness::id(ingress)].clone();
    open["metadata"]["name"] = json!("open");
    let guarded = Trial::shop().live(
        ingress,
        "/metadata/annotations",
        json!({"nginx.ingress.kubernetes.io/auth-url": "x"}),
    );
    table.of(
        "renamed without its access check",
        &guarded.delete(ingress).create(open),
        "networking.k8s.io/Ingress/shop/open",
        "A!",
        "exposure secret-access",
    );
    table.end();
}

#[test]
fn network_policies_add_up() {
    let mut table = Table::default();
    let policy = |name: &str, pods: Value, from: &[&str]| {
        let rules: Vec<Value> =
            from.iter().map(|range| json!({"from": [{"ipBlock": {"cidr": range}}]})).collect();
        let spec = json!({"podSelector": pods, "ingress": rules});
        object(
            "networking.k8s.io/v1",
            "NetworkPolicy",
            "shop",
            json!({"metadata": {"name": name}, "spec": spec}),
        )
    };
    let web =
        |name: &str, from: &[&str]| policy(name, json!({"matchLabels": {"app": "web"}}), from);
    let name = "networking.k8s.io/NetworkPolicy/shop/a";
    let live = || Trial::shop().with(web("a", &["10.0.0.0/24"]));
    expect_quiet(&mut table, "renamed", &live().delete(name).create(web("b", &["10.0.0.0/24"])));
    let range =
        |range: &str| live().update(name, "/spec/ingress/0/from/0/ipBlock/cidr", json!(range));
    table.row("wider", &range("10.0.0.0/8"), "M!", "exposure");
    table.row("narrower", &range("10.0.0.0/25"), "O~", ".");
    let denied = |trial: Trial| trial.with(policy("deny-all", json!({}), &[]));
    table.says(&denied(live()).delete(name), "O~", "no longer allows all traffic from 10.0.0.0/24");
    table.row(
        "one more under a denial",
        &denied(Trial::shop()).create(web("b", &["10.0.0.0/24"])),
        "A!",
        ".",
    );
    table.end();
}
