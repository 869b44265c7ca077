//! Plans the edits that a merge brings without a plan, and asks the gate for a standing approval. The
//! plans stay in memory, so this needs no key and adds no commit.

use countersign_core::document::basis::Merge;
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Label;
use countersign_core::document::operation::Consent;
use countersign_core::document::statement::Outcome;
use countersign_plan::Plan;

use crate::gate::standing::{Standing, StandingFolder};
use crate::gate::{self, Attestations, OfflineChecks, PastInputs, Refusal, Trusted, VerifyInputs};
use crate::git::ObjectId;
use crate::ledger::Ledger;
use crate::observe::{self, PlanError};
use crate::request::{
    CompareWith, ProposalMetadata, PullRequestChanges, TargetEdits, edit_proposal, object_proposal,
};
use crate::workflow::connect::{self, ConnectOptions};
use crate::workflow::ledger::selection::LedgerSelection;
use crate::workflow::plan::observe_and_plan;
use crate::workflow::request_check::PullRequestPlan;
use crate::workflow::{Session, WorkflowError};

/// What these plans name as their planner. It is the same before and after the merge, for policies.
const PLANNER: &str = "standing-approval";

/// Adds a plan for each target whose unplanned edits have a standing approval. Returns why the others
/// have none.
///
/// # Errors
/// A ledger cannot be opened.
pub(crate) fn cover(
    request: &PullRequestChanges,
    (base, with): (&ObjectId, CompareWith),
    plans: &mut Vec<PullRequestPlan>,
    trusted: &Trusted,
    session: &mut Session<'_>,
) -> Result<Vec<String>, WorkflowError> {
    let Some(merged) = request.merged.as_ref().filter(|_| !trusted.standing.is_empty()) else {
        return Ok(Vec::new());
    };
    let merge = Merge { base: base.to_string(), commit: merged.to_string() };
    let trusted = &Trusted::clone(trusted).for_merge(merge.clone());
    let open = |folder: &StandingFolder| Standing::open(folder, trusted, session.now()).ok();
    let all: Vec<Standing> = trusted.standing.iter().filter_map(open).collect();
    let brought: Vec<_> =
        plans.iter().filter_map(|one| Some(one.examined.as_ref()?.plan().document())).collect();
    let mut reasons = Vec::new();
    for edits in request.unplanned_edits(&trusted.config, &brought) {
        let own: Vec<&Standing> =
            all.iter().filter(|one| one.terms.environment == edits.environment).collect();
        if own.is_empty() {
            continue;
        }
        let selection = LedgerSelection::of(&edits.environment, &edits.target);
        let ledger = selection.open(trusted, session)?;
        let found = Unplanned { edits: &edits, merge: &merge, own, trusted, ledger: &ledger }
            .check(with, session);
        match found {
            // The request's own plan of that name would be taken for this one.
            Ok(plan) if request.plans.contains(&plan.name) => {}
            Ok(plan) => plans.push(plan),
            Err(error) => {
                let (environment, target) = (&edits.environment, &edits.target);
                reasons.push(format!("{environment}/{target}: {}", error.message()));
                reasons.extend(error.causes().iter().map(|cause| format!("  {cause}")));
            }
        }
    }
    Ok(reasons)
}

struct Unplanned<'a> {
    edits: &'a TargetEdits,
    merge: &'a Merge,
    /// The standing approvals of the target's environment.
    own: Vec<&'a Standing>,
    trusted: &'a Trusted,
    ledger: &'a Ledger,
}

