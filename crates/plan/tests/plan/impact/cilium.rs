//! An edited policy of Cilium is judged by the traffic that it loses and gains.

use countersign_manifest::document::effect::Class;
use serde_json::{Value, json};

use super::harness::Table;
use super::neighbors::{custom, folder};

const NAME: &str = "cilium.io/CiliumNetworkPolicy/shop/x";
const NAMESPACE: &str = "k8s:io.kubernetes.pod.namespace";

/// Each case has the old and the new rules, the class and the flags.
fn check(direction: &str, cases: &[(&Value, &Value, &str, &str)]) {
    let mut table = Table::default();
    for (old, new, class, flags) in cases {
        let spec = json!({"endpointSelector": {}, direction: old});
        let shop = folder([custom("cilium.io/v2", "CiliumNetworkPolicy", spec)]);
        let edited = shop.update(NAME, &format!("/spec/{direction}"), (*new).clone());
        table.row(&format!("{old} to {new}"), &edited, class, flags);
    }
    table.end();
}

#[test]
fn more_peers_are_an_exposure_and_fewer_a_possible_outage() {
    let from = |selector: Value| json!([{"fromEndpoints": [selector]}]);
    let web = from(json!({"matchLabels": {"k8s:app": "web"}}));
    let both = json!({"key": "app", "operator": "In", "values": ["web", "shop"]});
    let both = from(json!({"matchExpressions": [both]}));
    let elsewhere = from(json!({"matchLabels": {"app": "web", NAMESPACE: "wiki"}}));
    check(
        "ingress",
        &[
            (&web, &both, "M!", "exposure"),
            (&both, &web, "O~", "."),
            // Without a label for it, a selector is for the namespace of its policy.
            (&elsewhere, &web, "O~", "exposure"),
            (&web, &json!([{"fromEntities": ["all"]}]), "M!", "exposure"),
            (&web, &json!([{}]), "O~", "."),
        ],
    );
}

#[test]
fn rules_may_merge_but_lose_no_port_or_request() {
    let rule = |peers: Value, entry: Value| json!({"toCIDR": peers, "toPorts": [entry]});
    let [tcp, udp] =
        ["TCP", "UDP"].map(|name| json!({"ports": [{"port": "53", "protocol": name}]}));
    let any = json!({"ports": [{"port": "53"}]});
    let inspected = json!({"ports": [{"port": "53"}], "rules": {"dns": [{"matchPattern": "*"}]}});
    let (one, all) = (json!(["10.0.0.1/32"]), json!(["10.0.0.0/8"]));
    let apart = json!([rule(one.clone(), tcp.clone()), rule(one.clone(), udp)]);
    let merged = json!([rule(all.clone(), any.clone())]);
    let crossed = json!([rule(one, any.clone()), rule(all.clone(), tcp)]);
    let inspecting = json!([rule(all, inspected)]);
    check(
        "egress",
        &[
            (&apart, &merged, "M!", "."),
            (&merged, &crossed, "O~", "."),
            (&merged, &inspecting, "O~", "."),
            (&inspecting, &merged, "O~", "."),
            (&merged, &json!([{"toPorts": [any]}]), "M!", "exposure"),
        ],
    );
}

#[test]
fn what_is_not_compared_is_never_harmless() {
    let host = json!({"fromEntities": ["host"]});
    let requires = |name: &str| json!([host, {"fromRequires": [{"matchLabels": {"env": name}}]}]);
    let parsed = |name: &str| json!([{"toPorts": [{"rules": {"l7proto": name}}]}]);
    let range = json!({"fromCIDR": ["10.0.0.0/8"]});
    let combined = json!([{"fromEntities": ["host"], "fromCIDR": ["10.0.0.0/8"]}]);
    let icmp = |fields: Value| json!([{"icmps": [{"fields": fields}]}]);
    check(
        "ingress",
        &[
            (&requires("prod"), &requires("dev"), "O~", "exposure"),
            (&json!([host]), &requires("dev"), "O~", "exposure"),
            (&parsed("memcache"), &parsed("cassandra"), "O~", "exposure"),
            (&json!([host, range]), &combined, "O~", "exposure"),
            (
                &icmp(json!([{"type": 8}])),
                &icmp(json!([{"type": 8}, {"type": 3}])),
                "M!",
                "exposure",
            ),
        ],
    );
}

