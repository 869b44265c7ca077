//! How long approvals and the trust root last.

use countersign_core::instant::Instant;
use countersign_core::trust::root::TrustRoot;
use countersign_project::trusted::Trusted;

/// The validity of an approval in a project that configures none, in hours.
const DEFAULT_APPROVAL_HOURS: u32 = 8;
/// How long before the trust root expires people are told, in days.
const WARNING_DAYS: i64 = 30;
const DAY_SECONDS: i64 = 86_400;

/// For how many hours an approval is valid, unless its signer says otherwise.
pub fn approval_hours(trusted: &Trusted) -> u32 {
    let configured = trusted.config.approval_hours.map(|hours| u32::from(hours.get()));
    configured.unwrap_or(DEFAULT_APPROVAL_HOURS).min(trusted.root.approval_max_hours())
}

/// The warning for a trust root that is about to expire. An expired one is an error elsewhere.
pub fn expiry_warning(root: &TrustRoot, now: Instant) -> Option<String> {
    let at = root.expires_at();
    (!root.is_expired(now) && at.seconds_since(now) <= WARNING_DAYS * DAY_SECONDS).then(|| {
        format!("trust.json expires at {at}, and then nothing can be applied. Run `countersign trust renew`, and merge that.")
    })
}

impl crate::Session<'_> {
    /// Warns if the trust root is about to expire.
    pub fn warn_of_expiry(&mut self, root: &TrustRoot) {
        if let Some(warning) = expiry_warning(root, self.now()) {
            self.warn(&format!("warning: {warning}"));
        }
    }
}
