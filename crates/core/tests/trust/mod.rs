//! Tests of `trust`.

mod envelope;
mod key;
mod p256_keys;
mod quorum;
mod root;
mod sshsig;
