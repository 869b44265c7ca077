//! Decides whether a quorum is met. It counts people, not signatures.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use thiserror::Error;

use crate::collect::CollectMap as _;
use crate::document::class::Class;
use crate::document::ids::Label;
use crate::document::statement::{Approval, ApprovalId, Decision};

use super::matching::RoleMatching;
use super::principal::{Principal, is_machine_role};
use super::root::TrustRoot;

/// The number of approvers required from one role.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct RoleRequirement {
    /// The role.
    pub role: Label,
    /// How many, at least one.
    pub count: u32,
}

/// An approval that counts toward the quorum.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct CountedApproval {
    /// The person.
    pub principal: Label,
    /// The role it counts for.
    pub role: Label,
    /// The approval's id.
    pub approval: ApprovalId,
    /// Whether the person also requested the plan or owns its planner.
    pub self_approved: bool,
}

/// The approvals that a role still needs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct MissingApprovals {
    /// The role.
    pub role: Label,
    /// How many more people.
    pub count: u32,
    /// Who could still approve.
    pub could: Vec<Label>,
}

/// A plan's progress toward its quorum.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct QuorumStatus {
    /// The trust root's requirements, raised by policy. Sorted by role.
    pub required: Vec<RoleRequirement>,
    /// The approvals that count, sorted by role and principal.
    pub counted: Vec<CountedApproval>,
    /// The approvals still needed, sorted by role.
    pub missing: Vec<MissingApprovals>,
    /// Who has rejected the plan, among its requester and the people with a required role. Sorted.
    pub rejected: Vec<Label>,
    /// Whether an approval is missing that an author has given.
    #[serde(skip)]
    pub ignores_an_author: bool,
}

impl QuorumStatus {
    /// Whether all required approvals are present and nobody rejected the plan.
    pub fn is_met(&self) -> bool {
        self.missing.is_empty() && self.rejected.is_empty()
    }
}

/// Why a quorum cannot be computed. The plan is refused in every case.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum QuorumError {
    /// The trust root does not name the environment.
    #[error("trust.json has no quorum for environment {0}")]
    Environment(Label),
    /// The plan's planner is unknown.
    #[error("the plan's planner {0} is not in trust.json")]
    Planner(Label),
    /// The requester is unknown, so self-approval could not be prevented.
    #[error("the plan was requested by {0}, who is not in trust.json")]
    Requester(Label),
    /// A policy asks for a machine's role.
    #[error("a policy asks for an approval by role {0}, which only machines have")]
    MachineRole(Label),
    /// A policy asks for a role that no person has.
    #[error("a policy asks for an approval by role {0}, which nobody in trust.json has")]
    RoleNobodyHas(Label),
    /// A policy requires zero approvals.
    #[error("a policy asks for 0 approvals by role {0}; the minimum is 1")]
    CountZero(Label),
}

/// The people who made the edits of a pull request.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Editors {
    /// Everybody who may have made one. Commits can name anybody.
    pub named: BTreeSet<Label>,
    /// Those of them whom the forge names as pushers.
    pub pushers: BTreeSet<Label>,
    /// Whether there is an edit that anybody may have pushed.
    pub has_unclaimed_edit: bool,
}

/// The inputs for counting a plan's quorum.
#[derive(Clone, Copy, Debug)]
pub struct QuorumInputs<'a> {
    /// Environment of the plan.
    pub environment: &'a Label,
    /// Worst class of the plan.
    pub worst: Class,
    /// Requirements from policies. They can only raise those of the trust root.
    pub raised: &'a [RoleRequirement],
    /// Planner of the plan; `None` for a standing approval and for the review of an emergency.
    pub planner: Option<&'a Label>,
    /// Whether that is a pipeline which planned a pull request. Its owner then had no part in it.
    pub by_pipeline: bool,
    /// Who requested the plan, if known.
    pub requested_by: Option<&'a Label>,
    /// The author of the pull request that contains the plan, if any.
    pub author: Option<&'a Label>,
    /// The people who made the edits of that pull request; `None` outside a request.
    pub editors: Option<&'a Editors>,
    /// Statements about this plan, in any order. The caller has checked each one's signature,
    /// signer, bindings and validity period.
    pub statements: &'a [Approval],
    /// Approvals that no longer count. They only withdraw earlier rejections.
    pub lapsed: &'a [Approval],
}

