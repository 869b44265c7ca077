//! Detects a file's indentation, so that new content matches it.

use std::collections::BTreeMap;

use countersign_manifest::emit::Indent;
use countersign_manifest::read::Document;
use countersign_manifest::span::{Node, NodeKind};

use super::scan;

/// How often each indentation occurs.
#[derive(Default)]
struct Votes {
    map: BTreeMap<usize, usize>,
    list: BTreeMap<usize, usize>,
    item: BTreeMap<usize, usize>,
}

/// The most common indentation in a document, falling back to that of the whole file.
pub(super) fn detect(text: &str, document: Option<&Node>, all: &[Document]) -> Indent {
    let (mut own, mut others) = (Votes::default(), Votes::default());
    if let Some(node) = document {
        own.count(text, node);
    }
    if [&own.map, &own.list, &own.item].iter().any(|votes| votes.is_empty()) {
        all.iter().for_each(|document| others.count(text, &document.node));
    }
    let usual = Indent::default();
    let most = |own: &BTreeMap<usize, usize>, others: &BTreeMap<usize, usize>, usual: usize| {
        let votes = if own.is_empty() { others } else { own };
        let most = votes.iter().max_by_key(|(columns, votes)| (**votes, usize::MAX - **columns));
        most.map_or(usual, |(columns, _)| *columns)
    };
    Indent {
        map: most(&own.map, &others.map, usual.map),
        list: most(&own.list, &others.list, usual.list),
        item: most(&own.item, &others.item, usual.item),
        ..usual
    }
}

impl Votes {
    fn count(&mut self, text: &str, node: &Node) {
        if let NodeKind::Map { flow: false, members, .. } = &node.kind {
            for (_, name, value) in members {
                let column = scan::column(text, name.start);
                vote(&mut self.map, text, first_key(value), column, 1);
                if matches!(value.kind, NodeKind::List { flow: false, .. }) {
                    let after = scan::after_colon(text, name.end);
                    let dash = after.map(|after| scan::value_start(text, after).1);
                    vote(&mut self.list, text, dash, column, 0);
                }
                self.count(text, value);
            }
        } else if let NodeKind::List { flow: false, items } = &node.kind {
            for item in items {
                let start = first_key(item);
                if let Some(dash) = start.and_then(|start| scan::dash_before(text, start)) {
                    vote(&mut self.item, text, start, scan::column(text, dash), 2);
                }
                self.count(text, item);
            }
        }
    }
}

/// The offset of the first key of a block map.
fn first_key(node: &Node) -> Option<usize> {
    let NodeKind::Map { flow: false, members, .. } = &node.kind else { return None };
    members.first().map(|(_, name, _)| name.start)
}

/// Counts a vote for the indentation of `at` relative to `column`, if it is in `least..10`.
fn vote(
    votes: &mut BTreeMap<usize, usize>,
    text: &str,
    at: Option<usize>,
    column: usize,
    least: usize,
) {
    let deeper = at.and_then(|at| scan::column(text, at).checked_sub(column));
    if let Some(deeper) = deeper.filter(|deeper| (least..10).contains(deeper)) {
        *votes.entry(deeper).or_default() += 1;
    }
}
