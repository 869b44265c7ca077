//! The sentence that a review begins with: the worst consequence, what that must not hide, and a
//! count of the rest.

use std::cmp::Reverse;

use countersign_manifest::document::effect::Class;
use countersign_manifest::document::plan::PlanDocument;

use super::built::{self, VersionStep};
use super::change::ChangeItem;
use super::consequence::{self, Consequence};
use super::span::{Line, Span};
use super::{labels, version_change};

/// The worst consequence, and what there is beside it.
pub(super) fn lead(plan: &PlanDocument, items: &[ChangeItem]) -> Consequence {
    if let Some(error) = super::broken::lead(&plan.effect) {
        return error;
    }
    let mut groups = consequence::groups(items).into_iter();
    let worst = groups.next().unwrap_or_default();
    let (Some(first), Some(mut lead)) = (worst.first(), consequence::describe(&worst)) else {
        return without_changes(plan);
    };
    let mut others: Vec<Vec<&ChangeItem>> = groups.collect();
    let full_stop = lead.line.pop();

    let mut clauses = Vec::new();
    if let Some(position) = hidden_by(first, &others) {
        clauses
            .extend(consequence::describe(&others.remove(position)).map(|other| also(other.line)));
    }
    if first.class < Class::Outage {
        let told = [lead.line.clone(), clauses.concat()].concat();
        clauses.extend(new_download(plan, &told));
    }
    clauses.extend(count_rest(first, &others.concat()));
    for clause in clauses {
        lead.line.push(Span::text("; "));
        lead.line.extend(clause);
    }
    lead.line.extend(full_stop);
    lead
}

/// The class that other changes are measured against. What cannot be built is only at risk, so it
/// must not hide what is certain.
fn class_to_compare(first: &ChangeItem) -> Class {
    if first.is_unbuilt() { Class::Disruptive } else { first.class }
}

/// The group that the reader needs beside the first change. A flag leads whatever its class, and
/// would hide a restart; anything else would hide a new image.
fn hidden_by(first: &ChangeItem, others: &[Vec<&ChangeItem>]) -> Option<usize> {
    let class = class_to_compare(first);
    if class >= Class::Outage {
        return None;
    }
    let firsts = others.iter().enumerate().filter_map(|(at, group)| Some((at, *group.first()?)));
    let firsts = firsts.filter(|(_, other)| !(first.is_unbuilt() && other.is_unbuilt()));
    let hidden = firsts.filter(|(_, other)| {
        let is_worse = other.class > class;
        other.class >= Class::Disruptive && (is_worse || (other.has_image() && !first.has_image()))
    });
    hidden
        .min_by_key(|(_, other)| Reverse((other.class.max(Class::Disruptive), other.has_image())))
        .map(|(at, _)| at)
}

/// Turns `Changes this.` into `also changes this`.
fn also(mut sentence: Line) -> Line {
    sentence.pop();
    if let Some(Span::Text(verb)) = sentence.first_mut() {
        *verb = format!("also {}", verb.to_lowercase());
    }
    sentence
}

/// `chart redis goes from 1.0.0 to 2.0.0`, for the chart or base that causes the changes.
fn new_download(plan: &PlanDocument, told: &Line) -> Option<Line> {
    let VersionStep { noun, name, old, new } = built::version_step(&plan.effect)?;
    // A chart often has the version of its image.
    let is_told = |version: &str| {
        let bare = version.trim_start_matches('v');
        told.contains(&Span::name(bare)) || told.contains(&Span::name(format!("v{bare}")))
    };
    let start = vec![Span::text(format!("{noun} ")), Span::name(name), Span::text(" goes")];
    (!is_told(old) || !is_told(new)).then(|| [start, version_change::from_to(old, new)].concat())
}

/// `7 other changes (2 OUTAGE)`, or `also deletes HelmRelease shop/web and 6 other objects`.
fn count_rest(first: &ChangeItem, rest: &[&ChangeItem]) -> Option<Line> {
    let next = rest.first()?;
    let only_deletes = rest.iter().chain([&first]).all(|item| item.verb == "delete");
    let mut line = if only_deletes && rest.iter().all(|item| item.story.is_none()) {
        let named = rest.iter().find(|item| built::is_application(&item.id)).unwrap_or(next);
        let mut line = vec![Span::text("also deletes "), Span::Object(named.id.clone())];
        if let more @ 1.. = rest.len() - 1 {
            line.push(Span::text(format!(" and {}", labels::count(more as u64, "other object"))));
        }
        line
    } else {
        vec![Span::text(labels::count(rest.len() as u64, "other change"))]
    };
    let built = || rest.iter().filter(|item| !item.is_unbuilt());
    let least = class_to_compare(first).max(Class::Disruptive);
    let worst = built().min_by_key(|item| std::cmp::Reverse(item.class));
    if let Some(worst) = worst.filter(|worst| worst.class >= least) {
        let count = built().filter(|item| item.class_word == worst.class_word).count();
        line.push(Span::text(format!(" ({count} {})", worst.class_word)));
    }
    Some(line)
}

fn without_changes(plan: &PlanDocument) -> Consequence {
    let (word, class, line) = match (built::lead(&plan.effect), plan.proposal.sources.as_slice()) {
        (Some((class, line)), _) => (labels::class(class), class, line),
        (None, []) => {
            (labels::class(Class::None), Class::None, vec![Span::text("Changes no object.")])
        }
        (None, [first, others @ ..]) => {
            ("EDIT", Class::None, edits_without_known_effect(&first.path, others.len()))
        }
    };
    Consequence { word: word.to_owned(), class, is_dangerous: false, line, count: 0 }
}

/// A build that shows no change does not prove that there is none, so this does not claim it.
fn edits_without_known_effect(first: &str, others: usize) -> Line {
    let mut line = vec![Span::text("Edits "), Span::name(first)];
    if others > 0 {
        line.push(Span::text(format!(" and {}", labels::count(others as u64, "other file"))));
    }
    line.push(Span::text(": no effect on an object is known, so read the diff."));
    line
}
