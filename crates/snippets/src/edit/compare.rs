//! Compares a snippet with the place in a file that it stands for. What it shows is certain. What
//! it leaves out of a map or list may stay or go, which is a [`Fork`].

use super::node::{Node, Overlap, Shape};
use super::shortened_text::is_shortened;

/// A change of a file's tree. `old`, `parent` and `before` are of the file, `new` is of the snippet.
#[derive(Clone, Copy)]
pub(super) enum Edit<'n> {
    Replace {
        old: &'n Node,
        new: &'n Node,
    },
    /// Adds the lines of one text to those of another.
    Extend {
        old: &'n Node,
        new: &'n Node,
    },
    Remove(&'n Node),
    Insert {
        parent: &'n Node,
        /// `None` is the end.
        before: Option<&'n Node>,
        new: &'n Node,
    },
}

/// What the structure of a snippet says about the things that it leaves out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Omission {
    /// It may show the whole map or list.
    Open,
    /// It only passes through the map or list, or sets a small part of it.
    Passing,
    /// They are before or after it in the file.
    Outside,
    /// A mark stands for them.
    Marked,
}

/// Things of one map or list that a snippet leaves out.
pub(super) struct Fork<'n> {
    pub(super) parent: &'n Node,
    pub(super) omitted: Vec<&'n Node>,
    pub(super) omission: Omission,
    /// The edits if they stay, and if they go.
    pub(super) keeping: Vec<Edit<'n>>,
    pub(super) removing: Vec<Edit<'n>>,
    /// The ways in which new items can take the place of omitted ones.
    pub(super) swaps: Vec<Swap<'n>>,
    /// Whether each omitted item could have become one of the new ones.
    pub(super) is_substitution: bool,
}

/// New items as new versions of old ones.
pub(super) struct Swap<'n> {
    pub(super) replaced: Vec<&'n Node>,
    pub(super) edits: Vec<Edit<'n>>,
    /// Whether the old items keep the fields that the new ones lack.
    pub(super) merges: bool,
    /// Whether the structure suggests it.
    pub(super) is_suggested: bool,
}

impl<'n> Fork<'n> {
    pub(super) fn new(parent: &'n Node, omitted: Vec<&'n Node>, omission: Omission) -> Self {
        let removing = omitted.iter().copied().map(Edit::Remove).collect();
        let (keeping, swaps) = (Vec::new(), Vec::new());
        Self { parent, omitted, omission, keeping, removing, swaps, is_substitution: false }
    }

    /// How many values are at stake.
    pub(super) fn size(&self) -> usize {
        total_size(&self.omitted)
    }
}

/// The differences between a snippet and its place.
#[derive(Default)]
pub(super) struct Comparison<'n> {
    pub(super) certain: Vec<Edit<'n>>,
    /// Inner ones come first.
    pub(super) forks: Vec<Fork<'n>>,
    /// How many values the snippet repeats unchanged.
    pub(super) repeated: usize,
    /// The fields and items of the place that the snippet has.
    pub(super) shown: Vec<&'n Node>,
}

/// Where in a snippet a map or list is.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Level {
    /// It is the snippet, which stands for some of the lines of its place.
    Excerpt,
    /// It is the snippet, and its place is the top of the file.
    File,
    /// It is the value of one of the snippet's keys.
    Inner,
}

impl<'n> Comparison<'n> {
    pub(super) fn new(place: &'n Node, part: &'n Node, level: Level) -> Self {
        let mut comparison = Self::default();
        comparison.compare(place, part, level);
        comparison
    }

