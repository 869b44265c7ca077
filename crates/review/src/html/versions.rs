//! What a row says before it is opened: the old and new version, or the one value that changes.

use countersign_core::document::ids::Digest;

use super::super::change::ChangeItem;
use super::super::field_change::FieldView;
use super::super::sanitize::{TextKind, sanitize};
use super::super::version_change::images_of_one_repository;

/// More do not fit beside the name of an object.
const MAX_SHOWN: usize = 2;
/// The width of a label or value.
const MAX_COLUMNS: usize = 80;
/// What is left of a digest.
const DIGEST_DIGITS: usize = 12;
/// How the paths of versions end, beside those of images.
const VERSION_FIELDS: [&str; 8] = [
    "/version",
    "/targetRevision",
    "/ref/tag",
    "/ref/semver",
    "/ref/digest",
    "/newTag",
    "/engine_version",
    "/EngineVersion",
];

/// A sanitized label with its old and new value.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Step {
    pub(super) label: String,
    pub(super) old: String,
    pub(super) new: String,
}

/// The steps that all `items` have in common, and the most other fields that one of them changes.
pub(super) fn of_changes(items: &[&ChangeItem]) -> (Vec<Step>, usize) {
    let fields = items.iter().map(|item| item.main_fields().len()).max();
    with_count_of_others(common_steps(items), fields.unwrap_or_default())
}

/// The same for a row that only tells what different changes share, so that it counts nothing else.
pub(super) fn of_shared_fields(items: &[&ChangeItem]) -> (Vec<Step>, usize) {
    let steps = common_steps(items);
    let Some(first) = items.first().filter(|_| !steps.is_empty()) else {
        return Default::default();
    };
    let mut fields = first.main_fields();
    fields.retain(|field| items.iter().all(|item| item.fields.contains(field)));
    with_count_of_others(steps, fields.len())
}

fn with_count_of_others(mut steps: Vec<Step>, fields: usize) -> (Vec<Step>, usize) {
    steps.truncate(MAX_SHOWN);
    let others = if steps.is_empty() { 0 } else { fields.saturating_sub(steps.len()) };
    (steps, others)
}

fn common_steps(items: &[&ChangeItem]) -> Vec<Step> {
    let Some((first, others)) = items.split_first() else { return Vec::new() };
    let mut common = steps(first);
    for other in others {
        if common.is_empty() {
            break;
        }
        let theirs = steps(other);
        common.retain(|step| theirs.contains(step));
    }
    common
}

fn steps(item: &ChangeItem) -> Vec<Step> {
    let mut fields = item.main_fields();
    let is_only = fields.len() == 1;
    let is_version = |field: &FieldView| {
        field.is_image() || VERSION_FIELDS.iter().any(|end| field.path.as_str().ends_with(end))
    };
    fields.retain(|field| !field.is_incidental() && (is_only || is_version(field)));
    // An image from another repository must not be crowded out by new tags.
    fields.sort_by_key(|field| images_of_one_repository(field).is_some());
    fields.into_iter().filter_map(step).collect()
}

fn step(field: &FieldView) -> Option<Step> {
    // The name of an image is left out of its values only if it stays the same.
    let (label, values) = match images_of_one_repository(field) {
        Some([old, new]) if old.version.is_some() && new.version.is_some() => {
            (old.program(), [old.version?, new.version?])
        }
        Some(_) | None => {
            (field.label.as_str(), [field.before.as_deref()?, field.after.as_deref()?])
        }
    };
    let [old, new] = values.map(shorten_digest);
    if field.is_text || old == new || old.len().max(new.len()) > MAX_COLUMNS {
        return None;
    }
    let [old, new] = [old, new].map(|value| sanitize(&value, TextKind::Value, MAX_COLUMNS));
    Some(Step { label: sanitize(label, TextKind::Name, MAX_COLUMNS), old, new })
}

/// Shortens a digest at the end of a value. With anything after it, the value stays whole.
fn shorten_digest(value: &str) -> String {
    match value.rsplit_once("sha256:") {
        Some((start, digits)) if digits.parse::<Digest>().is_ok() => {
            format!("{start}sha256:{}...", digits.get(..DIGEST_DIGITS).unwrap_or(digits))
        }
        Some(_) | None => value.to_owned(),
    }
}
