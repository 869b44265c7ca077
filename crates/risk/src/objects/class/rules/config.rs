//! Rules for ConfigMaps and Secrets: deleted objects or keys that are still referenced.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::collect::CollectMap as _;
use countersign_manifest::document::effect::{Edge, Flag};
use serde_json::{Value, json};

use crate::objects::class::aliases::{DATA_LOSS, DISRUPTIVE, OUTAGE, POSSIBLE};
use crate::objects::class::change_kind::ChangeKind;
use crate::objects::class::rule_context::{Findings, RuleContext};
use crate::objects::facts::{DATA_FIELDS, edge_types, removed_keys};
use crate::objects::object_fields::{controller, has_values_in_file, members, text};
use crate::rules::quote;
use crate::rules::references::type_name;

pub(super) fn evaluate(context: &RuleContext<'_>, out: &mut Findings) {
    let row = match (context.group(), context.kind()) {
        ("", "ConfigMap") => edge_types::CONFIG,
        ("", "Secret") => edge_types::SECRET,
        _ => return,
    };
    let id = &context.case.id;
    if id.kind == "ConfigMap"
        && (id.namespace.as_str(), id.name.as_str()) == ("kube-system", "aws-auth")
        && !super::cluster_settings::admits_nobody_new(context)
    {
        out.flag(
            Flag::Escalation,
            "config.aws-auth",
            "decides which AWS identities may use the cluster",
        );
    }
    let needed = |edge: &&Edge| edge.after && !edge.optional;
    match context.verb {
        ChangeKind::Delete => {
            // Kubernetes recreates the root CA ConfigMap immediately.
            let root = id.kind == "ConfigMap" && id.name == "kube-root-ca.crt";
            let whole = |edge: &&Edge| edge_types::part(&edge.by).is_empty();
            if !root && let Some(edge) = context.incoming(row).filter(whole).find(needed) {
                let user = quote::object(&edge.from);
                let says = format!("{user} still needs it, so its pods cannot start again");
                out.add(OUTAGE, POSSIBLE, "config.needed", says);
            }
            if id.kind == "Secret" {
                classify_secret_deletion(context, out);
            }
        }
        ChangeKind::Update => {
            let removed = removed_keys(context.case);
            let part = |edge: &&Edge| removed.contains(edge_types::part(&edge.by));
            if let Some(edge) = context.incoming(row).filter(part).find(needed) {
                let key = quote::name(edge_types::part(&edge.by));
                let says = format!(
                    "{} still needs the key {key}, so its pods cannot start again",
                    quote::object(&edge.from)
                );
                out.add(OUTAGE, POSSIBLE, "config.key-needed", says);
            }
            if id.kind == "Secret" && gets_first_values(context) {
                out.withdraw(&[], &[Flag::Irreversible]);
                // A controller may have filled it.
                out.leave_to_people();
            }
            check_variables(context, out);
            if id.kind == "ConfigMap" {
                super::cluster_settings::check(context, out);
            }
            // Reloaders compare the data. A build hides those of a Secret.
            let may_change_data =
                id.kind == "Secret" || context.differs("/data") || context.differs("/binaryData");
            if may_change_data && context.incoming(edge_types::RELOAD).any(|edge| edge.after) {
                out.add(
                    DISRUPTIVE,
                    POSSIBLE,
                    "config.reloads",
                    "a controller may restart the pods that read it",
                );
            }
        }
        ChangeKind::Create | ChangeKind::Replace | ChangeKind::NoOp => {}
    }
}

/// Whether a Secret had no value that an update could lose, and can be emptied again.
fn gets_first_values(context: &RuleContext<'_>) -> bool {
    let is_empty = |values: &Value| values.is_null() || *values == json!({});
    let mut old_values =
        ["data", "stringData"].into_iter().filter_map(|field| context.before().get(field));
    let gets_values = context.differs("/data") || context.differs("/stringData");
    let has_own_rules = context.case.rules.has_own_entry(&type_name(&context.case.id));
    gets_values && !has_own_rules && old_values.all(is_empty) && !context.differs("/immutable")
}

/// Pods that take all keys as variables start without a removed one. Only the program knows whether it
/// reads that name, so this is no alarm unless their manifest has it. If the value moves to another key it is still needed, and people sign.
fn check_variables(context: &RuleContext<'_>, out: &mut Findings) {
    if let Some(edge) = context.incoming(edge_types::EXPANDS).next() {
        let (user, key) = (quote::object(&edge.from), quote::name(edge_types::part(&edge.by)));
        let says = format!("{user} still uses the variable {key}, and loses it at its next start");
        return out.add(OUTAGE, POSSIBLE, "config.variable-removed", says);
    }
    let Some(reader) = context.incoming(edge_types::VARIABLES).next() else { return };
    let values =
        |object| DATA_FIELDS.iter().flat_map(move |field| members(object, &format!("/{field}")));
    let old: BTreeMap<&str, &Value> = values(context.before()).collect_map();
    let added: BTreeSet<Option<&str>> = values(context.after())
        .filter(|(key, _)| !old.contains_key(key))
        .map(|(_, value)| value.as_str())
        .collect();
    let mut removed = removed_keys(context.case);
    let lost: BTreeSet<&str> =
        context.incoming(edge_types::VARIABLES).map(|edge| edge_types::part(&edge.by)).collect();
    removed.retain(|key| lost.contains("") || lost.contains(key));
    let renamed = removed
        .iter()
        .find(|key| old.get(**key).is_some_and(|value| added.contains(&value.as_str())));
    let Some(key) = renamed.or(removed.first()) else { return };
    if renamed.is_some() {
        out.leave_to_people();
    }
    let user = quote::object(&reader.from);
    let says = format!("{user} loses the variable {} at its next start", quote::name(key));
    out.add(DISRUPTIVE, POSSIBLE, "config.variable-removed", says);
}

/// Classifies the deletion of a Secret by its type and owner.
fn classify_secret_deletion(context: &RuleContext<'_>, out: &mut Findings) {
    let before = context.before();
    let (class, certainty, says) = match text(before, "/type") {
        "kubernetes.io/service-account-token" => (OUTAGE, POSSIBLE, "its token no longer works"),
        "helm.sh/release.v1" => {
            (DATA_LOSS, POSSIBLE, "Helm can no longer roll back to this revision")
        }
        _ if context.plan().other_generation(&context.case.id).is_some() => {
            (DISRUPTIVE, POSSIBLE, "is generated anew under another name")
        }
        _ if controller(before).is_some() => (DISRUPTIVE, POSSIBLE, "its controller recreates it"),
        _ if !context.has_server_preview() && has_values_in_file(before) => {
            out.withdraw(&["secret.delete"], &[]);
            let says = "what still reads it fails; its values stay in Git's history";
            return out.add(OUTAGE, POSSIBLE, "secret.withdrawn", says);
        }
        // A plan has these masked, and so cannot tell a value from a variable.
        _ if !context.has_server_preview() => (
            DATA_LOSS,
            POSSIBLE,
            "loses values that were generated or filled in, if it has any; those that are written in Git stay in its history",
        ),
        _ => (DATA_LOSS, POSSIBLE, "its values are lost, unless they are stored elsewhere"),
    };
    out.add(class, certainty, "secret.deleted", says);
}
