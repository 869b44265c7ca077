//! Compares what the pods of a workload can do to their node, before and after a change.
//!
//! Source: Kubernetes documentation, "Pod Security Standards".

use std::borrow::Cow;
use std::collections::BTreeSet;

use countersign_manifest::document::effect::Flag;
use countersign_manifest::document::json::to_text;
use serde_json::Value;

use super::other_code::{describe_other_code, predecessor};
use crate::objects::assessment::{HOST_CODE_RULE, HOST_RULE};
use crate::objects::class::rule_context::Findings;
use crate::objects::object_fields::{
    containers, is_true_at, list, members, security_setting, strings, text,
};
use crate::rules::quote;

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

/// SELinux types that the Baseline Pod Security Standard allows.
const SAFE_SELINUX_TYPES: [&str; 5] =
    ["", "container_t", "container_init_t", "container_kvm_t", "container_engine_t"];

const CONTROL_PLANE_KEYS: [&str; 2] =
    ["node-role.kubernetes.io/control-plane", "node-role.kubernetes.io/master"];

/// The name of a container follows.
const APPARMOR_ANNOTATION: &str = "container.apparmor.security.beta.kubernetes.io/";

/// How many gains are named. The changed fields show the others.
const MAX_NAMED: usize = 3;

/// One thing that a pod can do.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Power {
    /// The container that has it; empty for the whole pod.
    container: String,
    kind: PowerKind,
    /// The path, capability or port. For a switch, the value that is filled in later, if any.
    detail: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum PowerKind {
    Privileged,
    HostNetwork,
    HostProcesses,
    HostMemory,
    HostPath,
    Sysctl,
    Capability,
    /// Turns off the protection in the detail.
    Unconfined,
    SelinuxType,
    HostPort,
    ControlPlane,
    // The others count only in a pod that has one of the above.
    ReadsHostPath,
    WritesHostPath,
    PropagatesMounts,
    PortOnNetwork,
    /// The image decides which user runs.
    MayBeRoot,
    Root,
    Group,
    Escalates,
    ToleratesControlPlane,
}

impl Power {
    fn new(container: &str, kind: PowerKind, detail: &str) -> Self {
        Self { container: container.to_owned(), kind, detail: detail.to_owned() }
    }

    fn describe(&self) -> String {
        let detail = quote::name(&self.detail);
        let action = match self.kind {
            PowerKind::Privileged => "is privileged".to_owned(),
            PowerKind::HostNetwork => "shares the network of its node".to_owned(),
            PowerKind::HostProcesses => "shares the processes of its node".to_owned(),
            PowerKind::HostMemory => "shares the memory of its node".to_owned(),
            PowerKind::HostPath => format!("mounts {detail} of the host"),
            PowerKind::Sysctl => format!("changes the kernel setting {detail}"),
            PowerKind::Capability => format!("gets the capability {detail}"),
            PowerKind::Unconfined => format!("is not confined by {detail}"),
            PowerKind::HostPort => format!("opens port {detail} of the host"),
            PowerKind::ControlPlane => "runs on the control plane".to_owned(),
            PowerKind::ReadsHostPath => format!("can read {detail} of the host"),
            PowerKind::WritesHostPath => format!("can write to {detail} of the host"),
            PowerKind::PropagatesMounts => format!("can mount below {detail} of the host"),
            PowerKind::PortOnNetwork => format!("serves port {detail} of the host to the network"),
            PowerKind::MayBeRoot => "may run as root".to_owned(),
            PowerKind::Root => "runs as root".to_owned(),
            PowerKind::Group => format!("joins the group {detail}"),
            PowerKind::Escalates => "may raise its privileges".to_owned(),
            PowerKind::SelinuxType => format!("runs with the SELinux type {detail}"),
            PowerKind::ToleratesControlPlane => "may run on the control plane".to_owned(),
        };
        match self.container.as_str() {
            "" => action,
            container => format!("container {} {action}", quote::name(container)),
        }
    }

    /// Whether a pod with the `held` powers can already do this.
    fn is_among(&self, held: &BTreeSet<Self>) -> bool {
        let is_part_of_privileged = matches!(
            self.kind,
            PowerKind::Capability
                | PowerKind::Unconfined
                | PowerKind::Escalates
                | PowerKind::SelinuxType
        );
        let privileged = Self::new(&self.container, PowerKind::Privileged, "");
        held.contains(self) || (is_part_of_privileged && held.contains(&privileged))
    }
}

