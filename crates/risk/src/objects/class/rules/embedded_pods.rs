//! Workflows, analyses and tasks describe pods in shapes of their own, which the rules for workloads do not read.

use countersign_manifest::document::json::walk;
use serde_json::Value;

use crate::objects::class::aliases::{MUTATING, POSSIBLE};
use crate::objects::class::change_kind::ChangeKind;
use crate::objects::class::rule_context::{Findings, RuleContext};
use crate::objects::object_fields::members;
use crate::rules::pattern::glob;
use crate::rules::references::type_name;

/// The types with pods whose whole `spec` a risk file calls harmless.
const TYPES: [&str; 4] =
    ["argoproj.io/*Template", "argoproj.io/CronWorkflow", "tekton.dev/*", "triggers.tekton.dev/*"];
/// The fields by which a pod can get access to its node.
const HOST_FIELDS: [&str; 6] =
    ["hostIPC", "hostNetwork", "hostPID", "hostPath", "podSpecPatch", "privileged"];
/// Those that give it other powers, beside the fields that name Secrets.
const POWER_FIELDS: [&str; 5] = [
    "automountServiceAccountToken",
    "hostPort",
    "securityContext",
    "serviceAccount",
    "serviceAccountName",
];

/// That a block is usually harmless does not hold for the powers of a pod, or for code with access to a node.
pub(super) fn evaluate(context: &RuleContext<'_>, out: &mut Findings) {
    let name = type_name(&context.case.id);
    if !context.touches("/spec")
        || context.verb != ChangeKind::Update
        || !TYPES.iter().any(|pattern| glob(pattern, &name))
    {
        return;
    }
    let may_reach_node = powers(context.after())
        .any(|(field, value)| HOST_FIELDS.contains(&field) && *value != false);
    let says = if powers(context.before()).ne(powers(context.after())) {
        "its pods get other privileges, accounts or Secrets"
    } else if may_reach_node {
        "its pods may have access to their node"
    } else {
        return;
    };
    out.add(MUTATING, POSSIBLE, "pod.embedded", says);
    out.leave_to_people();
}

fn powers(object: &Value) -> impl Iterator<Item = (&str, &Value)> {
    walk(object).flat_map(|part| members(part, "")).filter(|(field, _)| {
        HOST_FIELDS.contains(field)
            || POWER_FIELDS.contains(field)
            || field.to_ascii_lowercase().contains("secret")
    })
}
