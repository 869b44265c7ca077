//! Finds out whether a chart depends on what `helm template` cannot know: `lookup` and
//! `.Release.Revision`. Many charts have them in branches that are not taken, so a copy in which they
//! fail is rendered. Another copy finds every custom API that it asks for.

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

/// Turns loaded files into the copy whose lookups fail, and that renders only the templates in an error of Helm.
/// Returns false if the error cannot come from a lookup.
pub(in crate::gitops) fn isolate_failure(files: &mut Files, said: &str) -> bool {
    let places = said.split(['(', ')', ' ', '"']).filter_map(|word| {
        let mut parts = word.rsplit_once("/templates/")?.1.split(':');
        Some((format!("/templates/{}", parts.next()?), parts.next()?.parse::<usize>().ok()?))
    });
    let places = Vec::from_iter(places);
    let is_execution = said.contains("execution error at") || said.contains("executing \"");
    if !is_execution || said.contains("at <.Values") || said.contains("at <$.Values") {
        return false;
    }
    for (path, blob) in files.iter_mut().filter(|(path, _)| path.contains("/templates/")) {
        let text = String::from_utf8_lossy(blob.loaded().unwrap_or_default()).into_owned();
        match places.iter().find(|(file, _)| path.ends_with(file)) {
            Some((_, number)) => {
                let line = text.lines().nth(number.saturating_sub(1)).unwrap_or_default();
                if line.contains("required ") && line.contains(".Values") {
                    return false;
                }
            }
            None if text.contains("define ") || text.contains("block ") => {}
            None => *blob = Blob::new(String::new()),
        }
    }
    make_lookups_fail(files)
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