impl<'a> QuorumInputs<'a> {
    /// The inputs for a count in which nobody is left out, and no policy asks for more.
    pub fn without_authors(
        environment: &'a Label,
        worst: Class,
        statements: &'a [Approval],
    ) -> Self {
        Self {
            environment,
            worst,
            raised: &[],
            planner: None,
            by_pipeline: false,
            requested_by: None,
            author: None,
            editors: None,
            statements,
            lapsed: &[],
        }
    }
}

/// Counts the quorum. Machines never count. The requester, the author and the planner's owner count
/// only if the trust root allows it, and the authors of a pull request only if the others cannot
/// meet the quorum. Each person counts for at most one role. A person's latest
/// statement applies, and a rejection wins a tie.
///
/// # Errors
/// [`QuorumError`].
pub fn count(root: &TrustRoot, question: &QuorumInputs<'_>) -> Result<QuorumStatus, QuorumError> {
    let QuorumInputs {
        environment,
        worst,
        raised,
        planner,
        by_pipeline,
        requested_by,
        author,
        editors,
        statements,
        lapsed,
    } = *question;
    let requirement = root
        .requirement(environment, worst)
        .ok_or_else(|| QuorumError::Environment(environment.clone()))?;
    let demands = merge_requirements(root, &requirement.demands, raised)?;

    let enrolled = |id: &Label| root.principal(id).ok_or_else(|| QuorumError::Planner(id.clone()));
    let planner = planner.map(enrolled).transpose()?.filter(|_| !by_pipeline);
    let known = |id: &Label| root.principal(id).ok_or_else(|| QuorumError::Requester(id.clone()));
    let requester = requested_by.map(known).transpose()?;
    let author = author.map(known).transpose()?;
    let named = [requester, author].into_iter().flatten().map(Principal::person);
    let editing = editors.into_iter().flat_map(|some| &some.named);
    let authors: BTreeSet<&Label> = named.chain(editing).collect();
    let own: BTreeSet<&Label> =
        authors.iter().copied().chain(planner.map(Principal::person)).collect();
    let people = demands.keys().flat_map(|role| root.people_with_role(role));
    let mut eligible: BTreeMap<&Label, &Principal> =
        people.map(|person| (person.id(), person)).collect_map();
    let excluded = if editors.is_some_and(|some| some.has_unclaimed_edit) {
        eligible.keys().copied().collect()
    } else if !requirement.requester_may_approve {
        own.clone()
    } else if let Some(editors) = editors {
        // Commits can name anybody. Naming all colleagues must not let the real author approve.
        let opener: BTreeSet<&Label> =
            author.or(requester).map(Principal::person).into_iter().collect();
        let by_forge = opener.iter().copied().chain(&editors.pushers).collect();
        [authors, by_forge, opener]
            .into_iter()
            .find(|some| can_meet_without(&demands, &eligible, some))
            .unwrap_or_default()
    } else {
        BTreeSet::new()
    };

    let latest = latest_statements(statements, lapsed);
    let said = |id: &Label| latest.get(id).map(|statement| statement.decision);
    // Those who may not approve their own change can still stop it.
    let mut rejected: BTreeSet<&Label> = eligible.keys().copied().collect();
    rejected.extend(requester.map(Principal::person));
    rejected.retain(|id| said(id) == Some(Decision::Reject));
    let rejected = rejected.into_iter().cloned().collect();
    let left_out: Vec<_> = eligible.extract_if(.., |id, _| excluded.contains(id)).collect();

    // Assign approvers first, so that they keep their slots. The others are added only to move
    // approvers with several roles to the slots that leave the quorum easiest to complete.
    let mut places = RoleMatching::new(demands.iter().map(|(role, count)| (role, *count)));
    let (approved, others): (Vec<&Principal>, Vec<&Principal>) =
        eligible.values().partition(|person| said(person.id()) == Some(Decision::Approve));
    for person in approved.iter().chain(&others) {
        places.assign(person.id(), person.roles());
    }
    let approved: BTreeSet<&Label> = approved.iter().map(|person| person.id()).collect();

    let mut counted = Vec::new();
    let mut missing = Vec::new();
    for (role, wanted) in &demands {
        let mut open = *wanted;
        for person in places.assigned_to(role).filter(|person| approved.contains(person)) {
            let Some(statement) = latest.get(person) else { continue };
            open = open.saturating_sub(1);
            counted.push(CountedApproval {
                principal: person.clone(),
                role: role.clone(),
                approval: statement.approval_id.clone(),
                self_approved: own.contains(person),
            });
        }
        if open > 0 {
            let could = others.iter().filter(|person| person.has_role(role));
            let could = could.map(|person| person.id().clone()).collect();
            missing.push(MissingApprovals { role: role.clone(), count: open, could });
        }
    }
    let required =
        demands.into_iter().map(|(role, count)| RoleRequirement { role, count }).collect();
    let ignores_an_author = left_out.iter().any(|(id, person)| {
        said(id) == Some(Decision::Approve)
            && missing.iter().any(|open| person.has_role(&open.role))
    });
    Ok(QuorumStatus { required, counted, missing, rejected, ignores_an_author })
}

