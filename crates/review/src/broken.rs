//! Shows a build that the change breaks as that error. The plan also has the objects that are now
//! missing from the build, so that breaking a build never needs fewer approvers. They are no
//! deletions, so a folded review only counts them.

use std::collections::BTreeSet;

use countersign_core::document::denial::AcceptableRule;
use countersign_manifest::document::edited_file;
use countersign_manifest::document::effect::{Change, Effect, Flag};
use countersign_policy::verdict::Verdict;

use super::change::ChangeItem;
use super::consequence::Consequence;
use super::span::{Line, Span, fact};
use super::view_model::FindingView;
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
    Some(Consequence { word, class, is_dangerous: true, line, number: 0, count: 0 })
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

/// Takes the missing objects out of `items`, and returns the line that counts them.
pub(super) fn fold_missing(
    effect: &Effect,
    verdict: Option<&Verdict>,
    items: &mut Vec<ChangeItem>,
) -> Option<Line> {
    let change_of = |item: &ChangeItem| effect.changes.get(item.index);
    let missing: BTreeSet<String> = items
        .extract_if(.., |item| change_of(item).is_some_and(|change| is_missing(effect, change)))
        .filter_map(|item| Some(change_of(&item)?.id.to_string()))
        .collect();
    if missing.is_empty() {
        return None;
    }
    let objects = labels::count(missing.len() as u64, "object");
    let text = format!("{objects}, which classes and policies count as deleted to be safe");
    let mut line = fact("Not built: ", text);
    let denials =
        verdict.into_iter().flat_map(|verdict| verdict.deny.iter().chain(&verdict.accepted));
    let about_them = denials.filter(|finding| missing.contains(&finding.change));
    let rules: BTreeSet<&String> = about_them.map(|finding| &finding.rule).collect();
    for (position, rule) in rules.into_iter().enumerate() {
        line.push(Span::text(if position == 0 { "; denied by " } else { ", " }));
        line.push(Span::name(rule));
    }
    line.push(Span::text("."));
    Some(line)
}

/// Leaves only the name of the policy in the finding whose message the first sentence has.
pub(super) fn shorten_first_finding(effect: &Effect, findings: &mut [FindingView]) {
    let Some(first) = effect.build_errors().next() else { return };
    let rule = AcceptableRule::WillNotApply;
    let name = Span::name(format!("{}.{rule}", rule.package()));
    let parts = [first.subject.as_str(), "will not apply", &first.place(), &first.message];
    let message = Vec::from_iter(parts.into_iter().filter(|part| !part.is_empty())).join(": ");
    for finding in findings {
        if finding.rule.first() == Some(&name) && finding.message == [Span::prose(&message)] {
            finding.message.clear();
        }
    }
}
