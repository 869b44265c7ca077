//! What goes together with all its users, or only gets another name, raises no alarm. People still sign.

use serde_json::{Value, json};

use super::harness::{Table, Trial};
use super::neighbors::{custom, folder};
use super::repairs::{WEB, named, signed_row, with};
use super::rows::object;

const ROUTE: &str = "gateway.networking.k8s.io/HTTPRoute/shop/x";

fn route(host: &str, port: u16) -> Value {
    let spec = json!({"hostnames": [host], "parentRefs": [{"name": "public"}],
        "rules": [{"backendRefs": [{"name": "api", "port": port}]}]});
    custom("gateway.networking.k8s.io/v1", "HTTPRoute", spec)
}

#[test]
fn a_certificate_may_lose_a_name_that_its_last_route_gives_up() {
    let mut table = Table::default();
    for lost in ["old.example", "*.old.example"] {
        let names = json!({"dnsNames": ["new.example", lost], "usages": ["server auth"]});
        let objects =
            [custom("cert-manager.io/v1", "Certificate", names), route("a.old.example", 80)];
        let id = "cert-manager.io/Certificate/shop/x";
        let kept = ("/spec/dnsNames", json!(["new.example"]));
        let alone = folder(objects.clone()).update_all(id, std::slice::from_ref(&kept));
        table.row("the route stays", &alone, "O~", ".");
        table.row("no user is known", &alone.clone().without(ROUTE), "O~", ".");
        for (hosts, class) in [
            (json!(["a.new.example"]), "R~"),
            (json!(["*.example"]), "O~"),
            (json!(["unknown--host"]), "O~"),
            (json!([]), "O~"),
        ] {
            let edited = alone.clone().update(ROUTE, "/spec/hostnames", hosts.clone());
            table.row(&hosts.to_string(), &edited, class, ".");
        }
        let both = alone.delete(ROUTE);
        signed_row(&mut table, "the route goes", &both, "R~", ".");
        let other = named(route("b.old.example", 80), "other");
        table.row("another route stays", &both.with(other), "O~", ".");
        let usages = ("/spec/usages", json!(["client auth"]));
        let for_clients = folder(objects).update_all(id, &[kept, usages]).delete(ROUTE);
        table.row("a usage goes too", &for_clients, "O~", ".");
    }
    table.end();
}

#[test]
fn a_service_may_lose_a_port_that_its_last_user_gives_up() {
    let mut table = Table::default();
    let http = json!({"name": "http", "port": 8080});
    let spec =
        json!({"selector": {"app": "web"}, "ports": [http, {"name": "admin", "port": 9090}]});
    let service = named(custom("v1", "Service", spec), "api");
    let without_admin = |service: &Value, user: Value| {
        folder([service.clone(), user]).update("/Service/shop/api", "/spec/ports", json!([http]))
    };
    let routed = without_admin(&service, route("a.example", 9090));
    table.row("the route stays", &routed, "O~", ".");
    signed_row(&mut table, "the route goes", &routed.clone().delete(ROUTE), "R~", ".");
    let other_port = without_admin(&service, route("a.example", 8080));
    signed_row(&mut table, "the route has another port", &other_port, "R~", ".");
    let ports = json!([{"name": "http", "port": 80}]);
    let repaired = folder([service.clone(), route("a.example", 80)]);
    let repaired = repaired.update("/Service/shop/api", "/spec/ports", ports);
    signed_row(&mut table, "the route asked for the new port", &repaired, "R~", ".");
    table.row("no user is known", &other_port.clone().without(ROUTE), "O~", ".");
    let hooks =
        json!({"webhooks": [{"clientConfig": {"service": {"name": "api", "namespace": "shop"}}}]});
    let webhook =
        object("admissionregistration.k8s.io/v1", "ValidatingWebhookConfiguration", "", hooks);
    table.row("a webhook names no port", &other_port.clone().with(webhook), "O~", ".");
    let url = json!([{"name": "DB", "value": "postgres://api.shop.svc/db"}]);
    let by_default = other_port.clone().live(WEB, "/spec/template/spec/containers/0/env", url);
    table.row("a URL names no port", &by_default, "O~", ".");
    let args = json!(["--host=api", "--port=9090"]);
    let by_flags = other_port.clone().live(WEB, "/spec/template/spec/containers/0/args", args);
    table.row("a pod has them in flags", &by_flags, "O~", ".");
    let check = json!({"auth-url": "http://api.shop.svc:9090/check"});
    let annotated = other_port.clone().live(ROUTE, "/metadata/annotations", check);
    table.row("the route also calls the lost port", &annotated, "O~", ".");
    let apart = json!([{"name": "HOST", "value": "api"}, {"name": "PORT", "value": "9090"}]);
    let configured = other_port.live(WEB, "/spec/template/spec/containers/0/env", apart);
    table.row("a pod has its name and number", &configured, "O~", ".");
    let exposed = with(service.clone(), "/spec/type", json!("LoadBalancer"));
    table.row(
        "exposed",
        &without_admin(&exposed, route("a.example", 9090)).delete(ROUTE),
        "O~",
        ".",
    );
    let address = json!([{"name": "ADMIN", "value": "http://api.shop:9090"}]);
    let called = routed.live(WEB, "/spec/template/spec/containers/0/env", address).delete(ROUTE);
    table.row("a pod still calls it", &called, "O~", ".");

    let spec = json!({"selector": {}, "endpoints": [{"port": "admin"}]});
    let scraped =
        without_admin(&service, custom("monitoring.coreos.com/v1", "ServiceMonitor", spec));
    table.row("the monitor stays", &scraped, "O~", ".");
    let spec = json!({"selector": {}, "endpoints": [{"port": "http"}]});
    let of_other_port = custom("monitoring.coreos.com/v1", "ServiceMonitor", spec);
    table.row("another port is scraped", &without_admin(&service, of_other_port), "O~", ".");
    let both = scraped.delete("monitoring.coreos.com/ServiceMonitor/shop/x");
    signed_row(&mut table, "the monitor goes", &both, "R~", ".");
    table.end();
}

