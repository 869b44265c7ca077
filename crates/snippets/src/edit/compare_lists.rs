//! Compares the lists of a snippet and a file. A new item may join the old ones, take the place of
//! one, or replace them all.

use std::cmp::Reverse;

use super::compare::{Comparison, Edit, Fork, Level, Omission, Swap};
use super::node::{Node, Overlap, Shape, is_same_setting};

/// Members that identify an item, if all items have one and no two the same.
const ITEM_KEYS: [&str; 10] = [
    "mountPath",
    "name",
    "sid",
    "Sid",
    "topologyKey",
    "containerPort",
    "port",
    "host",
    "path",
    "secretName",
];

/// How many old items are offered as the one that a new item replaces.
const MAX_CANDIDATES: usize = 2;

impl<'n> Comparison<'n> {
    pub(super) fn compare_lists(&mut self, old: &'n Node, new: &'n Node, level: Level) {
        let key = item_key(old, new);
        let positions = match_items(old, new, key);
        let counterparts: Vec<Option<&Node>> =
            positions.iter().map(|at| old.children.get((*at)?)).collect();

        let (mut inner, mut added, mut inserts) = (Self::default(), Vec::new(), Vec::new());
        let mut has_whole_item = false;
        for (index, (item, counterpart)) in new.children.iter().zip(&counterparts).enumerate() {
            if let Some(own) = counterpart {
                let of_item = Self::new(own, item, Level::Inner);
                has_whole_item |= of_item.forks.is_empty();
                inner.append(of_item);
            } else {
                let before = counterparts.iter().skip(index).flatten().next().copied();
                inserts.push(Edit::Insert { parent: old, before, new: item });
                added.push(item);
            }
        }
        let is_shown = |item: &&Node| counterparts.iter().flatten().any(|own| own.is(item));
        let omitted: Vec<&Node> = old.children.iter().filter(|item| !is_shown(item)).collect();
        let is_reordered = old.shape == Shape::List && !positions.iter().flatten().is_sorted();
        if omitted.is_empty() {
            if is_reordered && inner.forks.is_empty() {
                inner.certain = vec![Edit::Replace { old, new }];
            } else {
                inner.certain.extend(inserts);
            }
            return self.append(inner);
        }

        let omission = match level {
            _ if new.is_marked => Omission::Marked,
            Level::Inner if has_whole_item || !added.is_empty() => Omission::Open,
            Level::Inner => Omission::Passing,
            Level::File | Level::Excerpt if inner.repeated > 1 && has_whole_item => Omission::Open,
            Level::File | Level::Excerpt => Omission::Outside,
        };
        let mut fork = Fork::new(old, omitted, omission);
        fork.is_substitution = added.len() >= fork.omitted.len();
        fork.swaps = swaps(&fork, &added, key);
        if is_reordered && inner.certain.is_empty() && inner.forks.is_empty() {
            fork.removing = vec![Edit::Replace { old, new }];
        } else {
            fork.removing.extend(&inserts);
        }
        fork.keeping = inserts;
        inner.forks.push(fork);
        self.append(inner);
    }
}

fn item_key(old: &Node, new: &Node) -> Option<&'static str> {
    let identifies = |list: &Node, key: &str| {
        list.children.iter().enumerate().all(|(index, item)| {
            item.value.get(key).is_some()
                && !list.children.iter().take(index).any(|other| is_same_item(item, other, key))
        })
    };
    ITEM_KEYS.into_iter().find(|key| identifies(old, key) && identifies(new, key))
}

/// The subjects of a binding, for one, can have the same name in several namespaces.
fn is_same_item(one: &Node, other: &Node, key: &str) -> bool {
    let agrees = |name: &&str| match (one.value.get(name), other.value.get(name)) {
        (Some(own), Some(others)) => own == others,
        _ => true,
    };
    [key, "kind", "namespace", "protocol"].iter().all(agrees)
}

