//! Steps 5 and 6: checks each approval and counts the approvers.

use std::collections::BTreeSet;

use countersign_core::document::denial::Denial;
use countersign_core::document::ids::{Digest, Label};
use countersign_core::document::source_edit::SourceContent;
use countersign_core::document::statement::{Approval, ApprovalId, Decision, Purpose};
use countersign_core::instant::Instant;
use countersign_core::trust::quorum::{QuorumError, QuorumInputs, QuorumStatus, RoleRequirement};
use countersign_manifest::document::effect::{Class, SourceScope};
use countersign_manifest::document::planner::PlannerPredicate;
use countersign_plan::Plan;
use countersign_plan::in_change::digest_of_other_paths;
use countersign_policy::verdict::Verdict;
use countersign_project::attestations::Attestations;
use countersign_project::trusted::Trusted;

use crate::approval::{self, ApprovalContext, ApprovalError, ApprovalFile};
use crate::refusal::Refusal;
use crate::submission::{Author, Submission};
use crate::verify::{CheckedApproval, UncountedApproval};
use crate::{acceptance, emergency};

/// What decides the quorum of a plan.
pub(super) struct Demands<'d> {
    /// Selects the entry of the trust root.
    pub(super) class: Class,
    /// What policies ask for.
    pub(super) raised: Vec<RoleRequirement>,
    /// What the approvers have to accept.
    pub(super) denials: &'d [Denial],
}

/// The approval files of a plan. Reviews of an emergency allow nothing, and are left out.
pub(super) struct Approvals {
    pub(super) checked: Vec<CheckedApproval>,
    /// The valid emergency approvals, which never count toward the usual quorum.
    pub(super) emergencies: Vec<Approval>,
    /// Who has signed an emergency approval, valid or not.
    pub(super) emergency_signers: BTreeSet<Label>,
    /// Their ordinary approvals that would be valid otherwise.
    pub(super) set_aside: Vec<Approval>,
}

/// Checks each approval file. An emergency's signer may be the author, which nothing may show after
/// a merge. So their ordinary approval never counts, or waiting for an hour would hide the emergency.
pub(super) fn check_approvals(
    plan: &Plan,
    attestations: &Attestations,
    trusted: &Trusted,
    submission: &Submission,
    denials: &[Denial],
    spent: &dyn Fn(&ApprovalId) -> bool,
    now: Instant,
) -> Approvals {
    let policy =
        (!plan.document().effect.target.is_rules()).then(|| trusted.bundle.accepted_digests());
    let against = ApprovalContext {
        policy,
        project_id: trusted.config.id.as_ref(),
        root: &trusted.root,
        now: Some(now),
        spent,
    };
    let subject = attestations.subject(plan.digest(), &plan.document().proposal.environment);
    let rejectable = plan.as_change().and_then(|change| digest_of_other_paths(change));
    let (mut checked, mut emergencies) = (Vec::<CheckedApproval>::new(), Vec::new());
    let (mut emergency_signers, mut set_aside) = (BTreeSet::new(), Vec::new());
    for paper in &attestations.approvals {
        let said = approval::authenticate(paper, subject, &trusted.root)
            .or_else(|error| rejection_of_other_paths(paper, rejectable, trusted).ok_or(error))
            .and_then(|(purpose, said)| Ok((purpose, ensure_key_not_exposed(said, submission)?)));
        let (result, uncounted) = match said {
            Err(fault) => (Err(fault), None),
            Ok((Purpose::Review, _)) => continue,
            Ok((Purpose::Standing, _)) => (Err(ApprovalError::OtherPurpose), None),
            Ok((Purpose::Emergency, said)) => {
                emergency_signers.insert(said.principal.clone());
                let valid = emergency::check(&said, plan, &trusted.root)
                    .and_then(|()| approval::check_validity(&said, &against));
                let Err(fault) = valid else {
                    emergencies.push(said);
                    continue;
                };
                (Err(fault), None)
            }
            Ok((Purpose::Apply, said)) => match approval::check_validity(&said, &against)
                .and_then(|()| acceptance::ensure_accepts(&said, denials))
            {
                // The same statement in two envelopes is one approval. Compare whole statements, so
                // that reusing an id cannot hide someone else's decision.
                Ok(()) if checked.iter().any(|one| one.result.as_ref().ok() == Some(&said)) => {
                    continue;
                }
                Ok(()) => (Ok(said), None),
                Err(fault) if approval::is_future_dated(&said, now) => {
                    (Err(fault), Some(UncountedApproval::FutureDated(said)))
                }
                Err(fault) => (Err(fault), Some(UncountedApproval::Lapsed(said))),
            },
        };
        checked.push(CheckedApproval { name: paper.name.clone(), result, uncounted });
    }
    for one in &mut checked {
        if let Ok(said) = &one.result
            && said.decision == Decision::Approve
            && emergency_signers.contains(&said.principal)
        {
            set_aside.push(said.clone());
            one.uncounted = Some(UncountedApproval::Lapsed(said.clone()));
            one.result = Err(ApprovalError::EmergencySigner(said.principal.clone()));
        }
    }
    Approvals { checked, emergencies, emergency_signers, set_aside }
}

fn rejection_of_other_paths(
    file: &ApprovalFile,
    digest: Option<Digest>,
    trusted: &Trusted,
) -> Option<(Purpose, Approval)> {
    let authentic = approval::authenticate(file, digest?, &trusted.root).ok();
    authentic.filter(|(_, said)| said.decision == Decision::Reject)
}

