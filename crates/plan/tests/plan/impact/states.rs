//! An edit is not blamed for what was so before, nor for what takes nothing away.

use countersign_manifest::document::effect::{Class, Flag};
use countersign_manifest::document::operation::ResourceRef;
use serde_json::{Value, json};

use super::harness::Trial;
use super::neighbors::{custom, folder};
use super::rows::object;

fn is_outage(old: &Value, pointer: &str, value: Value) -> bool {
    let name = ResourceRef::from_object(old).unwrap().id().to_string();
    folder([old.clone()]).update(&name, pointer, value).run().of(&name).class >= Class::Outage
}

#[test]
fn a_backend_outside_the_directory_counts_only_when_more_depends_on_it() {
    let service = json!({"namespace": "elsewhere", "name": "a"});
    let client = json!({"service": service, "caBundle": "unknown--varies-1"});
    let rule = json!({"apiGroups": [""], "apiVersions": ["v1"], "resources": ["pods"], "operations": ["*"]});
    let hooks = json!({"webhooks": [{"name": "a", "clientConfig": client, "rules": [rule]}]});
    let hook =
        object("admissionregistration.k8s.io/v1", "ValidatingWebhookConfiguration", "", hooks);
    assert!(!is_outage(&hook, "/webhooks/0/timeoutSeconds", json!(20)));
    assert!(!is_outage(&hook, "/webhooks/0/clientConfig/caBundle", json!("unknown--varies-2")));
    assert!(is_outage(&hook, "/webhooks/0/clientConfig/caBundle", json!("YQ==")));
    assert!(is_outage(&hook, "/webhooks/0/rules/0/resources", json!(["*"])));

    let api = object(
        "apiregistration.k8s.io/v1",
        "APIService",
        "",
        json!({"spec": {"service": service}}),
    );
    assert!(!is_outage(&api, "/metadata/labels/chart", json!("a-2")));
    assert!(is_outage(&api, "/spec/service/name", json!("b")));
}

#[test]
fn a_port_that_led_nowhere_is_not_lost() {
    let idle = json!({"port": 81, "targetPort": "metrics"});
    let service = custom("v1", "Service", json!({"selector": {"app": "web"}, "ports": [idle]}));
    assert!(!is_outage(&service, "/spec/ports", json!([idle, {"port": 80}])));
    assert!(is_outage(&service, "/spec/ports/0/targetPort", json!("other")));
}

