//! Private keys from fixed seeds. They protect nothing.

use countersign_project::custody::key_file::SecretKey;

/// The key whose seed is this byte repeated 32 times.
pub(crate) fn secret(seed: u8) -> SecretKey {
    SecretKey::from_seed(&[seed; 32]).unwrap()
}