#[test]
fn a_host_that_becomes_a_variable_is_not_said_to_be_lost() {
    let mut table = Table::default();
    let edit = |old: &str, new: &str| {
        folder([route(old, 80)]).update(ROUTE, "/spec/hostnames", json!([new]))
    };
    for variable in ["shop.unknown--domain", "unknown--host", "${NAME}.acme.example"] {
        signed_row(&mut table, variable, &edit("shop.acme.example", variable), "R~", ".");
        signed_row(&mut table, variable, &edit(variable, "shop.acme.example"), "R~", ".");
    }
    for other in ["blog.unknown--domain", "unknown--name.other.example", "blog.acme.example"] {
        table.row(other, &edit("shop.acme.example", other), "O~", "exposure");
    }
    let internal = edit("${APP}.internal.example", "${APP}.example");
    table.row("both have the variable", &internal, "O~", "exposure");
    let two = json!(["unknown--one", "unknown--two"]);
    let further = folder([route("shop.acme.example", 80)]).update(ROUTE, "/spec/hostnames", two);
    table.row("a further host", &further, "R~", "exposure");
    table.end();
}

#[test]
fn an_alert_may_give_way_to_another_on_the_same_metrics() {
    let mut table = Table::default();
    let replaced = |expression: &str| {
        let old = json!({"alert": "Errors", "expr": "rate(errors_total{job=\"web\"}[5m]) > 1"});
        let spec = json!({"groups": [{"name": "web", "rules": [old]}]});
        folder([custom("monitoring.coreos.com/v1", "PrometheusRule", spec)]).update(
            "monitoring.coreos.com/PrometheusRule/shop/x",
            "/spec/groups/0/rules/0",
            json!({"alert": "ManyErrors", "expr": expression}),
        )
    };
    let outcome_of = |trial: Trial| trial.run().judged.pop_first().unwrap().1;
    for (expression, is_lost) in [
        ("sum by (pod) (increase(errors_total{job=\"web\"}[1h] offset 5m)) > bool 10", false),
        ("rate(requests_total{job=\"errors_total\"}[5m]) > 1", true),
        ("rate(errors_total{job=\"blog\"}[5m]) > 1", true),
        ("errors_total{job=\"web\" > 1", true),
        ("errors_total{job=\"web\"} > 1 and maintenance == 0", true),
    ] {
        let outcome = outcome_of(replaced(expression));
        let is_right = outcome.flags.is_empty() != is_lost && (is_lost || outcome.is_in_doubt());
        table.check(expression, is_right, &format!("{outcome:?}"));
    }
    table.end();
}

