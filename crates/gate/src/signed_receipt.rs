//! Verifies the signature of a receipt.

use countersign_core::document::ids::Digest;
use countersign_core::document::statement::Statement;
use countersign_core::error_chain;
use countersign_core::trust::envelope::Envelope;
use countersign_core::trust::principal::APPLIER;
use countersign_core::trust::root::TrustRoot;
use countersign_manifest::document::receipt::Receipt;

/// Verifies that a receipt is for `plan` and signed by the applier it names. Receipts stay valid
/// after their key is revoked.
///
/// # Errors
/// Why it does not count.
pub fn verify_receipt(bytes: &[u8], plan: Digest, root: &TrustRoot) -> Result<Receipt, String> {
    let appliers = root.machines().filter(|one| one.roles().any(|role| role.as_str() == APPLIER));
    let keys: Vec<_> = appliers.flat_map(|one| one.keys()).collect();
    let verified = Envelope::parse(bytes).and_then(|envelope| envelope.verify(&keys));
    let verified = verified.map_err(|error| error_chain::to_line(&error))?;
    let statement = Statement::<Receipt>::from_bytes(verified.payload());
    let Statement { plan: subject, predicate } =
        statement.map_err(|error| error_chain::to_line(&error))?;
    if subject != plan {
        return Err("it is for another plan".to_owned());
    }
    match root.holder_of(verified.key()) {
        Some(holder) if *holder.id() == predicate.principal => Ok(predicate),
        Some(_) | None => Err(format!("{} did not sign it", predicate.principal)),
    }
}
