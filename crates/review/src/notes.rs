//! Notes about a plan as a whole.

use std::collections::BTreeSet;

use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::effect::{Effect, Flag, UnreadFile};
use countersign_manifest::document::stack::Stack;
use countersign_plan::check;

use super::change::ChangeItem;
use super::source_diffs::name_of_built_file;
use super::span::{Line, MAX_NAMES, Span, comma_list};
use super::{Detail, built, dependency_paths, labels, lost_comments};

/// The chains of unchanged objects that are affected, beyond those that the changes name.
pub(super) fn further_dependents(
    effect: &Effect,
    changes: &[ChangeItem],
    detail: Detail,
) -> Vec<Line> {
    let told: BTreeSet<&ResourceId> = changes.iter().flat_map(|item| &item.dependents).collect();
    dependency_paths::lines(effect, &told, detail)
}

/// Returns one line per note.
pub(super) fn plan_notes(
    effect: &Effect,
    changes: &[ChangeItem],
    losses: &lost_comments::LostComments,
    detail: Detail,
) -> Vec<Line> {
    let mut remarks = Vec::new();
    let impact = &effect.impact;
    remarks.extend(built::notes(effect, detail));
    if effect.has_flag(Flag::PartialPlan) {
        remarks.push(vec![Span::text(format!("Flag {}.", labels::flag(Flag::PartialPlan)))]);
    }
    remarks.extend(
        effect.stack().into_iter().flat_map(stack_notes).map(|says| vec![Span::text(says)]),
    );
    if !impact.unresolved.is_empty() {
        let mut line = vec![Span::text("Could not be read, although the plan needs it: ")];
        line.extend(comma_list(&impact.unresolved, detail, |what| Span::prose(what)));
        remarks.push(line);
    }
    remarks.extend(unread_notes(effect, detail));
    if impact.truncated {
        remarks.push(vec![Span::text(
            "Too many objects depend on these changes to list them all: more may be affected.",
        )]);
    }
    remarks.extend(lost_comment_notes(losses, detail));
    if !effect.complete && !changes.iter().any(ChangeItem::is_blocked) {
        remarks
            .push(vec![Span::text("This plan is not complete: it can be reviewed, not applied.")]);
    }
    remarks
}

/// The files that could not be searched for references to the changed objects.
fn unread_notes(effect: &Effect, detail: Detail) -> Vec<Line> {
    let unread = &effect.unread;
    // The files of a build are not in the repository, so their names help nobody at first.
    if detail != Detail::Full && check::of(&effect.target).has_built_files(&effect.target) {
        let objects = labels::count(unread.len() as u64, "rendered object");
        let says =
            format!("Not searched for references to the changes: {objects} (--full says why).");
        return Vec::from_iter((!unread.is_empty()).then(|| vec![Span::text(says)]));
    }
    let (mut remarks, most) = (Vec::new(), detail.limit(MAX_NAMES));
    for UnreadFile { path, cause } in unread.iter().take(most) {
        let told = [
            Span::text("Not read, and may refer to a changed object: "),
            Span::name(name_of_built_file(&effect.target, path).as_ref().unwrap_or(path)),
            Span::text(": "),
            Span::prose(cause),
        ];
        remarks.push(told.to_vec());
    }
    if let more @ 1.. = unread.len().saturating_sub(most) {
        let more = labels::count(more as u64, "more file");
        remarks.push(vec![Span::text(format!("and {more} that could not be read."))]);
    }
    remarks
}

/// Notes on non-default deployment options of a stack.
fn stack_notes(stack: &Stack) -> impl Iterator<Item = &'static str> {
    let express = (!stack.waits_until_ready()).then_some(
        "Express mode: it counts as done once the resources are configured, without waiting \
         for them to be ready.",
    );
    let keeps = stack
        .is_rollback_disabled()
        .then_some("If it fails, what was done stays: nothing is rolled back.");
    express.into_iter().chain(keeps)
}

/// Lists files with lost comments that cannot be attributed to an object.
fn lost_comment_notes(losses: &lost_comments::LostComments, detail: Detail) -> Vec<Line> {
    let (counted, unread): (Vec<_>, Vec<_>) =
        losses.files.iter().map(|(path, loss)| (path, *loss)).partition(|(_, loss)| loss.is_some());
    let lines = [
        (counted, "Comments are lost, because a document is rewritten: "),
        (unread, "Comments cannot be counted: "),
    ];
    let lines = lines.into_iter().filter(|(files, _)| !files.is_empty());
    lines
        .map(|(files, told)| {
            let mut line = vec![Span::text(told)];
            line.extend(comma_list(&files, detail, |(path, _)| Span::name(*path)));
            line
        })
        .collect()
}
