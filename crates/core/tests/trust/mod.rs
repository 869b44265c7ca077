//! Tests of `trust`.

mod edit;
mod envelope;
mod key;
mod quorum;
mod root;
mod sshsig;
