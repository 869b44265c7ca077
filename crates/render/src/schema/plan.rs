//! Validates the objects that a plan writes against their schemas. A cluster does this itself, but
//! errors in a folder of manifests would go unnoticed until deployment.

use countersign_core::document::ids::ResourceId;
use countersign_manifest::diagnostic::Problem;
use countersign_manifest::document::plan::PlanDocument;
use countersign_manifest::object;

use crate::schema::{self, Mismatch};

/// All schema violations that the plan introduces.
pub fn mismatches(plan: &PlanDocument) -> Vec<(ResourceId, Problem)> {
    // Other targets validate what they are sent.
    if plan.effect.target.folder().is_none() {
        return Vec::new();
    }
    let changes = plan.effect.changes.iter().filter(|change| !change.after.is_null());
    let found = changes.flat_map(|change| {
        let mut all = schema::introduced(&change.before, &change.after);
        // A new or edited file may be incomplete on purpose, as the base of an overlay is.
        if !change.before.is_null() && plan.proposal.edit().is_none() {
            all.extend(schema::pods::introduced(&change.before, &change.after));
        }
        all.into_iter().map(|Mismatch { pointer, message, hint, .. }| {
            let message = format!("{message}, in {}", object::display_id(&change.id));
            (change.id.clone(), Problem::new(message).at_pointer(pointer).hint(hint))
        })
    });
    found.collect()
}
