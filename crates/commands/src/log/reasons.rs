//! Reads who approved or rejected, and why, because receipts contain only approval ids. The statements
//! are in plan folders, or in their history.

use std::collections::BTreeMap;

use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::{Digest, Label};
use countersign_core::document::statement::{Approval, ApprovalId, Decision};
use countersign_gate::approval::{Subject, read_for_audit};
use countersign_manifest::document::basis::Basis;
use countersign_manifest::document::receipt::Receipt;
use countersign_project::attestations::Attestations;
use countersign_project::files;
use countersign_review::approvals::DecisionReason;

use super::{LoggedReceipt, trust_version};
use crate::Session;
use crate::rules::past::Past;

/// The reasons from the signed decisions about a project's plans.
#[derive(Default)]
pub(super) struct Reasons {
    /// The names of plans that have a decision.
    names: BTreeMap<Digest, String>,
    /// Signers choose their own ids, so two people may have used the same one.
    approvals: BTreeMap<(Digest, ApprovalId), BTreeMap<Label, String>>,
    rejections: BTreeMap<Digest, Vec<DecisionReason>>,
}

impl Reasons {
    /// Reads the statements of every plan, skipping unreadable ones.
    pub(super) fn read(receipts: &[LoggedReceipt], past: &Past, session: &Session<'_>) -> Self {
        let receipts = receipts
            .iter()
            .map(|one| (one.receipt.statement.plan, &one.receipt.statement.predicate));
        // Collecting keeps the last value, which is that of each plan's first receipt.
        let versions = receipts
            .clone()
            .rev()
            .map(|(plan, receipt)| (plan, trust_version(receipt)))
            .collect_map();
        let mut reasons = Self::default();
        let project = session.project().ok().and_then(|path| files::open_folder(&path).ok());
        if let Some(plans) = project.and_then(|project| project.folder("plans").ok()) {
            for entry in plans.entries().unwrap_or_default().iter().filter(|entry| entry.folder) {
                let signed =
                    plans.folder(&entry.name).ok().and_then(|plan| Attestations::read(&plan).ok());
                reasons.add(&entry.name, &signed.unwrap_or_default(), past, &versions);
            }
        }
        let lacks_statement = |(plan, receipt): (Digest, &Receipt)| {
            receipt.basis.as_ref().and_then(Basis::merge).is_none()
                && receipt
                    .approvals
                    .iter()
                    .any(|id| !reasons.approvals.contains_key(&(plan, id.clone())))
        };
        if receipts.clone().any(lacks_statement) {
            for (name, signed) in past.attestations() {
                reasons.add(&name, &signed, past, &versions);
            }
        }
        reasons
    }

    /// `versions` has the version of trust.json under which each plan was applied. Whoever had left by
    /// then did not approve it.
    fn add(
        &mut self,
        name: &str,
        signed: &Attestations,
        past: &Past,
        versions: &BTreeMap<Digest, u64>,
    ) {
        let change = signed.change.as_deref();
        let listed = change.iter().flat_map(|change| &change.content().plans);
        let listed: Vec<_> = listed.map(|(name, entry)| (name.as_str(), entry.digest)).collect();
        for paper in &signed.approvals {
            for (at, root) in past.roots_since(0).enumerate() {
                let Ok(statement) = read_for_audit(paper, root) else { continue };
                let mut plans = vec![(name, Subject::from(statement.plan))];
                if let Some(change) = change.filter(|change| change.digest() == statement.plan) {
                    plans = vec![(change.content().name.as_str(), Subject::from(statement.plan))];
                    let change = Some(statement.plan);
                    plans.extend(
                        listed.iter().map(|&(name, digest)| (name, Subject { digest, change })),
                    );
                }
                plans.retain(|(_, plan)| {
                    at == 0
                        || versions
                            .get(&plan.digest)
                            .is_some_and(|version| root.version() >= *version)
                });
                for (name, plan) in &plans {
                    self.add_decision(name, plan.digest, plan.decision_of(statement.clone()));
                }
                if !plans.is_empty() {
                    break;
                }
            }
        }
    }

    fn add_decision(&mut self, name: &str, plan: Digest, said: Option<Approval>) {
        let Some(Approval { decision, approval_id, principal, reason, .. }) = said else { return };
        self.names.entry(plan).or_insert_with(|| name.to_owned());
        match decision {
            Decision::Approve => {
                self.approvals.entry((plan, approval_id)).or_default().insert(principal, reason);
            }
            Decision::Reject => {
                let known = self.rejections.entry(plan).or_default();
                if !known.iter().any(|one| (&one.principal, &one.reason) == (&principal, &reason)) {
                    known.push(DecisionReason { principal, decision, reason });
                }
            }
        }
    }

    /// Name of a plan's folder, if anybody has decided about the plan.
    pub(super) fn name(&self, plan: &Digest) -> Option<&str> {
        self.names.get(plan).map(String::as_str)
    }

    /// Who approved an apply and why, as far as that is known.
    pub(super) fn for_receipt(&self, plan: Digest, receipt: &Receipt) -> Vec<DecisionReason> {
        let approved = |principal: &Label, reason: &str| DecisionReason {
            principal: principal.clone(),
            decision: Decision::Approve,
            reason: reason.to_owned(),
        };
        let mut ids: Vec<&ApprovalId> = receipt.approvals.iter().collect();
        let mut found = match &receipt.basis {
            None | Some(Basis::Unsigned(_)) => Vec::new(),
            Some(Basis::Standing(used)) => {
                let reason = format!("auto-approval rule {}", used.name);
                used.signers.iter().map(|signer| approved(signer, &reason)).collect()
            }
            Some(Basis::Emergency(emergency)) => {
                ids.retain(|id| **id != emergency.approval);
                vec![approved(&emergency.signer, &format!("in an emergency: {}", emergency.reason))]
            }
        };
        let given = ids.into_iter().filter_map(|id| self.approvals.get(&(plan, id.clone())));
        found.extend(given.flatten().map(|(principal, reason)| approved(principal, reason)));
        found
    }

    /// Why people rejected a plan.
    pub(super) fn for_rejections(&self, plan: &Digest) -> Vec<DecisionReason> {
        self.rejections.get(plan).cloned().unwrap_or_default()
    }
}
