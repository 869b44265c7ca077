//! Hides the values in a HelmRelease or an Application that may become a Secret.
//!
//! A plan has no values of Secrets to compare with. But its source diffs have hidden each copy of one, so
//! a new or lost value that no diff shows may be such a copy. Only applications hide them, so that an
//! author cannot hide the text of a rendered object.

use std::borrow::Cow;
use std::collections::{BTreeSet, HashSet};
use std::ops::Range;

use countersign_core::document::ids::Pointer;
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
    /// There are none unless a Secret of the plan may change, and its diffs hide something.
    pub(super) fn find(plan: &PlanDocument) -> Self {
        let (changes, sources) = (&plan.effect.changes, &plan.proposal.sources);
        let lines = || {
            sources
                .iter()
                .flat_map(|edit| edit.hunks().unwrap_or_default())
                .flat_map(|hunk| hunk.lines)
        };
        let hides_text = sources.iter().any(|edit| edit.hunks().is_none())
            || lines().any(|line| matches!(line, SourceLine::Hidden { .. }));
        if !hides_text
            || !changes.iter().any(|change| secrets::may_differ(&change.before, &change.after))
        {
            return Self::default();
        }
        let shown: HashSet<&str> =
            lines().filter_map(SourceLine::visible).flat_map(parts_of).collect();
        let mut found = HashSet::new();
        for change in changes.iter().filter(|change| is_application(&change.id)) {
            let [old, new] = [&change.before, &change.after].map(|side| lines_of_values(side));
            let edited = old.symmetric_difference(&new).map(|(_, line)| line);
            let hidden = edited.filter(|line| !shown.contains(line.as_str()));
            found.extend(
                hidden
                    .filter(|line| line.len() >= MIN_CHART_VALUE_LENGTH && !is_common(line))
                    .cloned(),
            );
        }
        Self(found)
    }

    /// An application with placeholders for them.
    pub(super) fn hide<'v>(&self, application: &'v Value, masker: &Masker) -> Cow<'v, Value> {
        let mut hidden = Cow::Borrowed(application);
        for (path, text) in values_for_helm(application) {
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

/// A line of YAML, and what may be a value in it.
fn parts_of(line: &str) -> impl Iterator<Item = &str> {
    let code = line.split(" #").next().unwrap_or(line);
    let items = code.split([',', '{', '}', '[', ']']).chain([line, code]).map(str::trim);
    items.flat_map(|item| {
        let value = item.split_once(": ").map_or(item.trim_start_matches("- "), |(_, value)| value);
        [item, value.trim().trim_matches(['"', '\''])]
    })
}

/// The texts and numbers that an application gives to Helm, except those that choose an image.
fn values_for_helm(application: &Value) -> impl Iterator<Item = (Pointer, String)> {
    const OF_IMAGE: [&str; 5] = ["/digest", "/image", "/registry", "/repository", "/tag"];
    walk_with_pointers(application).filter_map(|(path, value)| {
        let field = path.as_str();
        let is_wanted = (field.starts_with("/spec/values/") || field.contains("/helm/"))
            && !OF_IMAGE.iter().any(|name| field.ends_with(name));
        let text = value.as_str().map(str::to_owned);
        let text = text.or_else(|| value.as_number().map(ToString::to_string))?;
        is_wanted.then_some((path, text))
    })
}

/// Each with its field, so that two values which swap places both count as edited.
fn lines_of_values(application: &Value) -> BTreeSet<(Pointer, String)> {
    let mut lines = BTreeSet::new();
    for (path, text) in values_for_helm(application) {
        lines.extend(text.lines().map(|line| (path.clone(), line.trim().to_owned())));
    }
    lines
}