/// Whether the `people` other than `excluded` can fill every required place.
pub fn can_meet_without(
    demands: &BTreeMap<Label, u32>,
    people: &BTreeMap<&Label, &Principal>,
    excluded: &BTreeSet<&Label>,
) -> bool {
    let mut places = RoleMatching::new(demands.iter().map(|(role, count)| (role, *count)));
    let others = people.values().filter(|person| !excluded.contains(person.id()));
    let filled = others.map(|person| u64::from(places.assign(person.id(), person.roles())));
    filled.sum::<u64>() == demands.values().copied().map(u64::from).sum::<u64>()
}

/// Combines the trust root's and the policies' requirements, taking the maximum per role.
fn merge_requirements(
    root: &TrustRoot,
    base: &[RoleRequirement],
    raised: &[RoleRequirement],
) -> Result<BTreeMap<Label, u32>, QuorumError> {
    let mut demands: BTreeMap<Label, u32> = BTreeMap::new();
    for RoleRequirement { role, count } in base {
        demands.insert(role.clone(), *count);
    }
    for RoleRequirement { role, count } in raised {
        if is_machine_role(role) {
            return Err(QuorumError::MachineRole(role.clone()));
        }
        if *count == 0 {
            return Err(QuorumError::CountZero(role.clone()));
        }
        if root.people_with_role(role).next().is_none() {
            return Err(QuorumError::RoleNobodyHas(role.clone()));
        }
        let most = demands.entry(role.clone()).or_default();
        *most = (*most).max(*count);
    }
    Ok(demands)
}

/// Each principal's latest statement that was not withdrawn. Ties go to the smaller id, so that
/// file order does not matter.
fn latest_statements<'s>(
    statements: &'s [Approval],
    lapsed: &'s [Approval],
) -> BTreeMap<&'s Label, &'s Approval> {
    let mut said: BTreeMap<&Label, Vec<&Approval>> = BTreeMap::new();
    for statement in statements.iter().chain(lapsed) {
        said.entry(&statement.principal).or_default().push(statement);
    }
    let rank = |statement: &Approval| {
        let id = std::cmp::Reverse(statement.approval_id.clone());
        (statement.approved_at, id)
    };
    let mut latest: BTreeMap<&Label, &Approval> = BTreeMap::new();
    for statement in statements {
        let others = said.get(&statement.principal).into_iter().flatten();
        if others.copied().any(|other| supersedes(other, statement)) {
            continue;
        }
        let kept = latest.entry(&statement.principal).or_insert(statement);
        if rank(statement) > rank(kept) {
            *kept = statement;
        }
    }
    latest
}

/// Whether a statement withdraws another by the same person: it has the opposite decision, and
/// either names the other or is later. Within the same second, the rejection wins.
fn supersedes(statement: &Approval, other: &Approval) -> bool {
    if statement.decision == other.decision {
        return false;
    }
    let names = |one: &Approval, other: &Approval| one.withdraws.contains(&other.approval_id);
    let time = |one: &Approval| (one.approved_at, one.decision);
    names(statement, other) || (!names(other, statement) && time(statement) > time(other))
}
