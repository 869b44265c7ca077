//! The rules for the spec of a pod.

use countersign_manifest::document::json::{members, number, to_text};
use countersign_manifest::nearest::nearest;
use countersign_manifest::subset::quantity_in_nanos;

use super::metadata::{PORT_NAME_RULE, check_label_name, check_labels, is_port_name};
use super::{Check, to_pointer};
use crate::schema::{Mismatch, is_placeholder};

const PROBES: [&str; 3] = ["livenessProbe", "readinessProbe", "startupProbe"];

pub(super) fn check_pod(check: &mut Check<'_>, spec: &str) {
    check_labels(check, &format!("{spec}/nodeSelector"));
    let volumes = check.items(&format!("{spec}/volumes"));
    let mut containers = check.items(&format!("{spec}/containers"));
    // The schema asks for the list, but not for its items or for the map around it.
    if check.value(spec).is_null()
        || (containers.is_empty() && check.value(&format!("{spec}/containers")).is_array())
    {
        check.lacks(spec, "a pod needs a container", "add one to `containers`");
    }
    containers.extend(check.items(&format!("{spec}/initContainers")));
    for items in [&volumes, &containers] {
        check.unique(items, "name");
        for item in items {
            check_label_name(check, &format!("{item}/name"));
        }
    }

    // A StatefulSet gives its pods a volume for each claim template.
    let claims = check.items("/spec/volumeClaimTemplates").into_iter();
    let named = claims.map(|claim| format!("{claim}/metadata")).chain(volumes);
    let volume_names: Vec<&str> = named.map(|item| check.text(&format!("{item}/name"))).collect();
    for container in &containers {
        check_mounts(check, container, &volume_names);
        check_ports(check, container);
        check_resources(check, container);
        for probe in PROBES {
            check_probe(check, container, probe);
        }
    }
}

fn check_mounts(check: &mut Check<'_>, container: &str, volumes: &[&str]) {
    let mounts = check.items(&format!("{container}/volumeMounts"));
    check.unique(&mounts, "mountPath");
    for mount in mounts {
        let rule = "a `subPath` is relative to its volume";
        check.syntax(&format!("{mount}/subPath"), |path| !path.starts_with('/'), rule);
        let path = format!("{mount}/name");
        let name = check.text(&path);
        let may_be_it = |volume: &&str| *volume == name || is_placeholder(volume);
        if !name.is_empty() && !is_placeholder(name) && !volumes.iter().any(may_be_it) {
            let hint = match nearest(name, volumes.iter().copied()) {
                Some(near) => format!("did you mean `{near}`?"),
                None => "add it to `volumes`".to_owned(),
            };
            check.lacks(&path, format!("the pod has no volume `{name}`"), hint);
        }
    }
}

fn check_ports(check: &mut Check<'_>, container: &str) {
    let ports = check.items(&format!("{container}/ports"));
    check.unique(&ports, "name");
    for port in ports {
        check.syntax(&format!("{port}/name"), is_port_name, PORT_NAME_RULE);
        check.port(&format!("{port}/containerPort"));
    }
}

fn check_resources(check: &mut Check<'_>, container: &str) {
    let requests = format!("{container}/resources/requests");
    let limits = format!("{container}/resources/limits");
    for path in [&requests, &limits] {
        for (name, _) in members(check.object, path) {
            let is_standard = matches!(name, "cpu" | "memory" | "ephemeral-storage");
            if !is_standard && !name.starts_with("hugepages-") && !name.contains('/') {
                let hint = "write cpu, memory, ephemeral-storage, or a name with a domain";
                let pointer = to_pointer(path).join(name);
                check.found.push(Mismatch::new(pointer, "is no resource of a container", hint));
            }
        }
    }
    for (name, request) in members(check.object, &requests) {
        let Some(limit) = check.value(&limits).get(name) else { continue };
        let amounts = quantity_in_nanos(request).zip(quantity_in_nanos(limit));
        if amounts.is_some_and(|(request, limit)| request > limit) {
            let message =
                format!("{} is more than the limit, {}", to_text(request), to_text(limit));
            let pointer = to_pointer(&requests).join(name);
            check.found.push(Mismatch::new(pointer, message, "raise the limit too"));
        }
    }
}

fn check_probe(check: &mut Check<'_>, container: &str, probe: &str) {
    for handler in ["httpGet", "tcpSocket", "grpc"] {
        check.port(&format!("{container}/{probe}/{handler}/port"));
    }
    let threshold = format!("{container}/{probe}/successThreshold");
    check.at_least(&threshold, 0);
    if probe != "readinessProbe" && number(check.object, &threshold) > Some(1) {
        check.refuse(&threshold, format!("must be 1 in a `{probe}`"), "leave it out");
    }
}