#[test]
fn a_part_that_stops_denying_is_an_exposure() {
    let mut table = Table::default();
    let part = json!({"endpointSelector": {}, "egress": [{}]});
    let mut policy = custom("cilium.io/v2", "CiliumNetworkPolicy", json!({}));
    policy["specs"] = json!([{"endpointSelector": {}, "egress": [{}], "ingress": [{}]}]);
    table.row("removed", &folder([policy]).update(NAME, "/specs/0", part), "M!", "exposure");
    table.end();
}

#[test]
fn a_wider_form_of_peers_loses_no_traffic() {
    let to = |field: &str, peer: Value| json!([{field: [peer]}]);
    let host = to("toCIDR", json!("10.1.0.1/32"));
    let except = |hole: &str| to("toCIDRSet", json!({"cidr": "10.0.0.0/8", "except": [hole]}));
    let entity = |name: &str| to("toEntities", json!(name));
    let web = to("toEndpoints", json!({"matchLabels": {"app": "web"}}));
    let group = |name: &str| to("toCIDRSet", json!({"cidrGroupRef": name}));
    check(
        "egress",
        &[
            (&host, &except("10.2.0.0/16"), "M!", "."),
            (&host, &except("10.1.0.0/16"), "O~", "."),
            (&group("office"), &group("partners"), "O~", "."),
            (&host, &entity("world"), "M!", "exposure"),
            (&web, &entity("cluster"), "M!", "."),
            (&entity("kube-apiserver"), &entity("cluster"), "M!", "."),
            (&web, &entity("world"), "O~", "exposure"),
            (&host, &entity("cluster"), "O~", "."),
        ],
    );
}

#[test]
fn a_setting_that_is_not_compared_proves_no_loss_and_no_gain() {
    let plain = json!([{"fromEntities": ["host"]}]);
    let strict = json!([{"fromEntities": ["host"], "authentication": {"mode": "required"}}]);
    let mut table = Table::default();
    for (old, new) in [(&plain, &strict), (&strict, &plain)] {
        let shop = folder([policy("x", json!({"endpointSelector": {}, "ingress": old}))]);
        let edited = shop.update(NAME, "/spec/ingress", new.clone());
        table.says(&edited, "O~", "a rule that is not compared may block some traffic");
        table.mentions(&edited, "O~", "may let more traffic in");
    }
    table.end();
}

fn policy(name: &str, spec: Value) -> Value {
    let mut policy = custom("cilium.io/v2", "CiliumNetworkPolicy", spec);
    policy["metadata"]["name"] = json!(name);
    policy
}

#[test]
fn policies_of_one_plan_are_compared_together() {
    const OTHER: &str = "cilium.io/CiliumNetworkPolicy/shop/y";
    let pods = |app: &str| json!({"matchLabels": {"app": app}});
    let dns = json!([{"toPorts": [{"ports": [{"port": "53"}]}]}]);
    let host = json!([{"fromEntities": ["host"]}]);
    let apart = |app: &str| {
        folder([
            policy("x", json!({"endpointSelector": pods("web"), "ingress": host})),
            policy("y", json!({"endpointSelector": pods(app), "egress": dns})),
        ])
    };
    let mut table = Table::default();
    let deleted = |app: &str, rules: &Value| {
        apart(app).delete(OTHER).update(NAME, "/spec/egress", rules.clone())
    };
    table.row("merged", &deleted("web", &dns), "M!", ".");
    table.row("for other pods", &deleted("db", &dns), "O~", "exposure");
    let fewer = json!([{"toPorts": [{"ports": [{"port": "53", "protocol": "TCP"}]}]}]);
    table.row("with a loss", &deleted("web", &fewer), "O~", "exposure");

    let edited = apart("web").update(NAME, "/spec/egress", dns.clone()).delete(OTHER);
    table.row("takes the rules", &edited, "M~", ".");
    let edited = apart("db").update(NAME, "/spec/egress", dns.clone()).delete(OTHER);
    table.row("limits its pods anew", &edited, "O~", "exposure");
    table.end();
}

