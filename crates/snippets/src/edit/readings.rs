//! Turns the comparison of a snippet with its place into readings. The structure alone decides which
//! reading may be planned unasked. The words around the snippet can only bring another into question.

use countersign_change::proposal::ensure_complete;

use super::EditError;
use super::compare::{Comparison, Edit, Fork, Omission, Swap};
use super::node::{Node, Shape};
use super::versions::{self, Extent};
use crate::Wording;

/// How much speaks for a reading.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Standing {
    /// It is planned if it has no rival.
    Likely,
    /// It is a rival, and is planned only if the author chooses it.
    Possible,
    /// It is offered if there is a question anyway.
    Remote,
}

/// One thing that a snippet can mean.
#[derive(Clone, Debug)]
pub struct Reading {
    /// What the author calls it to choose it.
    pub name: &'static str,
    /// How much speaks for it.
    pub standing: Standing,
    /// The file afterwards.
    pub text: String,
    /// Where in the file it is, if the snippet fits in several places.
    pub place: String,
    /// What the snippet leaves out and this reading keeps, the innermost first.
    pub kept: Vec<String>,
    /// What the snippet leaves out and this reading removes or replaces.
    pub removed: Vec<String>,
    /// The items that this reading takes for the old versions of the snippet's.
    pub changed: Vec<String>,
    /// The fields, items or lines of the file that the snippet has.
    pub shown: Vec<String>,
}

impl Reading {
    /// A reading that leaves nothing out.
    pub fn new(name: &'static str, standing: Standing, text: String) -> Self {
        let [kept, removed, changed, shown] = [const { Vec::new() }; 4];
        Self { name, standing, text, place: String::new(), kept, removed, changed, shown }
    }

    /// Adds this reading to a list, unless that has one with the same result.
    pub fn add_to(self, readings: &mut Vec<Self>) {
        match readings.iter_mut().find(|known| known.text == self.text) {
            Some(known) => {
                known.standing = known.standing.min(self.standing);
                known.shown.extend(self.shown);
            }
            None => readings.push(self),
        }
    }
}

/// A file in YAML or HCL.
pub(super) trait Format {
    /// Its text before any edit.
    fn original(&self) -> &str;

