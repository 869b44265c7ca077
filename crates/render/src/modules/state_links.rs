//! How targets depend on each other's states.

use std::collections::BTreeSet;

/// The states that a target writes and reads. A state is a list of fields, in which `*` stands for
/// text that is not known.
#[derive(Clone, Debug, Default)]
pub struct StateLinks {
    /// The names of its own state.
    pub provides: BTreeSet<Vec<String>>,
    /// The states that it reads.
    pub reads: BTreeSet<Vec<String>>,
}

impl StateLinks {
    /// Whether this target certainly reads the other's state.
    pub fn reads_from(&self, other: &Self) -> bool {
        self.reads.intersection(&other.provides).any(|state| !state.concat().contains('*'))
    }

    /// Whether this target may read the other's state.
    pub fn may_read_from(&self, other: &Self) -> bool {
        self.reads.iter().any(|read| {
            other.provides.iter().any(|own| read.iter().zip(own).all(|(a, b)| may_equal(a, b)))
        })
    }
}

fn may_equal(a: &str, b: &str) -> bool {
    fn ends(text: &str) -> Option<(&str, &str)> {
        Some((text.split_once('*')?.0, text.rsplit_once('*')?.1))
    }
    match (ends(a), ends(b)) {
        (None, None) => a == b,
        (Some((start, end)), None) => b.starts_with(start) && b.ends_with(end),
        (None, Some(_)) => may_equal(b, a),
        (Some(a), Some(b)) => {
            (a.0.starts_with(b.0) || b.0.starts_with(a.0))
                && (a.1.ends_with(b.1) || b.1.ends_with(a.1))
        }
    }
}