    /// The edits that remove nothing.
    pub(super) fn keeping(&self) -> Vec<Edit<'n>> {
        let undecided = self.forks.iter().flat_map(|fork| &fork.keeping);
        self.certain.iter().chain(undecided).copied().collect()
    }

    pub(super) fn append(&mut self, other: Self) {
        self.certain.extend(other.certain);
        self.forks.extend(other.forks);
        self.repeated += other.repeated;
        self.shown.extend(other.shown);
    }

    pub(super) fn compare(&mut self, old: &'n Node, new: &'n Node, level: Level) {
        self.shown.extend((level == Level::Inner).then_some(old));
        if old.value == new.value {
            self.shown.extend(old.children.iter().flat_map(Node::descendants));
            self.repeated += new.size();
            return;
        }
        // `{}` and `[]` are values that leave nothing open.
        let is_comparable = old.shape == new.shape && (!new.children.is_empty() || new.is_marked);
        match &new.shape {
            Shape::Elided => self.forks.push(Fork::new(old, vec![old], Omission::Marked)),
            Shape::Map if is_comparable => self.compare_maps(old, new, level),
            Shape::List | Shape::Blocks if is_comparable => self.compare_lists(old, new, level),
            Shape::Call(_) if is_comparable && old.children.len() == new.children.len() => {
                for (old, new) in old.children.iter().zip(&new.children) {
                    self.compare(old, new, Level::Inner);
                }
            }
            Shape::Scalar if drops_most_lines(old, new) || is_shortened(old, new) => {
                self.forks.push(Fork {
                    keeping: vec![Edit::Extend { old, new }],
                    removing: vec![Edit::Replace { old, new }],
                    ..Fork::new(old, vec![old], Omission::Open)
                });
            }
            Shape::Scalar | Shape::Map | Shape::List | Shape::Blocks | Shape::Call(_) => {
                self.certain.push(Edit::Replace { old, new });
            }
        }
    }

    fn compare_maps(&mut self, old: &'n Node, new: &'n Node, level: Level) {
        let counterparts: Vec<Option<&Node>> =
            new.children.iter().map(|member| find_member(old, member)).collect();
        let mut repeats = false;
        for (index, (member, counterpart)) in new.children.iter().zip(&counterparts).enumerate() {
            match counterpart {
                // In HCL, an attribute in place of blocks has another syntax, and not only another value.
                Some(own) if (own.shape == Shape::Blocks) != (member.shape == Shape::Blocks) => {
                    let insert = Edit::Insert { parent: old, before: Some(own), new: member };
                    self.certain.extend([insert, Edit::Remove(own)]);
                }
                Some(own) => {
                    repeats |= own.value == member.value && !member.is_identity;
                    self.compare(own, member, Level::Inner);
                }
                None if member.shape == Shape::Elided => {}
                None => {
                    let before = counterparts.iter().skip(index).flatten().next().copied();
                    self.certain.push(Edit::Insert { parent: old, before, new: member });
                }
            }
        }

        let shown: Vec<&Node> = counterparts.into_iter().flatten().collect();
        let (between, mut outside) = omitted_children(old, &shown);
        let shows_most = total_size(&between) + total_size(&outside) <= new.size();
        if new.is_broken_off && !new.is_marked && !shown.is_empty() {
            // What the file has further down is beyond the end of the snippet.
            let is_shown = |child: &Node| shown.iter().any(|one| one.is(child));
            let rest: Vec<&Node> =
                old.children.iter().rev().take_while(|one| !is_shown(one)).collect();
            let beyond =
                outside.extract_if(.., |node| rest.iter().any(|one| one.is(node))).collect();
            self.add_fork(old, beyond, Omission::Outside);
        }
        let omitted = [between.as_slice(), &outside].concat();
        // Labels, tags and the like, which are often given whole.
        let is_flat = old.children.iter().all(|member| member.shape == Shape::Scalar);
        match level {
            _ if new.is_marked => self.add_fork(old, omitted, Omission::Marked),
            Level::Inner if repeats || is_flat || shows_most => {
                self.add_fork(old, omitted, Omission::Open);
            }
            Level::File if repeats && shows_most => self.add_fork(old, omitted, Omission::Open),
            Level::Inner => self.add_fork(old, omitted, Omission::Passing),
            Level::File | Level::Excerpt if repeats => {
                self.add_fork(old, between, Omission::Open);
                self.add_fork(old, outside, Omission::Outside);
            }
            Level::File | Level::Excerpt => self.add_fork(old, omitted, Omission::Outside),
        }
    }

    fn add_fork(&mut self, parent: &'n Node, omitted: Vec<&'n Node>, omission: Omission) {
        if !omitted.is_empty() {
            self.forks.push(Fork::new(parent, omitted, omission));
        }
    }
}

fn total_size(nodes: &[&Node]) -> usize {
    nodes.iter().map(|node| node.size()).sum()
}

/// The member with the same key. HCL can have any number of `locals` blocks.
fn find_member<'n>(map: &'n Node, member: &Node) -> Option<&'n Node> {
    let mut same_key = map.children.iter().filter(|own| own.key == member.key);
    if member.path == "locals" && !member.span.is_empty() {
        return same_key.find(|own| !Overlap::between(own, member).is_empty());
    }
    same_key.next()
}

/// The children that are not shown: those between shown ones, and the others.
fn omitted_children<'n>(parent: &'n Node, shown: &[&Node]) -> (Vec<&'n Node>, Vec<&'n Node>) {
    let is_shown = |child: &Node| shown.iter().any(|one| one.is(child));
    let first = parent.children.iter().position(is_shown).unwrap_or_default();
    let last = parent.children.iter().rposition(is_shown).unwrap_or_default();
    let (mut between, mut outside) = (Vec::new(), Vec::new());
    for (index, child) in parent.children.iter().enumerate() {
        if is_shown(child) || child.is_identity {
            continue;
        }
        if (first..last).contains(&index) { between.push(child) } else { outside.push(child) }
    }
    (between, outside)
}

/// Whether a text of several lines, such as a file in a ConfigMap, may be shown only in part.
fn drops_most_lines(old: &Node, new: &Node) -> bool {
    let (Some(old), Some(new)) = (old.value.as_str(), new.value.as_str()) else { return false };
    let is_kept = |line: &&str| new.lines().any(|own| own.trim() == line.trim());
    let (count, kept) = (old.lines().count(), old.lines().filter(is_kept).count());
    count > 1 && (kept * 2 <= count || new.lines().count() < count)
}
