//! Builds signed histories. The benchmark uses this too.

pub(crate) mod beside;
pub(crate) mod edits;
pub(crate) mod git;
pub(crate) mod history;
pub(crate) mod people;
pub(crate) mod random;
pub(crate) mod records;
