//! Recognizes versions in the values of a change.

use countersign_manifest::image::Image;

use super::field_change::FieldView;

/// A longer value is a digest or a commit, which says nothing at a glance.
const MAX_VALUE_BYTES: usize = 32;
/// How many digits of a digest or a commit are shown, as by Docker.
const SHOWN_DIGITS: usize = 12;
const COMMIT_DIGITS: usize = 40;

/// The old and new image of a field, if only their versions differ.
pub(super) fn images_of_one_repository(field: &FieldView) -> Option<[Image<'_>; 2]> {
    let [old, new] = [field.before.as_deref()?, field.after.as_deref()?].map(Image::parse);
    // The values of a chart have the tag in a field of its own, and the digest after it.
    let is_whole_image = field.is_image() && !field.path.as_str().ends_with("/tag");
    (is_whole_image && old.name == new.name).then_some([old, new])
}

/// A version with the start of its digest, or of the id of a commit that it ends with.
pub(super) fn short_version(version: &str) -> String {
    let prefix = version.trim_end_matches(|c: char| c.is_ascii_hexdigit());
    let hex_end = version.strip_prefix(prefix).unwrap_or_default();
    let start = |digits: &str| String::from_iter(digits.chars().take(SHOWN_DIGITS));
    match version.split_once("sha256:") {
        Some((tag, digest)) if digest == hex_end && digest.len() > SHOWN_DIGITS => {
            format!("{tag}sha256:{}...", start(digest))
        }
        None if hex_end.len() == COMMIT_DIGITS => format!("{prefix}{}...", start(hex_end)),
        Some(_) | None => version.to_owned(),
    }
}

/// Whether a value is short, and starts like a number.
pub(super) fn is_version_or_size(value: &str) -> bool {
    value.len() <= MAX_VALUE_BYTES
        && value.trim_start_matches('v').starts_with(|c: char| c.is_ascii_digit())
        && value.chars().all(|c| c.is_ascii_alphanumeric() || ".-_+".contains(c))
}
