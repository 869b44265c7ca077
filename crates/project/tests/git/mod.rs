//! Tests of `git`, against the real program and bare repositories on this machine.

mod objects;
mod reader;
mod remotes;
mod runs;
