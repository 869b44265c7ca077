//! Shows a change once if the plans of several clusters have it.

use std::collections::BTreeMap;
use std::sync::Arc;

use countersign_core::document::ids::Digest;
use countersign_manifest::document::effect::Class;

use super::span::Span;
use super::text_diff::FileDiff;
use super::view_model::{Page, PageContent};
use super::{Detail, labels};

/// What the earlier plans of one review have.
#[derive(Debug, Default)]
pub(super) struct EarlierPlans {
    /// The first plan with each change, by the digest of the change and of what is said about it.
    changes: BTreeMap<String, String>,
    diffs: Vec<FileDiff>,
}

impl EarlierPlans {
    /// A page's content, with a reference in place of repeated changes. Denials, outages and
    /// losses of data are always shown.
    pub(super) fn content(&mut self, page: &Page<'_>, detail: Detail) -> PageContent {
        let mut shown = page.content(detail);
        if detail == Detail::Full || !page.plan.effect.target.is_entry_point() {
            return shown;
        }
        let name = shown.brief.name.clone();
        let mut repeated: BTreeMap<String, u64> = BTreeMap::new();
        shown.changes.retain(|item| {
            let change = page.plan.effect.changes.get(item.index);
            let key = format!("{:?}", (change, item.class, &item.said, &item.dependents));
            let key = Digest::of(key.as_bytes()).to_string();
            let first = self.changes.entry(key).or_insert_with(|| name.clone());
            let stays = *first == name || item.blocks_apply() || item.class >= Class::Outage;
            if !stays {
                *repeated.entry(first.clone()).or_default() += 1;
            }
            stays
        });
        if !repeated.is_empty() {
            let is_new =
                |diff: &FileDiff| !self.diffs.contains(&FileDiff { of: None, ..diff.clone() });
            Arc::make_mut(&mut shown.diffs).files.retain(is_new);
        }
        self.diffs
            .extend(shown.diffs.files.iter().map(|diff| FileDiff { of: None, ..diff.clone() }));
        for (plan, count) in repeated {
            let changes = labels::count(count, "change");
            shown.overview.push(vec![Span::text(format!("Same as in plan {plan}: {changes}"))]);
        }
        shown
    }
}
