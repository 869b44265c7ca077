//! Hides the values that an application or a ConfigMap gives to a renderer, and that may become a Secret.
//!
//! A plan has no values of Secrets to compare with. But its source diffs have hidden each copy of one, so
//! a value that no diff shows may be such a copy. Rendered objects other than ConfigMaps hide nothing, so
//! that an author cannot hide their text.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::ops::Range;

use countersign_core::document::ids::{Digest, Pointer, ResourceId};
use countersign_core::document::source_edit::SourceLine;
use countersign_manifest::document::json::walk_with_pointers;
use countersign_manifest::document::plan::PlanDocument;
use countersign_plan::built::secrets;
use countersign_project::custody::masked::Masker;
use countersign_project::secrets::declared::MIN_CHART_VALUE_LENGTH;
use countersign_project::secrets::values::is_common;
use serde_json::Value;

use crate::built::is_application;

const QUOTES: [char; 2] = ['"', '\''];
const ESCAPED_LINE_END: &str = "\\n";

/// The lines of those values, each with the length of its start that may be shown.
#[derive(Debug, Default)]
pub(super) struct InlineSecrets(HashMap<String, usize>);

impl InlineSecrets {
    /// There are none unless the diffs of the plan hide something.
    pub(super) fn find(plan: &PlanDocument) -> Self {
        let (changes, sources) = (&plan.effect.changes, &plan.proposal.sources);
        let hunks = sources.iter().flat_map(|edit| edit.hunks().unwrap_or_default());
        let lines = Vec::from_iter(hunks.flat_map(|hunk| hunk.lines));
        let hidden = HiddenLines::among(&lines);
        if hidden.starts.is_empty() && sources.iter().all(|edit| edit.hunks().is_some()) {
            return Self::default();
        }
        let shown: HashSet<&str> =
            lines.into_iter().filter_map(SourceLine::visible).flat_map(parts_of).collect();
        let changes_secret =
            changes.iter().any(|change| secrets::may_differ(&change.before, &change.after));

        let suppliers = changes.iter().filter(|change| supplies_values(&change.id));
        let sides = Vec::from_iter(suppliers.map(|change| {
            (change, [&change.before, &change.after].map(|side| lines_of_values(side)))
        }));
        let old_lines: HashSet<&String> =
            sides.iter().flat_map(|(_, [old, _])| old).map(|(_, line)| line).collect();
        let new_lines: HashSet<&String> =
            sides.iter().flat_map(|(_, [_, new])| new).map(|(_, line)| line).collect();

        let mut found = HashMap::new();
        for (change, [old, new]) in &sides {
            // A structured value is not written as a line of its own, so it has no digest to look up.
            let hides_all = changes_secret && is_application(&change.id);
            // A line that stays can be shown beside an edit of the same text.
            for entry @ (path, line) in old.union(new) {
                if let Some(start) = hidden.start_of(line) {
                    found.insert(line.clone(), start.len());
                    continue;
                }
                let is_edited = !old.contains(entry) || !new.contains(entry);
                let start = if hides_all && is_edited {
                    Some(0)
                } else {
                    // A line stays in the source although its parent or its object is renamed.
                    let stays = old_lines.contains(line) && new_lines.contains(line);
                    hidden.start_by_key(path, line, stays)
                };
                let may_be_secret = |start: &usize| {
                    let value = line.get(*start..).unwrap_or_default();
                    value.len() >= MIN_CHART_VALUE_LENGTH && !is_common(value)
                };
                if let Some(start) = start.filter(may_be_secret)
                    && !shown.contains(line.as_str())
                {
                    found.entry(line.clone()).or_insert(start);
                }
            }
        }
        Self(found)
    }

    /// Masks an object, with placeholders for these too.
    pub(super) fn mask(&self, id: &ResourceId, object: &Value, masker: &Masker) -> Value {
        if self.0.is_empty() || !supplies_values(id) {
            return masker.mask_value(object);
        }
        masker.mask_value_and(object, |field, text| {
            if is_for_renderer(&field.pointer()) { self.ranges_in(text) } else { Vec::new() }
        })
    }

    fn ranges_in(&self, text: &str) -> Vec<Range<usize>> {
        let mut ranges = Vec::new();
        let mut start = 0;
        for line in text.split_inclusive('\n') {
            if let Some(shown) = self.0.get(line.trim()) {
                let indentation = line.len() - line.trim_start().len();
                ranges.push(start + indentation + shown..start + line.trim_end().len());
            }
            start += line.len();
        }
        ranges
    }
}

