//! Counts the comments lost when a document is rewritten, using only the files in the plan.

use std::collections::BTreeMap;

use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::effect::FileChange;
use countersign_manifest::document::operation::ResourceRef;
use countersign_manifest::{Limits, parallel, read};

/// The number of comments that a plan drops.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LostComments {
    /// By object, for objects that still exist afterwards.
    pub objects: BTreeMap<ResourceId, u32>,
    /// By path, for documents that are not a single object; `None` if the file does not parse.
    pub files: BTreeMap<String, Option<u32>>,
}

/// Counts lost comments. Comments in a deleted document do not count.
pub fn count_lost(files: &[FileChange]) -> LostComments {
    let mut losses = LostComments::default();
    let counts = parallel::map(files, |file| match (&file.before, &file.after) {
        // Fast path: almost every change keeps its comments, so avoid parsing YAML.
        (Some(before), Some(after)) if keeps_comments(before, after) => None,
        (Some(before), Some(after)) => Some((count_by_object(before), count_by_object(after))),
        (None, _) | (_, None) => None,
    });
    for (FileChange { path, .. }, counts) in files.iter().zip(counts) {
        let Some(counts) = counts else { continue };
        let (Some(before), Some(after)) = counts else {
            losses.files.insert(path.clone(), None);
            continue;
        };
        for (id, count) in before {
            match (after.get(&id).map_or(0, |kept| count.saturating_sub(*kept)), id) {
                (0, _) => {}
                (gone, Some(id)) => _ = losses.objects.insert(id, gone),
                (gone, None) => _ = losses.files.insert(path.clone(), Some(gone)),
            }
        }
    }
    losses
}

/// Whether every line that may have a comment is still there.
fn keeps_comments(before: &str, after: &str) -> bool {
    let mut kept: BTreeMap<&str, usize> = BTreeMap::new();
    comment_lines(after).for_each(|line| *kept.entry(line).or_default() += 1);
    comment_lines(before).all(|line| {
        let left = kept.get_mut(line).filter(|left| **left > 0);
        left.map(|left| *left -= 1).is_some()
    })
}

fn comment_lines(text: &str) -> impl Iterator<Item = &str> {
    text.lines().filter(|line| line.contains('#'))
}

fn count_by_object(text: &str) -> Option<BTreeMap<Option<ResourceId>, u32>> {
    let mut counts = BTreeMap::new();
    for document in read::documents(text, &Limits::default()).ok()? {
        let id = ResourceRef::from_object(&document.value).map(|resource| resource.id());
        *counts.entry(id).or_default() += document.comments;
    }
    Some(counts)
}
