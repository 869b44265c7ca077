//! Leaves out a value if the row of what is made from it has the same edit: an object of a release, or an
//! Application of an ApplicationSet.

use std::collections::HashMap;

use countersign_manifest::image::Image;

use super::object::Part;
use super::rows::Row;
use crate::field_change::FieldView;
use crate::span::Span;

/// Where a HelmRelease and an Application have the values of a chart.
const VALUES: [&str; 2] = ["/spec/values/", "/spec/source/helm/valuesObject/"];
/// How `source` and `sources` begin in an ApplicationSet.
const TEMPLATE_SOURCES: &str = "/spec/template/spec/source";

/// What a value and the field that it becomes have in common.
#[derive(PartialEq, Eq, Hash)]
struct Setting {
    /// The end of the label, such as `memory` or the name of a variable.
    name: String,
    before: Option<String>,
    after: Option<String>,
}

/// Puts a note in place of the edited sources in the template of an ApplicationSet.
pub(super) fn drop_from_sets(rows: &mut [Row]) {
    let mut applications = HashMap::new();
    for row in rows.iter() {
        let edits = source_edits(row, "/spec/source");
        if !edits.is_empty() {
            applications.entry((edits, row.plans.clone())).or_insert_with(|| row.subject.clone());
        }
    }
    for row in rows.iter_mut().filter(|row| !row.description.risk.is_dangerous()) {
        let key = (source_edits(row, TEMPLATE_SOURCES), row.plans.clone());
        // One line is read faster than looked up.
        let is_long = key.0.len() > 1 || row.description.fields().any(|field| field.is_text);
        if let Some(subject) = applications.get(&key).filter(|_| is_long) {
            let is_repeated = |field: &FieldView| field.path.as_str().starts_with(TEMPLATE_SOURCES);
            row.description.parts.retain(|part| !part.field().is_some_and(is_repeated));
            let start = vec![Span::text("Its template has the same edit as ")];
            row.description
                .parts
                .push(Part::Note([start, subject.clone(), vec![Span::text(".")]].concat()));
        }
    }
}

/// The edits of the fields whose paths begin with `start`, each with the rest of its path.
fn source_edits(row: &Row, start: &str) -> Vec<Setting> {
    let edit = |field: &FieldView| {
        let name = field.path.as_str().strip_prefix(start)?.to_owned();
        Some(Setting { name, before: field.before.clone(), after: field.after.clone() })
    };
    row.description.fields().filter_map(edit).collect()
}

/// Takes nested rows. Values with equal edits stay, since the chart may ignore one of them.
pub(super) fn drop_from_releases(rows: &mut [Row]) {
    for release in rows.chunk_by_mut(|_, next| next.is_nested) {
        let Some((heading, objects)) = release.split_first_mut() else { continue };
        let everywhere = objects.iter().filter(|row| row.plans == heading.plans);
        let fields = everywhere.flat_map(|row| row.description.fields());
        let rendered = count(fields.flat_map(|field| [setting(field), image_tag(field)]).flatten());
        let written = count(heading.description.fields().filter_map(value));
        let is_repeated = |part: &Part| {
            let own = part.field().and_then(value);
            own.is_some_and(|own| rendered.contains_key(&own) && written.get(&own) == Some(&1))
        };
        heading.description.parts.retain(|part| !is_repeated(part));
    }
}

fn count(settings: impl Iterator<Item = Setting>) -> HashMap<Setting, usize> {
    let mut counts = HashMap::new();
    for setting in settings {
        *counts.entry(setting).or_default() += 1;
    }
    counts
}

fn value(field: &FieldView) -> Option<Setting> {
    let is_value = VALUES.iter().any(|start| field.path.as_str().starts_with(start));
    setting(field).filter(|_| is_value)
}

fn setting(field: &FieldView) -> Option<Setting> {
    let label = field.label.strip_suffix(".value").unwrap_or(&field.label);
    // Many switches have the same name, such as `enabled`.
    let is_switch = field.after.as_deref().is_some_and(|value| bare(value).parse::<bool>().is_ok());
    let parts = label.rsplit(['.', '[', ']']).filter(|part| !part.is_empty());
    let name = Vec::from_iter(parts.take(if is_switch { 2 } else { 1 })).join(".");
    // Long texts are not equal by chance, and charts put them under other names.
    let is_long = field.is_text
        && field.before.iter().chain(&field.after).any(|text| text.lines().count() > 3);
    let name = if is_long { String::new() } else { name };
    let [before, after] = [&field.before, &field.after].map(|side| side.as_deref().map(bare));
    (before != after).then_some(Setting { name, before, after })
}

/// A chart turns a number into a text, and the value of a variable into an item of `env`.
fn bare(value: &str) -> String {
    let of_variable = value.strip_prefix("{value: ").and_then(|rest| rest.strip_suffix('}'));
    of_variable.unwrap_or(value).trim_end().trim_matches('"').to_owned()
}

/// Charts have the version of an image as a value of its own.
fn image_tag(field: &FieldView) -> Option<Setting> {
    let image = setting(field).filter(|_| field.is_image())?;
    let [before, after] =
        [image.before?, image.after?].map(|text| Image::parse(&text).version.map(str::to_owned));
    Some(Setting { name: "tag".to_owned(), before, after })
}
