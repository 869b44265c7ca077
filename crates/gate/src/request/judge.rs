//! The one verdict on a change in Git.

use std::collections::BTreeSet;

use countersign_change::request::{ChangeSet, TargetName};
use countersign_core::document::ids::Label;
use countersign_core::document::statement::Approval;
use countersign_plan::Plan;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;

use super::account::account;
use super::cover::Coverage;
use super::proof::{Proof, ask_verifier, find_barring_rejections};
use crate::OfflineChecks;
use crate::standing::StandingError;

/// A plan that may cover a part of a change.
#[derive(Clone, Copy, Debug)]
pub struct OfferedPlan<'p> {
    pub(super) name: &'p str,
    pub(super) plan: &'p Plan,
    /// Whether it passed all checks.
    pub(super) approved: bool,
    /// `None` if its approvals have not been looked at.
    pub(super) checks: Option<&'p OfflineChecks>,
    /// For a root module or a Helm release, whether the plan was made from the changed files. Other
    /// plans show that by their content.
    pub(super) is_current: bool,
}

impl<'p> OfferedPlan<'p> {
    /// A plan in the folder `name` whose approvals have not been looked at.
    pub fn unchecked(name: &'p str, plan: &'p Plan) -> Self {
        Self { name, plan, approved: false, checks: None, is_current: true }
    }

    /// A plan of the past. `is_current` says that the plan of a root module or a Helm release was made
    /// from the changed files.
    pub fn past(name: &'p str, checks: &'p OfflineChecks, is_current: bool) -> Self {
        let approved = checks.refusals().is_empty();
        Self { name, plan: checks.plan(), approved, checks: Some(checks), is_current }
    }

    /// The name of its folder.
    pub fn name(&self) -> &'p str {
        self.name
    }

    /// Whether it is a change, and not the `change.json` in the directory of its name.
    pub(super) fn is_misplaced_change(&self) -> bool {
        let Some(change) = self.plan.as_change() else { return false };
        change.content().name.as_str() != self.name
            || self
                .checks
                .is_some_and(|checks| checks.attestations().own_change != Some(change.digest()))
    }

    /// Whether a `change.json` beside the plan keeps the verifier from reading the plan.
    fn is_hidden_by_change(&self) -> bool {
        self.plan.as_change().is_none()
            && self.checks.is_some_and(|checks| checks.attestations().own_change.is_some())
    }

    /// Whether it is signed for an environment.
    pub(super) fn counts_in(&self, environment: &Label) -> bool {
        self.plan.environments().contains(&environment)
    }

    pub(super) fn target(&self) -> TargetName {
        let proposal = &self.plan.document().proposal;
        (proposal.environment.clone(), proposal.target.clone())
    }
}

/// Why a change is judged.
#[derive(Debug)]
pub enum Occasion {
    /// To let it be merged or applied. Only [`super::check()`] has the findings that this takes.
    Decision(Box<Findings>),
    /// To tell which paths are covered: of a past commit, or of a request that is being signed.
    Report,
}

/// What the check has found besides the plans that it offers.
#[derive(Debug)]
pub struct Findings {
    /// Whether rules and targets may both change: a push can have several requests.
    pub(super) may_mix: bool,
    /// Whether a plan is refused, or is no plan at all.
    pub(super) has_refused_plan: bool,
    pub(super) broken_rules: Option<WorkflowError>,
    /// The rejections that are not about a plan.
    pub(super) rejections: Vec<Approval>,
    pub(super) idle_standing: Option<(String, StandingError)>,
}

/// Why a change may not be merged.
#[derive(Debug)]
pub enum Objection {
    /// The rules that it brings do not load, fail their tests, or have an older trust root.
    BrokenRules(WorkflowError),
    /// People have rejected it while it had no plan.
    Rejected(Vec<Approval>),
    /// It changes the rules and a target.
    RulesAndTargets,
    /// The [`Coverage`] has uncovered files.
    Uncovered,
    /// One of its plans is refused.
    RefusedPlan,
    /// It brings a standing approval that would not be in force. That allows nothing, but its
    /// authors would believe otherwise.
    IdleStanding {
        /// The name of its folder.
        name: String,
        /// Why it would not be.
        error: StandingError,
    },
    /// The verifier would fail on these rejections, which the gate does not count. The paths begin in `plans/`.
    Unverifiable(BTreeSet<String>),
    /// Not all was looked at that a decision needs.
    Undecided,
}

