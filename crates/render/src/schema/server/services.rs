//! The rules for Services and Ingresses.

use std::collections::BTreeSet;

use countersign_manifest::document::json::number;
use countersign_manifest::names::is_subdomain;

use super::Check;
use super::metadata::{check_label_name, check_labels};

pub(super) fn check_service(check: &mut Check<'_>) {
    check_labels(check, "/spec/selector");
    let ports = check.items("/spec/ports");
    let service_type = check.text("/spec/type");
    if ports.is_empty() && service_type != "ExternalName" && check.text("/spec/clusterIP") != "None"
    {
        check.lacks("/spec/ports", "a Service needs a port", "add one");
    }
    check.unique(&ports, "name");
    let mut seen = BTreeSet::new();
    for port in &ports {
        let name = format!("{port}/name");
        check_label_name(check, &name);
        if ports.len() > 1 {
            check.require(&name);
        }

        let own = format!("{port}/port");
        check.port(&own);
        let protocol = match check.text(&format!("{port}/protocol")) {
            "" => "TCP",
            protocol => protocol,
        };
        if let Some(number) = number(check.object, &own)
            && !seen.insert((number, protocol))
        {
            check.refuse(&own, format!("port {number} is there twice"), "keep one of them");
        }

        // Zero stands for the default in the other two.
        let target = format!("{port}/targetPort");
        if check.value(&target) != 0 {
            check.port(&target);
        }
        let node_port = format!("{port}/nodePort");
        if matches!(service_type, "" | "ClusterIP") && number(check.object, &node_port) > Some(0) {
            let message = "a Service of type ClusterIP has no node port";
            check.lacks(&node_port, message, "remove it, or set `type: NodePort`");
        }
    }
}

pub(super) fn check_ingress(check: &mut Check<'_>) {
    if check.items("/spec/rules").is_empty() && check.value("/spec/defaultBackend").is_null() {
        check.lacks("/spec/rules", "an Ingress needs a rule", "add one, or a `defaultBackend`");
    }
    for rule in check.items("/spec/rules") {
        let is_host = |host: &str| is_subdomain(host.strip_prefix("*.").unwrap_or(host));
        check.syntax(
            &format!("{rule}/host"),
            is_host,
            "write a host name in lower case, without a port",
        );
        for route in check.items(&format!("{rule}/http/paths")) {
            check_route(check, &route);
        }
    }
}

fn check_route(check: &mut Check<'_>, route: &str) {
    let path = format!("{route}/path");
    if matches!(check.text(&format!("{route}/pathType")), "Prefix" | "Exact") {
        check.require(&path);
    }
    check.syntax(&path, |path| path.starts_with('/'), "begin the path with `/`");
    if !check.value(&format!("{route}/backend/resource")).is_null() {
        return;
    }
    let service = format!("{route}/backend/service");
    if check.value(&service).is_null() {
        check.require(&service);
        return;
    }
    check_label_name(check, &format!("{service}/name"));
    if check.text(&format!("{service}/port/name")).is_empty() {
        let number = format!("{service}/port/number");
        check.require(&number);
        check.port(&number);
    }
}
