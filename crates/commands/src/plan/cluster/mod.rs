//! What all plans of clusters share: options from the command line, and the record of what was applied.

pub(super) mod helm_clients;
mod helm_record;
pub(super) mod members;
pub(super) mod release;
mod set;

use std::collections::BTreeMap;
use std::path::Path;

use countersign_change::request::{ProposalMetadata, is_planned_as, wait_for};
use countersign_core::collect::CollectMap as _;
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Label;
use countersign_gate::observe::LiveObjects;
use countersign_ledger::applied::{AppliedPlan, Record};
use countersign_manifest::document::operation::{Action, Consent, Operation, Wait};
use countersign_manifest::document::proposal::{Intent, Proposal};
use countersign_plan::Plan;
use countersign_project::config::{KubernetesTarget, Target};
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;

use super::{PlanningContext, observe_and_plan};
use crate::Session;
use crate::ledger::selection::LedgerSelection;
use crate::plan_files::index::git_for_history;
use crate::targets::applied_record::History;
use crate::targets::connect::{self, ConnectOptions};

/// The configuration of a cluster, and its objects.
pub(super) type Cluster<'c> = (&'c KubernetesTarget, &'c dyn LiveObjects);

impl PlanningContext<'_> {
    /// Names a plan by this planner, for the person who asked.
    pub fn metadata(&self, name: Label, environment: &Label, target: &Label) -> ProposalMetadata {
        ProposalMetadata {
            project: self.trusted.config.name.clone(),
            name,
            environment: environment.clone(),
            target: target.clone(),
            planner: self.planner.principal.clone(),
            requested_by: self.args.requested_by.clone(),
            sources: Vec::new(),
        }
    }

    /// The project's folder and its rules, as connections take them.
    pub fn sides(&self) -> (&Path, &Trusted) {
        (&self.project, &self.trusted)
    }

    /// The target of a proposal, if it is a cluster.
    pub(super) fn cluster_of(&self, proposal: &Proposal) -> Option<&KubernetesTarget> {
        self.trusted
            .config
            .target(&proposal.environment, &proposal.target)
            .ok()
            .and_then(Target::as_cluster)
    }

    /// Calls `read` with the cluster of a proposal.
    pub(super) fn with_cluster<T>(
        &self,
        proposal: &Proposal,
        session: &mut Session<'_>,
        read: impl FnOnce(Cluster<'_>, &mut Session<'_>) -> Result<T, WorkflowError>,
    ) -> Result<T, WorkflowError> {
        let nothing = ProposalMetadata::from_proposal(proposal).proposal(Vec::new());
        let target =
            connect::open_target(&nothing, ConnectOptions::default(), self.sides(), session)?;
        let Some(cluster) = self.cluster_of(proposal).zip(target.live_objects()) else {
            target.identify()?;
            return Err(WorkflowError::new(Code::Error, "only a cluster has sets of objects"));
        };
        read(cluster, session)
    }

    /// Applies the options of the command line where an operation has none of its own. An operation that
    /// an earlier plan has too keeps the options that it has there.
    pub(super) fn add_options(&self, proposal: &mut Proposal) {
        let is_own = |one: &&Proposal| {
            (&one.environment, &one.target) == (&proposal.environment, &proposal.target)
        };
        let name =
            |one: &Operation| one.action.resource().map(|resource| (resource.kind, resource.name));
        let mut earlier: BTreeMap<_, Vec<&Operation>> = BTreeMap::new();
        for other in self.earlier.iter().filter(is_own) {
            other.operations.iter().for_each(|one| earlier.entry(name(one)).or_default().push(one));
            proposal.intent.clone_from(&other.intent);
        }
        for operation in &mut proposal.operations {
            let mut alike = earlier.get(&name(operation)).into_iter().flatten();
            if let Some(old) = alike.find(|old| is_planned_as(&operation.action, &old.action)) {
                (operation.force, operation.replace, operation.wait) =
                    (old.force, old.replace, old.wait.clone());
            }
            if let Some(wait) =
                self.args.wait.map(wait_for).filter(|_| operation.wait == Wait::default())
            {
                // The order of a release depends on its hooks having finished.
                operation.wait = Wait { ready: wait.ready || operation.hook.is_some(), ..wait };
            }
        }
        if self.args.intent != Intent::default() {
            proposal.intent.clone_from(&self.args.intent);
        }
        self.add_consents(proposal);
    }

    /// Applies `--force-conflicts` and `--allow-replace`, which any input takes.
    pub(super) fn add_consents(&self, proposal: &mut Proposal) {
        for operation in &mut proposal.operations {
            let writes = matches!(operation.action, Action::Apply(_) | Action::Patch(_));
            if self.args.force_conflicts && writes {
                operation.force = Consent::Allowed;
            }
            // Whether a hook is made anew follows from its kind.
            let may_replace = operation.hook.is_none()
                && (writes || matches!(operation.action, Action::Stack(_)));
            if self.args.allow_replace && may_replace {
                operation.replace = Consent::Allowed;
            }
        }
    }

    /// Plans a proposal. An object that it deletes and that is gone already only leaves the record.
    /// Unless the proposal is `from_source`, the record must have it, or else its name is mistyped.
    pub(super) fn observe_or_forget(
        &self,
        proposal: Proposal,
        (namespace, from_source): (Option<&Label>, bool),
        session: &mut Session<'_>,
    ) -> Result<(Plan, Vec<String>), WorkflowError> {
        let is_deletion = |one: &Operation| matches!(one.action, Action::Delete(_));
        let spare = self
            .cluster_of(&proposal)
            .filter(|_| proposal.operations.iter().any(is_deletion))
            .map(|_| proposal.clone());
        let (error, mut proposal) =
            match (observe_and_plan(proposal, namespace, &self.trusted, session), spare) {
                (Err(error), Some(proposal)) => (error, proposal),
                (planned, _) => return planned,
            };
        let record = if from_source {
            None
        } else {
            Some(self.record_if_available(&proposal, session).unwrap_or_default())
        };
        if record.as_ref().is_some_and(Record::is_empty) {
            return Err(error);
        }
        let gone = self.with_cluster(&proposal, session, |(target, cluster), _| {
            let capabilities = cluster.capabilities()?;
            let default = namespace.map(Label::as_str).unwrap_or_default();
            let deletions = proposal.operations.iter().filter(|one| is_deletion(one));
            let named = deletions.filter_map(|one| {
                Some((one.id.clone(), capabilities.place(one.action.resource()?, default)))
            });
            let mut gone: BTreeMap<_, _> =
                named.filter(|(_, one)| target.covers(&one.id())).collect_map();
            let live = cluster.read(gone.values().cloned().collect())?;
            gone.retain(|_, one| {
                !live.contains_key(&one.id())
                    && record.as_ref().is_none_or(|record| record.contains(&one.id().to_string()))
            });
            Ok(gone)
        });
        let Some(gone) = gone.ok().filter(|gone| !gone.is_empty()) else { return Err(error) };
        proposal.operations.retain(|one| !gone.contains_key(&one.id));
        proposal
            .operations
            .iter_mut()
            .for_each(|one| one.depends_on.retain(|id| !gone.contains_key(id)));
        proposal.tracking.forgets.extend(gone.values().map(|one| one.id()));
        observe_and_plan(proposal, namespace, &self.trusted, session)
    }

    fn record_if_available(
        &self,
        proposal: &Proposal,
        session: &mut Session<'_>,
    ) -> Option<Record> {
        let name = (&proposal.environment, &proposal.target);
        let ledger = LedgerSelection::of(name.0, name.1)
            .open_if_available(&self.trusted, session)
            .ok()??;
        Some(
            History::new(&ledger, name, self.sides(), git_for_history(session))
                .current()
                .ok()?
                .record,
        )
    }

    /// Whether applying a plan would change the record of its target, even if it writes nothing.
    pub(super) fn changes_record(&self, plan: &Plan, session: &mut Session<'_>) -> bool {
        let (document, now) = (plan.document(), session.now());
        let tracking = &document.proposal.tracking;
        let is_changed = |record: Record| {
            record
                .is_changed_by(&AppliedPlan::whole(document, plan.digest(), now))
                .unwrap_or_default()
        };
        let can_accept =
            self.cluster_of(&document.proposal).is_some() || document.effect.stack().is_some();
        tracking.restores
            || !tracking.forgets.is_empty()
            || (can_accept
                && self.record_if_available(&document.proposal, session).is_some_and(is_changed))
    }
}
