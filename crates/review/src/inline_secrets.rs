//! Hides the values that an application or a ConfigMap gives to a renderer, and that may become a Secret.
//!
//! A plan has no values of Secrets to compare with. But its source diffs have hidden each copy of one, so
//! a new or lost value that no diff shows may be such a copy. A ConfigMap can also be rendered, so its
//! value is hidden only if a diff hides that of the same key. Other objects hide nothing, so that an
//! author cannot hide their text.

use std::borrow::Cow;
use std::collections::{BTreeSet, HashSet};
use std::ops::Range;

use countersign_core::document::ids::{Pointer, ResourceId};
use countersign_core::document::source_edit::SourceLine;
use countersign_manifest::document::json::walk_with_pointers;
use countersign_manifest::document::plan::PlanDocument;
use countersign_plan::built::secrets;
use countersign_project::custody::masked::Masker;
use countersign_project::secrets::declared::MIN_CHART_VALUE_LENGTH;
use countersign_project::secrets::values::is_common;
use serde_json::Value;

use crate::built::is_application;

/// The lines of those values.
#[derive(Debug, Default)]
pub(super) struct InlineSecrets(HashSet<String>);

impl InlineSecrets {
    /// There are none unless the diffs of the plan hide something.
    pub(super) fn find(plan: &PlanDocument) -> Self {
        let (changes, sources) = (&plan.effect.changes, &plan.proposal.sources);
        let hunks = sources.iter().flat_map(|edit| edit.hunks().unwrap_or_default());
        let lines = Vec::from_iter(hunks.flat_map(|hunk| hunk.lines));
        let hidden = lines.iter().filter(|line| matches!(line, SourceLine::Hidden { .. }));
        let hidden_starts = Vec::from_iter(hidden.filter_map(|line| line.visible()));
        if hidden_starts.is_empty() && sources.iter().all(|edit| edit.hunks().is_some()) {
            return Self::default();
        }
        let hidden_keys: HashSet<&str> = hidden_starts.into_iter().flat_map(keys_in).collect();
        let shown: HashSet<&str> =
            lines.into_iter().filter_map(SourceLine::visible).flat_map(parts_of).collect();
        let changes_secret =
            changes.iter().any(|change| secrets::may_differ(&change.before, &change.after));

        let mut found = HashSet::new();
        for change in changes.iter().filter(|change| supplies_values(&change.id)) {
            let hides_all = changes_secret && is_application(&change.id);
            let [old, new] = [&change.before, &change.after].map(|side| lines_of_values(side));
            // A line that stays can be shown beside an edit of the same text.
            for entry @ (path, line) in old.union(&new) {
                let is_edited = old.contains(entry) != new.contains(entry);
                let field = path.segments().last().unwrap_or_default();
                let has_hidden_key = hidden_keys.contains(&*field)
                    || keys_in(line).any(|key| hidden_keys.contains(key));
                let may_be_secret = line.len() >= MIN_CHART_VALUE_LENGTH && !is_common(line);
                if ((hides_all && is_edited) || has_hidden_key)
                    && may_be_secret
                    && !shown.contains(line.as_str())
                {
                    found.insert(line.clone());
                }
            }
        }
        Self(found)
    }

    /// An object with placeholders for them.
    pub(super) fn hide<'v>(
        &self,
        id: &ResourceId,
        object: &'v Value,
        masker: &Masker,
    ) -> Cow<'v, Value> {
        let mut hidden = Cow::Borrowed(object);
        if self.0.is_empty() || !supplies_values(id) {
            return hidden;
        }
        for (path, text) in values_for_renderer(object) {
            let ranges = self.ranges_in(&text);
            if !ranges.is_empty()
                && let Some(value) = hidden.to_mut().pointer_mut(path.as_str())
            {
                *value = masker.hide_ranges(&text, ranges).into();
            }
        }
        hidden
    }

    fn ranges_in(&self, text: &str) -> Vec<Range<usize>> {
        let mut ranges = Vec::new();
        let mut start = 0;
        for line in text.split_inclusive('\n') {
            if self.0.contains(line.trim()) {
                let indentation = line.len() - line.trim_start().len();
                ranges.push(start + indentation..start + line.trim_end().len());
            }
            start += line.len();
        }
        ranges
    }
}

fn supplies_values(id: &ResourceId) -> bool {
    is_application(id) || (id.group.is_empty() && id.kind == "ConfigMap")
}

/// The words of a line that stand before a `:` or `=`.
fn keys_in(line: &str) -> impl Iterator<Item = &str> {
    let ends = line.match_indices([':', '=']).filter_map(|(end, _)| line.get(..end));
    let words = ends.filter_map(|start| start.rsplit([' ', '{', ',']).next());
    words.map(|word| word.trim_matches(['"', '\''])).filter(|word| !word.is_empty())
}

/// A line of YAML, and what may be a value in it.
fn parts_of(line: &str) -> impl Iterator<Item = &str> {
    let code = line.split(" #").next().unwrap_or(line);
    let items = code.split([',', '{', '}', '[', ']']).chain([line, code]).map(str::trim);
    items.flat_map(|item| {
        let value = item.split_once(": ").map_or(item.trim_start_matches("- "), |(_, value)| value);
        [item, value.trim().trim_matches(['"', '\''])]
    })
}

/// The texts and numbers that an object may give to a renderer, except those that choose an image.
fn values_for_renderer(object: &Value) -> impl Iterator<Item = (Pointer, String)> {
    const OF_IMAGE: [&str; 5] = ["/digest", "/image", "/registry", "/repository", "/tag"];
    const INPUTS: [&str; 3] = ["/data/", "/spec/postBuild/substitute/", "/spec/values/"];
    walk_with_pointers(object).filter_map(|(path, value)| {
        let field = path.as_str();
        let is_input = INPUTS.iter().any(|start| field.starts_with(start))
            || field.contains("/helm/")
            || field.ends_with("/patch");
        let is_wanted = is_input && !OF_IMAGE.iter().any(|name| field.ends_with(name));
        let text = value.as_str().map(str::to_owned);
        let text = text.or_else(|| value.as_number().map(ToString::to_string))?;
        is_wanted.then_some((path, text))
    })
}

/// Each with its field, so that two values which swap places both count as edited.
fn lines_of_values(object: &Value) -> BTreeSet<(Pointer, String)> {
    let mut lines = BTreeSet::new();
    for (path, text) in values_for_renderer(object) {
        lines.extend(text.lines().map(|line| (path.clone(), line.trim().to_owned())));
    }
    lines
}
