//! Finds the words that an author has replaced in place, such as the name in `name: web`.

use std::collections::BTreeSet;

use countersign_manifest::document::plan::PlanDocument;
use countersign_plan::diff::Side;

use crate::text_diff::{DiffLine, texts_on};
use crate::{Detail, source_diffs};

/// The old and the new last word of each edited line in which nothing else changes.
pub(super) fn in_sources(plan: &PlanDocument) -> BTreeSet<(String, String)> {
    let mut replaced = BTreeSet::new();
    for diff in source_diffs::of_plan(plan, Detail::Full, None) {
        for run in diff.lines.split(|line: &DiffLine| !line.is_change()) {
            for (old, new) in texts_on(Side::Before, run).zip(texts_on(Side::After, run)) {
                if let Some((old_start, old_word)) = split_last_word(old)
                    && let Some((new_start, new_word)) = split_last_word(new)
                    && old_start == new_start
                {
                    replaced.insert((old_word.to_owned(), new_word.to_owned()));
                }
            }
        }
    }
    replaced
}

fn split_last_word(line: &str) -> Option<(&str, &str)> {
    // A diff has the carriage return of CRLF escaped.
    let (start, word) = line.trim_end_matches("\\u{d}").trim_end().rsplit_once(' ')?;
    Some((start, word.trim_matches(['"', '\''])))
}
