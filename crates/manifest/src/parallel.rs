//! Maps a pure function over a slice in parallel.

use rayon::iter::{IntoParallelRefIterator as _, ParallelIterator as _};

/// Below this many items, threads cost more than they save.
const MIN_PARALLEL_ITEMS: usize = 16;

/// Applies `work` to each item and returns the results in input order.
pub fn map<'i, T: Sync, R: Send>(
    items: &'i [T],
    work: impl Fn(&'i T) -> R + Send + Sync,
) -> Vec<R> {
    match items.len() < MIN_PARALLEL_ITEMS {
        true => items.iter().map(work).collect(),
        false => items.par_iter().map(work).collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn results_come_in_the_order_of_the_items_and_none_is_missing() {
        for count in [0, 1, MIN_PARALLEL_ITEMS - 1, MIN_PARALLEL_ITEMS, 1_000] {
            let items: Vec<usize> = (0..count).collect();
            let wanted: Vec<usize> = items.iter().map(|item| item * 2).collect();
            assert_eq!(map(&items, |item| item * 2), wanted);
        }
    }
}
