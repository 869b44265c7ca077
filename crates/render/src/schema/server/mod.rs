//! What the API server refuses in the common kinds, although their schemas allow it. Source: the
//! `validation` package of each API group in k8s.io/kubernetes. A test compares these rules with a
//! real server.

mod containers;
mod metadata;
mod services;
mod versions;
mod workloads;

use std::collections::BTreeSet;

use countersign_core::document::ids::Pointer;
use countersign_manifest::document::json::{all_strings, list, members, number, text, to_text};
use countersign_manifest::names::is_subdomain;
use countersign_manifest::subset::quantity_in_nanos;
use serde_json::Value;

pub(super) use self::versions::unserved_version;
use super::hints::describe_value;
use super::{Mismatch, is_known, is_placeholder, pods};

const CLAIM_SIZE: &str = "/spec/resources/requests/storage";

/// One object, and what has been found in it. Paths are JSON pointers.
struct Check<'o> {
    object: &'o Value,
    found: Vec<Mismatch>,
}

/// The rules that an object violates by itself.
pub(super) fn violations(object: &Value) -> Vec<Mismatch> {
    let mut check = Check { object, found: pods::violations(object) };
    metadata::check_object(&mut check);
    if !is_known(object) {
        return check.found;
    }
    match text(object, "/kind") {
        "Pod" => containers::check_pod(&mut check, "/spec"),
        "Deployment" | "StatefulSet" | "DaemonSet" | "ReplicaSet" => {
            workloads::check_controller(&mut check);
        }
        "Job" => workloads::check_job(&mut check, "/spec"),
        "CronJob" => workloads::check_cron_job(&mut check),
        "HorizontalPodAutoscaler" => workloads::check_autoscaler(&mut check),
        "Service" => services::check_service(&mut check),
        "Ingress" if check.text("/apiVersion") == "networking.k8s.io/v1" => {
            services::check_ingress(&mut check)
        }
        "ConfigMap" | "Secret" => check_data_keys(&mut check),
        "PersistentVolumeClaim" => check_claim(&mut check),
        "RoleBinding" | "ClusterRoleBinding" => check_binding(&mut check),
        _ => {}
    }
    check.found
}

/// A claim can only grow.
pub(super) fn smaller_claim(before: &Value, after: &Value) -> Option<Mismatch> {
    let is_claim =
        text(after, "/apiVersion") == "v1" && text(after, "/kind") == "PersistentVolumeClaim";
    let (old, new) = (before.pointer(CLAIM_SIZE)?, after.pointer(CLAIM_SIZE)?);
    (is_claim && quantity_in_nanos(new)? < quantity_in_nanos(old)?).then(|| {
        let message = format!("a claim cannot shrink from {} to {}", to_text(old), to_text(new));
        let hint = "keep the size, or copy the data to a new claim";
        Mismatch::new(to_pointer(CLAIM_SIZE), message, hint)
    })
}

/// A volume can get a node affinity, but not another one.
pub(crate) fn moved_volume(before: &Value, after: &Value) -> Option<Mismatch> {
    const AFFINITY: &str = "/spec/nodeAffinity";
    let is_volume =
        text(after, "/apiVersion") == "v1" && text(after, "/kind") == "PersistentVolume";
    let old = before.pointer(AFFINITY).filter(|old| !old.is_null())?;
    let new = after.pointer(AFFINITY)?;
    // The server lets a beta label give way to the stable one.
    let may_pass = all_strings(old).chain(all_strings(new)).any(is_placeholder)
        || all_strings(old).any(|label| label.contains("beta.kubernetes.io/"));
    // An empty list equals an absent one.
    (is_volume && all_strings(old).ne(all_strings(new)) && !may_pass).then(|| {
        let hint = "give the volume a new name, or have it deleted and created again";
        Mismatch::new(to_pointer(AFFINITY), "is immutable once it is set", hint)
    })
}

fn check_claim(check: &mut Check<'_>) {
    if check.items("/spec/accessModes").is_empty() {
        check.lacks("/spec/accessModes", "a claim needs an access mode", "add `ReadWriteOnce`");
    }
    check.require(CLAIM_SIZE);
}

