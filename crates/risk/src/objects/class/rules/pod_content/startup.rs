//! Rules for what a program finds when it starts: names, variables, files and rights.

use std::collections::BTreeSet;

use serde_json::Value;

use super::{ContainerEdit, PodEdit};
use crate::objects::class::aliases::{DISRUPTIVE, OUTAGE};
use crate::objects::class::rule_context::Findings;
use crate::objects::object_fields::{
    claim_templates, containers, is_true_at, list, number, security_setting, strings, text,
};
use crate::rules::quote;
use crate::rules::settings::Setting;

/// Only root, or a process with `NET_BIND_SERVICE`, may listen below this port.
const FIRST_OPEN_PORT: i64 = 1024;

/// Source: Kubernetes documentation, "DNS for Services and Pods".
pub(super) fn check_dns(edit: &PodEdit<'_>, out: &mut Findings) {
    let uses_cluster_dns = |pod: &Value| match text(pod, "/spec/dnsPolicy") {
        "ClusterFirstWithHostNet" => true,
        "" | "ClusterFirst" => !is_true_at(pod, "/spec/hostNetwork"),
        _ => false,
    };
    if uses_cluster_dns(edit.before) && !uses_cluster_dns(edit.after) {
        let cause = match text(edit.after, "/spec/dnsPolicy") {
            "" | "ClusterFirst" => "on the host network without ClusterFirstWithHostNet".to_owned(),
            policy => format!("with dnsPolicy {}", quote::name(policy)),
        };
        let says = format!("{cause}, its pods can no longer resolve the names of Services");
        edit.warn(&edit.field("dnsPolicy"), OUTAGE, "pod.dns", says, out);
    }
}

pub(super) fn check(edit: &PodEdit<'_>, container: &ContainerEdit<'_>, out: &mut Findings) {
    check_variables(edit, container, out);
    check_command(edit, container, out);
    check_rights(edit, container, out);
    check_files(edit, container, out);
}

/// The names in `$(NAME)` that nothing defines before their use.
fn undefined_variables<'a>(pod: &Value, container: &'a Value) -> BTreeSet<&'a str> {
    let has_links = pod.pointer("/spec/enableServiceLinks") != Some(&Value::Bool(false));
    let takes_others = !list(container, "/envFrom").is_empty();
    let (mut defined, mut undefined) = (BTreeSet::new(), BTreeSet::new());
    let variables = list(container, "/env").iter();
    let variables = variables.map(|one| (text(one, "/name"), text(one, "/value")));
    let own: BTreeSet<&str> = variables.clone().map(|(name, _)| name).collect();
    let arguments = strings(container, "/command").chain(strings(container, "/args"));
    for (name, value) in variables.chain(arguments.map(|argument| ("", argument))) {
        for used in value.split("$(").skip(1).filter_map(|rest| Some(rest.split_once(')')?.0)) {
            // In lowercase, it is more likely a command of a shell.
            let is_variable = used.chars().all(|c| matches!(c, 'A'..='Z' | '0'..='9' | '_'));
            let is_link = used.contains("_SERVICE_") || used.contains("_PORT");
            let may_exist = if is_link && !own.contains(used) && !takes_others {
                has_links || used.starts_with("KUBERNETES_")
            } else {
                takes_others && !own.contains(used)
            };
            if is_variable && !may_exist && !defined.contains(used) {
                undefined.insert(used);
            }
        }
        defined.insert(name);
    }
    undefined
}

fn check_variables(edit: &PodEdit<'_>, container: &ContainerEdit<'_>, out: &mut Findings) {
    let at = container.at.join("env");
    let old = undefined_variables(edit.before, container.before);
    if let Some(name) = undefined_variables(edit.after, container.after).difference(&old).next() {
        let says = format!(
            "the variable {} is no longer defined where it is used, so its pods get the bare name for a value",
            quote::name(name)
        );
        return edit.warn(&at, OUTAGE, "pod.variable-undefined", says, out);
    }
    let [old, new] = [container.before, container.after].map(|side| -> BTreeSet<&str> {
        let sources = list(side, "/envFrom").iter();
        let sources =
            sources.flat_map(|one| [text(one, "/secretRef/name"), text(one, "/configMapRef/name")]);
        sources.filter(|name| !name.is_empty()).collect()
    });
    if let Some(source) = old.difference(&new).next().filter(|_| new.len() < old.len()) {
        let says = format!("its pods start without the variables of {}", quote::name(source));
        edit.warn(&at, edit.when_stuck, "pod.variables-removed", says, out);
    }
    let [old, new] = [container.before, container.after].map(|side| list(side, "/env"));
    for variable in old.iter().filter(|variable| !new.contains(variable)) {
        let name = quote::name(text(variable, "/name"));
        let says = match new.iter().find(|other| other.get("name") == variable.get("name")) {
            None => format!("its program starts without the variable {name}"),
            Some(other) if other.get("valueFrom") != variable.get("valueFrom") => {
                format!("the variable {name} gets its value from another source")
            }
            Some(_) => continue,
        };
        return edit.warn(&at, DISRUPTIVE, "pod.variables-removed", says, out);
    }
}

