//! Edits of routes, endpoints, policies and accounts say what they do, and need people where that is unproven.

use countersign_manifest::document::effect::{Class, Flag};
use serde_json::{Value, json};

use super::harness::{Table, Trial};
use super::neighbors::{custom, folder};
use super::rows::object;

const ROUTE: &str = "gateway.networking.k8s.io/HTTPRoute/shop/x";

fn route_with(rules: Value) -> Trial {
    let spec =
        json!({"parentRefs": [{"name": "edge"}], "hostnames": ["shop.example"], "rules": rules});
    folder([custom("gateway.networking.k8s.io/v1", "HTTPRoute", spec)])
}

fn to(backend: &str) -> Value {
    json!({"backendRefs": [{"name": backend, "port": 80}]})
}

#[test]
fn a_route_that_names_a_listener_stays_with_its_gateway_and_exposes_nothing() {
    let mut table = Table::default();
    let parents = json!([{"name": "edge", "sectionName": "https"}]);
    let narrowed = route_with(json!([to("web")])).update(ROUTE, "/spec/parentRefs", parents);
    table.row("narrowed", &narrowed, "O~", "");
    table.mentions(&narrowed, "O~", "leaves the listeners of shop/edge");
    table.end();
}

#[test]
fn the_requests_of_a_header_rule_fall_to_the_general_one() {
    let matches = json!([{"headers": [{"name": "Upgrade", "value": "websocket"}]}]);
    let general = json!([to("web")]);
    let with_rule = json!([{"matches": matches}, to("web")]);
    for (old, new) in [(&general, &with_rule), (&with_rule, &general)] {
        let outcome = route_with(old.clone()).update(ROUTE, "/spec/rules", new.clone()).run();
        let route = outcome.of(ROUTE);
        assert!(route.class < Class::Outage && route.flags.is_empty(), "{route:?}");
        assert!(route.is_in_doubt(), "{route:?}");
    }

    let mut to_admin = to("admin");
    to_admin["matches"] = matches;
    let outcome =
        route_with(general).update(ROUTE, "/spec/rules", json!([to_admin, to("web")])).run();
    assert!(outcome.of(ROUTE).flags.contains(&Flag::Exposure));
}

#[test]
fn a_rewrite_of_a_path_that_was_served_exposes_nothing_and_needs_people() {
    let mut rewrite = to("web");
    rewrite["matches"] = json!([{"path": {"type": "Exact", "value": "/api"}}]);
    rewrite["filters"] =
        json!([{"type": "URLRewrite", "urlRewrite": {"path": {"replaceFullPath": "/api/"}}}]);
    let outcome = route_with(json!([to("web")]))
        .update(ROUTE, "/spec/rules", json!([rewrite, to("web")]))
        .run();
    assert!(outcome.of(ROUTE).flags.is_empty() && outcome.of(ROUTE).is_unconfirmed());
}

#[test]
fn a_further_backend_needs_people() {
    let backends = json!([{"name": "web", "port": 80}, {"name": "admin", "port": 80}]);
    let split = route_with(json!([to("web")])).update(ROUTE, "/spec/rules/0/backendRefs", backends);
    assert!(split.run().of(ROUTE).is_unconfirmed());
}

#[test]
fn the_ports_of_endpoints_are_no_addresses() {
    const ENDPOINTS: &str = "/Endpoints/shop/x";
    let subsets = |ip: &str, ports: &[u16]| json!([{"addresses": [{"ip": ip}], "ports": Vec::from_iter(ports.iter().map(|port| json!({"port": port})))}]);
    let endpoints =
        object("v1", "Endpoints", "shop", json!({"subsets": subsets("192.0.2.1", &[80])}));
    let edit =
        |ip, ports| folder([endpoints.clone()]).update(ENDPOINTS, "/subsets", subsets(ip, ports));
    let mut table = Table::default();
    table.mentions(&edit("192.0.2.2", &[80]), "O~", "other addresses");
    table.mentions(&edit("192.0.2.1", &[81]), "O~", "a port");
    table.end();
    let added = edit("192.0.2.1", &[80, 81]).run();
    assert!(added.of(ENDPOINTS).class < Class::Outage && added.of(ENDPOINTS).is_in_doubt());
}

fn workload(account: &str) -> Value {
    let pod =
        json!({"serviceAccountName": account, "containers": [{"name": "web", "image": "web:1"}]});
    custom(
        "apps/v1",
        "Deployment",
        json!({"template": {"metadata": {"labels": {"app": "web"}}, "spec": pod}}),
    )
}

#[test]
fn a_new_policy_has_its_alarm_and_an_updated_workload_does_not() {
    const WORKLOAD: &str = "apps/Deployment/shop/x";
    let policy = custom("networking.k8s.io/v1", "NetworkPolicy", json!({"podSelector": {}}));
    let outcome = folder([workload("default")])
        .update(WORKLOAD, "/spec/template/spec/containers/0/image", json!("web:2"))
        .create(policy)
        .run();
    assert_eq!(outcome.of("networking.k8s.io/NetworkPolicy/shop/x").class, Class::Outage);
    assert!(outcome.of(WORKLOAD).class < Class::Outage);
}

