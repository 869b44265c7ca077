//! Applies what a CustomResourceDefinition in the folder says about the fields of its kind.

use countersign_manifest::document::effect::Edge;
use serde_json::Value;

use crate::objects::class::aliases::{CERTAIN, DISRUPTIVE, OUTAGE, POSSIBLE, UNKNOWN};
use crate::objects::class::field_diff::ChangedField;
use crate::objects::class::rule_context::{Findings, RuleContext};
use crate::objects::facts::edge_types;
use crate::rules::quote;

/// Classifies an edit of an immutable field, and a lower replica count. Returns whether the field is
/// one of these.
pub(super) fn classify_field(
    context: &RuleContext<'_>,
    changed: &ChangedField<'_>,
    out: &mut Findings,
) -> bool {
    let path = &changed.pointer;
    let names_field =
        |edge: &Edge| edge_types::part(&edge.by).parse().is_ok_and(|named| path.is_within(&named));
    let field = quote::field(path.as_str());
    if context.outgoing(edge_types::IMMUTABLE).any(names_field) {
        let says = format!(
            "its definition makes {field} immutable: the update is refused until it is deleted and created again"
        );
        out.add_at(path, OUTAGE, POSSIBLE, "definition.immutable", says);
        return true;
    }
    if context.outgoing(edge_types::SCALE_PATH).any(names_field)
        && let Some(old) = changed.before.and_then(Value::as_i64)
        && let Some(new) = changed.after.and_then(Value::as_i64)
        && new < old
    {
        // Only the operator knows what becomes of the data of the replicas that go.
        let (class, certainty, effect) = match new {
            0 => (OUTAGE, CERTAIN, "all its pods stop"),
            _ => (DISRUPTIVE, UNKNOWN, "runs fewer pods"),
        };
        let says = format!("{effect} ({field}: {old} to {new})");
        out.add_at(path, class, certainty, "definition.replicas", says);
        return true;
    }
    false
}
