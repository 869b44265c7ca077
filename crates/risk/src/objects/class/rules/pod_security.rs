//! Security rules for pod templates: host access, Secrets, identity and unpinned images.

use std::collections::BTreeSet;

use countersign_manifest::document::effect::Flag;
use serde_json::Value;

use crate::objects::class::change_kind::ChangeKind;
use crate::objects::class::rule_context::{Findings, RuleContext};
use crate::objects::facts::{edge_types, references};
use crate::objects::object_fields::{
    containers, image_name, is_true_at, list, members, service_account, template, text,
};
use crate::rules::quote;

static NULL: Value = Value::Null;

pub(super) fn evaluate(context: &RuleContext<'_>, out: &mut Findings) {
    if !matches!(context.verb, ChangeKind::Create | ChangeKind::Update | ChangeKind::Replace) {
        return;
    }
    if (context.group(), context.kind()) == ("", "PersistentVolume") {
        let host = |object: &Value| {
            object.pointer("/spec/hostPath").is_some() || object.pointer("/spec/local").is_some()
        };
        if host(context.after()) && !host(context.before()) {
            out.flag(Flag::Host, "volume.host", "gives access to a folder of the host");
        }
    }
    check_secret_access(context, out);
    let of = |object| template(context.group(), context.kind(), object);
    let Some(after) = of(context.after()) else { return };
    let before = of(context.before()).unwrap_or(&NULL);
    if before == after && context.verb == ChangeKind::Update {
        return;
    }
    if let Some(says) = describe_host_access(after)
        && privileged_parts(before) != privileged_parts(after)
    {
        out.flag(Flag::Host, "pod.host", says);
    }
    if host_ports(after).any(|port| !host_ports(before).any(|old| old == port)) {
        out.flag(Flag::Exposure, "pod.host-port", "is reached on a port of the host");
    }
    let known = super::workload::images(before);
    let mut new = super::workload::images(after).into_iter().filter(|image| !known.contains(image));
    if new.any(|image| !image.is_empty() && !image.contains("@sha256:")) {
        out.flag(Flag::UnpinnedImage, "pod.image-unpinned", "runs an image without a digest");
    }
    let account = service_account(after);
    if service_account(before) != account {
        let says = format!("runs as ServiceAccount {}", quote::name(account));
        out.flag(Flag::Identity, "pod.identity", says);
    }
    let refuses = |template: &Value| {
        template.pointer("/spec/automountServiceAccountToken") == Some(&Value::Bool(false))
    };
    if refuses(before) && !refuses(after) {
        out.flag(Flag::Identity, "pod.token", "gets the token of its ServiceAccount");
    }
}

/// A pod template without what routine updates change: image versions, resources, variables, flags
/// and labels. The rest decides which program gets what access to the host.
fn privileged_parts(template: &Value) -> (Value, Vec<(&str, &Value)>) {
    let mut spec = template.get("spec").cloned().unwrap_or_default();
    for name in ["containers", "initContainers"] {
        let all = spec.get_mut(name).and_then(Value::as_array_mut).into_iter().flatten();
        for container in all.filter_map(Value::as_object_mut) {
            // The arguments of a command may be a script.
            let has_command = container.contains_key("command");
            container.retain(|key, _| {
                !matches!(key.as_str(), "resources" | "env" | "imagePullPolicy")
                    && (key != "args" || has_command)
            });
            if let Some(Value::String(image)) = container.get_mut("image") {
                image.truncate(image_name(image).len());
            }
            let lists = container.iter_mut().filter(|(key, _)| *key == "command" || *key == "args");
            for argument in lists.filter_map(|(_, list)| list.as_array_mut()).flatten() {
                if let Value::String(text) = argument {
                    text.truncate(without_version(text).len());
                }
            }
        }
    }
    let annotations = members(template, "/metadata/annotations");
    (spec, annotations.filter(|(key, _)| key.contains(".security.")).collect())
}

/// `--version=` for `--version=v1.2.3`, which is no more of a change than a new tag. Any other argument
/// stays whole, so that neither a script nor an address can change unseen.
fn without_version(argument: &str) -> &str {
    let (option, value) = argument.split_at(argument.find('=').map_or(0, |at| at + 1));
    let numbers: Vec<&str> = value.strip_prefix('v').unwrap_or(value).split('.').collect();
    let is_version = numbers.len() == 3 && numbers.iter().all(|one| one.parse::<u32>().is_ok());
    if is_version && option.ends_with("version=") { option } else { argument }
}

/// Flags new references to Secrets.
fn check_secret_access(context: &RuleContext<'_>, out: &mut Findings) {
    let named = |object| -> BTreeSet<(String, String)> {
        references::extract(&context.case.id, object)
            .into_iter()
            .filter(|link| {
                matches!(link.edge_type, edge_types::SECRET | edge_types::TLS)
                    && link.part.is_empty()
            })
            .map(|link| (link.to.2.to_owned(), link.to.3.to_owned()))
            .collect()
    };
    let old = named(context.before());
    if named(context.after()).iter().any(|name| !old.contains(name)) {
        out.flag(Flag::SecretAccess, "secret.access", "reads a Secret that it did not read before");
    }
}