#[test]
fn the_deletion_of_an_annotated_account_needs_people() {
    const ACCOUNT: &str = "/ServiceAccount/shop/runner";
    for (annotations, needs_people) in [(json!({}), false), (json!({"helm.sh/hook": "test"}), true)]
    {
        let metadata = json!({"metadata": {"name": "runner", "annotations": annotations}});
        let outcome =
            folder([workload("runner"), object("v1", "ServiceAccount", "shop", metadata)])
                .delete(ACCOUNT)
                .delete("apps/Deployment/shop/x")
                .run();
        assert!(outcome.of(ACCOUNT).class < Class::Outage);
        assert_eq!(outcome.of(ACCOUNT).is_unconfirmed(), needs_people);
    }
}

#[test]
fn a_namesake_in_another_namespace_is_no_user_of_an_account() {
    const ACCOUNT: &str = "/ServiceAccount/shop/runner";
    let account = object("v1", "ServiceAccount", "shop", json!({"metadata": {"name": "runner"}}));
    for (namespace, is_outage) in [("store", false), ("shop", true)] {
        let mut other = workload("runner");
        other["metadata"] = json!({"name": "other", "namespace": namespace});
        let outcome = folder([workload("runner"), account.clone(), other])
            .delete(ACCOUNT)
            .delete("apps/Deployment/shop/x")
            .run();
        assert_eq!(outcome.of(ACCOUNT).class >= Class::Outage, is_outage, "{namespace}");
    }
}

#[test]
fn the_powers_of_a_pod_in_a_workflow_need_people() {
    let privileged = json!({"image": "job:1", "securityContext": {"privileged": true}});
    let plain = json!({"image": "job:1"});
    for (group, kind) in [
        ("argoproj.io", "AnalysisTemplate"),
        ("argoproj.io", "CronWorkflow"),
        ("tekton.dev", "Task"),
    ] {
        for (old, field, value, needs_people) in [
            (&plain, "image", json!("job:2"), false),
            (&plain, "securityContext", json!({"privileged": true}), true),
            (&plain, "envFrom", json!([{"secretRef": {"name": "db"}}]), true),
            (&privileged, "image", json!("other:1"), true),
        ] {
            let name = format!("{group}/{kind}/shop/x");
            let template = custom(&format!("{group}/v1"), kind, json!({"steps": [old]}));
            let outcome =
                folder([template]).update(&name, &format!("/spec/steps/0/{field}"), value).run();
            assert_eq!(outcome.of(&name).is_in_doubt(), needs_people, "{kind} {field}");
        }
    }
}

#[test]
fn a_new_route_for_certain_requests_is_not_what_a_general_one_did() {
    let mut rule = to("web");
    rule["matches"] = json!([{"method": "POST"}]);
    let spec =
        json!({"parentRefs": [{"name": "edge"}], "hostnames": ["shop.example"], "rules": [rule]});
    let mut bypass = custom("gateway.networking.k8s.io/v1", "HTTPRoute", spec);
    bypass["metadata"]["name"] = json!("bypass");
    let outcome = route_with(json!([to("web")]))
        .update(ROUTE, "/metadata/labels", json!({"a": "b"}))
        .create(bypass)
        .run();
    assert!(
        outcome
            .of("gateway.networking.k8s.io/HTTPRoute/shop/bypass")
            .flags
            .contains(&Flag::Exposure)
    );
}

#[test]
fn a_new_redirect_to_https_exposes_nothing() {
    let redirect = |to| json!({"filters": [{"type": "RequestRedirect", "requestRedirect": to}]});
    let to_https = redirect(json!({"scheme": "https", "statusCode": 301}));
    for (rules, is_exposure) in [
        (json!([to_https]), false),
        (json!([to_https, to("web")]), true),
        (json!([redirect(json!({"scheme": "https", "hostname": "other.example"}))]), true),
    ] {
        let spec = json!({"parentRefs": [{"name": "edge"}], "rules": rules});
        let outcome =
            folder([]).create(custom("gateway.networking.k8s.io/v1", "HTTPRoute", spec)).run();
        let route = outcome.of(ROUTE);
        assert_eq!(route.flags.contains(&Flag::Exposure), is_exposure, "{route:?}");
        assert!(is_exposure || route.is_in_doubt(), "{route:?}");
    }
}

#[test]
fn enforcement_that_moves_into_the_rules_refuses_nothing_new() {
    const POLICY: &str = "kyverno.io/Policy/shop/x";
    for (action, is_outage) in [("Enforce", false), ("Audit", true)] {
        let spec = json!({"validationFailureAction": action, "rules": [{"name": "a", "validate": {"message": "no"}}]});
        let outcome = folder([custom("kyverno.io/v1", "Policy", spec)])
            .update(POLICY, "/spec/rules/0/validate/failureAction", json!("Enforce"))
            .run();
        assert_eq!(outcome.of(POLICY).class == Class::Outage, is_outage, "{action}");
    }
}