/// A sidecar may be the program's way to its database, and an init container may prepare its files.
pub(super) fn check_containers(edit: &PodEdit<'_>, out: &mut Findings) {
    let [old, new] = [edit.before, edit.after].map(|pod| -> BTreeSet<&str> {
        containers(pod).map(|container| text(container, "/name")).collect()
    });
    if let Some(name) = old.difference(&new).next().filter(|_| new.len() < old.len()) {
        let says =
            format!("its pods lose the container {}, and what it did for them", quote::name(name));
        edit.warn(&edit.field("containers"), DISRUPTIVE, "pod.container-removed", says, out);
    }
    let [old_main, main] = [edit.before, edit.after].map(|pod| list(pod, "/spec/containers"));
    let is_job = matches!(text(edit.after, "/spec/restartPolicy"), "Never" | "OnFailure");
    let mut added = main.iter().map(|one| text(one, "/name")).filter(|name| !old.contains(name));
    if let Some(name) = added.next().filter(|_| is_job && main.len() > old_main.len()) {
        let says = format!(
            "a run ends only when the new container {} exits too, so a sidecar keeps it from finishing",
            quote::name(name)
        );
        edit.warn(&edit.field("containers"), OUTAGE, "pod.job-sidecar", says, out);
    }
}

/// A program that is told to listen elsewhere, while the pod still declares the old port.
pub(super) fn check_listen_port(
    edit: &PodEdit<'_>,
    container: &ContainerEdit<'_>,
    setting: &Setting,
    out: &mut Findings,
) {
    let port_of = |value: &Option<Value>| -> Option<i64> {
        value.as_ref()?.as_str()?.rsplit(':').next()?.parse().ok()
    };
    let declares = |port| {
        list(container.after, "/ports")
            .iter()
            .any(|one| number(one, "/containerPort") == Some(port))
    };
    let name = setting.name.to_ascii_lowercase();
    if let (Some(old), Some(new)) = (port_of(&setting.before), port_of(&setting.after))
        && ["port", "listen", "bind", "addr"].iter().any(|word| name.contains(word))
        && declares(old)
        && !declares(new)
    {
        let name = quote::name(&setting.name);
        let says =
            format!("{name} makes it listen on port {new}, but traffic still goes to port {old}");
        edit.warn(&setting.at, OUTAGE, "pod.listen-port", says, out);
    }
}

/// What stops a program with these rights, going by its manifest alone.
fn obstacle(pod: &Value, container: &Value) -> Option<String> {
    let is_on = |member| security_setting(pod, container, member) == Some(&Value::Bool(true));
    let user = security_setting(pod, container, "runAsUser").and_then(Value::as_i64);
    let has = |at, name| strings(container, at).any(|own| own == name);
    let may_bind = has("/securityContext/capabilities/add", "NET_BIND_SERVICE")
        || (user.is_none_or(|user| user == 0) && !has("/securityContext/capabilities/drop", "ALL"));
    let ports = list(container, "/ports").iter().filter_map(|port| number(port, "/containerPort"));
    let low_port = ports.min().filter(|port| *port < FIRST_OPEN_PORT && !may_bind);
    let mut mounts = list(container, "/volumeMounts").iter();
    if is_on("runAsNonRoot") && user.is_none_or(|user| user == 0) {
        Some(
            "with runAsNonRoot and no other user, its pods are refused if the image runs as root"
                .to_owned(),
        )
    } else if let Some(port) = low_port {
        Some(format!("without NET_BIND_SERVICE, its program may not listen on port {port}"))
    } else if is_on("readOnlyRootFilesystem") && mounts.all(|one| is_true_at(one, "/readOnly")) {
        Some("with a read-only root and no volume, its program fails at its first write".to_owned())
    } else {
        None
    }
}