fn host_ports(template: &Value) -> impl Iterator<Item = &Value> {
    containers(template)
        .flat_map(|container| list(container, "/ports"))
        .filter_map(|port| port.get("hostPort"))
        .filter(|port| port.as_i64() != Some(0))
}

/// Capabilities that the Baseline Pod Security Standard allows.
const BASELINE_CAPABILITIES: [&str; 13] = [
    "AUDIT_WRITE",
    "CHOWN",
    "DAC_OVERRIDE",
    "FOWNER",
    "FSETID",
    "KILL",
    "MKNOD",
    "NET_BIND_SERVICE",
    "SETFCAP",
    "SETGID",
    "SETPCAP",
    "SETUID",
    "SYS_CHROOT",
];

/// Sysctls that the Baseline Pod Security Standard allows.
const SAFE_SYSCTLS: [&str; 10] = [
    "kernel.shm_rmid_forced",
    "net.ipv4.ip_local_port_range",
    "net.ipv4.ip_unprivileged_port_start",
    "net.ipv4.tcp_syncookies",
    "net.ipv4.ping_group_range",
    "net.ipv4.ip_local_reserved_ports",
    "net.ipv4.tcp_keepalive_time",
    "net.ipv4.tcp_fin_timeout",
    "net.ipv4.tcp_keepalive_intvl",
    "net.ipv4.tcp_keepalive_probes",
];

/// Describes the first way found in which a pod can access its host or the kernel.
pub(in crate::objects) fn describe_host_access(template: &Value) -> Option<&'static str> {
    let spec = |at: &str| is_true_at(template, &format!("/spec/{at}"));
    if spec("hostNetwork") || spec("hostPID") || spec("hostIPC") {
        return Some("shares the network, processes or memory of its node");
    }
    let volumes = list(template, "/spec/volumes");
    if volumes.iter().any(|volume| volume.get("hostPath").is_some()) {
        return Some("mounts a folder of the host");
    }
    let sysctls = list(template, "/spec/securityContext/sysctls");
    if sysctls.iter().any(|sysctl| !SAFE_SYSCTLS.contains(&text(sysctl, "/name"))) {
        return Some("changes settings of the kernel");
    }
    if containers(template).any(|container| is_true_at(container, "/securityContext/privileged")) {
        return Some("runs a privileged container");
    }
    let mut contexts = containers(template)
        .filter_map(|container| container.get("securityContext"))
        .chain(template.pointer("/spec/securityContext"));
    if contexts.any(exceeds_baseline) {
        return Some("runs with more rights than the Baseline Pod Security level allows");
    }
    let annotated = members(template, "/metadata/annotations").any(|(key, value)| {
        key.starts_with("container.apparmor.security.beta.kubernetes.io/")
            && value.as_str() == Some("unconfined")
    });
    if annotated {
        return Some("runs with more rights than the Baseline Pod Security level allows");
    }
    if host_ports(template).next().is_some() {
        return Some("opens a port of the host");
    }
    on_control_plane(template).then_some("runs on the control plane")
}

fn exceeds_baseline(context: &Value) -> bool {
    let capability = |name: &Value| {
        name.as_str()
            .is_none_or(|name| !BASELINE_CAPABILITIES.contains(&name.trim_start_matches("CAP_")))
    };
    list(context, "/capabilities/add").iter().any(capability)
        || text(context, "/procMount") == "Unmasked"
        || text(context, "/seccompProfile/type") == "Unconfined"
        || text(context, "/appArmorProfile/type") == "Unconfined"
        || is_true_at(context, "/windowsOptions/hostProcess")
}

fn on_control_plane(template: &Value) -> bool {
    const KEYS: [&str; 2] =
        ["node-role.kubernetes.io/control-plane", "node-role.kubernetes.io/master"];
    let tolerates = list(template, "/spec/tolerations").iter().any(|toleration| {
        let key = text(toleration, "/key");
        KEYS.contains(&key) || (key.is_empty() && text(toleration, "/operator") == "Exists")
    });
    let sent = !text(template, "/spec/nodeName").is_empty()
        || members(template, "/spec/nodeSelector").any(|(key, _)| KEYS.contains(&key));
    tolerates && sent
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_a_version_in_a_privileged_command_is_routine() {
        let pod = |argument| json!({"spec": {"containers": [{"command": ["install", argument]}]}});
        for (old, new, is_routine) in [
            ("--version=v1.19.4", "--version=v1.20.0", true),
            ("--chart-version=1.2.3", "--chart-version=2.0.0", true),
            ("--version=v1.19.4", "--version=v1.20.0;id", false),
            ("--server=10.0.1", "--server=10.0.2", false),
            ("--version=v1.19.4", "--kernel-version=v1.19.4", false),
        ] {
            let (old, new) = (pod(old), pod(new));
            assert_eq!(privileged_parts(&old) == privileged_parts(&new), is_routine, "{new}");
        }
    }
}
