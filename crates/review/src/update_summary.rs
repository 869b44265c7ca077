//! Starts the sentence about updates with the fields that they change.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::change::ChangeItem;
use super::field_change::FieldView;
use super::span::{Line, Span};
use super::version_change;

/// A field with a longer label is not named.
const MAX_LABEL_BYTES: usize = 48;

/// `Sets replicas of Deployment shop/web to 0`, `Changes env and image of …`; `None` if no field
/// can be named.
pub(super) fn action(group: &[&ChangeItem], objects: &Line) -> Option<Line> {
    if let Some(line) = version_change::action(group, objects) {
        return Some(line);
    }
    let fields: Vec<Vec<&FieldView>> = group.iter().map(|item| item.main_fields()).collect();
    if let Some(field) = only_field(&fields) {
        return Some(about_one_field(field, objects));
    }
    let mut all = fields.iter().flatten().copied();
    let has_entries = all.clone().any(is_entry);
    let adds_entries =
        has_entries && all.clone().all(|field| field.before.is_none() && is_whole(field));
    let removes_entries = has_entries && all.all(|field| field.after.is_none() && is_whole(field));
    let is_dangerous = group.first()?.is_dangerous();
    let start = match *topics(&fields, is_dangerous).as_slice() {
        [] => return None,
        [first, ..] if !(1..=MAX_LABEL_BYTES).contains(&first.len()) => return None,
        [only] if adds_entries => around("Adds entries to ", only, " of "),
        [only] if removes_entries => around("Removes entries from ", only, " of "),
        [only] => around("Changes ", only, " of "),
        [first, second] if first.len() + second.len() <= MAX_LABEL_BYTES => {
            [around("Changes ", first, ""), around(" and ", second, " of ")].concat()
        }
        [first, ..] => around("Changes ", first, " and other fields of "),
    };
    Some([start, objects.clone()].concat())
}

fn around(before: &str, label: &str, after: &str) -> Line {
    vec![Span::text(before), Span::name(label), Span::text(after)]
}

/// The field, if each change has just this one and treats it alike.
fn only_field<'f>(fields: &[Vec<&'f FieldView>]) -> Option<&'f FieldView> {
    let first = *fields.first()?.first()?;
    let is_alike = |field: &FieldView| {
        field.label == first.label
            && field.before.is_some() == first.before.is_some()
            && field.after.is_some() == first.after.is_some()
            && plain_value(field) == plain_value(first)
    };
    let is_only = fields.iter().all(|own| matches!(own.as_slice(), [field] if is_alike(field)));
    // What a statement gains or loses is a value of the field, and not the field.
    let can_be_named = first.label.len() <= MAX_LABEL_BYTES && !first.label.contains("Statement");
    (is_only && can_be_named).then_some(first)
}

fn about_one_field(field: &FieldView, objects: &Line) -> Line {
    let value = plain_value(field);
    let (verb, preposition) = match (&field.before, &field.after, value) {
        (.., Some(_)) => ("Sets ", " of "),
        (None, ..) => ("Adds ", " to "),
        (_, None, _) => ("Removes ", " from "),
        (Some(_), Some(_), None) => ("Changes ", " of "),
    };
    let mut line = [around(verb, &field.label, preposition), objects.clone()].concat();
    line.extend(value.map(|value| Span::text(format!(" to {value}"))));
    line
}

/// A new value that is a number or a truth value, and so safe among our own words.
fn plain_value(field: &FieldView) -> Option<&str> {
    field
        .after
        .as_deref()
        .filter(|text| text.parse::<i64>().is_ok() || text.parse::<bool>().is_ok())
}

/// What the fields are about. What most changes have comes first, and then the order of the fields.
fn topics<'f>(fields: &[Vec<&'f FieldView>], is_dangerous: bool) -> Vec<&'f str> {
    let mut topics = Vec::new();
    let mut holders: BTreeMap<&str, BTreeSet<usize>> = BTreeMap::new();
    for (change, own) in fields.iter().enumerate() {
        for topic in own.iter().map(|field| topic(field)) {
            if !holders.contains_key(topic) {
                topics.push(topic);
            }
            holders.entry(topic).or_default().insert(change);
        }
    }
    // Beside a danger, the image is not what the reader needs first.
    topics.sort_by_key(|topic| {
        Reverse((*topic == "image" && !is_dangerous, holders.get(topic).map(BTreeSet::len)))
    });
    topics
}

/// The first member of a path that tells something, such as `env` or `policy`.
fn topic(field: &FieldView) -> &str {
    if field.is_image() {
        return "image";
    }
    let label = field.label.strip_prefix("spec.").unwrap_or(&field.label);
    let mut prefixes =
        ["template.metadata.", "jobTemplate.spec.template.metadata.", "metadata."].into_iter();
    let label = prefixes.find_map(|prefix| label.strip_prefix(prefix)).unwrap_or(label);
    label.split(['.', '[', '(']).next().unwrap_or(label)
}

/// Whether it is one entry of its topic, as `dependsOn[db]` is.
fn is_entry(field: &FieldView) -> bool {
    let key = field.label.strip_prefix(topic(field)).and_then(|rest| rest.strip_prefix('['));
    key.and_then(|key| key.split_once(']')).is_some_and(|(_, below)| below.is_empty())
}

/// Whether it is its topic or an entry of it, and not a part of an entry.
fn is_whole(field: &FieldView) -> bool {
    field.label == topic(field) || is_entry(field)
}
