//! Tells of the parts of a plan that could not be built. Policies count their objects as deleted,
//! and a review must not read as if they were.

use countersign_manifest::document::build_gap::BuildGap;
use countersign_manifest::document::edited_file;
use countersign_manifest::document::effect::{Change, Class, Effect, Flag};

use super::{ChangeContext, group_by};
use crate::built::Story;
use crate::change::ChangeItem;
use crate::span::{Line, Span, comma_list};
use crate::{Detail, labels, unbuilt};

/// Whether an item stands for a gap, and not for a known change.
pub(super) fn is_unread(effect: &Effect, item: &ChangeItem) -> bool {
    is_application(item) || is_missing(effect, item)
}

/// An application that cannot be built. One that is also uninstalled is a known change.
fn is_application(item: &ChangeItem) -> bool {
    item.story == Some(Story::UnknownEffect) && item.class < Class::DataLoss
}

/// An object that is only missing from the new side because that does not build.
fn is_missing(effect: &Effect, item: &ChangeItem) -> bool {
    item.is_unbuilt()
        || effect
            .changes
            .get(item.index)
            .is_some_and(|change| lacks_in_broken_build(effect, change))
}

/// The plan of a broken build has the objects that are now missing, so that breaking a build never
/// needs fewer approvers. They are no deletions.
fn lacks_in_broken_build(effect: &Effect, change: &Change) -> bool {
    let is_of_overlay = effect.target.source_scope().is_some()
        && change.after.is_null()
        && change.flags.contains(&Flag::EffectUnknown)
        && change.id.group != edited_file::GROUP;
    (is_of_overlay || unbuilt::is_unbuilt(effect, change)) && effect.is_broken()
}

/// The application or folder that the headline names.
pub(super) fn first_name(effect: &Effect, items: &[ChangeItem]) -> Option<Span> {
    let application = items.iter().find(|item| is_application(item));
    let name = application.map(|item| Span::Object(item.id.clone()));
    let name = name.or_else(|| unbuilt::applications(effect)?.into_iter().next());
    name.or_else(|| (!effect.target.unbuilt_reason().is_empty()).then(|| Span::text("a target")))
}

/// One line for each reason why something was not built, and one for the missing objects.
pub(super) fn lines(
    effect: &Effect,
    items: &[ChangeItem],
    context: ChangeContext<'_>,
) -> Vec<Line> {
    let mut lines = Vec::new();
    // The error of a broken build is told already.
    if !effect.is_broken() {
        let applications = items.iter().filter(|item| is_application(item));
        let reasons =
            applications.filter_map(|item| Some((reason_of(effect, item, context)?, &item.id)));
        for (reason, ids) in group_by(reasons) {
            let mut line = vec![Span::text("EFFECT-UNKNOWN: ")];
            line.extend(comma_list(&ids, context.detail, |id| Span::Object((*id).clone())));
            line.extend(reason);
            lines.push(line);
        }
        let reason = effect.target.unbuilt_reason();
        if !reason.is_empty() {
            lines.push(vec![Span::text("EFFECT-UNKNOWN: "), Span::prose(reason)]);
        }
    }
    let notes = items.iter().filter(|item| is_application(item)).flat_map(|item| &item.notes);
    lines.extend(notes.cloned());

    let missing: Vec<_> =
        items.iter().filter(|item| !is_application(item)).map(|item| &item.id).collect();
    if !missing.is_empty() {
        let objects = labels::count(missing.len() as u64, "object");
        let text =
            format!("Not built: {objects}, which classes and policies count as deleted to be safe");
        let mut line = vec![Span::text(text)];
        if context.detail == Detail::Full {
            line.push(Span::text(": "));
            line.extend(comma_list(&missing, context.detail, |id| Span::Object((*id).clone())));
        }
        lines.push(line);
    }
    lines
}

/// Why an application cannot be built, after its name; `None` if the gaps of the review tell all that.
fn reason_of(effect: &Effect, item: &ChangeItem, context: ChangeContext<'_>) -> Option<Line> {
    let change = effect.changes.get(item.index)?;
    let gap = BuildGap::of(&change.before, &change.after);
    let reasons = gap.reasons_beyond(context.build_notes);
    if reasons.is_empty() {
        return None;
    }
    let qualifier = if change.after.is_null() {
        ", before this change: "
    } else if gap.may_read_any_file() {
        ", which may read any file: "
    } else {
        ": "
    };
    Some(vec![Span::text(qualifier), Span::prose(reasons.join("; "))])
}
