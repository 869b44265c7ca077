//! Emergency approvals: one person takes the place of the quorum, which signs afterwards. No other
//! check knows about them.

use std::collections::BTreeSet;

use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::{Digest, Label};
use countersign_core::document::statement::{Approval, Decision, Purpose};
use countersign_core::trust::quorum::{
    self, CountedApproval, QuorumError, QuorumInputs, QuorumStatus, RoleRequirement,
};
use countersign_core::trust::root::TrustRoot;
use countersign_manifest::document::basis::{Basis, Emergency};
use countersign_manifest::document::effect::{Class, Flag};
use countersign_plan::Plan;
use countersign_project::attestations::Attestations;
use countersign_verify::document::withdraws_emergency;

use crate::approval::{ApprovalError, EmergencyError, authenticate, check_emergency};
use crate::verify::Exception;

/// Checks what an emergency approval needs beyond an ordinary one, in each environment of a plan.
///
/// # Errors
/// [`ApprovalError::Emergency`].
pub fn check(approval: &Approval, plan: &Plan, root: &TrustRoot) -> Result<(), ApprovalError> {
    let effect = &plan.document().effect;
    if effect.target.is_rules() || effect.has_flag(Flag::RuleChange) {
        return Err(ApprovalError::Emergency(EmergencyError::RuleChange));
    }
    for environment in plan.environments() {
        check_emergency(approval, environment, root).map_err(ApprovalError::Emergency)?;
    }
    Ok(())
}

/// The valid statements about a plan.
#[derive(Clone, Copy)]
pub(super) struct Signed<'a> {
    pub(super) usual: &'a [Approval],
    pub(super) emergencies: &'a [Approval],
    /// Whether a freeze makes the usual ones insufficient, however many there are.
    pub(super) is_frozen: bool,
}

/// The emergency approval that a plan needs; `None` if it has none, or other people meet the quorum.
pub(super) fn find(
    plan: &Plan,
    class: Class,
    root: &TrustRoot,
    Signed { usual, emergencies, is_frozen }: Signed<'_>,
    count: &dyn Fn(&[Approval]) -> Result<QuorumStatus, QuorumError>,
) -> Result<Option<Exception>, QuorumError> {
    let is_withdrawn = |one: &Approval| usual.iter().any(|other| withdraws_emergency(other, one));
    let latest =
        emergencies.iter().filter(|one| !is_withdrawn(one)).max_by_key(|one| one.expires_at);
    let rule = root.emergency_rule(&plan.document().proposal.environment);
    let (Some(approval), Some(rule)) = (latest, rule) else { return Ok(None) };
    if count(usual)?.missing.is_empty() && !is_frozen {
        return Ok(None);
    }
    let QuorumStatus { required, missing, .. } = count(&[])?;
    let eligible: BTreeSet<&Label> = missing.iter().flat_map(|one| &one.could).collect();
    let people = required.iter().flat_map(|one| root.people_with_role(&one.role));
    let excluded: BTreeSet<Label> =
        people.map(|person| person.id()).filter(|id| !eligible.contains(id)).cloned().collect();
    let signer = approval.principal.clone();
    let quorum = QuorumStatus {
        required: vec![RoleRequirement { role: rule.role.clone(), count: 1 }],
        counted: vec![CountedApproval {
            principal: signer.clone(),
            role: rule.role.clone(),
            approval: approval.approval_id.clone(),
            self_approved: excluded.contains(&signer),
        }],
        missing: Vec::new(),
        rejected: count(usual)?.rejected,
        ..QuorumStatus::default()
    };
    let basis = Basis::Emergency(Emergency {
        approval: approval.approval_id.clone(),
        signer,
        reason: approval.reason.clone(),
        signed_at: approval.approved_at,
        review_by: approval.approved_at.plus_seconds(i64::from(rule.review_hours) * 3_600),
        trust_version: root.version().to_string(),
        class,
        required: required.into_iter().map(|one| (one.role, one.count.to_string())).collect_map(),
        excluded,
    });
    Ok(Some(Exception { basis, approval: approval.clone(), quorum }))
}

/// The statements that review an emergency: reviews and ordinary approvals, signed after it. They do
/// not expire.
pub fn reviews(
    emergency: &Emergency,
    plan: Digest,
    environment: &Label,
    attestations: &Attestations,
    root: &TrustRoot,
) -> Vec<Approval> {
    let subject = attestations.subject(plan, environment);
    let review = |paper| match authenticate(paper, subject, root).ok()? {
        (Purpose::Review | Purpose::Apply, said) => Some(said),
        (Purpose::Emergency | Purpose::Standing, _) => None,
    };
    let authentic = attestations.approvals.iter().filter_map(review);
    authentic
        .filter(|said| {
            said.decision == Decision::Approve && said.approved_at >= emergency.signed_at
        })
        .collect()
}

/// Counts the usual quorum among the `reviews`. Nobody reviews their own emergency alone, unless
/// there is nobody else.
///
/// # Errors
/// [`QuorumError`].
pub fn count_reviews(
    emergency: &Emergency,
    environment: &Label,
    reviews: &[Approval],
    root: &TrustRoot,
) -> Result<QuorumStatus, QuorumError> {
    let requirement = |(role, count): (&Label, &String)| RoleRequirement {
        role: role.clone(),
        count: count.parse().unwrap_or(u32::MAX),
    };
    let mut raised: Vec<RoleRequirement> = emergency.required.iter().map(requirement).collect();
    // The team may have become smaller since.
    for one in &mut raised {
        let people =
            root.people_with_role(&one.role).filter(|one| !emergency.excluded.contains(one.id()));
        one.count = one.count.min(u32::try_from(people.count()).unwrap_or(u32::MAX));
    }
    raised.retain(|one| one.count > 0);
    let count = |excluded: &BTreeSet<Label>, statements| {
        let editors = quorum::Editors { named: excluded.clone(), ..quorum::Editors::default() };
        let question = QuorumInputs {
            raised: &raised,
            editors: Some(&editors),
            ..QuorumInputs::without_authors(environment, emergency.class, statements)
        };
        quorum::count(root, &question)
    };
    let mut excluded = emergency.excluded.clone();
    if let [only] = count(&excluded, &[])?.missing.as_slice()
        && only.count == 1
        && only.could.iter().any(|person| *person != emergency.signer)
    {
        excluded.insert(emergency.signer.clone());
    }
    count(&excluded, reviews)
}
