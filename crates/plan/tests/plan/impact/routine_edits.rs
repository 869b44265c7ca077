//! Everyday edits that resemble dangerous ones, each beside the edit that it resembles.

use serde_json::{Value, json};

use super::harness::{Table, Trial};
use super::rows::{core, object};

const POD: &str = "/spec/template/spec";

fn edit(name: &str, at: &str, old: Value, new: Value) -> Trial {
    Trial::shop().live(name, at, old).update(name, at, new)
}

fn system_setting(name: &str, key: &str, old: &str, new: &str) -> Trial {
    let map = json!({"metadata": {"name": name}, "data": {key: old}});
    let (id, at) = (format!("/ConfigMap/kube-system/{name}"), format!("/data/{key}"));
    Trial::shop().with(core("ConfigMap", "kube-system", map)).update(&id, &at, json!(new))
}

#[test]
fn only_passive_plugins_and_own_domains_are_examined_in_a_corefile() {
    let old = ".:53 {\n kubernetes cluster.local {\n  ttl 30\n }\n forward . /etc/resolv.conf\n cache 30\n}\n";
    let stub = |zone: &str| format!("{old}{zone}:53 {{\n forward . 192.0.2.1\n}}\n");
    for (new, is_examined, class) in [
        (old.replace("cache 30", "cache 20\n log"), true, "M!"),
        (stub("corp.example"), true, "M!"),
        (stub("local"), false, "M!"),
        (old.replace("cache 30", "rewrite name a.example b.example"), false, "M!"),
        (stub("svc.cluster.local"), false, "O~"),
        (old.replace(".:53", "corp.example:53"), false, "O~"),
        (old.replace(" }\n", ""), false, "O~"),
    ] {
        let outcome = system_setting("coredns", "Corefile", old, &new).run();
        let judged = outcome.of("/ConfigMap/kube-system/coredns");
        assert_eq!(
            (!judged.unexamined, &*super::harness::shown(judged)),
            (is_examined, class),
            "{new}"
        );
    }
}

#[test]
fn aws_auth_escalates_only_if_it_gains_an_entry() {
    let mut table = Table::default();
    let [a, b] = ["a", "b"].map(|name| format!("- {{rolearn: {name}, groups: [{name}]}}\n"));
    let roles = |old: &str, new: &str| system_setting("aws-auth", "mapRoles", old, new);
    table.row("reordered", &roles(&format!("{a}{b}"), &format!("{b}{a}")), "M!", "system");
    table.row("added", &roles(&a, &format!("{a}{b}")), "M!", "escalation system");
    let renamed = a.replace("groups", "username: admin, groups");
    table.row("another user name", &roles(&a, &renamed), "M!", "escalation system");
    table.end();
}

#[test]
fn proxy_settings_are_compared_with_their_defaults() {
    let mut table = Table::default();
    let size = |old: Value, new: &str| {
        let at = "/metadata/annotations/nginx.ingress.kubernetes.io~1proxy-body-size";
        edit("networking.k8s.io/Ingress/shop/shop", at, old, json!(new))
    };
    table.row("above the default", &size(Value::Null, "50m"), "M!", ".");
    table.row("a larger unit", &size(json!("50m"), "1g"), "M!", ".");
    table.row("a smaller unit", &size(json!("50m"), "512k"), "R~", ".");

    let declared = |service: &str, name: &str| {
        let service = format!("/Service/shop/{service}");
        let trial = Trial::shop().live(&service, "/spec/ports/0/name", json!(name));
        trial.update(&service, "/spec/ports/0/appProtocol", json!("http"))
    };
    table.row("what its name says", &declared("web", "http"), "M!", ".");
    table.row("against its name", &declared("db", "tcp-postgres"), "O~", ".");
    table.end();
}

