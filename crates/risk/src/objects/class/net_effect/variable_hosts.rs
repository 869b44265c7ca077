//! Pairs the hosts of a route that may be one and the same, because only the cluster knows a part of them.

use countersign_manifest::placeholder::UNKNOWN_VALUE;
use std::collections::{BTreeMap, BTreeSet};

use super::routes::RoutingTable;

/// The start of a placeholder in a build, and of a variable in a file that is not rendered.
const VARIABLE_STARTS: [&str; 2] = [UNKNOWN_VALUE, "${"];

/// Gives each new host in `after` the name of the lost host that it may stand for. Returns whether there
/// is such a host.
pub(in crate::objects::class) fn align(before: &RoutingTable, after: &mut RoutingTable) -> bool {
    let [old, new] = [before, &*after]
        .map(|table| BTreeSet::from_iter(table.0.keys().map(|entrance| entrance.host.clone())));
    let mut added = &new - &old;
    added.remove("");
    let mut old_names = BTreeMap::new();
    for lost in old.difference(&new).filter(|host| !host.is_empty()) {
        let mut successors = added.extract_if(.., |host| may_be(host, lost) || may_be(lost, host));
        old_names.extend(successors.next().map(|host| (host, lost.clone())));
    }
    if old_names.is_empty() {
        return false;
    }
    for (entrance, destinations) in std::mem::take(&mut after.0) {
        let host = old_names.get(&entrance.host).unwrap_or(&entrance.host).clone();
        after.0.insert(entrance.with_host(host), destinations);
    }
    true
}

pub(in crate::objects) fn has_variable(host: &str) -> bool {
    VARIABLE_STARTS.iter().any(|start| host.contains(start))
}

/// Whether `other` has no variable, and has what stands before the first variable of a host and in the labels
/// after its last. With variables on both sides, what is edited around them is a real difference.
fn may_be(host: &str, other: &str) -> bool {
    if has_variable(other) {
        return false;
    }
    let first = VARIABLE_STARTS.iter().filter_map(|start| host.find(start)).min();
    let last = VARIABLE_STARTS.iter().filter_map(|start| host.rfind(start)).max();
    let Some((first, last)) = first.zip(last) else { return false };
    let rest = host.split_at(last).1;
    let end = rest.split_at(rest.find('.').unwrap_or(rest.len())).1;
    other.strip_prefix(host.split_at(first).0).is_some_and(|rest| rest.ends_with(end))
}
