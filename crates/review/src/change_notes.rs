//! Explanatory notes for one change.

use std::collections::BTreeMap;

use countersign_core::document::ids::{Label, Pointer, ResourceId};
use countersign_manifest::document::build_gap::BuildGap;
use countersign_manifest::document::edited_file;
use countersign_manifest::document::effect::{Because, Change, Class, PreviewState, Step};
use countersign_manifest::document::json::list;
use countersign_manifest::document::root_module::PlannedChange;
use countersign_manifest::document::stack::STACK_GROUP;
use countersign_manifest::hook;
use countersign_plan::built::marks::Cause;
use countersign_plan::built::records::Record;
use countersign_risk::objects::assessment::{Assessment, Reason};

use super::field_change::FieldView;
use super::span::{Line, MAX_NAMES, Span, comma_list, listing};
use super::view_model::{Quote, quote};
use super::{Detail, labels};

/// Rules about how firmly code is pinned. They qualify a change, and are not what it does.
const CAVEAT_RULES: [&str; 5] = [
    "pod.image-unpinned",
    "module.unpinned",
    "module.unlocked",
    "module.bundled",
    "module.overridden",
];
/// Nothing that merges an edit deletes the old object.
const REPLACED_BY_DEPLOYER: &str = "The old object must be deleted first: by Flux with force, by Argo CD with Force=true,Replace=true, or else by hand.";
/// Rules that [`origin`] says better.
const ORIGIN_RULES: [&str; 3] = ["module.moved", "module.moved-from", "module.imported"];

/// What the rules say that the change does, the worst first.
pub(super) fn explanations(assessment: Option<&Assessment>) -> Vec<Span> {
    let mut effects = Vec::new();
    let reasons = assessment.into_iter().flat_map(|assessment| &assessment.reasons);
    for reason in reasons.filter(|reason| is_effect(reason)) {
        let span = Span::explanation(&reason.says);
        if !effects.contains(&span) {
            effects.push(span);
        }
    }
    effects
}

/// Whether a reason says what the change does.
pub(super) fn is_effect(reason: &Reason) -> bool {
    let rule = reason.rule.as_str();
    !reason.says.is_empty() && !CAVEAT_RULES.contains(&rule) && !ORIGIN_RULES.contains(&rule)
}

/// Notes on where a module's resource comes from, and why the program replaces it.
pub(super) fn origin(planned: &PlannedChange) -> Vec<Line> {
    let PlannedChange { moved_from, imports, reason, .. } = planned;
    let named = [("Moved from ", moved_from), ("Imported: it exists already, as ", imports)];
    let named = named.into_iter().filter(|(_, name)| !name.is_empty());
    let because = match reason.as_str() {
        "replace_because_tainted" => Some("Replaced because it is tainted."),
        "replace_by_request" => Some("Replaced on request."),
        "replace_by_triggers" => Some("Replaced because of `replace_triggered_by`."),
        _ => None,
    };
    let named =
        named.map(|(words, name)| vec![Span::text(words), Span::name(name), Span::text(".")]);
    named.chain(because.map(|text| vec![Span::text(text)])).collect()
}

/// One line for each rule that classified the change.
pub(super) fn reasons(judgement: &Assessment) -> Vec<Line> {
    let told = |reason: &Reason| {
        let Reason { rule, class, certainty, path, says } = reason;
        let word = labels::class_of(*class, Some(judgement));
        let mut line = vec![Span::text(format!("{word} by risk rule ")), Span::name(rule)];
        line.extend(labels::certainty(*certainty).map(|word| Span::text(format!(", {word}"))));
        if !path.as_str().is_empty() {
            line.extend([Span::text(", at "), Span::name(path.to_string())]);
        }
        if !says.is_empty() {
            line.extend([Span::text(": "), Span::explanation(says)]);
        }
        line
    };
    judgement.reasons.iter().map(told).collect()
}

