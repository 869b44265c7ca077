//! Ensures that a change overrides exactly the field manager conflicts that the plan lists.
//!
//! A change of ownership changes the object's version. The forced write is conditional on the
//! version that the dry run saw, so no new owner can appear in between.

use std::collections::BTreeSet;

use countersign_manifest::document::effect::Forced;

/// Describes how the current conflicts differ from the planned ones.
pub(super) fn describe_difference(planned: &[Forced], held: &[Forced]) -> Option<String> {
    let planned: BTreeSet<&Forced> = planned.iter().collect();
    let held: BTreeSet<&Forced> = held.iter().collect();
    let words = |one: &&Forced| format!("{} of {:?}", one.path, one.manager);
    if let Some(more) = held.difference(&planned).next() {
        return Some(format!(
            "it would also take over {}, which the plan does not say",
            words(more)
        ));
    }
    let less = planned.difference(&held).next();
    less.map(|less| format!("{} is not there to be taken over any more", words(less)))
}