    /// Its text after the edits.
    fn render(&self, edits: &[Edit<'_>]) -> Result<String, EditError>;

    /// The rules of its format that it breaks after the edits, and did not break before.
    fn faults(&self, edits: &[Edit<'_>]) -> Vec<String>;
}

/// The readings of a snippet at one place. `is_at_top` says that it starts where the file starts.
pub(super) fn enumerate(
    mut comparison: Comparison<'_>,
    format: &dyn Format,
    wording: &Wording,
    is_at_top: bool,
) -> Result<Vec<Reading>, EditError> {
    let excluded = remove_excluded(&mut comparison, format);
    let allowed_faults = format.faults(&comparison.keeping());
    let mut list = ReadingList { comparison, format, allowed_faults, excluded, found: Vec::new() };
    let is_valid = |index: &usize| list.is_valid(&list.edits(&list.removals(&[*index])));
    let removable: Vec<usize> = (0..list.comparison.forks.len()).filter(is_valid).collect();
    let is_open = |index: &usize| list.fork(*index).is_some_and(|f| f.omission == Omission::Open);
    let open: Vec<usize> = removable.iter().copied().filter(is_open).collect();

    let inside: Vec<&Fork<'_>> =
        list.comparison.forks.iter().filter(|fork| fork.omission != Omission::Outside).collect();
    let at_stake: usize = open.iter().filter_map(|index| list.fork(*index)).map(Fork::size).sum();
    let repeats_most = list.comparison.repeated > at_stake;
    // An object that is repeated in full, with some items exchanged, is the new version of it.
    let is_new_version = is_at_top
        && repeats_most
        && !open.is_empty()
        && inside.iter().all(|fork| fork.is_substitution && fork.omission == Omission::Open);
    let has_one_omission = inside.len() == 1
        || matches!(open.as_slice(), [only] if list.fork(*only).is_some_and(|f| f.parent.is_list()));

    let mut rivals = Standing::Possible;
    if is_new_version {
        list.offer("replace", Standing::Likely, &list.removals(&open))?;
        rivals = if wording.speaks_of_adding() { Standing::Possible } else { Standing::Remote };
        list.offer("keep", rivals, &[])?;
    } else {
        list.offer("keep", Standing::Likely, &[])?;
        // It counts as likely for the case that keeping everything would change nothing.
        let standing = if repeats_most && has_one_omission { Standing::Likely } else { rivals };
        list.offer("remove", standing, &list.removals(&open))?;
    }
    list.offer_new_version(wording, Extent::Whole)?;
    list.offer_new_version(wording, Extent::ShownPart)?;
    list.offer_named(wording)?;
    for index in &open {
        list.offer("remove", rivals, &list.removals(&[*index]))?;
    }
    list.offer_swaps(rivals)?;
    for index in removable {
        list.offer_remote(index, wording)?;
    }
    list.offer_changes_with_removals(&open, rivals)?;
    if list.found.iter().all(|reading| reading.standing == Standing::Remote) {
        return Err(EditError::Unclear("it is shortened inside something new".to_owned()));
    }
    Ok(list.found)
}

/// Removes each omitted thing that cannot stay beside what the snippet shows, such as the old
/// source of a volume. Returns their paths.
fn remove_excluded(comparison: &mut Comparison<'_>, format: &dyn Format) -> Vec<String> {
    let (mut edits, mut excluded) = (comparison.keeping(), Vec::new());
    let mut faults = format.faults(&edits).len();
    for fork in comparison.forks.iter_mut().filter(|fork| fork.parent.shape == Shape::Map) {
        for node in fork.omitted.clone() {
            if faults == 0 {
                break;
            }
            let without = [edits.as_slice(), &[Edit::Remove(node)]].concat();
            let left = format.faults(&without).len();
            if left < faults {
                (edits, faults) = (without, left);
                comparison.certain.push(Edit::Remove(node));
                fork.omitted.retain(|other| !other.is(node));
                excluded.push(node.path.clone());
            }
        }
    }
    comparison.forks.retain(|fork| !fork.omitted.is_empty());
    excluded
}

/// What a reading does at one fork, in place of keeping everything.
struct Turn<'n> {
    fork: usize,
    edits: Vec<Edit<'n>>,
    removed: Vec<&'n Node>,
    /// Whether new items are merged into those, and do not take their place.
    merges: bool,
}

impl<'n> Turn<'n> {
    /// Removes some of what is omitted at a fork.
    fn removing(index: usize, fork: &Fork<'n>, removed: Vec<&'n Node>) -> Self {
        let removals = removed.iter().copied().map(Edit::Remove);
        let edits = fork.keeping.iter().copied().chain(removals).collect();
        Self { fork: index, edits, removed, merges: false }
    }

    fn swapping(index: usize, swap: &Swap<'n>) -> Self {
        let (edits, removed) = (swap.edits.clone(), swap.replaced.clone());
        Self { fork: index, edits, removed, merges: swap.merges }
    }
}

struct ReadingList<'n, 'f> {
    comparison: Comparison<'n>,
    format: &'f dyn Format,
    /// What the snippet itself gets wrong. Planning reports that.
    allowed_faults: Vec<String>,
    /// What every reading removes.
    excluded: Vec<String>,
    found: Vec<Reading>,
}

impl<'n> ReadingList<'n, '_> {
    fn fork(&self, index: usize) -> Option<&Fork<'n>> {
        self.comparison.forks.get(index)
    }

    fn removals(&self, forks: &[usize]) -> Vec<Turn<'n>> {
        let turn = |index: &usize| {
            let fork = self.fork(*index)?;
            let (edits, removed) = (fork.removing.clone(), fork.omitted.clone());
            Some(Turn { fork: *index, edits, removed, merges: false })
        };
        forks.iter().filter_map(turn).collect()
    }