#[test]
fn a_further_port_of_a_public_service_is_an_exposure() {
    const SERVICE: &str = "/Service/shop/x";
    for (kind, port, is_exposed) in [
        ("LoadBalancer", json!({"port": 22}), true),
        ("NodePort", json!({"port": 80, "protocol": "UDP"}), true),
        ("LoadBalancer", json!({"port": 8080, "targetPort": 80, "protocol": "TCP"}), false),
        ("ClusterIP", json!({"port": 22}), false),
    ] {
        let service = custom("v1", "Service", json!({"type": kind, "ports": [{"port": 80}]}));
        let outcome =
            folder([service]).update(SERVICE, "/spec/ports", json!([{"port": 80}, port])).run();
        assert_eq!(
            outcome.of(SERVICE).flags.contains(&Flag::Exposure),
            is_exposed,
            "{kind} {port}"
        );
    }
}

#[test]
fn a_lower_minimum_removes_no_guard_and_needs_people() {
    const RANGE: &str = "/LimitRange/shop/x";
    let range = custom(
        "v1",
        "LimitRange",
        json!({"limits": [{"type": "Container", "min": {"cpu": "100m"}}]}),
    );
    let edit =
        |cpu| folder([range.clone()]).update(RANGE, "/spec/limits/0/min/cpu", json!(cpu)).run();
    let lower = edit("50m");
    assert!(lower.of(RANGE).flags.is_empty() && lower.of(RANGE).is_unconfirmed());
    assert_eq!(edit("200m").of(RANGE).class, Class::Outage);
}

#[test]
fn only_a_load_balancer_that_exists_can_lose_its_address() {
    const SERVICE: &str = "/Service/shop/x";
    let pinned = json!({"metallb.universe.tf/loadBalancerIPs": "192.0.2.1"});
    let network = json!({"service.beta.kubernetes.io/aws-load-balancer-type": "nlb"});
    for (kind, old, new, is_outage) in [
        ("LoadBalancer", &pinned, &json!({"metallb.io/loadBalancerIPs": "192.0.2.1"}), false),
        ("LoadBalancer", &pinned, &json!({"metallb.io/loadBalancerIPs": "192.0.2.2"}), true),
        ("NodePort", &json!({}), &network, false),
        ("LoadBalancer", &json!({}), &network, true),
    ] {
        let mut service = custom("v1", "Service", json!({"type": kind}));
        service["metadata"]["annotations"] = old.clone();
        let outcome = folder([service]).update(SERVICE, "/metadata/annotations", new.clone()).run();
        assert_eq!(outcome.of(SERVICE).class == Class::Outage, is_outage, "{kind} {new}");
        assert!(is_outage || outcome.of(SERVICE).is_unconfirmed());
    }
}

#[test]
fn a_listener_that_admits_fewer_routes_exposes_nothing_and_one_that_admits_more_drops_none() {
    const GATEWAY: &str = "gateway.networking.k8s.io/Gateway/shop/x";
    let teams = |values: &[&str]| {
        let selector =
            json!({"matchExpressions": [{"key": "team", "operator": "In", "values": values}]});
        json!({"namespaces": {"from": "Selector", "selector": selector}})
    };
    let kinds = |names: &[&str]| json!({"kinds": Value::from_iter(names.iter().map(|kind| json!({"kind": kind})))});
    let edit = |old: &Value, new: &Value| {
        let listener =
            json!({"name": "http", "port": 80, "protocol": "HTTP", "allowedRoutes": old});
        let spec = json!({"listeners": [listener]});
        let gateway = folder([custom("gateway.networking.k8s.io/v1", "Gateway", spec)]);
        let outcome = gateway.update(GATEWAY, "/spec/listeners/0/allowedRoutes", new.clone()).run();
        let gateway = outcome.of(GATEWAY);
        (gateway.class == Class::Outage, gateway.flags.contains(&Flag::Exposure))
    };
    for (narrow, wide) in [
        (teams(&["shop"]), teams(&["shop", "wiki"])),
        (teams(&["shop"]), json!({"namespaces": {"from": "All"}})),
        (kinds(&["HTTPRoute"]), kinds(&["HTTPRoute", "GRPCRoute"])),
    ] {
        assert_eq!(edit(&wide, &narrow), (true, false), "to {narrow}");
        assert_eq!(edit(&narrow, &wide), (false, true), "to {wide}");
    }
    assert_eq!(edit(&teams(&["shop"]), &teams(&["wiki"])), (true, true));
}

#[test]
fn a_service_loses_its_node_ports_unless_it_becomes_a_load_balancer() {
    const SERVICE: &str = "/Service/shop/x";
    for (kind, is_outage) in
        [(json!("ClusterIP"), true), (Value::Null, true), (json!("LoadBalancer"), false)]
    {
        let service = custom("v1", "Service", json!({"type": "NodePort"}));
        let outcome = folder([service]).update(SERVICE, "/spec/type", kind.clone()).run();
        assert_eq!(outcome.of(SERVICE).class == Class::Outage, is_outage, "{kind}");
    }
}
