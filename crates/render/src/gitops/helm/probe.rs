//! Finds out whether a chart depends on what `helm template` cannot know: `lookup` and
//! `.Release.Revision`. Many charts have them in branches that are not taken, so a copy in which they
//! fail is rendered. Other copies find every object or custom API that the chart asks for.

use std::sync::LazyLock;

use regex::Regex;

use crate::gitops::RenderError;
use crate::gitops::tree::{Blob, Files};

/// Starts the message with which the copy fails.
const MARK: &str = "countersign-probe:";

static LOOKUP: LazyLock<Option<Regex>> =
    LazyLock::new(|| Regex::new(r#"([\s({|])lookup\s+(["$.(`])"#).ok());
static REVISION: LazyLock<Option<Regex>> =
    LazyLock::new(|| Regex::new(r"[$\w.]*\.Release\.Revision\b").ok());
/// The group of a custom API has a dot.
static HAS_CUSTOM_API: LazyLock<Option<Regex>> = LazyLock::new(|| {
    Regex::new(r#"[$\w.]*\.Capabilities\.APIVersions\.Has\s+"[a-z0-9-]+\.[^"]+""#).ok()
});

/// Turns loaded files into the copy that finds each custom API. Returns false if the chart asks for none.
pub(in crate::gitops) fn assume_custom_apis(files: &mut Files) -> bool {
    let Some(question) = HAS_CUSTOM_API.as_ref() else { return false };
    let mut is_changed = false;
    for blob in files.values_mut() {
        let text = blob.loaded().and_then(|bytes| str::from_utf8(bytes).ok());
        if let Some(text) = text.filter(|text| question.is_match(text)) {
            *blob = Blob::new(question.replace_all(text, "true").into_owned());
            is_changed = true;
        }
    }
    is_changed
}

/// Turns loaded files into the copy whose lookups fail. Returns false if the chart has neither.
pub(in crate::gitops) fn make_lookups_fail(files: &mut Files) -> bool {
    let Some((lookup, revision)) = LOOKUP.as_ref().zip(REVISION.as_ref()) else { return false };
    // The notes are no object, but may call a helper that looks something up.
    for (_, notes) in files.iter_mut().filter(|(path, _)| path.ends_with("templates/NOTES.txt")) {
        let text = String::from_utf8_lossy(notes.loaded().unwrap_or_default());
        let mut actions =
            text.split("{{").map(|action| action.trim_start_matches('-').trim_start());
        if !actions.any(|action| action.starts_with("define") || action.starts_with("block")) {
            *notes = Blob::new(String::new());
        }
    }
    let mut is_changed = false;
    for (_, blob) in files.iter_mut().filter(|(path, _)| !path.ends_with("NOTES.txt")) {
        let text = blob.loaded().and_then(|bytes| str::from_utf8(bytes).ok());
        let Some(text) = text.filter(|text| text.contains("{{")) else { continue };
        let failing = lookup.replace_all(text, format!("${{1}}list (fail `{MARK}lookup`) $2"));
        let failing = revision.replace_all(&failing, format!("(fail `{MARK}.Release.Revision`)"));
        if failing != text {
            *blob = Blob::new(failing.into_owned());
            is_changed = true;
        }
    }
    is_changed
}

/// Turns loaded files into the copy in which each lookup finds an object without content.
pub(in crate::gitops) fn make_lookups_succeed(files: &mut Files) {
    const PARTS: &str = r#""data" dict "spec" dict "status" dict "metadata" (dict "annotations" dict "labels" dict)"#;
    // `coalesce` gives its first argument, and takes those of the lookup too.
    let found = format!(r#"${{1}}coalesce (dict "items" (list (dict {PARTS})) {PARTS}) $2"#);
    let Some(lookup) = LOOKUP.as_ref() else { return };
    for blob in files.values_mut() {
        let text = blob.loaded().and_then(|bytes| str::from_utf8(bytes).ok());
        if let Some(text) = text.filter(|text| lookup.is_match(text)) {
            *blob = Blob::new(lookup.replace_all(text, found.as_str()).into_owned());
        }
    }
}

/// Interprets the failure of the copy.
pub(in crate::gitops) fn explain(error: RenderError) -> Result<Option<String>, RenderError> {
    let RenderError::Failed { said, .. } = &error else { return Err(error) };
    // Otherwise the replacement only broke some text.
    let Some((before, after)) = said.rsplit_once(MARK) else { return Ok(None) };
    let name = if after.starts_with("lookup") { "lookup" } else { ".Release.Revision" };
    let place = before
        .split(['(', ')', ' '])
        .find(|word| word.contains("templates/"))
        .unwrap_or("a template");
    Ok(Some(format!("`{name}` ({})", place.split(':').next().unwrap_or(place))))
}
