//! Fetches the related objects needed for classification and the blast radius. Each iteration
//! extracts facts from the objects known so far, then fetches the lists that were missing.
//!
//! Classification finishes first, so the dependents of harmless changes are never listed.

use std::collections::BTreeSet;
use std::convert::Infallible;

use super::graph::Graph;
use super::required_lists::{Lists, covers};
use super::{Coverage, Follow, Rules, extract, followed};
use crate::document::effect::Facts;
use crate::objects::assessment::Case;
use crate::objects::observed::{ResourceList, Surroundings, UnparsedObjects};

/// Enough for each level of the walk plus the rules' indirect lookups. The limit ends the loop if a
/// cluster answers differently every time.
const STEPS: usize = 24;

fn missing(asked: Lists, read: &BTreeSet<ResourceList>) -> BTreeSet<ResourceList> {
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
pub fn surround<E>(
    cases: &[Case<'_>],
    look: impl FnMut(&BTreeSet<ResourceList>) -> Result<Surroundings, E>,
) -> Result<(Surroundings, Facts), E> {
    let (mut around, facts) = fill(cases, Surroundings::default(), Coverage::Whole, look)?;
    let facts = facts.unwrap_or_else(|| {
        let left = "objects related to the changes: different at each read";
        around.unresolved.insert(left.to_owned());
        extract(cases, &around, Coverage::Whole)
    });
    Ok((around, facts))
}

/// Extracts the facts for changes in a folder, parsing as few files as possible. `around` has the
/// objects that are already parsed.
pub fn surround_in_folder(
    cases: &[Case<'_>],
    around: Surroundings,
    related: Option<Box<dyn UnparsedObjects>>,
) -> (Surroundings, Facts) {
    let Some(mut related) = related else {
        let facts = extract(cases, &around, Coverage::Tree);
        return (around, facts);
    };
    let of = |objects| Surroundings { objects, ..Surroundings::default() };
    let filled = match related.is_small() {
        true => Ok((around, None)),
        false => fill(cases, around, Coverage::Tree, |lists| {
            Ok::<_, Infallible>(of(related.lists(lists)))
        }),
    };
    let (mut around, facts) = match filled {
        Ok(filled) => filled,
        Err(never) => match never {},
    };
    let facts = facts.unwrap_or_else(|| {
        around.objects.extend(related.everything());
        extract(cases, &around, Coverage::Tree)
    });
    (around, facts)
}

/// Fetches until nothing is missing. Returns no facts if it hits the iteration limit.
fn fill<E>(
    cases: &[Case<'_>],
    mut around: Surroundings,
    target: Coverage,
    mut look: impl FnMut(&BTreeSet<ResourceList>) -> Result<Surroundings, E>,
) -> Result<(Surroundings, Option<Facts>), E> {
    let mut read = BTreeSet::new();
    let mut more = |asked: Lists| {
        let open = missing(asked, &read);
        let found = if open.is_empty() { Surroundings::default() } else { look(&open)? };
        read.extend(open);
        Ok(found)
    };
    for _ in 0..STEPS {
        let graph = Graph::asking(cases, &around, target);
        let rules = Rules::of(&graph, cases);
        let mut found = more(graph.take_asked())?;
        // If nothing new was fetched, the graph and its facts are still current.
        if found == Surroundings::default() {
            let facts = followed(&graph, cases, rules, Follow::Disruptive);
            found = more(graph.take_asked())?;
            if found == Surroundings::default() {
                drop(graph);
                return Ok((around, Some(facts)));
            }
        }
        let Surroundings { objects, unresolved, unread, unread_files: _ } = found;
        around.objects.extend(objects);
        around.unresolved.extend(unresolved);
        around.unread.extend(unread);
    }
    Ok((around, None))
}