#[test]
fn another_part_is_no_outage_if_its_pods_were_limited() {
    let part = |app: &str, peer: &str| json!({"endpointSelector": {"matchLabels": {"app": app}}, "egress": [{"toEntities": [peer]}]});
    let mut old = policy("x", json!({}));
    old["specs"] = json!([part("web", "host")]);
    let mut table = Table::default();
    for (app, class) in [("web", "M~"), ("db", "O~")] {
        let parts = json!([part("web", "host"), part(app, "kube-apiserver")]);
        table.row(app, &folder([old.clone()]).update(NAME, "/specs", parts), class, ".");
    }
    table.end();
}

#[test]
fn only_a_valid_policy_for_the_same_pods_makes_up_for_another() {
    const OTHER: &str = "cilium.io/CiliumNetworkPolicy/shop/y";
    let from = |app: &str, peer: &str| json!({"endpointSelector": {"matchLabels": {"app": app}}, "ingress": [{"fromEntities": [peer]}]});
    let mut table = Table::default();
    let moved = folder([policy("x", from("web", "host")), policy("y", from("web", "world"))])
        .update(NAME, "/spec", from("db", "world"))
        .update(OTHER, "/spec/description", json!("Public"));
    table.mentions(&moved, "O~", "lets more traffic in");

    let mut invalid = policy("y", json!({}));
    invalid["specs"] = json!([from("web", "host"), {"description": "to do"}]);
    let replaced = folder([policy("x", from("web", "host"))]).delete(NAME).create(invalid);
    table.row("invalid", &replaced, "O~", "exposure");
    table.end();
}

#[test]
fn a_policy_too_large_to_compare_is_not_said_to_reach_any_address() {
    let rules = |ports: u32| {
        let peers = Vec::from_iter((0..50).map(|host| format!("10.0.0.{host}/32")));
        let ports = Vec::from_iter((1..=ports).map(|port| json!({"port": port.to_string()})));
        json!([{"toCIDR": peers, "toPorts": [{"ports": ports}]}])
    };
    check("egress", &[(&rules(50), &rules(51), "O~", ".")]);
}

#[test]
fn a_pattern_includes_the_names_with_as_many_labels() {
    let to = |field: &str, name: &str| json!([{"toFQDNs": [{field: name}]}]);
    let name = to("matchName", "gate.shop.example");
    check(
        "egress",
        &[
            (&name, &to("matchPattern", "*.shop.example"), "M!", "."),
            (&name, &to("matchPattern", "*.example"), "O~", "."),
            (&to("matchPattern", "*.shop.example"), &name, "O~", "."),
        ],
    );
}

#[test]
fn a_further_part_only_allows_more_where_the_namespace_denies_by_default() {
    let part = |app: &str| json!({"endpointSelector": {"matchLabels": {"app": app}}, "egress": [{"toEntities": ["host"]}]});
    let mut policy = custom("cilium.io/v2", "CiliumNetworkPolicy", json!({}));
    policy.as_object_mut().unwrap().remove("spec");
    policy["specs"] = json!([part("web")]);
    for (direction, further, is_outage) in [
        ("egress", None, false),
        ("ingress", None, true),
        // Cilium refuses the whole policy for a part without a selector.
        ("egress", Some(json!({"egress": [{}]})), true),
    ] {
        let spec = json!({"endpointSelector": {}, direction: [{}]});
        let mut denial = policy.clone();
        denial["specs"] = [spec].into_iter().chain(further).collect();
        denial["metadata"]["name"] = json!("denial");
        let parts = json!([part("web"), part("db")]);
        let outcome = folder([policy.clone(), denial]).update(NAME, "/specs", parts).run();
        assert_eq!(outcome.of(NAME).class == Class::Outage, is_outage, "{direction}");
        assert!(is_outage || outcome.of(NAME).is_in_doubt());
    }
}
