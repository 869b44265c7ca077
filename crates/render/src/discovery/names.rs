//! Derives the names of targets from paths.

use countersign_core::document::ids::Label;

/// The name of a project's only folder.
pub const MANIFESTS: &str = "manifests";

/// Converts text to a label of lower-case letters, digits and dashes.
pub fn label(text: &str) -> Option<Label> {
    let plain = |c: char| if c.is_ascii_alphanumeric() { c.to_ascii_lowercase() } else { '-' };
    let text: String = text.chars().map(plain).take(63).collect();
    text.trim_matches('-').parse().ok()
}

/// Chooses an unused name. Tries the folder's name, its full path, suffixes of the path, and then
/// numbered names.
pub fn unique_name(folder: &str, taken: impl Fn(&Label) -> bool) -> Option<Label> {
    const MAX_LEN: usize = 63;
    let starts = folder.rmatch_indices('/').map(|(at, _)| at + 1);
    let ends: Vec<&str> = starts.filter_map(|at| folder.get(at..)).collect();
    let last = ends.first().copied().unwrap_or(folder);
    let short = [last, folder].into_iter().chain(ends).filter(|text| text.len() <= MAX_LEN);
    let numbered = (2..).map_while(|number: u32| {
        let start: String = last.chars().take(MAX_LEN - 11).collect();
        label(&format!("{start}-{number}"))
    });
    short.filter_map(label).chain(numbered).find(|name| !taken(name))
}