    fn edits(&self, turns: &[Turn<'n>]) -> Vec<Edit<'n>> {
        let mut edits = self.comparison.certain.clone();
        for (index, fork) in self.comparison.forks.iter().enumerate() {
            let turn = turns.iter().find(|turn| turn.fork == index);
            edits.extend(turn.map_or(&fork.keeping, |turn| &turn.edits));
        }
        edits
    }

    fn is_valid(&self, edits: &[Edit<'_>]) -> bool {
        self.format.faults(edits).len() <= self.allowed_faults.len()
    }

    /// Adds a reading, unless its result is invalid or has a mark in place of text.
    fn offer(
        &mut self,
        name: &'static str,
        standing: Standing,
        turns: &[Turn<'n>],
    ) -> Result<(), EditError> {
        let edits = self.edits(turns);
        if (turns.is_empty() && name != "keep")
            || edits.iter().any(copies_mark)
            || !self.is_valid(&edits)
        {
            return Ok(());
        }
        let text = self.format.render(&edits)?;
        if ensure_complete(&text, 1, self.format.original()).is_err() {
            return Ok(());
        }
        // Where new items come as old ones go, the list is replaced.
        let adds =
            |turn: &Turn<'_>| self.fork(turn.fork).is_some_and(|fork| !fork.keeping.is_empty());
        let name = if name == "remove" && turns.iter().all(adds) { "replace" } else { name };
        let mut reading =
            Reading { removed: self.excluded.clone(), ..Reading::new(name, standing, text) };
        for node in self.comparison.forks.iter().flat_map(|fork| &fork.omitted) {
            if !turns.iter().flat_map(|turn| &turn.removed).any(|one| one.is(node)) {
                reading.kept.push(node.path.clone());
            }
        }
        for turn in turns {
            let paths = if turn.merges { &mut reading.changed } else { &mut reading.removed };
            paths.extend(turn.removed.iter().map(|node| node.path.clone()));
        }
        reading.shown = self.comparison.shown.iter().map(|node| node.path.clone()).collect();
        reading.add_to(&mut self.found);
        Ok(())
    }

    /// Offers to remove what earlier blocks show and this one lacks, as far as it can go.
    fn offer_new_version(&mut self, wording: &Wording, extent: Extent) -> Result<(), EditError> {
        let mut turns = Vec::new();
        for (index, fork) in self.comparison.forks.iter().enumerate() {
            let mut removed = Vec::new();
            for node in versions::lacking(fork, &wording.shown_earlier, extent) {
                turns.push(Turn::removing(index, fork, [removed.as_slice(), &[node]].concat()));
                removed.extend(self.is_valid(&self.edits(&turns)).then_some(node));
                turns.pop();
            }
            turns.extend((!removed.is_empty()).then(|| Turn::removing(index, fork, removed)));
        }
        self.offer("remove", Standing::Possible, &turns)
    }

    /// Offers to remove just what the text speaks of removing.
    fn offer_named(&mut self, wording: &Wording) -> Result<(), EditError> {
        let mut turns = Vec::new();
        for (index, fork) in self.comparison.forks.iter().enumerate() {
            let is_named = |node: &&Node| !node.is(fork.parent) && is_named(node, wording);
            let removed: Vec<&Node> = fork.omitted.iter().copied().filter(is_named).collect();
            let turn = [Turn::removing(index, fork, removed)];
            if turn.iter().any(|one| !one.removed.is_empty()) && self.is_valid(&self.edits(&turn)) {
                turns.extend(turn);
            }
        }
        // The innermost alone, because a sentence also names where something is removed.
        let innermost = turns.get(..1).unwrap_or_default();
        self.offer("remove", Standing::Possible, innermost)?;
        self.offer("remove", Standing::Possible, &turns)
    }

    fn offer_swaps(&mut self, rivals: Standing) -> Result<(), EditError> {
        let mut offers = Vec::new();
        for (index, fork) in self.comparison.forks.iter().enumerate() {
            for swap in &fork.swaps {
                let name = if swap.merges { "change" } else { "replace" };
                let standing = if swap.is_suggested { rivals } else { Standing::Remote };
                offers.push((name, standing, Turn::swapping(index, swap)));
            }
        }
        offers
            .into_iter()
            .try_for_each(|(name, standing, turn)| self.offer(name, standing, &[turn]))
    }

    /// Offers to change the items of one list, and to remove what is left open elsewhere.
    fn offer_changes_with_removals(
        &mut self,
        open: &[usize],
        rivals: Standing,
    ) -> Result<(), EditError> {
        let mut offers = Vec::new();
        for (index, fork) in self.comparison.forks.iter().enumerate() {
            let others: Vec<usize> = open.iter().copied().filter(|one| *one != index).collect();
            let change = fork.swaps.iter().find(|swap| swap.merges && swap.is_suggested);
            if let Some(swap) = change.filter(|_| !others.is_empty()) {
                let mut turns = self.removals(&others);
                turns.push(Turn::swapping(index, swap));
                offers.push(turns);
            }
        }
        offers.iter().try_for_each(|turns| self.offer("change", rivals, turns))
    }

    /// Offers to take a map or list for whole although the snippet shows little of it.
    fn offer_remote(&mut self, index: usize, wording: &Wording) -> Result<(), EditError> {
        let Some(fork) = self.fork(index) else { return Ok(()) };
        let standing = match fork.omission {
            Omission::Passing if is_named(fork.parent, wording) => Standing::Possible,
            Omission::Outside if fork.parent.path.is_empty() && wording.speaks_of_whole_file() => {
                Standing::Possible
            }
            Omission::Passing => Standing::Remote,
            Omission::Open | Omission::Outside | Omission::Marked => return Ok(()),
        };
        // Whatever is whole has whole members.
        let within = fork.parent.descendants();
        let is_whole = |other: &Fork<'_>| {
            other.omission != Omission::Marked && within.iter().any(|node| node.is(other.parent))
        };
        let forks = self.comparison.forks.iter().enumerate();
        let whole: Vec<usize> = forks.filter(|(_, one)| is_whole(one)).map(|(at, _)| at).collect();
        self.offer("remove", standing, &self.removals(&whole))
    }
}

fn is_named(node: &Node, wording: &Wording) -> bool {
    node.names().into_iter().any(|name| wording.speaks_of_removing(name))
}

/// Whether an edit would write something that the snippet shows only in part.
fn copies_mark(edit: &Edit<'_>) -> bool {
    match edit {
        Edit::Replace { new, .. } | Edit::Extend { new, .. } | Edit::Insert { new, .. } => {
            let is_partial =
                |node: &&Node| node.is_marked && matches!(node.shape, Shape::Map | Shape::Elided);
            new.descendants().iter().any(is_partial)
        }
        Edit::Remove(_) => false,
    }
}