fn check_rights(edit: &PodEdit<'_>, container: &ContainerEdit<'_>, out: &mut Findings) {
    const RULE: &str = "pod.rights";
    let at = container.at.join("securityContext");
    let old = obstacle(edit.before, container.before);
    if let Some(says) =
        obstacle(edit.after, container.after).filter(|new| Some(new) != old.as_ref())
    {
        edit.warn(&at, edit.when_stuck, RULE, says, out);
    }
    let added = |side| strings(side, "/securityContext/capabilities/add");
    if let Some(lost) =
        added(container.before).find(|old| !added(container.after).any(|new| new == *old))
    {
        let says = format!("its program loses the capability {}", quote::name(lost));
        edit.warn(&at, edit.when_stuck, RULE, says, out);
    }
}

/// The mounts of all volumes but claims, which have rules of their own.
fn file_mounts<'a>(pod: &'a Value, container: &'a Value) -> impl Iterator<Item = &'a Value> {
    list(container, "/volumeMounts").iter().filter(|mount| {
        let mut volumes = list(pod, "/spec/volumes").iter();
        let volume = volumes.find(|volume| volume.get("name") == mount.get("name"));
        volume.is_some_and(|one| one.get("persistentVolumeClaim").is_none())
    })
}

/// An image's entrypoint often prepares the program: it creates folders, or gives up root.
fn check_command(edit: &PodEdit<'_>, container: &ContainerEdit<'_>, out: &mut Findings) {
    if list(container.before, "/command").is_empty()
        && let Some(program) = strings(container.after, "/command").next()
    {
        let says = format!(
            "the command {} replaces the entrypoint of its image, and skips what that prepares",
            quote::name(program)
        );
        edit.warn(&container.at.join("command"), edit.when_stuck, "pod.entrypoint", says, out);
    }
}

/// Programs refuse a key that others may read, and cannot read one that only root may.
pub(super) fn check_file_modes(edit: &PodEdit<'_>, out: &mut Findings) {
    const DEFAULT_MODE: i64 = 0o644;
    let mode = |volume: &Value| {
        Some(number(volume.get("secret")?, "/defaultMode").unwrap_or(DEFAULT_MODE))
    };
    for volume in list(edit.after, "/spec/volumes") {
        let mut earlier = list(edit.before, "/spec/volumes").iter();
        let old = earlier.find(|old| old.get("name") == volume.get("name")).and_then(mode);
        if let Some((old, new)) = old.zip(mode(volume)).filter(|(old, new)| old != new) {
            let says = format!(
                "the files of volume {} get mode {new:04o} instead of {old:04o}, which its program may refuse",
                quote::name(text(volume, "/name"))
            );
            edit.warn(&edit.field("volumes"), edit.when_stuck, "pod.file-mode", says, out);
        }
    }
}

fn check_files(edit: &PodEdit<'_>, container: &ContainerEdit<'_>, out: &mut Findings) {
    const RULE: &str = "pod.files";
    let at = container.at.join("volumeMounts");
    let path = |mount| text(mount, "/mountPath").trim_end_matches('/');
    let mounts = list(container.after, "/volumeMounts");
    for old in file_mounts(edit.before, container.before) {
        let (old_path, shown) = (path(old), quote::name(path(old)));
        let is_file = |mount: &Value| mount.get("subPath").is_some();
        let same_volume = mounts.iter().find(|new| new.get("name") == old.get("name"));
        let says = match (mounts.iter().find(|new| path(new) == old_path), same_volume) {
            (Some(new), _) if is_file(old) && !is_file(new) => {
                format!("without subPath, {shown} becomes a folder instead of a file")
            }
            (Some(_), _) => continue,
            (None, Some(new))
                if is_file(old) && old_path.starts_with(&format!("{}/", path(new))) =>
            {
                format!("its mount now hides all other files in {}", quote::name(path(new)))
            }
            (None, _) => format!("its program loses the volume at {shown}"),
        };
        edit.warn(&at, edit.when_stuck, RULE, says, out);
    }
    let exists = |name: &str| {
        list(edit.after, "/spec/volumes").iter().any(|volume| text(volume, "/name") == name)
            || claim_templates(edit.object).any(|own| own == name)
    };
    let was_volume = |name: &str| {
        list(edit.before, "/spec/volumes").iter().any(|volume| text(volume, "/name") == name)
    };
    let mut names = mounts.iter().map(|mount| text(mount, "/name"));
    if let Some(name) = names.find(|name| was_volume(name) && !exists(name)) {
        let says = format!(
            "still mounts the volume {}, which is gone, so the API refuses it",
            quote::name(name)
        );
        edit.warn(&at, DISRUPTIVE, RULE, says, out);
    }
}