/// Whether a pod can access its host or the kernel.
pub(in crate::objects) fn has_host_access(template: &Value) -> bool {
    !host_powers(template).is_empty()
}

/// Flags what the pods gain, and other code that gets what they had. `before` is null for a new
/// workload.
pub(super) fn compare(before: &Value, after: &Value, out: &mut Findings) {
    let mut powers = host_powers(after);
    if powers.is_empty() {
        return;
    }
    let mut held = host_powers(before);
    if !held.is_empty() {
        held.extend(supporting_powers(before));
        powers.extend(supporting_powers(after));
    }
    let is_held = |power: &Power| {
        if power.is_among(&held) {
            return true;
        }
        let is_held_by =
            |old: &Value| Power::new(text(old, "/name"), power.kind, &power.detail).is_among(&held);
        // A new container is other code, unless it can do more than any old one could.
        !power.container.is_empty()
            && predecessor(before, after, &power.container)
                .map_or_else(|| containers(before).any(is_held_by), is_held_by)
    };
    for gained in powers.iter().filter(|power| !is_held(power)).take(MAX_NAMED) {
        out.flag(Flag::Host, HOST_RULE, gained.describe());
    }
    if held.is_empty() {
        return;
    }
    if let Some(lost) = describe_lost_confinement(before, after) {
        out.flag(Flag::Host, HOST_RULE, lost);
    }
    if let Some(code) = describe_other_code(before, after) {
        out.flag(Flag::Host, HOST_CODE_RULE, format!("{code}, in a pod with access to its node"));
    }
}

/// `Some("")` for a switch that is on, and `Some(value)` if its value is filled in later or masked.
fn switch(value: Option<&Value>) -> Option<String> {
    match to_text(value?).as_str() {
        "false" | "null" => None,
        "true" => Some(String::new()),
        unknown => Some(unknown.to_owned()),
    }
}

/// What the Baseline level forbids, and a place on the control plane.
fn host_powers(template: &Value) -> BTreeSet<Power> {
    let mut powers = BTreeSet::new();
    for (pointer, kind) in [
        ("/spec/hostNetwork", PowerKind::HostNetwork),
        ("/spec/hostPID", PowerKind::HostProcesses),
        ("/spec/hostIPC", PowerKind::HostMemory),
    ] {
        let value = switch(template.pointer(pointer));
        powers.extend(value.map(|value| Power::new("", kind, &value)));
    }
    for path in list(template, "/spec/volumes").iter().filter_map(host_path) {
        powers.insert(Power::new("", PowerKind::HostPath, &path));
    }
    for sysctl in list(template, "/spec/securityContext/sysctls") {
        let name = text(sysctl, "/name");
        if !SAFE_SYSCTLS.contains(&name) {
            let setting = format!("{name}={}", text(sysctl, "/value"));
            powers.insert(Power::new("", PowerKind::Sysctl, &setting));
        }
    }
    add_context_powers("", template.pointer("/spec/securityContext"), &mut powers);
    for container in containers(template) {
        add_context_powers(text(container, "/name"), container.get("securityContext"), &mut powers);
    }
    for (key, value) in members(template, "/metadata/annotations") {
        if let Some(name) = key.strip_prefix(APPARMOR_ANNOTATION)
            && value == "unconfined"
        {
            powers.insert(Power::new(name, PowerKind::Unconfined, "AppArmor"));
        }
    }
    for port in host_ports(template) {
        powers.insert(Power::new("", PowerKind::HostPort, &to_text(port)));
    }
    let is_sent_there = !text(template, "/spec/nodeName").is_empty()
        || members(template, "/spec/nodeSelector")
            .any(|(key, _)| CONTROL_PLANE_KEYS.contains(&key));
    if is_sent_there && tolerates_control_plane(template) {
        powers.insert(Power::new("", PowerKind::ControlPlane, ""));
    }
    powers
}

