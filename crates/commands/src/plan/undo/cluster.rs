//! Plans the reversal of a plan of a cluster.

use std::collections::{BTreeMap, BTreeSet};

use countersign_change::request::ProposalMetadata;
use countersign_core::collect::CollectMap as _;
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::ResourceId;
use countersign_ledger::applied::{AppliedPlan, Group, Record};
use countersign_manifest::document::operation::Action;
use countersign_manifest::document::proposal::Proposal;
use countersign_manifest::document::tracking::ReleaseAction;
use countersign_manifest::object::display_id;
use countersign_plan::Plan;
use countersign_project::workflow_error::WorkflowError;
use countersign_render::annotation;

use super::object::{Findings, Method, UndoneChange};
use crate::ledger::selection::LedgerSelection;
use crate::plan::cluster::members::{is_terminating, operation_id};
use crate::plan::cluster::release::is_kept;
use crate::plan::{PlanningContext, observe_and_plan};
use crate::plan_files::index::git_for_history;
use crate::targets::applied_record::History;
use crate::{Session, drift};

impl PlanningContext<'_> {
    pub(super) fn undo_objects(
        &self,
        undone: &Plan,
        names: ProposalMetadata,
        session: &mut Session<'_>,
    ) -> Result<(Plan, Vec<String>), WorkflowError> {
        let (document, mut header) = (undone.document(), names.proposal(Vec::new()));
        refuse_hooks(&document.proposal)?;
        header.intent.clone_from(&self.args.intent);
        header.tracking.undoes = Some(undone.digest());
        let operations: BTreeMap<_, _> =
            document.proposal.operations.iter().map(|one| (&one.id, one)).collect_map();
        let changes = document.effect.changes.iter().filter(|change| change.before != change.after);
        let changes =
            changes.filter_map(|change| Some((change, *operations.get(&change.operation)?)));
        let changes: Vec<_> = changes.filter(|(_, operation)| operation.hook.is_none()).collect();
        let keys: BTreeSet<String> =
            changes.iter().map(|(change, _)| change.id.to_string()).collect();

        let name = (&header.environment, &header.target);
        let (mut record, mut earlier, mut later) =
            (Record::default(), Record::default(), Vec::new());
        match LedgerSelection::of(name.0, name.1).open_if_available(&self.trusted, session)? {
            Some(ledger) => {
                let history = History::new(&ledger, name, self.sides(), git_for_history(session));
                record = history.current()?.record.filtered(|key| keys.contains(key));
                (earlier, later) = history.around(undone.digest())?;
            }
            // Later plans then look like changes by somebody else.
            None => record.add(&AppliedPlan::whole(document, undone.digest(), session.now()))?,
        }
        let mut drift = drift::compare(&header, &record, self.sides(), session)?;
        drift
            .items
            .into_iter()
            .for_each(|item| drift.ceded.entry(item.key).or_default().extend(item.fields));
        let mut live = self.with_cluster(&header, session, |(_, cluster), _| {
            cluster
                .read(changes.iter().map(|(change, _)| change.resource.clone()).collect())
                .map_err(WorkflowError::from)
        })?;

        let (release, mut kept) = (
            Group::of_plan(&document.proposal.tracking)
                .filter(|_| document.proposal.tracking.release.is_some()),
            Vec::new(),
        );
        let mut objects: BTreeMap<&ResourceId, (UndoneChange<'_>, Method)> = BTreeMap::new();
        for (change, operation) in changes {
            let (key, live) = (
                change.id.to_string(),
                live.remove(&change.id).filter(|live| !is_terminating(live)),
            );
            // Helm deletes neither the objects of `crds/` nor those that ask to be kept.
            let stays = |group: &Group| {
                !group.is_named_by(&change.after) || live.as_ref().is_some_and(is_kept)
            };
            if change.before.is_null() && (live.is_none() || release.as_ref().is_some_and(stays)) {
                header.tracking.forgets.extend(record.contains(&key).then(|| change.id.clone()));
                kept.extend(live.map(|_| {
                    format!("Not deleted, as Helm would keep it: {}.", display_id(&change.id))
                }));
                continue;
            }
            let (earlier, current) = (earlier.get(&key)?, record.get(&key)?);
            let (plan, action, outside) =
                (undone.digest(), &operation.action, drift.ceded.remove(&key).unwrap_or_default());
            objects.insert(
                &change.id,
                (
                    UndoneChange {
                        plan,
                        change,
                        action,
                        earlier,
                        current,
                        live,
                        outside,
                        later: &later,
                    },
                    Method::Manifest,
                ),
            );
        }
        // The dry run shows whether a method does exactly what it should. Otherwise try the next.
        loop {
            let (mut proposal, mut findings) =
                (header.clone(), Findings { notes: kept.clone(), ..Findings::default() });
            for (number, (object, method)) in (1..).zip(objects.values()) {
                proposal.operations.extend(object.operation(
                    operation_id("op", number)?,
                    *method,
                    &mut findings,
                ));
            }
            check(&proposal, &findings)?;
            self.add_consents(&mut proposal);
            let (plan, notes) = observe_and_plan(proposal, None, &self.trusted, session)?;
            let mut is_final = true;
            for change in &plan.document().effect.changes {
                if let Some((object, method)) = objects.get_mut(&change.id)
                    && *method != Method::Patch
                    && !object.is_reversed_by(change)
                {
                    *method =
                        if *method == Method::Manifest { Method::Values } else { Method::Patch };
                    is_final = false;
                }
            }
            if is_final {
                return Ok((plan, [findings.notes, notes].concat()));
            }
        }
    }
}

fn check(proposal: &Proposal, findings: &Findings) -> Result<(), WorkflowError> {
    if !findings.conflicts.is_empty() {
        let fault = WorkflowError::new(Code::PlanStale, "what the plan changed was changed again");
        return Err(fault.because_all(&findings.conflicts)
            .hint("undo the later plans first, and restore changes by others with `countersign drift --plan`")
            .hint("or plan the manifest that you want"));
    }
    if proposal.operations.is_empty() && proposal.tracking.forgets.is_empty() {
        let fault = WorkflowError::new(Code::NotApplyable, "nothing in this plan is left to undo");
        return Err(fault.because_all(&findings.notes));
    }
    Ok(())
}

/// Refuses to reverse a release without the hooks that Helm would run for that.
fn refuse_hooks(undone: &Proposal) -> Result<(), WorkflowError> {
    let Some(release) = &undone.tracking.release else { return Ok(()) };
    let reverse = match release.action {
        ReleaseAction::Install => "-delete",
        ReleaseAction::Upgrade => "-rollback",
        ReleaseAction::Uninstall => "-install",
    };
    let ran = undone.operations.iter().filter_map(|one| {
        if let Action::Apply(body) = &one.action { annotation(body, "helm.sh/hook") } else { None }
    });
    let mut events = release
        .skipped_hooks
        .keys()
        .map(String::as_str)
        .chain(ran)
        .flat_map(|events| events.split(','));
    match events.find(|event| event.trim().ends_with(reverse)) {
        None => Ok(()),
        Some(event) => Err(WorkflowError::new(
            Code::NotApplyable,
            format!("the chart has a {} hook, which an undo cannot run", event.trim()),
        )
        .hint("revert the change of the chart, then run `countersign plan`")),
    }
}
