//! Fetches the related objects needed for classification and the blast radius. Each iteration
//! extracts facts from the objects known so far, then fetches the lists that were missing.
//!
//! Classification finishes first, so the dependents of harmless changes are never listed.

use std::collections::BTreeSet;
use std::convert::Infallible;

use countersign_manifest::document::effect::{Class, Facts};

use super::graph::Graph;
use super::required_lists::{Lists, covers};
use super::{Coverage, RuleFacts, extract, with_dependents};
use crate::objects::assessment::ChangeView;
use crate::objects::observed::{RelatedObjects, ResourceList, UnparsedObjects};

/// Enough for each level of the walk plus the rules' indirect lookups. The limit ends the loop if a
/// cluster answers differently every time.
const MAX_ITERATIONS: usize = 24;

fn lists_to_fetch(asked: Lists, read: &BTreeSet<ResourceList>) -> BTreeSet<ResourceList> {
    let new: Vec<ResourceList> = asked
        .into_iter()
        .filter(|list| !list.kind.is_empty() && !read.iter().any(|read| covers(read, list)))
        .collect();
    let within = |list: &ResourceList| new.iter().any(|other| other != list && covers(other, list));
    new.iter().filter(|list| !within(list)).cloned().collect()
}

/// Fetches related objects until none are missing and returns them with the facts. `look` fetches
/// lists, and is never asked for one that another already covers. It reports lists that it cannot
/// read in [`RelatedObjects::unread`].
///
/// # Errors
/// Any error from `look`.
pub fn fetch_related<E>(
    cases: &[ChangeView<'_>],
    look: impl FnMut(&BTreeSet<ResourceList>) -> Result<RelatedObjects, E>,
) -> Result<(RelatedObjects, Facts), E> {
    let (mut around, facts) =
        fetch_until_complete(cases, RelatedObjects::default(), Coverage::Whole, look)?;
    let facts = facts.unwrap_or_else(|| {
        let left = "objects related to the changes: different at each read";
        around.unresolved.insert(left.to_owned());
        extract(cases, &around, Coverage::Whole)
    });
    Ok((around, facts))
}

/// Extracts the facts for changes in a folder, parsing as few files as possible. `around` has the
/// objects that are already parsed.
pub fn fetch_related_in_folder(
    cases: &[ChangeView<'_>],
    mut around: RelatedObjects,
    related: Option<Box<dyn UnparsedObjects>>,
) -> (RelatedObjects, Facts) {
    let Some(mut related) = related else {
        let facts = extract(cases, &around, Coverage::Tree);
        return (around, facts);
    };
    around.files = related.take_files();
    let Ok((mut around, facts)) = match related.is_small() {
        true => Ok((around, None)),
        false => fetch_until_complete(cases, around, Coverage::Tree, |lists| {
            let (objects, files) = (related.take_lists(lists), related.take_files());
            Ok::<_, Infallible>(RelatedObjects { objects, files, ..RelatedObjects::default() })
        }),
    };
    let facts = facts.unwrap_or_else(|| {
        around.objects.extend(related.take_remaining());
        around.files.extend(related.take_files());
        extract(cases, &around, Coverage::Tree)
    });
    (around, facts)
}

/// Fetches until nothing is missing. Returns no facts if it hits the iteration limit.
fn fetch_until_complete<E>(
    cases: &[ChangeView<'_>],
    mut around: RelatedObjects,
    target: Coverage,
    mut look: impl FnMut(&BTreeSet<ResourceList>) -> Result<RelatedObjects, E>,
) -> Result<(RelatedObjects, Option<Facts>), E> {
    let mut read = BTreeSet::new();
    let mut more = |asked: Lists| {
        let open = lists_to_fetch(asked, &read);
        let found = if open.is_empty() { RelatedObjects::default() } else { look(&open)? };
        read.extend(open);
        Ok(found)
    };
    for _ in 0..MAX_ITERATIONS {
        let graph = Graph::with_tracking(cases, &around, target);
        let rules = RuleFacts::collect(&graph, cases);
        let mut found = more(graph.take_requested())?;
        // If nothing new was fetched, the graph and its facts are still current.
        if found == RelatedObjects::default() {
            let facts = with_dependents(&graph, cases, rules, Class::Disruptive);
            found = more(graph.take_requested())?;
            if found == RelatedObjects::default() {
                drop(graph);
                return Ok((around, Some(facts)));
            }
        }
        let RelatedObjects { objects, unresolved, unread, files, .. } = found;
        around.files.extend(files);
        around.objects.extend(objects);
        around.unresolved.extend(unresolved);
        around.unread.extend(unread);
    }
    Ok((around, None))
}