/// Notes on a blocked, deferred or unavailable preview.
pub(super) fn preview(change: &Change) -> Vec<Line> {
    if let Some(line) = describe_deferral(change) {
        return vec![line];
    }
    let because = Span::prose(change.preview.because.as_str());
    let told = match change.preview.state {
        PreviewState::Local if !change.preview.because.is_empty() => {
            "Shown from the templates".to_owned()
        }
        PreviewState::Server | PreviewState::Local => return Vec::new(),
        PreviewState::Blocked => "Blocked".to_owned(),
        PreviewState::Unpreviewable => "The target cannot preview this".to_owned(),
        PreviewState::Deferred => {
            "Shown as requested; evaluated once what it needs is made".to_owned()
        }
    };
    if change.preview.because.is_empty() {
        return vec![vec![Span::text(format!("{told}."))]];
    }
    vec![vec![Span::text(format!("{told}: ")), because]]
}

/// Explains what a deferred preview waits for, if the cause is a known one.
fn describe_deferral(change: &Change) -> Option<Line> {
    if change.preview.state != PreviewState::Deferred {
        return None;
    }
    let by = change.preview.by.parse::<ResourceId>().ok()?;
    if by == change.id {
        let told = "Shown as requested; what the target adds is known once the old one is gone.";
        return Some(vec![Span::text(told)]);
    }
    let what = match &change.preview.because {
        Because::Namespace => "its namespace",
        Because::Kind => "its kind",
        Because::Evaluated
        | Because::Replacement
        | Because::NoChangeSet
        | Because::AbsentFromChangeSet
        | Because::Text(_) => return None,
    };
    Some(vec![
        Span::text("Shown as requested; what the target adds is known once "),
        Span::text(format!("{what}, ")),
        Span::Object(by),
        Span::text(", is created."),
    ])
}

/// Notes on replacement, deletion and field ownership.
pub(super) fn object(
    change: &Change,
    in_tree: bool,
    is_refused: bool,
    detail: Detail,
) -> Vec<Line> {
    let mut notes = Vec::new();
    // A hook is made anew for each run, whatever changes in it.
    if !(change.replace_paths.is_empty() || (in_tree && hook::is_made_anew(&change.after))) {
        let replaced = change.actions == [Step::Delete, Step::Create] && !is_refused;
        let of_stack = change.id.group == STACK_GROUP;
        let is_left_to_deployer = in_tree && change.preview.state == PreviewState::Local;
        let (before, behind) = match (replaced, of_stack) {
            (true, true) => {
                let behind = ", which cannot be changed in place; then the old one is deleted.";
                ("Recreated because of ", behind)
            }
            (true, false) if is_left_to_deployer => {
                ("Must be recreated because of ", ", which cannot be changed in place.")
            }
            (true, false) => {
                ("Deleted and recreated because of ", ", which cannot be changed in place.")
            }
            (false, true) => {
                let behind = ": the service decides that when it applies the change.";
                ("May be recreated because of ", behind)
            }
            (false, false) => ("Cannot be changed in place: ", "."),
        };
        let mut line = vec![Span::text(before)];
        line.extend(pointers(&change.replace_paths, detail));
        line.push(Span::text(behind));
        notes.push(line);
        let goes_anyway = Cause::of(&change.before).is_some_and(Cause::creates_anew)
            || hook::expires(&change.before);
        if is_left_to_deployer && !goes_anyway {
            notes.push(vec![Span::text(REPLACED_BY_DEPLOYER)]);
        }
    }
    let finalizers = list(&change.before, "/metadata/finalizers").iter();
    let finalizers = finalizers.filter_map(|one| Some(vec![Span::name(one.as_str()?)]));
    if !in_tree && change.actions.contains(&Step::Delete) {
        let lead = "Deleted only when its finalizers are done: ";
        notes.extend(listing(lead, finalizers, detail.limit(MAX_NAMES)));
    }
    if let Some(text) = labels::propagation(change).filter(|_| !in_tree) {
        notes.push(vec![Span::text(text)]);
    }
    notes.extend(takeovers(change, detail));
    if !change.without_effect.is_empty() {
        let mut line = vec![Span::text(
            "Left out of the operation, but stays because other field managers own it: ",
        )];
        line.extend(pointers(&change.without_effect, detail));
        notes.push(line);
    }
    notes
}

