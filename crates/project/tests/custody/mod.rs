//! Tests of `custody`.

mod agent;
mod any_bytes;
mod key_file;
mod masking;
mod signer;
mod state;
mod vault;