fn add_context_powers(container: &str, context: Option<&Value>, powers: &mut BTreeSet<Power>) {
    let Some(context) = context else { return };
    for pointer in ["/privileged", "/windowsOptions/hostProcess"] {
        let value = switch(context.pointer(pointer));
        powers.extend(value.map(|value| Power::new(container, PowerKind::Privileged, &value)));
    }
    for capability in list(context, "/capabilities/add").iter().map(to_text) {
        let name = capability.trim_start_matches("CAP_");
        if !BASELINE_CAPABILITIES.contains(&name) {
            powers.insert(Power::new(container, PowerKind::Capability, name));
        }
    }
    let selinux_type = text(context, "/seLinuxOptions/type");
    if !SAFE_SELINUX_TYPES.contains(&selinux_type) {
        powers.insert(Power::new(container, PowerKind::SelinuxType, selinux_type));
    }
    for (pointer, off, protection) in [
        ("/procMount", "Unmasked", "procMount"),
        ("/seccompProfile/type", "Unconfined", "seccomp"),
        ("/appArmorProfile/type", "Unconfined", "AppArmor"),
    ] {
        if text(context, pointer) == off {
            powers.insert(Power::new(container, PowerKind::Unconfined, protection));
        }
    }
}

/// What is ordinary in other pods, and decides how much a pod can do with its access to the host.
fn supporting_powers(template: &Value) -> BTreeSet<Power> {
    let mut powers = BTreeSet::new();
    if tolerates_control_plane(template) {
        powers.insert(Power::new("", PowerKind::ToleratesControlPlane, ""));
    }
    if template.pointer("/spec/hostUsers") != Some(&Value::Bool(false)) {
        powers.insert(Power::new("", PowerKind::Unconfined, "hostUsers"));
    }
    for group in list(template, "/spec/securityContext/supplementalGroups") {
        powers.insert(Power::new("", PowerKind::Group, &to_text(group)));
    }
    for container in containers(template) {
        let name = text(container, "/name");
        let mut add = |kind, detail: &str| powers.insert(Power::new(name, kind, detail));
        let setting = |name| security_setting(template, container, name).unwrap_or(&Value::Null);
        let is_other_user = setting("runAsUser").as_u64().is_some_and(|user| user != 0);
        if !is_other_user && *setting("runAsNonRoot") != true {
            add(PowerKind::MayBeRoot, "");
        }
        if *setting("runAsUser") == 0 {
            add(PowerKind::Root, "");
        }
        if *setting("runAsGroup") == 0 {
            add(PowerKind::Group, "0");
        }
        if *setting("allowPrivilegeEscalation") != false {
            add(PowerKind::Escalates, "");
        }
        for capability in default_capabilities(setting("capabilities")) {
            add(PowerKind::Capability, capability);
        }
        for port in list(container, "/ports") {
            let is_local = matches!(text(port, "/hostIP"), "127.0.0.1" | "::1");
            if let Some(number) = host_port(port).filter(|_| !is_local) {
                add(PowerKind::PortOnNetwork, &to_text(number));
            }
        }
        if !matches!(text(setting("seccompProfile"), "/type"), "RuntimeDefault" | "Localhost") {
            add(PowerKind::Unconfined, "seccomp");
        }
        if let Some(selinux_type) = setting("seLinuxOptions").get("type") {
            add(PowerKind::SelinuxType, &to_text(selinux_type));
        }
        for mount in list(container, "/volumeMounts") {
            let Some(path) = mounted_host_path(template, mount) else { continue };
            add(PowerKind::ReadsHostPath, &path);
            if !is_true_at(mount, "/readOnly") {
                add(PowerKind::WritesHostPath, &path);
            }
            if text(mount, "/mountPropagation") == "Bidirectional" {
                add(PowerKind::PropagatesMounts, &path);
            }
        }
    }
    powers
}

/// Those of a container runtime's default capabilities that a container has.
fn default_capabilities(settings: &Value) -> impl Iterator<Item = &'static str> {
    let lists = move |pointer, wanted: &str| {
        strings(settings, pointer)
            .any(|name| name.trim_start_matches("CAP_").eq_ignore_ascii_case(wanted))
    };
    BASELINE_CAPABILITIES
        .into_iter()
        .chain(["NET_RAW"])
        .filter(move |name| lists("/add", name) || !(lists("/drop", name) || lists("/drop", "ALL")))
}

