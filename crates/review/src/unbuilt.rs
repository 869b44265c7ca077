//! Tells of objects that are only missing from a plan's new side because a build fails. Policies
//! judge them as deleted, and a review must not read as if they were.

use std::collections::BTreeSet;

use countersign_manifest::document::effect::{Certainty, Change, Class, Effect};
use countersign_plan::built::marks::{self, Cause};
use countersign_plan::diff;

use super::Detail;
use super::built::name_application;
use super::change::ChangeItem;
use super::span::{Line, Span, comma_list};
use crate::verb::Verb;

/// Whether a change is that of such an object.
pub(super) fn is_unbuilt(effect: &Effect, change: &Change) -> bool {
    let cause = Cause::of(&change.before).filter(|_| effect.target.is_entry_point());
    cause == Some(Cause::Unbuilt)
        || (matches!(cause, Some(Cause::Moved | Cause::Shared)) && only_seems_moved(effect, change))
}

/// Whether another application has the same object, and its owner lacks it because its build is broken.
fn only_seems_moved(effect: &Effect, change: &Change) -> bool {
    effect.build_errors().any(|error| error.subject == marks::owner(&change.before))
        && diff::fields(&change.before, &change.after)
            .iter()
            .all(|field| marks::is_mark(&field.path))
}

/// Takes out what only holds for a real deletion.
pub(super) fn retell(item: &mut ChangeItem) {
    item.verb = Verb::Unbuilt;
    // Each is as uncertain as the others, so they can share a row.
    item.certainty = Certainty::Unknown;
    item.cascade.clear();
}

/// The sentence about `objects` of one application, without its full stop.
pub(super) fn sentence(owner: &str, objects: Line, worst: Class) -> Line {
    let mut line = vec![Span::text("Cannot render "), name_application(owner)];
    line.push(Span::text(", so nothing shows what happens to "));
    line.extend(objects);
    if worst >= Class::Outage {
        let risk = if worst == Class::DataLoss { "loss of data" } else { "outage" };
        line.push(Span::text(format!(": policies treat that as a possible {risk}")));
    }
    line
}

/// The applications whose objects are missing; `None` if there are none.
pub(super) fn applications(effect: &Effect) -> Option<Line> {
    let changes = effect.changes.iter().filter(|change| is_unbuilt(effect, change));
    let owners: BTreeSet<&str> = changes.map(|change| marks::owner(&change.before)).collect();
    let owners = Vec::from_iter(owners);
    (!owners.is_empty())
        .then(|| comma_list(&owners, Detail::Folded, |owner| name_application(owner)))
}
