//! Builds the operation that gives some fields of an object other values, for undo and restore.

use std::collections::BTreeSet;

use countersign_core::document::ids::Label;
use countersign_ledger::applied::{FieldPath, Group};
use countersign_manifest::document::operation::{
    Action, Consent, Operation, Patch, PatchBody, ResourceRef,
};
use countersign_manifest::mask;
use serde_json::{Value, json};

use crate::plan::cluster::helm_clients::helm_managers;

/// New values for fields; `None` removes one.
pub(super) struct FieldEdits<'e> {
    pub(super) values: Vec<(FieldPath, Option<Value>)>,
    /// The object that the values are from.
    pub(super) like: &'e Value,
    /// The object in the cluster. It is not masked, and only tells where its fields are.
    pub(super) live: &'e Value,
}

/// An operation that may replace its object, if that is the only way.
pub(super) fn replacing(id: Label, action: Action) -> Operation {
    Operation { replace: Consent::Allowed, ..Operation::new(id, action) }
}

impl FieldEdits<'_> {
    /// An `apply` of `body` with these values, after which the fields have the owner that they would
    /// have after any other apply.
    pub(super) fn into_apply(self, id: Label, mut body: Value) -> Operation {
        let mut removes = Vec::new();
        for (path, value) in self.values {
            removes.extend(path.pointer(self.live).filter(|_| value.is_none()));
            path.set(value, self.like, &mut body);
        }
        let is_helms =
            Group::named_by(self.live).any(|group| matches!(group, Group::Release { .. }));
        let succeeds =
            if is_helms { helm_managers(self.live, &BTreeSet::new()) } else { Vec::new() };
        Operation { removes, succeeds, ..replacing(id, Action::Apply(body)) }
    }

    /// A `patch`, for an object that no plan has applied as a whole.
    pub(super) fn into_patch(self, id: Label, resource: ResourceRef) -> Operation {
        let mut object = self.live.clone();
        let steps: Vec<Value> = self
            .values
            .into_iter()
            .flat_map(|(path, value)| path.patch(value, self.like, &mut object))
            .collect();
        let patch = if steps.is_empty() {
            Patch::Merge(json!({}))
        } else {
            Patch::Operations(steps.into())
        };
        replacing(id, Action::Patch(PatchBody { resource, patch }))
    }
}

/// The body that creates an object of a plan again; `None` if it has hidden values.
pub(super) fn body_from_result(result: &Value) -> Option<Value> {
    let mut body = result.clone();
    if body.get("kind").is_some_and(|kind| kind == "Job")
        && body.pointer("/spec/manualSelector") != Some(&json!(true))
    {
        // The server derives these from the uid.
        FieldPath::of(["spec", "selector"]).set(None, result, &mut body);
        for label in ["controller-uid", "batch.kubernetes.io/controller-uid"] {
            FieldPath::of(["metadata", "labels", label]).set(None, result, &mut body);
            FieldPath::of(["spec", "template", "metadata", "labels", label])
                .set(None, result, &mut body);
        }
    }
    (!mask::is_incomplete(&body)).then_some(body)
}