/// A folder below a mounted one is another power, because it may be a link to any place.
fn host_path(volume: &Value) -> Option<String> {
    let source = volume.get("hostPath")?;
    let path = to_text(source.get("path").unwrap_or(source));
    Some(match path.trim_end_matches('/') {
        "" => "/".to_owned(),
        path => path.to_owned(),
    })
}

fn mounted_host_path(template: &Value, mount: &Value) -> Option<String> {
    let mut volumes = list(template, "/spec/volumes").iter();
    let path = host_path(volumes.find(|volume| volume.get("name") == mount.get("name"))?)?;
    Some(match mount.get("subPath").or(mount.get("subPathExpr")).map(to_text) {
        Some(below) if !below.is_empty() => format!("{}/{below}", path.trim_end_matches('/')),
        Some(_) | None => path,
    })
}

pub(super) fn host_ports(template: &Value) -> impl Iterator<Item = &Value> {
    containers(template).flat_map(|container| list(container, "/ports")).filter_map(host_port)
}

/// A pod in the network of its node has each container port on that node. Spells that out for the ports
/// that the `later` version of the template spells out.
pub(super) fn with_implied_host_ports<'t>(template: &'t Value, later: &Value) -> Cow<'t, Value> {
    if !is_true_at(template, "/spec/hostNetwork") {
        return Cow::Borrowed(template);
    }
    let mut template = template.clone();
    let containers = template.pointer_mut("/spec/containers").and_then(Value::as_array_mut);
    let lists = containers
        .into_iter()
        .flatten()
        .filter_map(|container| container.get_mut("ports")?.as_array_mut());
    for port in lists.flatten().filter_map(Value::as_object_mut) {
        if let Some(number) =
            host_ports(later).find(|number| port.get("containerPort") == Some(number))
        {
            port.entry("hostPort").or_insert_with(|| number.clone());
        }
    }
    Cow::Owned(template)
}

fn host_port(port: &Value) -> Option<&Value> {
    port.get("hostPort").filter(|number| number.as_i64() != Some(0))
}

fn tolerates_control_plane(template: &Value) -> bool {
    list(template, "/spec/tolerations").iter().any(|toleration| {
        let key = text(toleration, "/key");
        CONTROL_PLANE_KEYS.contains(&key)
            || (key.is_empty() && text(toleration, "/operator") == "Exists")
    })
}

/// A profile, sandbox or choice of nodes that the pods no longer have. What another one allows cannot be
/// seen here, so a swap counts too.
fn describe_lost_confinement(before: &Value, after: &Value) -> Option<String> {
    let runtime = text(before, "/spec/runtimeClassName");
    if !runtime.is_empty() && runtime != text(after, "/spec/runtimeClassName") {
        return Some(format!("leaves the runtime class {}", quote::name(runtime)));
    }
    let is_kept = |entry| members(after, "/spec/nodeSelector").any(|new| new == entry);
    let mut selectors = members(before, "/spec/nodeSelector");
    if tolerates_control_plane(after) && selectors.any(|old| !is_kept(old)) {
        return Some("may run on more nodes, also of the control plane".to_owned());
    }
    containers(after).find_map(|new| {
        let name = text(new, "/name");
        let old_profiles = profiles(before, predecessor(before, after, name)?);
        let lost = old_profiles.difference(&profiles(after, new)).next()?.clone();
        Some(format!("container {} loses the profile {}", quote::name(name), quote::name(&lost)))
    })
}

/// The profiles of AppArmor and seccomp that were written for a container.
fn profiles(template: &Value, container: &Value) -> BTreeSet<String> {
    let annotation = format!("{APPARMOR_ANNOTATION}{}", text(container, "/name"));
    let annotated = members(template, "/metadata/annotations")
        .filter(|(key, _)| *key == annotation)
        .filter_map(|(_, value)| value.as_str()?.strip_prefix("localhost/"));
    let in_fields = ["appArmorProfile", "seccompProfile"].into_iter().filter_map(|field| {
        security_setting(template, container, field)?.get("localhostProfile")?.as_str()
    });
    annotated.chain(in_fields).map(str::to_owned).collect()
}
