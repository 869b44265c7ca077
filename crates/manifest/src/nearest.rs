//! "Did you mean" suggestions for misspelled names.

/// The known name most similar to `name`, if any is close enough.
pub fn nearest<'k>(name: &str, known: impl Iterator<Item = &'k str>) -> Option<&'k str> {
    let short: String = name.chars().take(60).collect();
    let scored = known.map(|known| (strsim::jaro_winkler(&short, known), known));
    let best = scored.max_by(|a, b| a.0.total_cmp(&b.0));
    best.filter(|(score, _)| *score > 0.8).map(|(_, known)| known)
}