/// What the gate says about a change.
#[derive(Debug)]
pub struct Judgement {
    coverage: Coverage,
    verdict: Result<Proof, Objection>,
    is_proved: bool,
}

/// Proof that a change may be merged. Only [`Judgement::mergeable`] makes one.
#[derive(Debug)]
pub struct Mergeable<'j> {
    coverage: &'j Coverage,
}

impl Mergeable<'_> {
    /// What covers each path.
    pub fn coverage(&self) -> &Coverage {
        self.coverage
    }
}

impl Judgement {
    /// The state of every changed path.
    pub fn coverage(&self) -> &Coverage {
        &self.coverage
    }

    /// Whether the verifier has proved every path, or the project does not ask for that.
    pub fn is_proved(&self) -> bool {
        self.is_proved
    }

    /// Whether it passes, and its proof took no change or plan. The verifier then judges each commit alone.
    pub(super) fn passes_without_document(&self) -> bool {
        matches!(self.verdict, Ok(Proof::Signed { uses_document: false }))
    }

    /// Refuses a pull request that has its quorum, and that the verifier would refuse after the merge. This
    /// is for open pull requests only: what is merged already, such as a key recovery, must stay in force.
    pub(super) fn demand_verifiable(
        &mut self,
        changes: &ChangeSet,
        plans: &[OfferedPlan<'_>],
        trusted: &Trusted,
    ) {
        if !matches!(self.verdict, Ok(Proof::Signed { .. })) {
            return;
        }
        if let Some(hidden) = plans.iter().find(|plan| plan.is_hidden_by_change()) {
            let because = "a change.json is beside it; move that file to plans/NAME/, where NAME is the name in it";
            self.coverage.refuse_plan(hidden.name, because, changes);
            self.verdict = Err(Objection::Uncovered);
        } else if let Some(files) = find_barring_rejections(&self.coverage, changes, plans, trusted)
        {
            self.verdict = Err(Objection::Unverifiable(files));
        }
    }

    /// The verdict.
    ///
    /// # Errors
    /// The most important [`Objection`].
    pub fn mergeable(&self) -> Result<Mergeable<'_>, &Objection> {
        self.verdict.as_ref().map(|_proof| Mergeable { coverage: &self.coverage })
    }
}

/// Judges a change by the rules before it.
pub fn judge(
    changes: &ChangeSet,
    plans: &[OfferedPlan<'_>],
    trusted: &Trusted,
    occasion: Occasion,
) -> Judgement {
    let mut coverage = account(changes, &trusted.config, plans);
    let proof = ask_verifier(&mut coverage, changes, plans, trusted);
    let objection = match occasion {
        Occasion::Decision(findings) => first_objection(changes, &coverage, *findings),
        Occasion::Report if coverage.uncovered.is_empty() => Some(Objection::Undecided),
        Occasion::Report => Some(Objection::Uncovered),
    };
    let is_proved = proof.is_some();
    let verdict = match (objection, proof) {
        (Some(objection), _) => Err(objection),
        (None, None) => Err(Objection::Uncovered),
        (None, Some(proof)) => Ok(proof),
    };
    Judgement { coverage, verdict, is_proved }
}

fn first_objection(
    changes: &ChangeSet,
    coverage: &Coverage,
    findings: Findings,
) -> Option<Objection> {
    let Findings { may_mix, has_refused_plan, broken_rules, rejections, idle_standing } = findings;
    if let Some(error) = broken_rules {
        Some(Objection::BrokenRules(error))
    } else if !rejections.is_empty() {
        Some(Objection::Rejected(rejections))
    } else if !changes.rules.is_empty() && coverage.changes_target && !may_mix {
        Some(Objection::RulesAndTargets)
    } else if !coverage.uncovered.is_empty() {
        Some(Objection::Uncovered)
    } else if has_refused_plan {
        Some(Objection::RefusedPlan)
    } else if let Some((name, error)) = idle_standing {
        Some(Objection::IdleStanding { name, error })
    } else {
        (!changes.not_built.is_empty()).then_some(Objection::Undecided)
    }
}
