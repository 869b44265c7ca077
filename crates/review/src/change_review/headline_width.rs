//! Shortens the opening of a review until it fits its line.

use countersign_core::document::ids::{IdParts, ResourceId};
use countersign_manifest::document::edited_file;
use unicode_width::UnicodeWidthStr as _;

use super::opening::Opening;
use super::places::{Places, PlanSet};
use super::rows::without_namespace;
use crate::Detail;
use crate::span::{Line, Span, plain};

/// A sentence that is not needed is left out if the line would be wider than this.
pub(super) const MAX_COLUMNS: usize = 100;

/// A shorter name does not tell one object from another.
const MIN_NAME_COLUMNS: usize = 20;

pub(super) fn width(line: &[Span]) -> usize {
    plain(line, Detail::Folded).width()
}

/// The opening with its place. If that is wider than `room`, it leaves details to the rows.
pub(super) fn first_sentence(
    opening: &Opening,
    has_alarm: bool,
    places: &Places,
    room: usize,
) -> Line {
    let sentence = |action: &Line| {
        let place = places.in_sentence(&opening.plans);
        let mut line = if has_alarm {
            [place, vec![Span::text(": ")], action.clone()].concat()
        } else {
            [capitalize(action.clone()), place].concat()
        };
        // A shortened digest ends with dots of its own.
        if !plain(&line, Detail::Folded).ends_with("...") {
            line.push(Span::text("."));
        }
        line
    };
    let whole = sentence(&opening.action);
    if width(&whole) <= room {
        return whole;
    }
    let shorter = without_groups(whole);
    match &opening.brief_action {
        Some(action) if width(&shorter) > room => without_groups(sentence(action)),
        Some(_) | None => shorter,
    }
}

/// An alarm that is too long leaves more and more to the lines below: its gaps, the namespace of its
/// object, the names of its places, other objects, the middle of the name, its places unless one is
/// production, and at last the name.
pub(super) fn short_alarm(
    opening: &Opening,
    changed: &PlanSet,
    unread: &PlanSet,
    places: &Places,
    room: usize,
) -> Line {
    let reached = &(changed | unread);
    let action = without_groups(opening.brief_action.as_ref().unwrap_or(&opening.action).clone());
    let sentence = |action: &[Span], name: fn(&ResourceId) -> Span, places: Option<&Places>| {
        let mut line = places.map(|places| places.in_sentence(&opening.plans)).unwrap_or_default();
        line.push(Span::text(": "));
        line.extend(
            action
                .iter()
                .map(|span| if let Span::Object(id) = span { name(id) } else { span.clone() }),
        );
        line.push(Span::text("."));
        if let Some(places) = places {
            let others = places.besides(reached, &opening.plans);
            let is_certain = others == places.besides(changed, &opening.plans);
            let lead = if is_certain { " Also changes " } else { " May also change " };
            if !others.is_empty() {
                line.extend([vec![Span::text(lead)], others, vec![Span::text(".")]].concat());
            }
        }
        line
    };
    let whole = |id: &ResourceId| Span::Object(id.clone());
    let short = |id: &ResourceId| Span::Object(without_namespace(id));
    let brief = places.briefly();
    let needs_places = places.reach_production(reached).then_some(&brief);
    let start = without_other_objects(&action);
    let with_short_names = |places| {
        let mut line = sentence(start, short, places);
        shorten_names(&mut line, room);
        line
    };
    let candidates = [
        sentence(&action, whole, Some(places)),
        sentence(&action, short, Some(places)),
        sentence(&action, whole, Some(&brief)),
        sentence(&action, short, Some(&brief)),
        sentence(start, whole, Some(places)),
        with_short_names(Some(&brief)),
        sentence(&action, whole, needs_places),
        with_short_names(needs_places),
    ];
    let fitting = candidates.into_iter().find(|line| width(line) <= room);
    fitting.unwrap_or_else(|| sentence(start, |id| Span::name(&id.kind), needs_places))
}

/// The last resort: takes the middle out of the names of objects, the longest first.
pub(super) fn shorten_names(line: &mut Line, room: usize) {
    let mut excess = width(line).saturating_sub(room);
    let ids = line
        .iter_mut()
        .filter_map(|span| if let Span::Object(id) = span { Some(id) } else { None });
    let mut ids = Vec::from_iter(ids);
    ids.sort_by_key(|id| std::cmp::Reverse(id.name.len()));
    for id in ids {
        let length = id.name.len().saturating_sub(excess).max(MIN_NAME_COLUMNS);
        if let Some(short) = without_middle(&id.name, length) {
            excess = excess.saturating_sub(id.name.len() - short.len());
            *id = IdParts { name: short, ..IdParts::clone(id) }.into();
        }
    }
}

/// `None` if the name is not longer than `length`, or has letters whose width is not their size.
fn without_middle(name: &str, length: usize) -> Option<String> {
    const GAP: &str = "...";
    if name.len() <= length || !name.is_ascii() {
        return None;
    }
    let start = (length - GAP.len()) / 2;
    let end = name.len() - (length - GAP.len() - start);
    Some([name.get(..start)?, GAP, name.get(end..)?].concat())
}

/// `moves A`, of `moves A from B to C`.
fn without_other_objects(action: &[Span]) -> &[Span] {
    let mut objects = action.iter().enumerate().filter(|(_, span)| matches!(span, Span::Object(_)));
    // The words that lead to the second object go with it.
    objects.nth(1).and_then(|(position, _)| action.get(..position - 1)).unwrap_or(action)
}

pub(super) fn without_namespaces(line: &[Span]) -> Line {
    let shorten = |span: &Span| {
        if let Span::Object(id) = span { Span::Object(without_namespace(id)) } else { span.clone() }
    };
    line.iter().map(shorten).collect()
}

/// Names custom kinds without their API groups.
pub(super) fn without_groups(mut line: Line) -> Line {
    for span in &mut line {
        if let Span::Object(id) = span
            && id.group.contains('.')
            && id.group != edited_file::GROUP
        {
            *id = IdParts { group: String::new(), ..IdParts::clone(id) }.into();
        }
    }
    line
}

pub(super) fn capitalize(mut line: Line) -> Line {
    if let Some(Span::Text(words)) = line.first_mut() {
        words.get_mut(..1).into_iter().for_each(str::make_ascii_uppercase);
    }
    line
}
