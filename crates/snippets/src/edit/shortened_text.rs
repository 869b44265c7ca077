//! Fills in the marks of a text that is one value, such as a file in a ConfigMap. That text is a
//! snippet of its own, and the old value is its file.

use countersign_change::proposal::shortened_lines;
use countersign_manifest::document::json::all_strings;
use serde_json::Value;

use super::node::Node;
use super::{Standing, indent, lines, yaml};
use crate::Wording;

/// The new value, with the lines that the marks stand for.
pub(super) struct Filled {
    /// What it leaves out without a mark stays.
    pub(super) keeping: String,
    /// That goes.
    pub(super) removing: String,
}

/// Whether a value is a text with marks that the old one does not have.
pub(super) fn is_shortened(old: &Node, new: &Node) -> bool {
    let (Some(old), Some(new)) = (old.value.as_str(), new.value.as_str()) else { return false };
    old.contains('\n') && new.contains('\n') && !shortened_lines(new, old).is_empty()
}

/// Whether any value has several lines, as a block scalar does.
fn has_text(documents: &[Value]) -> bool {
    documents.iter().flat_map(all_strings).any(|text| text.contains('\n'))
}

/// `None` if the text has no marks, a text of its own, or more readings than these two.
pub(super) fn fill(old: &Node, new: &Node) -> Option<Filled> {
    if !is_shortened(old, new) {
        return None;
    }
    let (old, new) = (old.value.as_str()?, new.value.as_str()?);
    let [file, snippet] = [old, new].map(|text| format!("{}\n", text.trim_end_matches('\n')));
    let documents = yaml::parse(&file);
    // A text inside the text would be filled in turn, several times for each level.
    if documents.as_deref().is_some_and(has_text)
        && yaml::parse_shortened(&snippet).as_deref().is_none_or(has_text)
    {
        return None;
    }
    let is_yaml = documents.is_some();
    let fit = if is_yaml {
        yaml::read("text.yaml", &file, &snippet, &Wording::default())
    } else {
        lines::read(&file, &snippet, &Wording::default())
    };
    let mut readings = fit.ok()?.readings;
    readings.retain(|reading| reading.standing != Standing::Remote);
    let (keeping, removing) = match readings.as_slice() {
        [only] => (only, only),
        [first, second] if matches!(second.name, "remove" | "replace") => (first, second),
        _ => return None,
    };
    // Among nested lines without a known structure, a mark does not tell where new ones belong.
    let has_clear_places = is_yaml
        || file.lines().all(|line| indent(line) == 0)
        || keeping.text.lines().count() == file.lines().count();
    let ending = old.strip_prefix(old.trim_end_matches('\n')).unwrap_or_default();
    let value = |text: &str| format!("{}{ending}", text.trim_end_matches('\n'));
    (has_clear_places && keeping.name == "keep" && keeping.standing == Standing::Likely)
        .then(|| Filled { keeping: value(&keeping.text), removing: value(&removing.text) })
}
