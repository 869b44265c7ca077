//! Reads policy folders.

pub mod folders;
