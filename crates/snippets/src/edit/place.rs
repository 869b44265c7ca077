//! Finds the places in a file at which a snippet without its surroundings can be meant.

use super::compare::{Comparison, Level};
use super::node::{Node, Overlap, Shape};
use super::readings::{self, Format};
use super::{EditError, Fit, Reading, Standing};
use crate::Wording;

/// With more places than this, a question would not help.
const MAX_PLACES: usize = 6;

/// What a format knows about a snippet at a place.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Admission {
    /// It is invalid there.
    Refused,
    /// Anything could be there.
    Unknown,
    /// A schema has its fields there, or the text names that place.
    Expected,
}

/// A map or list of a file, as the place of a snippet.
#[derive(Clone, Copy)]
pub(super) struct Place<'n> {
    pub(super) node: &'n Node,
    pub(super) overlap: Overlap,
    admission: Admission,
    /// Whether the snippet is indented as the children of the node are.
    is_aligned: bool,
}

impl<'n> Place<'n> {
    pub(super) fn new(node: &'n Node, part: &Node) -> Self {
        let is_aligned = node.column == part.column && part.column > 0;
        let overlap = Overlap::between(node, part);
        Self { node, overlap, admission: Admission::Unknown, is_aligned }
    }

    /// Whether both are the same field of items of one list, such as two containers.
    fn is_sibling(&self, other: &Self) -> bool {
        let fields = |place: &Self| -> Vec<String> {
            place.node.path.split(['[', ']']).step_by(2).map(str::to_owned).collect()
        };
        fields(self) == fields(other)
    }
}

/// The places among `nodes` for which as much speaks as for any other.
pub(super) fn find<'n>(
    nodes: Vec<&'n Node>,
    part: &Node,
    admit: &dyn Fn(&Node) -> Admission,
) -> Vec<Place<'n>> {
    let mut places: Vec<Place<'n>> = (nodes.into_iter().filter(|node| node.shape == part.shape))
        .map(|node| Place { admission: admit(node), ..Place::new(node, part) })
        .filter(|place| place.admission != Admission::Refused)
        .collect();
    let is_expected = |place: &Place<'_>| place.admission == Admission::Expected;
    let best = places.iter().map(|place| place.overlap).max().unwrap_or_default();
    if best.is_empty() {
        if !narrow(&mut places, is_expected) {
            places.retain(|place| place.is_aligned || part.is_list());
        }
        places.retain(|place| !part.is_list() || has_like_items(place.node, part));
        narrow(&mut places, |place| place.is_aligned);
        return places;
    }

    // Equal values tell which place is meant. Equal keys do not: the snippet may add them elsewhere.
    let mut closest: Vec<Place<'n>> =
        places.iter().copied().filter(|place| place.overlap == best).collect();
    let is_aligned = narrow(&mut closest, |place| place.is_aligned);
    let mut rivals = places;
    rivals.retain(|place| {
        // A mark stands for something that is there.
        let lacks_marked =
            |member: &Node| member.is_marked && place.node.child(&member.key).is_none();
        place.overlap != best
            && !part.children.iter().any(lacks_marked)
            && place.overlap.values == best.values
            && (place.is_aligned || !is_aligned)
            && (is_expected(place) || closest.iter().any(|other| other.is_sibling(place)))
    });
    closest.extend(rivals);
    closest
}

/// Keeps the places that pass a test, if any does. Returns whether any does.
fn narrow(places: &mut Vec<Place<'_>>, test: impl Fn(&Place<'_>) -> bool) -> bool {
    let is_met = places.iter().any(&test);
    places.retain(|place| !is_met || test(place));
    is_met
}

/// Whether the items of both lists are scalars, or are maps with a key in common.
fn has_like_items(list: &Node, part: &Node) -> bool {
    let is_like = |old: &Node, new: &Node| {
        old.shape == new.shape
            && (new.shape == Shape::Scalar
                || new.children.iter().any(|member| old.child(&member.key).is_some()))
    };
    list.children.is_empty()
        || list.children.iter().any(|old| part.children.iter().any(|new| is_like(old, new)))
}

/// The readings of a snippet at each of its places. `tops` are the nodes with which the file starts.
pub(super) fn read_at(
    places: &[Place<'_>],
    part: &Node,
    tops: &[&Node],
    format: &dyn Format,
    wording: &Wording,
) -> Result<Fit, EditError> {
    let is_anchored = places.iter().any(|place| !place.overlap.is_empty());
    if places.is_empty() {
        return Err(EditError::DoesNotFit("it fits nowhere in it".to_owned()));
    }
    if places.len() > MAX_PLACES {
        let why = format!("it fits in {} places", places.len());
        return Err(if is_anchored { EditError::Unclear(why) } else { EditError::DoesNotFit(why) });
    }
    let mut found: Vec<Reading> = Vec::new();
    for place in places {
        let is_at_top = tops.iter().any(|top| top.is(place.node));
        let level = if is_at_top { Level::File } else { Level::Excerpt };
        let comparison = Comparison::new(place.node, part, level);
        for mut reading in readings::enumerate(comparison, format, wording, is_at_top)? {
            if places.len() > 1 {
                let is_top = place.node.path.is_empty();
                reading.place = if is_top { "the top".to_owned() } else { place.node.path.clone() };
                reading.standing = reading.standing.max(Standing::Possible);
            }
            reading.add_to(&mut found);
        }
    }
    Ok(Fit { readings: found, is_anchored })
}