/// For each new item, the position of the old one that it is.
fn match_items(old: &Node, new: &Node, key: Option<&str>) -> Vec<Option<usize>> {
    let mut positions: Vec<Option<usize>> = Vec::new();
    for item in &new.children {
        let found = old.children.iter().enumerate().position(|(at, own)| {
            let is_same = key.map_or(own.value == item.value, |key| is_same_item(own, item, key));
            is_same && !positions.contains(&Some(at))
        });
        let mut abbreviated = (old.children.iter().enumerate()).filter(|(at, own)| {
            key.is_none() && !positions.contains(&Some(*at)) && item.abbreviates(own)
        });
        let only = abbreviated.next().filter(|_| abbreviated.next().is_none());
        positions.push(found.or(only.map(|(at, _)| at)));
    }
    // Among repeated items, `--level=debug` exactly where `--level=info` was is that item.
    if old.children.len() == new.children.len() && positions.iter().any(Option::is_some) {
        for (at, (own, item)) in old.children.iter().zip(&new.children).enumerate() {
            let is_only = old.children.iter().filter(|one| is_same_setting(one, item)).count() == 1;
            let is_free = !positions.contains(&Some(at));
            if let Some(position @ None) = positions.get_mut(at)
                && is_same_setting(own, item)
                && is_only
                && is_free
            {
                *position = Some(at);
            }
        }
    }
    positions
}

/// Pairs each new item with the omitted one that is most like it. A single one gets alternatives.
fn swaps<'n>(fork: &Fork<'n>, added: &[&'n Node], key: Option<&str>) -> Vec<Swap<'n>> {
    let ranked = |item: &Node| {
        let mut candidates = fork.omitted.clone();
        candidates.sort_by_key(|own| Reverse(likeness(own, item)));
        candidates
    };
    let pairings: Vec<Vec<(&Node, &Node)>> = match added {
        [] => Vec::new(),
        [item] => {
            ranked(item).into_iter().take(MAX_CANDIDATES).map(|own| vec![(own, *item)]).collect()
        }
        several => {
            let mut pairs: Vec<(&Node, &Node)> = Vec::new();
            for item in several {
                let is_free = |own: &&Node| !pairs.iter().any(|(taken, _)| taken.is(own));
                let best = ranked(item).into_iter().find(is_free);
                pairs.extend(best.map(|own| (own, *item)));
            }
            vec![pairs]
        }
    };

    let mut found = Vec::new();
    for pairs in pairings {
        let is_unpaired = |item: &&&Node| !pairs.iter().any(|(_, paired)| paired.is(item));
        let rest: Vec<Edit<'_>> = (added.iter().filter(is_unpaired))
            .map(|new| Edit::Insert { parent: fork.parent, before: None, new })
            .collect();
        let is_alike = pairs.iter().any(|(own, item)| is_alike(own, item));
        let is_suggested = match fork.omission {
            Omission::Open | Omission::Passing => true,
            Omission::Outside => is_alike || key != Some("name"),
            Omission::Marked => key.is_none() && (is_alike || fork.parent.shape == Shape::Blocks),
        };
        for merges in [false, true] {
            let mut edits = rest.clone();
            for (old, new) in pairs.iter().copied() {
                if merges {
                    edits.extend(Comparison::new(old, new, Level::Inner).keeping());
                } else {
                    edits.push(Edit::Replace { old, new });
                }
            }
            let replaced = pairs.iter().map(|(own, _)| *own).collect();
            found.push(Swap { replaced, edits, merges, is_suggested });
        }
    }
    found
}

/// Whether two items have half of their values in common, or a map has only fields of the other.
fn is_alike(old: &Node, new: &Node) -> bool {
    let is_part = !new.children.is_empty()
        && new.value.get("name").is_none()
        && new.children.iter().all(|member| old.child(&member.key).is_some());
    is_part || Overlap::between(old, new).values * 2 >= new.size().max(1)
}

/// Orders the candidates. Texts that begin alike are alike.
fn likeness(old: &Node, new: &Node) -> (Overlap, usize) {
    let [old_text, new_text] = [old, new].map(|node| node.value.to_string());
    let start = old_text.bytes().zip(new_text.bytes()).take_while(|(a, b)| a == b).count();
    (Overlap::between(old, new), start)
}
