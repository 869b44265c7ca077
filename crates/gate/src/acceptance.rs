//! Accepted denials: the highest quorum lets one plan pass that built-in rules deny. An approval of
//! such a plan counts only if it names every denial.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use countersign_core::collect::CollectMap as _;
use countersign_core::document::denial::{AcceptableRule, Denial};
use countersign_core::document::ids::Label;
use countersign_core::document::statement::{Approval, Decision};
use countersign_core::trust::quorum::{
    self, MissingApprovals, QuorumError, QuorumInputs, QuorumStatus, RoleRequirement,
};
use countersign_core::trust::root::TrustRoot;
use countersign_manifest::document::effect::Class;
use countersign_plan::Plan;
use countersign_policy::verdict::{Finding, Verdict};
use countersign_project::trusted::Trusted;

use crate::approval::ApprovalError;
use crate::policy::evaluate::{PolicyError, WorkerLimits, evaluate_plan};

/// Evaluates the project's policies, and notes in the verdict whether people can accept its denials.
///
/// # Errors
/// [`PolicyError`]: there is no verdict.
pub fn evaluate_policies(
    worker: &Path,
    trusted: &Trusted,
    plan: &Plan,
) -> Result<Verdict, PolicyError> {
    let mut verdict = evaluate_plan(worker, &trusted.bundle, plan, WorkerLimits::default())?;
    // One final denial makes it pointless to accept the others.
    let denials: Option<BTreeSet<Denial>> = verdict.deny.iter().map(Finding::denial).collect();
    let denials = Vec::from_iter(denials.unwrap_or_default());
    if are_acceptable(&denials, plan, trusted) {
        verdict.acceptable = denials;
    }
    Ok(verdict)
}

/// Whether the configuration lets people accept all of these in the plan's environment.
fn are_acceptable(denials: &[Denial], plan: &Plan, trusted: &Trusted) -> bool {
    plan.environments().into_iter().all(|environment| {
        let allowed = trusted.config.acceptable_denials_in(environment);
        denials.iter().all(|denial| allowed.contains(&denial.rule))
    })
}

/// Denials that were accepted. A plan can have thousands, so they are looked up by object.
pub(super) struct AcceptedDenials<'a>(BTreeMap<&'a str, Vec<&'a Denial>>);

impl<'a> AcceptedDenials<'a> {
    pub(super) fn new(accepted: &'a [Denial]) -> Self {
        let mut by_object: BTreeMap<&str, Vec<&Denial>> = BTreeMap::new();
        for denial in accepted {
            by_object.entry(&denial.object).or_default().push(denial);
        }
        Self(by_object)
    }

    /// Whether one of them is this denial, or a worse one.
    pub(super) fn cover(&self, denial: &Denial) -> bool {
        let mut candidates = self.0.get(denial.object.as_str()).into_iter().flatten();
        candidates.any(|candidate| covers(candidate, denial))
    }
}

/// Whether accepting one denial also accepts another: it is the same denial, and no worse.
fn covers(accepted: &Denial, found: &Denial) -> bool {
    let Denial { rule, object, certainty, count } = accepted;
    let (Ok(limit), Ok(counted)) = (count.parse::<u64>(), found.count.parse::<u64>()) else {
        return false;
    };
    (rule, object) == (&found.rule, &found.object)
        && *certainty >= found.certainty
        && limit >= counted
}

/// Whether what a rule denies can give control over other environments than the plan's.
fn reaches_other_environments(rule: AcceptableRule) -> bool {
    matches!(rule, AcceptableRule::Escalation | AcceptableRule::Host | AcceptableRule::System)
}

/// Checks that an approval accepts all `denials`. A rejection needs to accept nothing.
pub(super) fn ensure_accepts(approval: &Approval, denials: &[Denial]) -> Result<(), ApprovalError> {
    let accepted = AcceptedDenials::new(&approval.accepts);
    match (approval.decision, denials.iter().find(|denial| !accepted.cover(denial))) {
        (Decision::Approve, Some(denial)) => Err(ApprovalError::DoesNotAccept(denial.clone())),
        (Decision::Approve | Decision::Reject, _) => Ok(()),
    }
}

/// Counts the quorum that accepts `denials`: the highest of the plan's environment. For what can reach
/// other environments, it is the highest of each, as for a rule change.
pub(super) fn count_accepting_quorum(
    root: &TrustRoot,
    question: &QuorumInputs<'_>,
    denials: &[Denial],
) -> Result<QuorumStatus, QuorumError> {
    let highest = QuorumInputs { worst: Class::DataLoss, ..*question };
    let mut status = quorum::count(root, &highest)?;
    if denials.iter().any(|denial| reaches_other_environments(denial.rule)) {
        for environment in root.environments().filter(|other| *other != question.environment) {
            let other = quorum::count(root, &QuorumInputs { environment, raised: &[], ..highest })?;
            status = combine(status, other);
        }
    }
    Ok(status)
}

/// A status that is met only if both are. One person can count in both.
pub(super) fn combine(first: QuorumStatus, second: QuorumStatus) -> QuorumStatus {
    let mut counted = [first.counted, second.counted].concat();
    counted.sort_by(|a, b| (&a.role, &a.principal).cmp(&(&b.role, &b.principal)));
    counted.dedup_by(|a, b| (&a.role, &a.principal) == (&b.role, &b.principal));

    let mut open: BTreeMap<Label, (u32, BTreeSet<Label>)> = BTreeMap::new();
    for MissingApprovals { role, count, could } in first.missing.into_iter().chain(second.missing) {
        let (most, people) = open.entry(role).or_default();
        *most = count.max(*most);
        people.extend(could);
    }

    // Somebody may count in one environment alone, so the sum can exceed what either requires.
    let mut places: BTreeMap<Label, u32> =
        open.iter().map(|(role, (count, _))| (role.clone(), *count)).collect_map();
    for approval in &counted {
        *places.entry(approval.role.clone()).or_default() += 1;
    }
    let rejected: BTreeSet<Label> = first.rejected.into_iter().chain(second.rejected).collect();
    QuorumStatus {
        ignores_an_author: first.ignores_an_author || second.ignores_an_author,
        required: places.into_iter().map(|(role, count)| RoleRequirement { role, count }).collect(),
        counted,
        missing: open
            .into_iter()
            .map(|(role, (count, could))| MissingApprovals {
                role,
                count,
                could: could.into_iter().collect(),
            })
            .collect(),
        rejected: rejected.into_iter().collect(),
    }
}

#[cfg(test)]
mod tests {
    use countersign_core::document::class::Certainty;

    use super::*;

    #[test]
    fn an_acceptance_covers_the_same_denial_unless_it_is_worse() {
        let accepted = Denial {
            rule: AcceptableRule::DataLoss,
            object: "/PersistentVolumeClaim/shop/data".to_owned(),
            certainty: Certainty::Unknown,
            count: "2".to_owned(),
        };
        let same = || accepted.clone();
        for (found, is_covered) in [
            (same(), true),
            (Denial { certainty: Certainty::Possible, ..same() }, true),
            (Denial { count: "1".to_owned(), ..same() }, true),
            (Denial { certainty: Certainty::Certain, ..same() }, false),
            (Denial { count: "10".to_owned(), ..same() }, false),
            (Denial { count: "many".to_owned(), ..same() }, false),
            (Denial { object: String::new(), ..same() }, false),
            (Denial { rule: AcceptableRule::StatefulRemoved, ..same() }, false),
        ] {
            assert_eq!(covers(&accepted, &found), is_covered, "{found:?}");
        }
    }
}