/// Names the values that are known only after the apply, and that none of the `fields` shows.
pub(super) fn unknown_values(
    change: &Change,
    fields: &[&FieldView],
    detail: Detail,
) -> Option<Line> {
    let is_shown = |path: &&Pointer| fields.iter().any(|field| path.is_within(&field.path));
    let unknown: Vec<&Pointer> = change.unknown.iter().filter(|path| !is_shown(path)).collect();
    let name = |path: &&Pointer| Span::name(path.segments().collect::<Vec<_>>().join("."));
    let names = comma_list(&unknown, detail, name);
    (!unknown.is_empty()).then(|| [vec![Span::text("Known after apply: ")], names].concat())
}

/// One note for each field manager that loses fields.
fn takeovers(change: &Change, detail: Detail) -> Vec<Line> {
    let mut by_manager: BTreeMap<&str, Vec<Pointer>> = BTreeMap::new();
    for forced in &change.force {
        by_manager.entry(&forced.manager).or_default().push(forced.path.clone());
    }
    let note = |(manager, paths): (&str, Vec<Pointer>)| {
        let from = vec![Span::text(" over from "), Span::name(manager), Span::text(".")];
        [vec![Span::text("Takes ")], pointers(&paths, detail), from].concat()
    };
    by_manager.into_iter().map(note).collect()
}

/// Notes on the unchanged objects that are deleted along with changed ones, or that use them.
pub(super) fn dependents(gone: &[&ResourceId], users: &[&ResourceId], detail: Detail) -> Vec<Line> {
    // Records are in no cluster.
    let gone = Vec::from_iter(gone.iter().copied().filter(|id| Record::of(id).is_none()));
    // The name `*` stands for all objects of a kind, and the plan may change any of those.
    let (kinds, users): (Vec<&ResourceId>, Vec<_>) = users.iter().partition(|id| id.name == "*");
    let verb = if users.len() == 1 { "does" } else { "do" };
    let all = [
        ("Also deletes ", gone.as_slice(), ".".to_owned()),
        ("Used by ", users.as_slice(), format!(", which {verb} not change.")),
    ];
    let line = |(start, ids, end): (&str, &[&ResourceId], String)| {
        let ids = comma_list(ids, detail, |id| Span::Object((*id).clone()));
        [vec![Span::text(start)], ids, vec![Span::text(end)]].concat()
    };
    let mut lines = Vec::from_iter(all.into_iter().filter(|(_, ids, _)| !ids.is_empty()).map(line));
    if !kinds.is_empty() {
        let names = comma_list(&kinds, detail, |id| Span::name(&id.kind));
        lines.push([vec![Span::text("Can affect any object of: ")], names].concat());
    }
    lines
}

/// Names the clients that a NetworkPolicy stops admitting. Another policy may still admit them.
pub(super) fn dropped_clients(clients: &[&ResourceId], detail: Detail) -> Line {
    let names = comma_list(clients, detail, |id| Span::Object((*id).clone()));
    [vec![Span::text("Stops naming these clients: ")], names, vec![Span::text(".")]].concat()
}

fn pointers(paths: &[Pointer], detail: Detail) -> Line {
    comma_list(paths, detail, |path| Span::name(path.to_string()))
}

/// Quotes the target's warnings and the reason given for the operation.
pub(super) fn quotes(
    reasons: &BTreeMap<&Label, &str>,
    change: &Change,
    detail: Detail,
) -> Vec<Quote> {
    let warned = change.warnings.iter().map(|text| ("The target warns (untrusted)", text.as_str()));
    let reason = reasons.get(&change.operation);
    let reason = reason.map(|reason| ("Reason (untrusted)", *reason));
    // The row of an uninstalled release has the reason already.
    let is_unbuilt = edited_file::is_unknown_effect(&change.id) && change.class < Class::DataLoss;
    let unbuilt = is_unbuilt.then(|| {
        let gap = BuildGap::of(&change.before, &change.after);
        ("Why its effect is unknown (untrusted)", gap.reason)
    });
    warned.chain(unbuilt).chain(reason).filter_map(|(by, text)| quote(by, text, detail)).collect()
}
