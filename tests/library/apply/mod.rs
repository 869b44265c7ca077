//! Tests of `apply`.

mod crash;
mod directory;
mod concurrent_edits;
mod sandbox;
