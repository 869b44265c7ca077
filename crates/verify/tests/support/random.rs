//! Choices that are the same for the same seed.

use countersign_core::document::ids::Digest;

/// Hashes a counter. `COUNTERSIGN_FUZZ_SEED` gives other choices.
pub(crate) struct Random {
    seed: String,
    count: u64,
}

impl Random {
    pub(crate) fn new(seed: usize) -> Self {
        let variation = std::env::var("COUNTERSIGN_FUZZ_SEED").unwrap_or_default();
        Self { seed: format!("{variation} {seed}"), count: 0 }
    }

    /// A number below `end`, or 0.
    pub(crate) fn below(&mut self, end: usize) -> usize {
        self.count += 1;
        let digest = Digest::of(&[self.seed.as_bytes(), &self.count.to_be_bytes()].concat());
        u32::from_be_bytes(*digest.as_bytes().first_chunk().unwrap()) as usize % end.max(1)
    }

    pub(crate) fn one_in(&mut self, times: usize) -> bool {
        self.below(times) == 0
    }

    pub(crate) fn pick<T: Clone>(&mut self, choices: &[T]) -> T {
        choices[self.below(choices.len())].clone()
    }

    /// Joins at least one and at most `most` pieces.
    pub(crate) fn text(&mut self, pieces: &[&str], most: usize) -> String {
        (0..=self.below(most)).map(|_| self.pick(pieces)).collect()
    }
}
