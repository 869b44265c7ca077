//! Finds which item of a new list is which item of the old one.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use serde_json::Value;
use similar::{Algorithm, DiffOp, capture_diff_slices};

/// Members that identify a list item, in order of preference.
const KEY_MEMBERS: [&str; 15] = [
    "name",
    "Name",
    "Sid",
    "key",
    "Key",
    "id",
    "Id",
    "mountPath",
    "containerPort",
    "port",
    "host",
    "path",
    "alert",
    "record",
    "job_name",
];

/// With more pairs of candidates than this, similar items are not looked for.
const MAX_COMPARISONS: usize = 10_000;

/// An item's index in the old and in the new list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ItemPair {
    /// The key of the new item, or of the old one if it is removed.
    pub(super) key: Option<String>,
    pub(super) old_key: Option<String>,
    pub(super) before: Option<usize>,
    pub(super) after: Option<usize>,
}

/// Every item of both lists exactly once: the removed ones, then the others in their new order.
/// Items are paired by key, else by being equal, else by being similar.
pub(super) fn pair(old: &[Value], new: &[Value]) -> Vec<ItemPair> {
    let [old_keys, new_keys] = keys(old, new);
    // A key stands for its item, so that one sequence diff pairs both keyed and equal items.
    let identities = |items: &[Value], keys: &[Option<String>]| -> Vec<(bool, String)> {
        let identity = |(item, key): (&Value, &Option<String>)| {
            (key.is_some(), key.clone().unwrap_or_else(|| item.to_string()))
        };
        items.iter().zip(keys).map(identity).collect()
    };
    let (was, is) = (identities(old, &old_keys), identities(new, &new_keys));
    let mut pairing = Pairing {
        old: (0..old.len()).collect(),
        new: (0..new.len()).collect(),
        ..Default::default()
    };
    for operation in capture_diff_slices(Algorithm::Myers, &was, &is) {
        if matches!(operation, DiffOp::Equal { .. }) {
            operation.old_range().zip(operation.new_range()).for_each(|(a, b)| pairing.join(a, b));
        }
    }
    let mut moved: BTreeMap<_, VecDeque<usize>> = BTreeMap::new();
    pairing.old.iter().for_each(|at| moved.entry(was.get(*at)).or_default().push_back(*at));
    for at in pairing.new.clone() {
        if let Some(twin) = moved.get_mut(&is.get(at)).and_then(VecDeque::pop_front) {
            pairing.join(twin, at);
        }
    }
    pairing.join_similar(old, new);
    // What has no key and takes the place of such an item is that item.
    let has_no_key = |keys: &[Option<String>], at: usize| keys.get(at) == Some(&None);
    for at in &pairing.old & &pairing.new {
        if has_no_key(&old_keys, at) && has_no_key(&new_keys, at) {
            pairing.join(at, at);
        }
    }
    let old_key = |at: &usize| old_keys.get(*at).cloned().flatten();
    let removed = pairing.old.iter().map(|at| ItemPair {
        key: old_key(at),
        old_key: old_key(at),
        before: Some(*at),
        after: None,
    });
    let others = new_keys.into_iter().enumerate().map(|(at, key)| ItemPair {
        key,
        old_key: pairing.twins.get(&at).and_then(old_key),
        before: pairing.twins.get(&at).copied(),
        after: Some(at),
    });
    removed.chain(others).collect()
}

#[derive(Default)]
struct Pairing {
    /// The indexes that have no twin yet.
    old: BTreeSet<usize>,
    new: BTreeSet<usize>,
    /// The old index for each new one.
    twins: BTreeMap<usize, usize>,
}

impl Pairing {
    fn join(&mut self, old: usize, new: usize) {
        if self.old.contains(&old) && self.new.remove(&new) {
            self.old.remove(&old);
            self.twins.insert(new, old);
        }
    }

    /// Pairs items if more than half of the values of both are shared, the most similar first. So an
    /// item that only gains values is still found when it doubles in size.
    fn join_similar(&mut self, old: &[Value], new: &[Value]) {
        if !(1..=MAX_COMPARISONS).contains(&self.old.len().saturating_mul(self.new.len())) {
            return;
        }
        let all = |open: &BTreeSet<usize>, items: &[Value]| -> Vec<(usize, BTreeSet<String>)> {
            open.iter().filter_map(|at| Some((*at, leaves(items.get(*at)?, "")))).collect()
        };
        let (was, is) = (all(&self.old, old), all(&self.new, new));
        let mut candidates = Vec::new();
        for ((a, these), (b, those)) in was.iter().flat_map(|a| is.iter().map(move |b| (a, b))) {
            let shared = 2 * these.intersection(those).count();
            let percent = shared * 100 / (these.len() + those.len()).max(1);
            candidates.extend((percent > 50).then_some((std::cmp::Reverse(percent), *a, *b)));
        }
        candidates.sort_unstable();
        candidates.into_iter().for_each(|(_, a, b)| self.join(a, b));
    }
}

/// The scalars in a value, each with the name of its member.
fn leaves(value: &Value, name: &str) -> BTreeSet<String> {
    match value {
        Value::Array(items) => items.iter().flat_map(|item| leaves(item, name)).collect(),
        Value::Object(members) => {
            members.iter().flat_map(|(name, one)| leaves(one, name)).collect()
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {
            [format!("{name}={value}")].into()
        }
    }
}

/// The key of each item, from the first member whose values are unique in both lists.
fn keys(old: &[Value], new: &[Value]) -> [Vec<Option<String>>; 2] {
    let of = |member: &str| {
        [old, new].map(|items| -> Vec<Option<String>> {
            items.iter().map(|item| key_of(item, member)).collect()
        })
    };
    let is_unique = |keys: &Vec<Option<String>>| {
        keys.iter().flatten().collect::<BTreeSet<_>>().len() == keys.iter().flatten().count()
    };
    let mut candidates = KEY_MEMBERS.into_iter().map(of);
    let found = candidates
        .find(|both| both.iter().flatten().any(Option::is_some) && both.iter().all(is_unique));
    found.unwrap_or_else(|| [vec![None; old.len()], vec![None; new.len()]])
}

/// A bare number as an id would read as a position.
fn key_of(item: &Value, member: &str) -> Option<String> {
    let value = item.get(member)?;
    let is_numeric_id = value.is_number() && member.eq_ignore_ascii_case("id");
    key_text(value).map(|text| if is_numeric_id { format!("{member}={text}") } else { text })
}

/// A string or number that is short enough to name something.
pub(super) fn key_text(value: &Value) -> Option<String> {
    let text = value.as_str().map(str::to_owned).or_else(|| Some(value.as_number()?.to_string()));
    text.filter(|text| (1..=100).contains(&text.len()))
}
