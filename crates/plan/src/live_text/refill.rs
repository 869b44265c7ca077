//! Puts the cluster's current text into a plan that is partly applied, and so cannot be made again.

use std::collections::BTreeMap;
use std::sync::Arc;

use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::content::Content;
use countersign_manifest::document::plan::PlanDocument;
use countersign_risk::objects::validate::DeriveError;
use serde_json::Value;

use super::{MARKER, fields, recorded_facts};
use crate::derive::{self, DerivedPlan, ObservedPlan};
use crate::sealed_plan::to_observed_change;

/// Derives a plan again with the text of the `live` objects in place of its markers.
pub(crate) fn derive_with(
    plan: &PlanDocument,
    live: &BTreeMap<ResourceId, Value>,
) -> Result<DerivedPlan, DeriveError> {
    let PlanDocument { proposal, effect, .. } = plan;
    let mut changes = Vec::with_capacity(effect.changes.len());
    for change in &effect.changes {
        let mut observed = to_observed_change(change);
        if let Some(object) = live.get(&change.id) {
            refill(Arc::make_mut(&mut observed.before), object);
            refill(Arc::make_mut(&mut observed.after), object);
        }
        changes.push(observed);
    }
    let observed = ObservedPlan {
        proposal,
        target: effect.target.clone(),
        changes,
        content: Content::Objects,
        masking: effect.masking.clone(),
    };
    derive::derive(observed, |_| Ok(recorded_facts(effect)))
}

/// A marker stays where `live` has no text. The executor finds that to be drift.
fn refill(planned: &mut Value, live: &Value) {
    match (planned, live) {
        (Value::String(planned), Value::String(text)) if *planned == MARKER => {
            planned.clone_from(text);
        }
        (Value::Object(planned), Value::Object(members)) => {
            for (name, planned) in planned {
                if let Some(member) = members.get(name) {
                    refill(planned, member);
                }
            }
        }
        (Value::Array(planned), Value::Array(items)) => {
            let positions = fields::counterparts(planned, items);
            for (planned, position) in planned.iter_mut().zip(positions) {
                if let Some(item) = position.and_then(|position| items.get(position)) {
                    refill(planned, item);
                }
            }
        }
        _ => {}
    }
}
