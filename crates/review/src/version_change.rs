//! Finds the old and new version in a change, and starts the sentence about an update that has both.

use countersign_manifest::image::Image;

use super::change::ChangeItem;
use super::field_change::FieldView;
use super::span::{Line, Span};

/// A longer value is a digest or a commit, which says nothing at a glance.
const MAX_VALUE_BYTES: usize = 32;

/// `Changes image of Deployment shop/web from 1.4 to 1.5`, if that holds for the whole group.
pub(super) fn action(group: &[&ChangeItem], objects: &Line) -> Option<Line> {
    let first = *group.first()?;
    let change @ (label, old, new) = leading_change(first)?;
    if group.iter().any(|item| leading_change(item) != Some(change)) {
        return None;
    }
    let mut line = vec![Span::text("Changes "), Span::name(label), Span::text(" of ")];
    line.extend(objects.iter().cloned());
    line.extend(from_to(old, new));
    if group.iter().any(|item| item.main_fields().len() > 1) {
        line.push(Span::text(", and other fields"));
    }
    Some(line)
}

/// ` from 1.4 to 1.5`
pub(super) fn from_to(old: &str, new: &str) -> Line {
    vec![Span::text(" from "), Span::name(old), Span::text(" to "), Span::name(new)]
}

/// The label and values of an image, or else of the only field.
fn leading_change(item: &ChangeItem) -> Option<(&str, &str, &str)> {
    let field = match item.main_fields().as_slice() {
        _ if item.verb != "update" => return None,
        [only] if !only.is_incidental() => *only,
        // Beside a danger, the image is not what the reader needs first.
        _ if item.is_dangerous() => return None,
        fields => *fields.iter().find(|field| field.is_image())?,
    };
    // `Sets replicas to 0` is plainer.
    if field.after.as_deref()?.parse::<i64>().is_ok() {
        return None;
    }
    let values = match images_of_one_repository(field) {
        Some([old, new]) => [old.tag?, new.tag?],
        None => [field.before.as_deref()?, field.after.as_deref()?].map(without_digest),
    };
    let [old, new] = values;
    (old != new && values.into_iter().all(is_version_or_size)).then_some((&field.label, old, new))
}

/// The old and new image of a field, if only their versions differ.
pub(super) fn images_of_one_repository(field: &FieldView) -> Option<[Image<'_>; 2]> {
    let [old, new] = [field.before.as_deref()?, field.after.as_deref()?].map(Image::parse);
    // The values of a chart have the tag in a field of its own, and the digest after it.
    let is_whole_image = field.is_image() && !field.path.as_str().ends_with("/tag");
    (is_whole_image && old.name == new.name).then_some([old, new])
}

/// `1.4` of `1.4@sha256:…`, and of `"1.4"`, which has quotes to tell it from the number.
fn without_digest(value: &str) -> &str {
    value.split_once("@sha256:").map_or(value, |(version, _)| version).trim_matches('"')
}

/// Whether a value is short, and starts like a number.
pub(super) fn is_version_or_size(value: &str) -> bool {
    value.len() <= MAX_VALUE_BYTES
        && value.trim_start_matches('v').starts_with(|c: char| c.is_ascii_digit())
        && value.chars().all(|c| c.is_ascii_alphanumeric() || ".-_+".contains(c))
}
