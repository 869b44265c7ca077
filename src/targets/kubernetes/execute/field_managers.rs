//! Ensures that a change overrides exactly the field manager conflicts that the plan lists.
//!
//! A change of ownership changes the object's version. The forced write is conditional on the
//! version that the dry run saw, so no new owner can appear in between.

use std::collections::BTreeSet;

use crate::document::effect::Forced;
use crate::targets::kubernetes::client::{Failure, Reason};

/// The conflicting fields (in the server's notation) and their managers from a failed dry run;
/// `None` if it failed for another reason.
pub(super) fn of(failure: &Failure) -> Option<Vec<(String, String)>> {
    match failure.reason() {
        Some(Reason::Conflict(held)) => Some(held.clone()),
        Some(
            Reason::Changed
            | Reason::OtherObject
            | Reason::Exists
            | Reason::Absent
            | Reason::NamespaceAbsent
            | Reason::NamespaceEnding
            | Reason::KindAbsent
            | Reason::Immutable(_)
            | Reason::Invalid
            | Reason::Malformed
            | Reason::NoDryRun
            | Reason::Forbidden
            | Reason::Denied
            | Reason::Unauthorized
            | Reason::Busy
            | Reason::Expired
            | Reason::Other,
        )
        | None => None,
    }
}

/// Describes how the current conflicts differ from the planned ones.
pub(super) fn differ(planned: &[Forced], held: &[Forced]) -> Option<String> {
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