#[test]
fn a_daemon_set_leaves_nodes_only_for_a_new_demand() {
    let affinity = json!({"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {}}});
    let pod = json!({"affinity": affinity, "tolerations": [{"key": "gpu", "effect": "NoExecute"}]});
    let agent = custom("apps/v1", "DaemonSet", json!({"template": {"spec": pod}}));
    for (field, value, leaves) in [
        ("affinity", Value::Null, false),
        ("nodeSelector", json!({"kubernetes.io/os": "linux"}), false),
        ("nodeSelector", json!({"kubernetes.io/os": "windows"}), true),
        ("tolerations", json!([{"operator": "Exists"}]), false),
        ("tolerations", json!([{"operator": "Exists", "effect": "NoSchedule"}]), true),
    ] {
        assert_eq!(
            is_outage(&agent, &format!("/spec/template/spec/{field}"), value),
            leaves,
            "{field}"
        );
    }
}

#[test]
fn checking_the_tokens_of_callers_is_no_takeover() {
    for (role, escalates) in [("system:auth-delegator", false), ("system:node", true)] {
        let subjects = json!([{"kind": "ServiceAccount", "namespace": "shop", "name": "web"}]);
        let rest = json!({"roleRef": {"kind": "ClusterRole", "name": role}, "subjects": subjects});
        let binding = object("rbac.authorization.k8s.io/v1", "ClusterRoleBinding", "", rest);
        let outcome = Trial::empty().tree().create(binding).run();
        let flags = &outcome.of("rbac.authorization.k8s.io/ClusterRoleBinding//x").flags;
        assert!(flags.contains(&Flag::Privilege));
        assert_eq!(flags.contains(&Flag::Escalation), escalates, "{role}");
    }
}

#[test]
fn a_chart_that_leaves_git_under_its_name_is_not_uninstalled() {
    let spec = json!({"chart": {"spec": {"chart": "charts/mail"}}});
    let release = custom("helm.toolkit.fluxcd.io/v2", "HelmRelease", spec);
    assert!(!is_outage(&release, "/spec/chart/spec/chart", json!("mail")));
    assert!(is_outage(&release, "/spec/chart/spec/chart", json!("post")));
}

#[test]
fn an_operator_may_manage_one_more_definition_of_its_own_group() {
    let rule = |verb: &str, names: &[&str]| {
        json!({"apiGroups": ["apiextensions.k8s.io"], "resources": ["customresourcedefinitions"],
            "verbs": [verb], "resourceNames": names})
    };
    let rules = json!({"rules": [rule("create", &[]), rule("update", &["a.shop.example"])]});
    let operator = folder([object("rbac.authorization.k8s.io/v1", "ClusterRole", "", rules)]);
    let role = "rbac.authorization.k8s.io/ClusterRole//x";
    for (name, escalates) in [("b.shop.example", false), ("b.other.example", true)] {
        let outcome = operator.clone().update(role, "/rules/1", rule("update", &[name])).run();
        assert_eq!(outcome.of(role).flags.contains(&Flag::Escalation), escalates, "{name}");
    }
}

#[test]
fn a_check_of_custom_resources_alone_is_no_outage() {
    let version = "admissionregistration.k8s.io/v1";
    for (group, interrupts) in [("shop.example", false), ("networking.k8s.io", true), ("*", true)] {
        let rules = json!([{"apiGroups": [group]}]);
        let hooks = json!({"webhooks": [{"name": "a", "failurePolicy": "Ignore", "rules": rules}]});
        let hook = object(version, "ValidatingWebhookConfiguration", "", hooks);
        assert_eq!(
            is_outage(&hook, "/webhooks/0/failurePolicy", json!("Fail")),
            interrupts,
            "{group}"
        );
    }
}

#[test]
fn an_input_that_another_replaces_is_no_alarm_but_needs_people() {
    let entries = |key: &str| json!([{"extract": {"key": key}}]);
    let secret =
        custom("external-secrets.io/v1", "ExternalSecret", json!({"dataFrom": entries("a")}));
    let source = json!({"path": "a", "helm": {"valueFiles": ["a.yaml"]}});
    let spec = json!({"sources": [source], "syncPolicy": {"automated": {"prune": true}}});
    let application = custom("argoproj.io/v1alpha1", "Application", spec);
    let mut filtered = source.clone();
    filtered["directory"] = json!({"include": "b.yaml"});
    let routing = |hosts: &[&str], gateways: &[&str]| json!({"hosts": hosts, "gateways": gateways});
    let service =
        custom("networking.istio.io/v1", "VirtualService", routing(&["a", "mesh"], &["edge"]));
    for (old, pointer, replaced, lost) in [
        (
            &application,
            "/spec/sources/0/helm",
            json!({"values": "a: 1"}),
            json!({"values": "# a: 1"}),
        ),
        (
            &application,
            "/spec/sources/0/helm",
            json!({"valuesObject": {"a": 1}}),
            json!({"valuesObject": {}}),
        ),
        (&secret, "/spec/dataFrom", entries("b"), json!([])),
        (&application, "/spec/sources/0/helm/valueFiles", json!(["b.yaml"]), json!([])),
        (&application, "/spec/sources", json!([source, filtered]), json!([filtered])),
        (&service, "/spec", routing(&["a"], &["edge", "mesh"]), routing(&["b"], &["edge", "mesh"])),
    ] {
        let name = ResourceRef::from_object(old).unwrap().id().to_string();
        let outcome = folder([old.clone()]).update(&name, pointer, replaced).run();
        let judged = outcome.of(&name);
        assert!(judged.class == Class::Disruptive && judged.flags.is_empty(), "{judged:?}");
        assert!(judged.is_in_doubt(), "{judged:?}");
        assert!(is_outage(old, pointer, lost), "{pointer}");
    }
}

#[test]
fn a_repeated_input_or_that_of_another_source_replaces_nothing() {
    let entries = |keys: [&str; 2]| json!(keys.map(|key| json!({"extract": {"key": key}})));
    let spec = json!({"dataFrom": entries(["a", "b"])});
    let secret = custom("external-secrets.io/v1", "ExternalSecret", spec);
    assert!(is_outage(&secret, "/spec/dataFrom", entries(["a", "a"])));

    let source = |chart: &str| json!({"chart": chart, "helm": {"valueFiles": [chart]}});
    let spec = json!({"sources": [source("a")]});
    let application = custom("argoproj.io/v1alpha1", "Application", spec);
    assert!(is_outage(&application, "/spec/sources", json!([{"chart": "a"}, source("b")])));
}

#[test]
fn a_pool_that_excludes_services_may_take_their_addresses() {
    let pool = custom("cilium.io/v2", "CiliumLoadBalancerIPPool", json!({"disabled": false}));
    let exclusion = json!({"key": "app", "operator": "NotIn", "values": ["web"]});
    assert!(is_outage(&pool, "/spec/serviceSelector", json!({"matchExpressions": [exclusion]})));
}

#[test]
fn a_missing_backend_counts_only_when_requests_move_to_it() {
    const INGRESS: &str = "networking.k8s.io/Ingress/shop/x";
    let path = |path: &str, service: &str| json!({"path": path, "pathType": "Prefix", "backend": {"service": {"name": service, "port": {"number": 80}}}});
    let rules = json!([{"http": {"paths": [path("/a", "web"), path("/b", "missing")]}}]);
    let ingress =
        object("networking.k8s.io/v1", "Ingress", "shop", json!({"spec": {"rules": rules}}));
    let class = |pointer, value| {
        Trial::shop().with(ingress.clone()).update(INGRESS, pointer, value).run().of(INGRESS).class
    };
    assert_eq!(class("/spec/tls", json!([{"hosts": ["a"]}])), Class::Disruptive);
    assert_eq!(class("/spec/rules/0/http/paths/0", path("/a", "missing")), Class::Outage);
}