impl Unplanned<'_> {
    fn check(
        &self,
        with: CompareWith,
        session: &mut Session<'_>,
    ) -> Result<PullRequestPlan, WorkflowError> {
        let Self { trusted, ledger, .. } = *self;
        // Once a merge is applied, a cluster would give another plan: at worst one that takes it back.
        let earlier = match with {
            CompareWith::Checkout => self.stored_plan()?,
            CompareWith::Merge => None,
        };
        let plan = earlier.map_or_else(|| self.plan(session), Ok)?;
        let name = plan.document().proposal.name.to_string();
        let refuse = |refusal: &Refusal| refusal.to_error(&name);
        let attempt = ledger.attempts(plan.digest())?.pop();
        let outcome = crate::workflow::unapplied::outcome(ledger, plan.digest());
        let attestations = &Attestations::default();
        let examined: OfflineChecks = match attempt.filter(|_| outcome == Some(Outcome::Applied)) {
            // It stays applied after the standing approval has expired.
            Some(attempt) => {
                let at = attempt.started_at;
                gate::verify_past(
                    plan,
                    PastInputs { attestations, trusted, worker: None, spent: &|_| false, at },
                )
            }
            None => gate::verify_offline(VerifyInputs {
                plan: plan.bytes(),
                attestations,
                trusted,
                ledger: Some(ledger),
                worker: &session.program,
                now: session.now(),
            })
            .map_err(|refusal| refuse(&refusal))?,
        };
        if let Some(refusal) = examined.refusals().first() {
            return Err(refuse(refusal));
        }
        let (examined, errors, editors) = (Some(examined), Vec::new(), Default::default());
        Ok(PullRequestPlan { name, examined, errors, outcome, has_ledger: true, editors })
    }

    /// The plan that an earlier job has made for this merge, and begun to apply.
    fn stored_plan(&self) -> Result<Option<Plan>, WorkflowError> {
        let id = self.merge.approval_id(&self.edits.environment, &self.edits.target);
        let Some(digest) = self.ledger.claimed_by(&id)? else { return Ok(None) };
        let stored = self.ledger.stored_plans(&[digest])?.pop();
        let plan = stored.and_then(|one| Plan::open(one.file_bytes().remove("plan.json")?).ok());
        let missing =
            || format!("this merge is recorded with plan {digest}, which the ledger does not have");
        plan.map(Some).ok_or_else(|| WorkflowError::new(Code::LedgerUnusable, missing()))
    }

    fn plan(&self, session: &mut Session<'_>) -> Result<Plan, WorkflowError> {
        let (trusted, config) = (self.trusted, &self.trusted.config);
        let TargetEdits { environment, target, files } = self.edits;
        let id = self.merge.approval_id(environment, target);
        let names = ProposalMetadata {
            project: config.name.clone(),
            name: format!("standing-{:.12}", id.as_str())
                .parse()
                .map_err(WorkflowError::general)?,
            environment: environment.clone(),
            target: target.clone(),
            planner: PLANNER.parse().map_err(WorkflowError::general)?,
            requested_by: None,
        };
        let declared = config.target(environment, target).map_err(WorkflowError::general)?;
        if declared.is_release() {
            let reason = "an upgrade of a Helm release runs hooks, and always needs people";
            let refusal = Refusal::NotStanding(vec![reason.to_owned()]);
            return Err(refusal.to_error(""));
        }
        if declared.as_directory().is_none() {
            let namespace = declared.as_cluster().and_then(|one| one.default_namespace());
            self.ensure_edits_covered(declared.render_settings().is_some(), namespace, session)?;
            let proposal = object_proposal(names, files, namespace, &config.limits)?;
            return Ok(observe_and_plan(proposal, namespace, trusted, session)?.0);
        }
        let proposal =
            edit_proposal(names, files, Consent::Refused).map_err(WorkflowError::general)?;
        let project = session.project()?;
        let folder = connect::open_target(
            &proposal,
            ConnectOptions::default(),
            (&project, trusted),
            session,
        )?;
        let observed =
            folder.observe_edits(trusted.bundle.with_risk_rules(proposal), files.clone());
        observed
            .map_err(PlanError::from)
            .and_then(|observed| observe::plan_from_observed(observed, &*folder))
            .map_err(WorkflowError::general)
    }

    /// A cluster is asked only about edits that are themselves within terms that are in force.
    fn ensure_edits_covered(
        &self,
        is_built: bool,
        namespace: Option<&Label>,
        session: &Session<'_>,
    ) -> Result<(), WorkflowError> {
        let mut reasons = Vec::new();
        for standing in &self.own {
            let in_force =
                standing.check(self.trusted, &[], session.now()).map_err(|error| error.to_string());
            match in_force
                .and_then(|_| standing.terms.cover_edits(&self.edits.files, is_built, namespace))
            {
                Ok(()) => return Ok(()),
                Err(reason) => {
                    reasons.push(format!("standing approval {}: {reason}", standing.terms.name))
                }
            }
        }
        Err(Refusal::NotStanding(reasons).to_error(""))
    }
}
