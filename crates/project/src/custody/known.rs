//! Finds values that are known to be secret in other text, in their common encodings.

use std::collections::BTreeSet;
use std::fmt;
use std::ops::Range;

use aho_corasick::AhoCorasick;
use countersign_core::document::ids::Digest;

use super::vault::encodings;
use crate::secrets::values::{is_common, is_distinctive};

/// Shorter values cannot be distinguished from ordinary text.
const MIN_LENGTH: usize = 6;

/// A search for secret values.
#[derive(Default)]
pub struct KnownSecrets {
    /// `None` if there is nothing to search for, and an error if there is too much.
    search: Option<Result<AhoCorasick, aho_corasick::BuildError>>,
    /// Values that count only as a whole string.
    short: BTreeSet<Digest>,
}

impl KnownSecrets {
    /// A search for values that were declared secret.
    pub fn declared<'v>(values: impl Iterator<Item = &'v [u8]>) -> Self {
        let values = values.map(<[u8]>::trim_ascii).filter(|value| value.len() >= MIN_LENGTH);
        let spellings: Vec<_> = values.flat_map(encodings).collect();
        let search = (!spellings.is_empty())
            .then(|| AhoCorasick::new(spellings.iter().map(|one| one.as_slice())));
        Self { search, short: BTreeSet::new() }
    }

    /// A search for values that were found in data. Short ones match only a whole string, and
    /// default passwords nothing.
    pub fn found<'v>(values: impl Iterator<Item = &'v str>) -> Self {
        let (long, short): (Vec<_>, Vec<_>) = values.partition(|value| is_distinctive(value));
        let short = short.into_iter().filter(|value| value.len() >= 4 && !is_common(value));
        let short = short.map(|value| Digest::of(value.as_bytes())).collect();
        Self { short, ..Self::declared(long.into_iter().map(str::as_bytes)) }
    }

    /// The byte ranges of the values in a text. They may overlap.
    pub fn find(&self, text: &str) -> Vec<Range<usize>> {
        let all = || std::iter::once(0..text.len()).collect();
        match &self.search {
            _ if !self.short.is_empty() && self.short.contains(&Digest::of(text.as_bytes())) => {
                all()
            }
            None => Vec::new(),
            Some(Ok(search)) => search.find_overlapping_iter(text).map(|one| one.range()).collect(),
            Some(Err(_)) => all(),
        }
    }
}

impl fmt::Debug for KnownSecrets {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("KnownSecrets(not shown)")
    }
}