#[test]
fn what_only_spares_more_is_no_outage() {
    let mut table = Table::default();
    let report = "batch/CronJob/shop/report";
    let suspended = Trial::shop().live(report, "/spec/suspend", json!(true));
    table.row("a suspended CronJob", &suspended.delete(report), "M!", ".");

    let hook = json!({"name": "a", "rules": [{}], "clientConfig": {"url": "https://a.example"}});
    let kind = "ValidatingWebhookConfiguration";
    let hooks = object("admissionregistration.k8s.io/v1", kind, "", json!({"webhooks": [hook]}));
    let (name, at) =
        (format!("admissionregistration.k8s.io/{kind}//x"), "/webhooks/0/namespaceSelector");
    let some = json!({"matchLabels": {"checked": "yes"}});
    let all = Trial::shop().with(hooks);
    table.row(
        "fewer namespaces",
        &all.clone().update(&name, at, some.clone()),
        "M!",
        "admission guard-removed",
    );
    table.row(
        "more namespaces",
        &all.live(&name, at, some).update(&name, at, Value::Null),
        "O~",
        "admission",
    );

    let (account, token) = ("/ServiceAccount/shop/web", "/automountServiceAccountToken");
    let unmounted = Trial::shop().tree().update(account, token, json!(false));
    table.row("the account decides", &unmounted, "O~", ".");
    let own = unmounted.live("apps/Deployment/shop/web", &format!("{POD}{token}"), json!(true));
    table.row("its pods decide", &own, "M!", ".");
    table.end();
}

const DB: &str = "apps/StatefulSet/shop/db";
const RBAC: &str = "rbac.authorization.k8s.io/v1";

#[test]
fn a_default_that_is_written_out_or_left_out_changes_nothing() {
    let mut table = Table::default();
    let claim = "/spec/volumeClaimTemplates/0";
    for (at, default) in [
        (format!("{claim}/kind"), json!("PersistentVolumeClaim")),
        (format!("{claim}/spec/volumeMode"), json!("Filesystem")),
        ("/spec/podManagementPolicy".to_owned(), json!("OrderedReady")),
        ("/spec/updateStrategy".to_owned(), json!({"type": "RollingUpdate"})),
        (format!("{POD}/tolerations"), json!([])),
        (format!("{POD}/containers/0/imagePullPolicy"), json!("IfNotPresent")),
        (format!("{POD}/containers/0/ports/0/protocol"), json!("TCP")),
    ] {
        table.row(&at, &edit(DB, &at, Value::Null, default.clone()).tree(), "M!", ".");
        table.row(&at, &edit(DB, &at, default, Value::Null).tree(), "M!", ".");
    }
    let block = edit(DB, &format!("{claim}/spec/volumeMode"), Value::Null, json!("Block")).tree();
    table.mentions(&block, "O!", "cannot be changed in place");
    let always = format!("{POD}/containers/0/imagePullPolicy");
    table.row("another value", &edit(DB, &always, Value::Null, json!("Always")), "R!", ".");
    table.end();
}

#[test]
fn a_hook_that_is_created_anew_is_judged_by_what_it_changes() {
    let mut table = Table::default();
    let rules = json!([{"apiGroups": [""], "resources": ["configmaps"], "verbs": ["get"]}]);
    let hook = json!({"helm.sh/hook": "pre-upgrade"});
    let role = Trial::shop().with(object(RBAC, "Role", "shop", json!({"rules": rules})));
    let (name, annotations) = ("rbac.authorization.k8s.io/Role/shop/x", "/metadata/annotations");
    let of_hook = role.clone().live(name, annotations, hook.clone());
    table.row("the same", &of_hook.clone().replace(name, &[]), "M!", ".");
    let wider = of_hook.replace(name, &[("/rules/0/resources", json!(["secrets"]))]);
    table.row("more rights", &wider, "M!", "escalation privilege");
    table.row("no hook before", &role.replace(name, &[(annotations, hook)]), "O~", ".");
    table.end();
}

/// A ServiceAccount, a ClusterRole and their binding, all with one name.
fn access(name: &str, namespace: &str, verb: &str) -> [Value; 3] {
    let metadata = json!({"name": name});
    let rules = json!([{"apiGroups": [""], "resources": ["secrets"], "verbs": [verb]}]);
    let binding = json!({
        "metadata": metadata,
        "roleRef": {"kind": "ClusterRole", "name": name},
        "subjects": [{"kind": "ServiceAccount", "namespace": namespace, "name": name}],
    });
    [
        core("ServiceAccount", namespace, json!({"metadata": metadata})),
        object(RBAC, "ClusterRole", "", json!({"metadata": metadata, "rules": rules})),
        object(RBAC, "ClusterRoleBinding", "", binding),
    ]
}

