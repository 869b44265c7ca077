//! Collects pairs into a `BTreeMap` with little code.

use std::collections::BTreeMap;

/// For use in place of `collect` where the result is a `BTreeMap`.
///
/// `collect` sorts the pairs first, and the compiler makes a new copy of that sort for each type of
/// iterator, which means for each call. Inserting shares its code among all maps of one type.
pub trait CollectMap<K: Ord, V>: Iterator<Item = (K, V)> + Sized {
    /// The pairs as a map. As with `collect`, the last value of a key counts.
    fn collect_map(self) -> BTreeMap<K, V> {
        let mut map = BTreeMap::new();
        for (key, value) in self {
            map.insert(key, value);
        }
        map
    }
}

impl<K: Ord, V, I: Iterator<Item = (K, V)>> CollectMap<K, V> for I {}
