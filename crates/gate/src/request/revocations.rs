//! Applies revocations that came after a change to that change, as long as it is not published.
//!
//! A revocation only takes power away. So it counts from any version of trust.json, approved or not.

use countersign_core::document::statement::{ApprovalId, Decision};
use countersign_core::trust::envelope::Envelope;
use countersign_core::trust::key::PublicKey;
use countersign_core::trust::root::TrustRoot;
use countersign_project::attestations::{ApprovalFile, Attestations};
use countersign_verify::change::Change;

use crate::approval::{read_for_audit, verify_signature};
use crate::standing::{StandingFolder, Terms};

/// What later versions of trust.json revoke.
#[derive(Clone, Copy)]
pub(super) struct Revocations<'a> {
    /// The trust root that judges the change.
    pub(super) root: &'a TrustRoot,
    pub(super) later: &'a [TrustRoot],
    /// The trust root that the change itself brings. People may sign the revocation of their own key.
    pub(super) brought: Option<&'a TrustRoot>,
}

impl Revocations<'_> {
    /// Removes the revoked signatures, and returns a sentence for each. Rejections stay.
    pub(super) fn remove_from(&self, attestations: &mut Attestations) -> Vec<String> {
        let change = attestations.change.as_deref();
        let revoked = attestations.approvals.extract_if(.., |file| self.has_approval(file, change));
        let mut names: Vec<String> = revoked.map(|file| file.name).collect();
        if attestations.planner.take_if(|envelope| self.has_signer_of(envelope)).is_some() {
            names.push("planner.intoto.json".to_owned());
        }
        names.iter().map(|name| format!("{name} is revoked by a later commit")).collect()
    }

    /// The standing approvals without what is revoked.
    pub(super) fn remove_from_standing(&self, folders: &mut Vec<StandingFolder>) {
        folders.retain(|folder| Terms::parse(&folder.terms).is_ok_and(|one| !self.has_id(&one.id)));
        for folder in folders {
            self.remove_from(&mut folder.attestations);
        }
    }

    fn has_approval(&self, file: &ApprovalFile, change: Option<&Change>) -> bool {
        // What cannot be read counts for nothing anyway.
        let Ok(statement) = read_for_audit(file, self.root) else { return false };
        let id = &statement.predicate.approval_id;
        // Receipts name an approval of a change by the id that it has for one plan.
        let mut plans = change.iter().flat_map(|change| change.content().plans.values());
        statement.predicate.decision == Decision::Approve
            && (self.has_id(id)
                || plans.any(|plan| self.has_id(&id.for_plan(plan.digest)))
                || verify_signature(file, self.root).is_ok_and(|(_, key)| self.has_key(&key)))
    }

    fn has_signer_of(&self, envelope: &[u8]) -> bool {
        let mut revoked = self.root.all_keys();
        revoked.retain(|key| self.has_key(key));
        Envelope::parse(envelope).is_ok_and(|envelope| envelope.verify(&revoked).is_ok())
    }

    fn has_id(&self, id: &ApprovalId) -> bool {
        self.later.iter().any(|root| root.is_revoked_approval(id))
    }

    fn has_key(&self, key: &PublicKey) -> bool {
        self.later.iter().any(|root| root.is_revoked_key(key))
            && !self.brought.is_some_and(|root| root.is_revoked_key(key))
    }
}