fn check_data_keys(check: &mut Check<'_>) {
    for field in ["/data", "/binaryData", "/stringData"] {
        for (key, _) in members(check.object, field) {
            let is_allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.');
            if !key.chars().all(is_allowed) && !is_placeholder(key) {
                let hint = "use only letters, digits, `-`, `_` and `.`";
                check.found.push(Mismatch::new(
                    to_pointer(field).join(key),
                    "is no valid key",
                    hint,
                ));
            }
        }
    }
}

fn check_binding(check: &mut Check<'_>) {
    let is_cluster_wide = check.text("/kind") == "ClusterRoleBinding";
    let roles: &[&str] = if is_cluster_wide { &["ClusterRole"] } else { &["Role", "ClusterRole"] };
    check.one_of("/roleRef/kind", roles);
    for subject in check.items("/subjects") {
        let kind = format!("{subject}/kind");
        check.one_of(&kind, &["ServiceAccount", "User", "Group"]);
        if check.text(&kind) != "ServiceAccount" {
            continue;
        }
        let rule = "write the name of the account alone, in lower case";
        check.syntax(&format!("{subject}/name"), is_subdomain, rule);
        if is_cluster_wide {
            check.require(&format!("{subject}/namespace"));
        }
    }
}

fn to_pointer(path: &str) -> Pointer {
    path.parse().unwrap_or_default()
}

impl<'o> Check<'o> {
    fn text(&self, path: &str) -> &'o str {
        text(self.object, path)
    }

    fn value(&self, path: &str) -> &'o Value {
        self.object.pointer(path).unwrap_or(&Value::Null)
    }

    /// The paths of the items of a list.
    fn items(&self, path: &str) -> Vec<String> {
        (0..list(self.object, path).len()).map(|index| format!("{path}/{index}")).collect()
    }

    fn refuse(&mut self, path: &str, message: impl Into<String>, hint: impl Into<String>) {
        self.found.push(Mismatch::new(to_pointer(path), message, hint));
    }

    fn lacks(&mut self, path: &str, message: impl Into<String>, hint: impl Into<String>) {
        self.found.push(Mismatch::omission(to_pointer(path), message, hint));
    }

    fn require(&mut self, path: &str) {
        if self.value(path).is_null() || self.value(path) == "" {
            self.lacks(path, "missing required field", "add it");
        }
    }

    /// Refuses a string that is set, and is not valid.
    fn syntax(&mut self, path: &str, is_valid: impl Fn(&str) -> bool, rule: &str) {
        let written = self.text(path);
        if !written.is_empty() && !is_placeholder(written) && !is_valid(written) {
            self.refuse(path, format!("{} is not valid", describe_value(self.value(path))), rule);
        }
    }

    fn one_of(&mut self, path: &str, allowed: &[&str]) {
        let rule = format!("write {}", allowed.join(" or "));
        self.syntax(path, |written| allowed.contains(&written), &rule);
    }

    fn at_least(&mut self, path: &str, least: i64) {
        if let Some(written) = number(self.object, path).filter(|written| *written < least) {
            self.refuse(path, format!("{written} is too small"), format!("write at least {least}"));
        }
    }

    /// Refuses the items that have the same string in `key` as an earlier one.
    fn unique(&mut self, items: &[String], key: &str) {
        let mut seen = BTreeSet::new();
        for item in items {
            let path = format!("{item}/{key}");
            let written = self.text(&path);
            if !written.is_empty() && !is_placeholder(written) && !seen.insert(written) {
                let message = format!("{} is there twice", describe_value(self.value(&path)));
                self.refuse(&path, message, format!("give each item its own `{key}`"));
            }
        }
    }

    /// Refuses what is neither the number nor the name of a port.
    fn port(&mut self, path: &str) {
        if let Some(port) = number(self.object, path).filter(|port| !(1..=65535).contains(port)) {
            self.refuse(path, format!("{port} is no port"), "write a number from 1 to 65535");
        }
        // The schema refuses a number in quotes.
        let is_valid = |name: &str| metadata::is_port_name(name) || name.parse::<u64>().is_ok();
        self.syntax(path, is_valid, metadata::PORT_NAME_RULE);
    }
}
