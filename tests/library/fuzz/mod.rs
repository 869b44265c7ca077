//! Fuzzes our own parsers with mutations of valid inputs; accepted inputs are mutated further. Runs
//! are deterministic and take a second or two per target. `COUNTERSIGN_FUZZ_SEED` changes the seed.
//! `cargo fuzz` runs the same targets with coverage guidance; see `.fuzz/`.

pub(crate) mod answers;
pub(crate) mod documents;
pub(crate) mod keys;
pub(crate) mod manifests;

use std::panic::{AssertUnwindSafe, catch_unwind};

/// Numbers that look random, and are the same for the same seed (SplitMix64, Steele et al. 2014).
pub(crate) struct Random(u64);

impl Random {
    pub(crate) fn new(seed: u64) -> Self {
        Self(seed)
    }

    fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = self.0;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }

    /// A number below `end`, or 0.
    pub(crate) fn below(&mut self, end: usize) -> usize {
        usize::try_from(self.next() % u64::try_from(end.max(1)).unwrap()).unwrap()
    }

    pub(crate) fn pick<'t, T>(&mut self, from: &'t [T]) -> &'t T {
        &from[self.below(from.len())]
    }

    /// A range within so many places, mostly a short one.
    fn range(&mut self, places: usize) -> std::ops::Range<usize> {
        let start = self.below(places + 1);
        let most = if self.below(4) == 0 { places - start } else { (places - start).min(8) };
        start..start + self.below(most + 1)
    }
}

/// A parser, and what must be true of it.
pub(crate) struct Target {
    /// Good inputs.
    pub(crate) seeds: Vec<Vec<u8>>,
    /// Pieces that mean something to the parser.
    pub(crate) words: &'static [&'static str],
    /// How many inputs are tried in a short run.
    tries: usize,
    check: Check,
}

/// Says whether the parser took the input, and fails where something is wrong.
type Check = Box<dyn Fn(&[u8], &mut Random) -> bool>;

impl Target {
    fn new(
        seeds: Vec<Vec<u8>>,
        words: &'static [&'static str],
        tries: usize,
        check: impl Fn(&[u8], &mut Random) -> bool + 'static,
    ) -> Self {
        Self { seeds, words, tries, check: Box::new(check) }
    }

    /// Tries one input, with choices that follow from it alone.
    pub(crate) fn check(&self, input: &[u8]) -> bool {
        let seed = input.iter().fold(0_u64, |sum, byte| sum.rotate_left(5) ^ u64::from(*byte));
        (self.check)(input, &mut Random::new(seed))
    }
}

/// Most bytes of an input, and most inputs that are kept to be mutated further.
const LARGEST: usize = 4_096;
const KEPT: usize = 2_000;

/// Mutates the inputs, and has each checked.
fn fuzz(target: &Target) {
    let seed = std::env::var("COUNTERSIGN_FUZZ_SEED").map_or(1, |seed| seed.parse().unwrap());
    let mut random = Random::new(seed);
    let Target { seeds, words, tries, check: _ } = target;
    let mut taken = 0_usize;
    let mut kept = seeds.clone();
    for seed in seeds {
        assert!(attempt(seed, target), "{} is refused", seed.escape_ascii());
    }
    for _ in 0..*tries {
        let mut input = random.pick(&kept).clone();
        for _ in 0..=random.below(4) {
            mutate(&mut input, random.pick(&kept).clone(), words, &mut random);
        }
        input.truncate(LARGEST);
        if attempt(&input, target) {
            taken += 1;
            let place = if kept.len() < KEPT { kept.len() } else { random.below(KEPT) };
            match kept.get_mut(place) {
                Some(old) if place >= seeds.len() => *old = input,
                Some(_) => {}
                None => kept.push(input),
            }
        }
    }
    assert!(taken > 0, "no mutated input is taken");
}

/// Tries one input; a failure is told with it.
fn attempt(input: &[u8], target: &Target) -> bool {
    let result = catch_unwind(AssertUnwindSafe(|| target.check(input)));
    result.unwrap_or_else(|_| panic!("input b\"{}\"", input.escape_ascii()))
}

fn mutate(input: &mut Vec<u8>, other: Vec<u8>, words: &[&str], random: &mut Random) {
    let range = random.range(input.len());
    let piece = input[range.clone()].to_vec();
    match random.below(8) {
        0 => drop(input.splice(range, [])),
        1 => drop(input.splice(range.end..range.end, piece)),
        2 => {
            let at = random.below(input.len() + 1);
            input.splice(at..at, piece);
        }
        3 if !input.is_empty() => {
            let at = random.below(input.len());
            input[at] ^= 1 << random.below(8);
        }
        4 => drop(input.splice(range, [u8::try_from(random.below(256)).unwrap()])),
        5 => {
            let from = random.range(other.len());
            input.splice(range, other[from].iter().copied());
        }
        6 => {
            let at = range.start;
            input.splice(at..at, random.pick(words).bytes());
        }
        _ => drop(input.splice(range, random.pick(words).bytes())),
    }
}
