//! Shows a build that the change breaks as that error. The plan also has the objects that are now
//! missing from the build, so that breaking a build never needs fewer approvers. They are no
//! deletions, so a folded review only counts them.

use countersign_manifest::document::edited_file;
use countersign_manifest::document::effect::{Change, Effect, Flag};

use super::consequence::Consequence;
use super::span::{Line, Span};
use super::{labels, unbuilt};

/// The first sentence of the review; `None` if the change breaks no build.
pub(super) fn lead(effect: &Effect) -> Option<Consequence> {
    let mut errors = effect.build_errors();
    let first = errors.next()?;
    let mut line = Line::new();
    if !first.file.is_empty() {
        line.extend([Span::name(first.place()), Span::text(": ")]);
    }
    line.push(Span::prose(&first.message));
    line.push(Span::text(", so "));
    line.push(match first.subject.as_str() {
        "" => Span::text("the target"),
        application => super::built::name_application(application),
    });
    line.push(Span::text(" cannot be built"));
    if let more @ 1.. = errors.count() {
        line.push(Span::text(format!("; {}", labels::count(more as u64, "more error"))));
    }
    line.push(Span::text("."));
    let (word, class) = ("BROKEN".to_owned(), effect.worst_class());
    Some(Consequence { word, class, is_dangerous: true, line, count: 0 })
}

/// Whether an object is in the plan only because the broken build lacks it.
pub(super) fn is_missing(effect: &Effect, change: &Change) -> bool {
    let is_of_overlay = || {
        effect.target.source_scope().is_some()
            && change.after.is_null()
            && change.flags.contains(&Flag::EffectUnknown)
            && change.id.group != edited_file::GROUP
    };
    effect.is_broken() && (unbuilt::is_unbuilt(effect, change) || is_of_overlay())
}
