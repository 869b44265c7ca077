//! Private keys from fixed seeds. This crate has only the interface for signing.

use countersign_core::trust::key::PublicKey;
use countersign_core::trust::sign::{Sign, SignError};
use ed25519_dalek::{Signer as _, SigningKey};

pub(crate) struct SecretKey {
    key: SigningKey,
    public: PublicKey,
}

impl Sign for SecretKey {
    fn public(&self) -> &PublicKey {
        &self.public
    }

    fn sign(&self, message: &[u8]) -> Result<[u8; 64], SignError> {
        Ok(self.key.sign(message).to_bytes())
    }
}

/// The key whose seed is this byte repeated 32 times.
pub(crate) fn secret(seed: u8) -> SecretKey {
    let key = SigningKey::from_bytes(&[seed; 32]);
    let public = PublicKey::from_bytes(key.verifying_key().as_bytes()).unwrap();
    SecretKey { key, public }
}
