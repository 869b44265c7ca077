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
fn the_release_of_another_workload_excuses_nothing() {
    let (web, worker) = ("apps/Deployment/shop/web", "apps/Deployment/shop/worker");
    let trial = Trial::shop().update(web, &format!("{POD}/dnsPolicy"), json!("Default"));
    let trial = trial.update(worker, &format!("{POD}/containers/0/image"), json!("worker:3"));
    let mut table = Table::default();
    table.says(&trial, "O~", "can no longer resolve the names of Services");
    table.end();
}

#[test]
fn what_only_spares_more_is_no_outage() {
    let mut table = Table::default();
    let db = "apps/StatefulSet/shop/db";
    let halved = |image: &str| {
        let trial = Trial::shop().live(db, &format!("{POD}/containers/0/image"), json!(image));
        trial.update(db, "/spec/replicas", json!(1))
    };
    table.row("members vote", &halved("hashicorp/vault:1.17"), "O~", ".");
    table.row("a similar name", &halved("vaultwarden/server:1.30"), "R!", ".");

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