#[test]
fn a_mount_that_was_only_read_may_go_with_the_setting_that_names_it() {
    let mut table = Table::default();
    let container = "/spec/template/spec/containers/0";
    let (mounts, variables) = (format!("{container}/volumeMounts"), format!("{container}/env"));
    let unmounted = |is_read_only: bool, variables_after: Value| {
        let volume = json!({"name": "media", "persistentVolumeClaim": {"claimName": "media"}});
        folder([])
            .live(WEB, "/spec/template/spec/volumes", json!([volume]))
            .live(
                WEB,
                &mounts,
                json!([{"name": "media", "mountPath": "/media", "readOnly": is_read_only}]),
            )
            .live(WEB, &variables, json!([{"name": "LIBRARY", "value": "/media/books"}]))
            .update_all(WEB, &[(&mounts, Value::Null), (&variables, variables_after)])
    };
    let setting = json!([{"name": "LIBRARY", "value": "/media/books"}]);
    table.mentions(&unmounted(true, Value::Null), "R!", "no longer read claim media");
    table.says(&unmounted(true, setting), "O~", "may not find their data");
    // It may write to its default place instead.
    table.says(&unmounted(false, Value::Null), "D~", "lost at each restart");
    let arguments = format!("{container}/args");
    let script = |text: &str| {
        let volume = json!({"name": "media", "persistentVolumeClaim": {"claimName": "media"}});
        folder([])
            .live(WEB, "/spec/template/spec/volumes", json!([volume]))
            .live(WEB, &mounts, json!([{"name": "media", "mountPath": "/media", "readOnly": true}]))
            .live(WEB, &arguments, json!(["cp -r /media/books /backup"]))
            .update_all(WEB, &[(&mounts, Value::Null), (&arguments, json!([text]))])
    };
    table.mentions(&script("cp -r /etc /backup"), "R!", "no longer read claim media");
    for kept in ["cp -r /media/films /backup", "cp --from:/media /backup"] {
        table.says(&script(kept), "O~", "may not find their data");
    }
    table.end();
}

#[test]
fn a_mount_may_move_with_the_command_that_names_it() {
    let mut table = Table::default();
    let container = "/spec/template/spec/containers/0";
    let (mounts, command) = (format!("{container}/volumeMounts"), format!("{container}/command"));
    let mount = |path: &str| json!([{"name": "media", "mountPath": path}]);
    let moved_with = |script: &str, variable: &str| {
        let volume = json!({"name": "media", "persistentVolumeClaim": {"claimName": "media"}});
        folder([])
            .live(WEB, "/spec/template/spec/volumes", json!([volume]))
            .live(WEB, &mounts, mount("/old"))
            .live(WEB, &format!("{container}/env"), json!([{"name": "DATA", "value": variable}]))
            .live(WEB, &command, json!(["sh", "-c", "tar -C /old ."]))
            .update_all(WEB, &[(&mounts, mount("/new")), (&command, json!(["sh", "-c", script]))])
    };
    let moved = |script: &str| moved_with(script, "none");
    table.mentions(&moved("tar -C /new ."), "R!", "as does its command");
    table.says(&moved("ls /new; tar -C /old ."), "D~", "may not find their data");
    table.says(&moved("ls /new; run --data='/old/a'"), "D~", "may not find their data");
    table.says(&moved_with("ls /new", "/old/a"), "D~", "may not find their data");
    table.says(&moved("tar -C /other ."), "D~", "may not find their data");
    table.end();
}

#[test]
fn an_alert_may_move_to_a_new_rule() {
    let rule = |name: &str, alert: &str, metric: &str| {
        let spec = json!({"groups": [{"name": "a", "rules": [{"alert": alert, "expr": metric}]}]});
        let mut rule = custom("monitoring.coreos.com/v1", "PrometheusRule", spec);
        rule["metadata"]["name"] = json!(name);
        rule
    };
    const OLD: &str = "monitoring.coreos.com/PrometheusRule/shop/x";
    for (alert, metric, is_lost) in [
        ("Down", "up", false),
        ("Other", "up", true),
        ("Down", "load", true),
        ("Down", "up{job='a'}", true),
    ] {
        let outcome = folder([rule("x", "Down", "up")])
            .update(OLD, "/spec/groups/0/rules", json!([]))
            .create(rule("y", alert, metric))
            .run();
        assert_eq!(!outcome.of(OLD).flags.is_empty(), is_lost, "{alert}");
        assert!(is_lost || outcome.of(OLD).is_unconfirmed());
    }
}

#[test]
fn a_backend_may_go_with_its_route() {
    const BACKEND: &str = "gateway.envoyproxy.io/Backend/shop/router";
    let backend = named(custom("gateway.envoyproxy.io/v1alpha1", "Backend", json!({})), "router");
    let reference = json!({"group": "gateway.envoyproxy.io", "kind": "Backend", "name": "router"});
    let user = with(route("a.example", 80), "/spec/rules/0/backendRefs/0", reference);
    let deleted = folder([backend, user]).delete(BACKEND);
    let mut table = Table::default();
    table.row("the route stays", &deleted, "O~", ".");
    table.row("no route is known", &deleted.clone().without(ROUTE), "O~", ".");
    table.of("the route goes", &deleted.delete(ROUTE), BACKEND, "M~", ".");
    table.end();
}
