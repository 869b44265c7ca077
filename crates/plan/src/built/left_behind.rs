//! Recognizes renamed roles and bindings where the controller does not prune. The plan then has no
//! deletion of the old ones, but a record of each.

use countersign_manifest::document::effect::Facts;
use countersign_manifest::document::operation::ResourceRef;
use countersign_risk::objects::assessment::{Assessment, ChangeView};
use countersign_risk::objects::class;
use serde_json::Value;

use super::as_deletion;
use super::records::{LEFT_ACCESS, Record};

/// Assesses the new roles and bindings as if the ones that are left behind were deleted.
pub(super) fn reassess_renamed_access(
    changes: &[ChangeView<'_>],
    facts: &Facts,
    assessments: &mut [Assessment],
) {
    let left: Vec<_> = changes.iter().filter_map(left_access).collect();
    if left.is_empty() {
        return;
    }
    let mut all = changes.to_vec();
    for LeftAccess { record, resource, object } in &left {
        all.push(ChangeView { id: resource.id(), resource, before: object, ..as_deletion(record) });
    }
    let assessed_again = class::classify(&all, facts);
    for ((change, assessment), again) in changes.iter().zip(assessments).zip(assessed_again) {
        if change.id.group == "rbac.authorization.k8s.io" && !change.after.is_null() {
            // A file that could not be read has made the first assessment uncertain.
            let certainty = again.certainty.min(assessment.certainty);
            *assessment = Assessment { certainty, ..again };
        }
    }
}

/// A role, binding or ServiceAccount that leaves Git and stays in the cluster.
struct LeftAccess<'c, 'a> {
    record: &'c ChangeView<'a>,
    resource: ResourceRef,
    object: &'a Value,
}

fn left_access<'c, 'a>(record: &'c ChangeView<'a>) -> Option<LeftAccess<'c, 'a>> {
    if Record::of(&record.id) != Some(Record::Ownership) || !record.after.is_null() {
        return None;
    }
    let object = record.before.get(LEFT_ACCESS)?;
    Some(LeftAccess { record, resource: ResourceRef::from_object(object)?, object })
}