/// Refuses an approval that this process could have signed itself. Rejections are always kept.
fn ensure_key_not_exposed(
    said: Approval,
    submission: &Submission,
) -> Result<Approval, ApprovalError> {
    match (said.decision, submission.exposed_key(&said.principal)) {
        (Decision::Approve, Some(path)) => {
            Err(ApprovalError::Exposed { who: said.principal, path: path.clone() })
        }
        (Decision::Approve | Decision::Reject, _) => Ok(said),
    }
}

/// The quorum status of a plan before anyone has approved or rejected it.
///
/// # Errors
/// [`QuorumError`].
pub fn required_quorum(
    plan: &Plan,
    trusted: &Trusted,
    verdict: &Verdict,
) -> Result<QuorumStatus, QuorumError> {
    let demands = Demands {
        class: quorum_class(plan),
        raised: raised_by(Some(verdict)),
        denials: &verdict.acceptable,
    };
    count_quorum(plan, None, &demands, trusted, &Submission::Draft, (&[], &[]))
}

/// The class that selects a plan's quorum: the higher of the recorded one and this program's.
pub fn quorum_class(plan: &Plan) -> Class {
    recorded_quorum_class(plan).max(plan.document().effect.worst_class())
}

/// The class that selected the quorum when the plan was made.
pub(super) fn recorded_quorum_class(plan: &Plan) -> Class {
    let effect = &plan.document().effect;
    let recorded = plan.recorded_risk().map_or_else(|| effect.worst_class(), |risk| risk.class);
    let mut sources = plan.document().proposal.sources.iter();
    let is_in_change = sources.any(|edit| matches!(edit.content, SourceContent::InChange(_)));
    match effect.target.source_scope() {
        _ if effect.is_unknown() => Class::DataLoss,
        Some(SourceScope::Rules | SourceScope::Unbuilt) => Class::DataLoss,
        // That no object is known to change does not make an edit as harmless as a comment.
        Some(SourceScope::Edits) => recorded.max(Class::Mutating),
        None if is_in_change => recorded.max(Class::Mutating),
        None => recorded,
    }
}

/// The approvals that policies ask for.
pub(super) fn raised_by(verdict: Option<&Verdict>) -> Vec<RoleRequirement> {
    let raised = verdict.into_iter().flat_map(|verdict| &verdict.require_approval);
    raised.map(|raise| RoleRequirement { role: raise.role.clone(), count: raise.count }).collect()
}

/// Counts the people who signed `statements`. `lapsed` approvals only withdraw rejections.
pub(super) fn count_quorum(
    plan: &Plan,
    planned: Option<&PlannerPredicate>,
    demands: &Demands<'_>,
    trusted: &Trusted,
    submission: &Submission,
    (statements, lapsed): (&[Approval], &[Approval]),
) -> Result<QuorumStatus, QuorumError> {
    let proposal = &plan.document().proposal;
    let question = QuorumInputs {
        environment: &proposal.environment,
        worst: demands.class,
        raised: &demands.raised,
        planner: match plan.as_change() {
            Some(_) => planned.map(|statement| &statement.principal),
            None => Some(&proposal.planner),
        },
        by_pipeline: crate::pipeline::is_by_pipeline(planned, &trusted.root, submission),
        requested_by: proposal.requested_by.as_ref(),
        author: match submission.author() {
            Some(Author::Person(person)) => Some(person),
            Some(Author::Login(_)) | None => None,
        },
        editors: submission.editors(),
        statements,
        lapsed,
    };
    let count_in = |environment| {
        let of_change =
            plan.as_change().and_then(|change| change.content().environments.get(environment));
        let worst = of_change.map_or(demands.class, |entry| entry.class.max(demands.class));
        let question = QuorumInputs { environment, worst, ..question };
        if demands.denials.is_empty() {
            crate::key_recovery::count(plan, trusted, &question)
        } else {
            acceptance::count_accepting_quorum(&trusted.root, &question, demands.denials)
        }
    };
    let mut status = count_in(&proposal.environment)?;
    for other in plan.environments().into_iter().filter(|name| **name != proposal.environment) {
        status = acceptance::combine(status, count_in(other)?);
    }
    Ok(status)
}

/// The refusals that follow from a quorum status.
pub(super) fn quorum_refusals(
    quorum: &QuorumStatus,
    approvals: &[CheckedApproval],
) -> Vec<Refusal> {
    let mut refusals = Vec::new();
    if !quorum.rejected.is_empty() {
        refusals.push(Refusal::Rejected(quorum.rejected.clone()));
    }
    if quorum.missing.is_empty() {
        return refusals;
    }
    let faults: Vec<(&str, &ApprovalError)> = approvals
        .iter()
        .filter_map(|weighed| Some((weighed.name.as_str(), weighed.result.as_ref().err()?)))
        .collect();
    if faults.is_empty() {
        refusals.push(Refusal::BelowQuorum(quorum.clone()));
        return refusals;
    }
    let unknown = faults.iter().any(|(_, f)| matches!(f, ApprovalError::UnknownKey { .. }));
    let spent = faults.iter().any(|(_, fault)| matches!(fault, ApprovalError::Spent(_)));
    let told = |(name, fault): &(&str, &ApprovalError)| ((*name).to_owned(), fault.to_string());
    let faults = faults.iter().map(told).collect();
    refusals.push(Refusal::BadApproval {
        standing: Box::new(quorum.clone()),
        faults,
        unknown,
        spent,
    });
    refusals
}
