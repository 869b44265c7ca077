//! Merges findings and quotes that repeat across many changes, so that each is shown once.

use std::collections::BTreeMap;

use super::Detail;
use super::change::Item;
use super::span::plain;
use super::view_model::{Quote, Said};
use crate::document::ids::ResourceId;
use crate::manifest::object;

/// How many changes must share a text for it to be merged.
const MANY: usize = 3;

/// Removes repeated findings and quotes from `items`, and returns each once.
pub(super) fn take(items: &mut [Item]) -> (Vec<Said>, Vec<Quote>) {
    let said = shared(items, |item| &item.said, finding);
    let quotes = shared(items, |item| &item.quotes, |quote, _| words(quote));
    for item in items {
        let id = &item.id;
        item.said.retain(|one| !said.contains_key(&finding(one, id)));
        item.quotes.retain(|one| !quotes.contains_key(&words(one)));
    }
    let said = in_order(said).into_iter().map(|(one, of)| Said { of, ..one }).collect();
    let quotes = in_order(quotes).into_iter().map(|(one, of)| Quote { of, ..one }).collect();
    (said, quotes)
}

/// For each repeated text: the index of its first change, the text, and the objects that share it.
type Shared<T> = BTreeMap<String, (usize, T, Vec<ResourceId>)>;

fn shared<T: Clone>(
    items: &[Item],
    of: impl Fn(&Item) -> &Vec<T>,
    key: impl Fn(&T, &ResourceId) -> String,
) -> Shared<T> {
    let mut found: Shared<T> = BTreeMap::new();
    for (at, item) in items.iter().enumerate() {
        for one in of(item) {
            let entry = found.entry(key(one, &item.id));
            let (_, _, ids) = entry.or_insert_with(|| (at, one.clone(), Vec::new()));
            ids.push(item.id.clone());
        }
    }
    found.retain(|_, (_, _, ids)| ids.len() >= MANY);
    found
}

fn in_order<T>(shared: Shared<T>) -> Vec<(T, Vec<ResourceId>)> {
    let mut all: Vec<_> = shared.into_values().collect();
    all.sort_by_key(|(at, _, _)| *at);
    all.into_iter().map(|(_, one, ids)| (one, ids)).collect()
}

/// A grouping key: the finding without the name of its object.
fn finding(said: &Said, id: &ResourceId) -> String {
    let Said { word, rule, message, of: _ } = said;
    let text = plain(message, Detail::Full);
    let text = text.replace(&object::words(id), "\0").replace(&id.to_string(), "\0");
    format!("{word}\0{}\0{text}", plain(rule, Detail::Full))
}

fn words(quote: &Quote) -> String {
    let Quote { by, lines, more: _, of: _ } = quote;
    let lines: Vec<String> = lines.iter().map(|line| line.to_string()).collect();
    format!("{by}\0{}", lines.join("\0"))
}