#[test]
fn renamed_access_is_no_escalation_unless_somebody_gains_a_right() {
    let mut table = Table::default();
    let of = |kind: &str, name: &str| format!("rbac.authorization.k8s.io/{kind}//{name}");
    let renamed = |new: [Value; 3]| {
        let old = access("old", "shop", "get").into_iter().fold(Trial::shop().tree(), Trial::with);
        let deleted = old
            .delete("/ServiceAccount/shop/old")
            .delete(&of("ClusterRole", "old"))
            .delete(&of("ClusterRoleBinding", "old"));
        new.into_iter().fold(deleted, Trial::create)
    };
    let same = renamed(access("new", "shop", "get"));
    for kind in ["ClusterRole", "ClusterRoleBinding"] {
        table.of("the same rights", &same, &of(kind, "old"), "M!", ".");
        table.of("the same rights", &same, &of(kind, "new"), "A!", ".");
    }
    for (case, name, namespace, verb) in [
        ("more rights", "new", "shop", "list"),
        ("another namespace", "new", "guests", "get"),
        ("the account of all pods", "default", "shop", "get"),
    ] {
        let (trial, binding) =
            (renamed(access(name, namespace, verb)), of("ClusterRoleBinding", name));
        table.of(case, &trial, &binding, "A!", "escalation privilege");
    }

    let [_, mut labelled, _] = access("new", "shop", "get");
    labelled["metadata"]["labels"] = json!({"rbac.example/to-guests": "true"});
    let [_, built_in, _] = access("view", "shop", "get");
    for (case, new) in [("a new label", labelled), ("the name of a built-in role", built_in)] {
        let [_, old, _] = access("old", "shop", "get");
        let trial = Trial::shop().tree().with(old).create(new).delete(&of("ClusterRole", "old"));
        table.row(case, &trial, "A!", "escalation privilege");
    }

    let [account, role, binding] = access("old", "shop", "get");
    let [_, new_role, _] = access("new", "shop", "get");
    let moved = Trial::shop().tree().with(account).with(role).with(binding);
    let moved = moved.delete(&of("ClusterRole", "old")).create(new_role);
    table.row("a binding is left with the old name", &moved, "O~", ".");
    let binding = of("ClusterRoleBinding", "old");
    let followed = moved.replace(&binding, &[("/roleRef/name", json!("new"))]);
    table.row("the binding follows", &followed, "M!", ".");
    table.of("the binding follows", &followed, &binding, "M!", ".");
    table.end();
}

#[test]
fn a_new_namespace_may_come_with_its_administrators_and_its_quota() {
    let mut table = Table::default();
    let namespace = |name: &str| core("Namespace", "", json!({"metadata": {"name": name}}));
    let binding = |namespace: &str, role: &str, group: &str| {
        let role = json!({"kind": "ClusterRole", "name": role});
        let subjects = json!([{"kind": "Group", "name": group}]);
        object(RBAC, "RoleBinding", namespace, json!({"roleRef": role, "subjects": subjects}))
    };
    let quota =
        |namespace| core("ResourceQuota", namespace, json!({"spec": {"hard": {"pods": 9}}}));
    for shop in [Trial::shop(), Trial::shop().tree()] {
        let in_new = |object: Value| shop.clone().create(object).create(namespace("team"));
        table.row("admin", &in_new(binding("team", "admin", "team")), "A!", "privilege");
        table.row("quota", &in_new(quota("team")), "A~", ".");
        let escalation = "escalation privilege";
        table.row("more", &in_new(binding("team", "cluster-admin", "team")), "A!", escalation);
        table.row("elsewhere", &in_new(binding("shop", "admin", "team")), "A!", escalation);
        let open = in_new(binding("team", "admin", "system:authenticated"));
        table.row("everybody", &open, "A!", "escalation exposure privilege");
    }
    for name in ["shop", "default"] {
        let folder = Trial::shop().tree().without("/Namespace//shop");
        let adopted = folder.create(binding(name, "admin", "team")).create(namespace(name));
        table.row("only its manifest is new", &adopted, "A!", "escalation privilege");
    }
    table.end();
}