/// What the source diffs tell about the lines that they hide.
#[derive(Default)]
struct HiddenLines<'p> {
    /// The text before the secret, without indentation and opening quote, by the digest of its line.
    starts: HashMap<Digest, &'p str>,
    indentations: BTreeSet<&'p str>,
    /// The keys whose values are hidden.
    keys: HashSet<&'p str>,
    /// Those of them that are in a removed or added line.
    edited_keys: HashSet<&'p str>,
}

impl<'p> HiddenLines<'p> {
    fn among(lines: &[&'p SourceLine]) -> Self {
        let mut hidden = Self::default();
        for line in lines {
            let (SourceLine::Hidden { sha256, .. }, Some(start)) = (line, line.visible()) else {
                continue;
            };
            let text = start.trim_start();
            hidden.indentations.extend(start.strip_suffix(text));
            hidden.starts.insert(*sha256, text.trim_end_matches(QUOTES));
            for (key, _) in keys_in(text) {
                hidden.keys.insert(key);
                if line.is_old() != line.is_new() {
                    hidden.edited_keys.insert(key);
                }
            }
        }
        hidden
    }

    /// What may be shown of a line, if a diff hides that very line. It is given without indentation.
    fn start_of(&self, line: &str) -> Option<&'p str> {
        self.indentations.iter().find_map(|indentation| {
            ["\n", "\r\n", ""].iter().find_map(|ending| {
                let digest = Digest::of(format!("{indentation}{line}{ending}").as_bytes());
                self.starts.get(&digest).copied()
            })
        })
    }

    /// Where a line may have a hidden value, judged by its field or its keys. In a quoted string, a line
    /// is written in another way than it is parsed, so its digest is not found.
    fn start_by_key(&self, path: &Pointer, line: &str, stays: bool) -> Option<usize> {
        let field = path.segments().last().unwrap_or_default();
        if self.keys.contains(&*field) {
            return Some(0);
        }
        let keys = if stays { &self.keys } else { &self.edited_keys };
        keys_in(line).find(|(key, _)| keys.contains(key)).map(|(_, start)| start)
    }
}

fn supplies_values(id: &ResourceId) -> bool {
    is_application(id) || (id.group.is_empty() && id.kind == "ConfigMap")
}

/// The words of a text that stand before a `:` or `=`, each with the position of its value.
fn keys_in(text: &str) -> impl Iterator<Item = (&str, usize)> {
    text.match_indices([':', '=']).filter_map(|(end, _)| {
        let word = text.get(..end)?.rsplit([' ', '{', ',']).next()?;
        let key = word.rsplit(ESCAPED_LINE_END).next()?.trim_matches(QUOTES);
        Some((key, text.len() - text.get(end + 1..)?.trim_start().len()))
    })
}

/// A line of YAML, and what may be a value in it.
fn parts_of(line: &str) -> impl Iterator<Item = &str> {
    let code = line.split(" #").next().unwrap_or(line);
    let items = code.split([',', '{', '}', '[', ']']).chain([line, code]).map(str::trim);
    items.flat_map(|item| {
        let value = item.split_once(": ").map_or(item.trim_start_matches("- "), |(_, value)| value);
        value.trim().trim_matches(QUOTES).split(ESCAPED_LINE_END).map(str::trim).chain([item])
    })
}

/// Whether the value at a JSON pointer may be given to a renderer, and is no field that chooses an image.
fn is_for_renderer(field: &str) -> bool {
    const INPUTS: [&str; 3] = ["/data/", "/spec/postBuild/substitute/", "/spec/values/"];
    const OF_IMAGE: [&str; 5] = ["/digest", "/image", "/registry", "/repository", "/tag"];
    let is_input = INPUTS.iter().any(|start| field.starts_with(start))
        || field.contains("/helm/")
        || field.ends_with("/patch");
    is_input && !OF_IMAGE.iter().any(|name| field.ends_with(name))
}

/// The lines of those texts and numbers. Each has its field, so that two values which swap places both
/// count as edited.
fn lines_of_values(object: &Value) -> BTreeSet<(Pointer, String)> {
    let mut lines = BTreeSet::new();
    for (path, value) in walk_with_pointers(object) {
        if !is_for_renderer(path.as_str()) {
            continue;
        }
        let number = value.as_number().map(ToString::to_string);
        let text = value.as_str().or(number.as_deref()).unwrap_or_default();
        lines.extend(text.lines().map(|line| (path.clone(), line.trim().to_owned())));
    }
    lines
}
