//! What no rule knows: the settings of programs, and the fields of unknown kinds. Names decide nothing.

use serde_json::{Value, json};

use super::harness::{Table, Trial, shown};
use super::rows::object;

const WEB: &str = "apps/Deployment/shop/web";
const DB: &str = "apps/StatefulSet/shop/db";
const POD: &str = "/spec/template/spec";
const CONTAINER: &str = "/spec/template/spec/containers/0";

fn edit(name: &str, at: &str, old: Value, new: Value) -> Trial {
    Trial::shop().live(name, at, old).update(name, at, new)
}

fn edit_container(field: &str, old: Value, new: Value) -> Trial {
    edit(WEB, &format!("{CONTAINER}/{field}"), old, new)
}

/// Checks that an edit has only the class of any edit of its object, and is not examined.
fn assert_unexamined(trial: &Trial, class: &str) {
    let outcome = trial.run();
    let assessment = &outcome.judged[&trial.edits[0].resource.id()];
    assert_eq!(shown(assessment), class, "{assessment:?}");
    assert!(assessment.unexamined && assessment.flags.is_empty(), "{assessment:?}");
}

#[test]
fn the_name_of_a_setting_gives_no_class() {
    let options = edit_container("args", json!(["--retention=30d"]), json!(["--retention=1d"]));
    assert_unexamined(&options, "R!");
    let [old, new] = ["appendonly yes\n", "appendonly no\n"].map(Value::from);
    assert_unexamined(&edit("/ConfigMap/shop/unused", "/data/app.conf", old, new), "M!");
    let values = json!({"spec": {"values": {"ingress": {"enabled": true}}}});
    let release =
        Trial::shop().with(object("helm.toolkit.fluxcd.io/v2", "HelmRelease", "shop", values));
    let name = "helm.toolkit.fluxcd.io/HelmRelease/shop/x";
    assert_unexamined(&release.update(name, "/spec/values/ingress/enabled", json!(false)), "R?");
}

#[test]
fn probes_limits_and_placement_only_restart_the_pods() {
    let https = json!({"httpGet": {"port": 8443, "scheme": "HTTPS"}});
    let limit = |memory: &str| json!({"limits": {"memory": memory}});
    for trial in [
        edit(
            DB,
            &format!("{CONTAINER}/livenessProbe"),
            https,
            json!({"tcpSocket": {"port": 8443}}),
        ),
        edit(DB, &format!("{CONTAINER}/resources"), limit("2Gi"), limit("256Mi")),
        edit(DB, &format!("{POD}/nodeSelector"), Value::Null, json!({"pool": "gpu"})),
    ] {
        assert_unexamined(&trial, "R!");
        assert!(trial.run().of(DB).is_guess());
    }
}

#[test]
fn names_that_no_longer_resolve_are_outages() {
    let mut table = Table::default();
    let dns = Trial::shop().update(WEB, &format!("{POD}/dnsPolicy"), json!("Default"));
    table.says(&dns, "O~", "can no longer resolve the names of Services");
    let (host, url) = (json!({"name": "H", "value": "db"}), json!({"name": "U", "value": "$(H)"}));
    let reordered = edit_container("env", json!([host, url]), json!([url, host]));
    table.says(&reordered, "O~", "the variable H is no longer defined");
    let shell = edit_container("args", json!(["date"]), json!(["echo $(HOSTNAME)"]));
    table.row("a name that was never defined", &shell, "R!", ".");
    let limit = |memory: &str| json!({"limits": {"memory": memory}});
    table.row("respelled", &edit_container("resources", limit("1Gi"), limit("1024Mi")), "M!", ".");
    table.end();
}

const WAREHOUSE: &str = "acme.example/Warehouse/shop/x";

fn edit_warehouse(at: &str, value: Value) -> Trial {
    let spec = json!({
        "storage": {"size": "1Gi"},
        "logLevel": "info",
        "clusters": [{"name": "events", "layout": {"shardsCount": 4}}],
    });
    let live = object("acme.example/v1", "Warehouse", "shop", json!({"spec": spec}));
    Trial::shop().with(live).update(WAREHOUSE, at, value)
}

#[test]
fn the_shape_of_an_unknown_kind_gives_no_class() {
    assert_unexamined(&edit_warehouse("/spec/clusters/0/layout/shardsCount", json!(3)), "R?");
    assert_unexamined(&edit_warehouse("/spec/clusters/0/name", json!("facts")), "R?");
    assert_unexamined(&edit_warehouse("/spec/storage", Value::Null), "R?");
}

#[test]
fn only_the_deletion_of_an_unknown_kind_is_an_unexamined_one() {
    let unknown = Trial::shop().with(object("acme.example/v1", "Warehouse", "shop", json!({})));
    let unknown = unknown.delete(WAREHOUSE);
    assert_unexamined(&unknown, "D?");
    assert!(unknown.run().of(WAREHOUSE).is_unexamined_deletion());
    let claim = "/PersistentVolumeClaim/shop/data-db-0";
    assert!(!Trial::shop().tree().delete(claim).run().of(claim).is_unexamined_deletion());
}

#[test]
fn only_a_kind_or_field_without_any_rule_makes_the_class_a_guess() {
    let assess = |trial: Trial| {
        let assessment = trial.run().of(&trial.edits[0].resource.id().to_string()).clone();
        assert!(assessment.unexamined);
        (assessment.is_guess(), assessment.is_in_doubt())
    };
    assert_eq!(assess(edit_container("args", json!(["-v"]), json!(["-q"]))), (false, false));
    assert_eq!(assess(edit_warehouse("/spec/logLevel", json!("debug"))), (true, true));
    let monitor = json!({"spec": {"endpoints": [{"port": "http", "interval": "30s"}]}});
    let monitor = object("monitoring.coreos.com/v1", "ServiceMonitor", "shop", monitor);
    let name = "monitoring.coreos.com/ServiceMonitor/shop/x";
    let slower =
        Trial::shop().with(monitor).update(name, "/spec/endpoints/0/interval", json!("1m"));
    assert_eq!(assess(slower), (false, false));
    // The certain restart hides the doubt about a field that no table has.
    let both = [("/spec/novel", json!(1)), (&format!("{CONTAINER}/image"), json!("nginx:1.26"))];
    assert_eq!(assess(Trial::shop().update_all(WEB, &both)), (true, false));
}

#[test]
fn a_monitor_that_leaves_a_namespace_removes_a_guard() {
    let names = |names: &[&str]| json!({"matchNames": names});
    for (old, new, leaves_one) in [
        (json!({}), names(&["mail"]), true),
        (json!({}), names(&["mail", "shop"]), false),
        (names(&["mail", "shop"]), names(&["shop"]), true),
        (names(&["shop"]), json!({}), false),
        (names(&["mail"]), json!({"any": true}), false),
        (json!({"any": true}), names(&["shop"]), true),
    ] {
        let spec = json!({"spec": {"namespaceSelector": old}});
        let monitor = object("monitoring.coreos.com/v1", "ServiceMonitor", "shop", spec);
        let name = "monitoring.coreos.com/ServiceMonitor/shop/x";
        let trial =
            Trial::shop().with(monitor).update(name, "/spec/namespaceSelector", new.clone());
        assert_eq!(!trial.run().of(name).flags.is_empty(), leaves_one, "{old} to {new}");
    }
}
