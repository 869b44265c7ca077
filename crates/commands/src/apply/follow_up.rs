//! What the job of a merge does about a plan that is no longer true: it offers a follow-up plan for
//! signatures, and takes that in place of the merged plan once it has them.

use std::collections::BTreeSet;

use countersign_change::request::{
    Authors, ChangeSet, RecordedMerges, RequestError, RequestId, RequestRef, editors,
    protected_tip, with_recorded_editors,
};
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::{Digest, Label, ResourceId};
use countersign_core::trust::quorum::Editors;
use countersign_gate::{OfflineChecks, Submission, VerifyInputs};
use countersign_manifest::document::plan::PlanDocument;
use countersign_manifest::document::receipt::Outcome;
use countersign_plan::Plan;
use countersign_project::attestations::Attestations;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_verify::records::PLAN_FILE;

use super::merged::MergeJob;
use crate::Session;
use crate::ledger::selection::LedgerSelection;
use crate::outstanding::{
    FollowUp, FollowUpEntry, FollowUpFormat, FollowUps, Succession, is_applied, is_indivisible,
    is_written_after_merge,
};
use crate::plan::plan_follow_up;
use crate::pull_requests::authors::fetch_push_records;
use crate::pull_requests::merged_records::remaining_refs;
use crate::session::{checkout, keys};

const PLANNER_KEY: &str = "COUNTERSIGN_PLANNER_KEY";
/// Set by a workflow in which `ci follow-up` runs after this job.
const FOLLOW_UP_JOB: &str = "COUNTERSIGN_FOLLOW_UP_JOB";
/// How many earlier merges are searched for plans that a follow-up carries.
const MAX_EARLIER_MERGES: usize = 100;

/// The follow-ups of one merged plan.
#[derive(Default)]
pub(super) struct Successors {
    /// The one that has taken the plan's place, with the gate's checks.
    pub(super) current: Option<(FollowUp, OfflineChecks)>,
    /// Whether another one waits for its plan or its signatures.
    pub(super) has_open: bool,
    /// The pull request whose ref can get one. Deleting that ref gives the plan up.
    pub(super) request: Option<RequestId>,
}

/// What a follow-up would be made of.
pub(super) struct Remainder {
    /// It has had its quorum for the files of the checkout.
    pub(super) merged: Plan,
    pub(super) request: RequestId,
    pub(super) editors: Editors,
    pub(super) follows: Digest,
    /// The operations that later merges have taken over.
    pub(super) without: BTreeSet<Label>,
}

/// Asks for the signatures of a follow-up plan.
pub(super) struct CallToSign {
    pub(super) hint: String,
    pub(super) signers: Vec<Label>,
}

/// How far a job has brought a follow-up.
pub(super) enum Offer {
    /// Its plan waits for signatures.
    Planned(CallToSign),
    /// It runs code, so a job with credentials that only read makes its plan.
    LeftToOtherJob,
}

impl MergeJob<'_> {
    /// Finds the follow-ups of a merged plan, and records one that has got its quorum.
    pub(super) fn successors(
        &self,
        merged: &Plan,
        recorded: &RecordedMerges,
        session: &mut Session<'_>,
    ) -> Result<Successors, WorkflowError> {
        let Self { tree, trusted, .. } = *self;
        if !trusted.config.keeps_records_in_refs()
            || !is_written_after_merge(merged.document(), &trusted.config)
        {
            return Ok(Successors::default());
        }
        let name = merged.document().proposal.name.as_str();
        let mut refs = self.refs(recorded)?.into_iter();
        let mut request =
            refs.find(|request| request.records.directory_signing(tree, name).is_some());
        let mut succession = self.succession(merged, request.as_ref())?;
        let is_started = succession.recorded.is_some() || succession.open.is_some();
        // A key that was removed since the merge must not sign under the rules before it.
        if is_started && !self.has_newest_rules(merged, session)? {
            if let (Some(open), Some(request)) = (&succession.open, &mut request) {
                let removal = tree.removal(&open.directory());
                request.push_decisions(tree, &[removal], "Withdraw a follow-up")?;
            }
            succession = self.succession(merged, None)?;
        }
        let newest = Digest::of(succession.current(merged.bytes()));
        let ledger = LedgerSelection::for_plan(merged.bytes()).open(trusted, session)?;
        if ledger.outcome(newest).is_some_and(Outcome::is_final) {
            succession.open = None;
        }

        let mut current = None;
        if let Some(open) = &succession.open
            && let Ok(checks) = examine(open, merged, trusted, session)
            && checks.refusals().is_empty()
        {
            current = succession.open.take().map(|signed| (signed, checks));
        } else if let Some(follow_up) = succession.recorded {
            let checks = examine(&follow_up, merged, trusted, session)?;
            current = Some((follow_up, checks));
        }
        if let Some((follow_up, _)) = &current {
            follow_up.record(tree)?;
        }
        let request = request.map(|request| request.id);
        Ok(Successors { current, has_open: succession.open.is_some(), request })
    }

    /// Puts a follow-up into the ref of the pull request, unless that has it. `None` if this job is not set
    /// up for that.
    pub(super) fn offer_follow_up(
        &self,
        remainder: &Remainder,
        session: &mut Session<'_>,
    ) -> Result<Option<Offer>, WorkflowError> {
        let Self { tree, trusted, .. } = *self;
        let merged = &remainder.merged;
        let effect = &merged.document().effect;
        let runs_code = effect.module().is_some() || effect.stack().is_some();
        if session.variable(if runs_code { FOLLOW_UP_JOB } else { PLANNER_KEY }).is_none() {
            return Ok(None);
        }
        if !self.has_newest_rules(merged, session)? {
            let message = "trust.json, the policies or the target have changed since the merge";
            return Err(WorkflowError::new(Code::PlanStale, message));
        }
        let entry = self.entry_for(remainder, session)?;
        let mut request = RequestRef::read(tree, remainder.request.clone())?;
        // A fetch during this job may have found it deleted.
        if request.commit.is_none() {
            return Ok(None);
        }
        if let Some(open) = self.succession(merged, Some(&request))?.open
            && open.entry == entry
            && let Ok(call) = ask_for_signatures(&open, merged, &request, trusted, session)
        {
            return Ok(Some(Offer::Planned(call)));
        }

        let mut follow_up = FollowUp::sign(entry, &keys::load_applier(None, trusted, session)?)?;
        let mut offer = Offer::LeftToOtherJob;
        if !runs_code {
            plan_follow_up(&mut follow_up, &merged.document().proposal, session)?;
            offer =
                Offer::Planned(ask_for_signatures(&follow_up, merged, &request, trusted, session)?);
        }
        follow_up.push(&mut request, tree)?;
        Ok(Some(offer))
    }

    /// The refs that remain of the pull requests of this merge.
    pub(super) fn refs(&self, recorded: &RecordedMerges) -> Result<Vec<RequestRef>, RequestError> {
        if !self.trusted.config.keeps_records_in_refs() {
            return Ok(Vec::new());
        }
        let head = self.head()?;
        let mut remaining = remaining_refs(self.tree, recorded, &head)?;
        remaining.retain(|(_, merge)| merge.entry.last == head.as_str());
        Ok(remaining.into_iter().map(|(request, _)| request).collect())
    }

    /// Only entries for this very merge count.
    fn succession(
        &self,
        merged: &Plan,
        request: Option<&RequestRef>,
    ) -> Result<Succession, RequestError> {
        let mut follow_ups = FollowUps::recorded(self.tree)?;
        if let Some(request) = request {
            follow_ups = follow_ups.with_ref(request);
        }
        let name = &merged.document().proposal.name;
        let Succession { recorded, open } =
            follow_ups.succession(name, merged.digest(), self.trusted);
        let head = self.head()?;
        let is_own = |follow_up: &FollowUp| follow_up.entry.commit == head.as_str();
        Ok(Succession { recorded: recorded.filter(is_own), open: open.filter(is_own) })
    }

    /// People sign under the rules of the protected branch, and this job has those before its merge.
    fn has_newest_rules(&self, plan: &Plan, session: &Session<'_>) -> Result<bool, WorkflowError> {
        let Some(tip) = protected_tip(self.tree)? else { return Ok(false) };
        let folder = checkout::extract_rules(self.tree, &tip, session)?;
        let Ok(newest) = Trusted::load(folder.path()) else { return Ok(false) };
        let (own, proposal) = (self.trusted, &plan.document().proposal);
        let [then, now] = [own, &newest]
            .map(|rules| rules.config.target(&proposal.environment, &proposal.target).ok());
        Ok(newest.root == own.root && newest.bundle.digest() == own.bundle.digest() && then == now)
    }

    fn entry_for(
        &self,
        Remainder { merged, request, editors, follows, without }: &Remainder,
        session: &mut Session<'_>,
    ) -> Result<FollowUpEntry, WorkflowError> {
        let mut entry = FollowUpEntry {
            format: FollowUpFormat::First,
            project: self.trusted.config.name.clone(),
            commit: self.head()?.to_string(),
            merged_name: merged.document().proposal.name.clone(),
            merged_plan: merged.digest(),
            follows: *follows,
            without: without.clone(),
            authors: BTreeSet::new(),
            pushers: BTreeSet::new(),
            has_unclaimed_edit: false,
        };
        fetch_push_records(self.tree, session);
        let mut own = editors.clone();
        own.named.extend(merged.document().proposal.requested_by.clone());
        let own = self.require_editors(own, std::slice::from_ref(request), &entry.commit)?;
        for editors in self.carried_editors(merged, session)?.into_iter().chain([own]) {
            entry.authors.extend(editors.named);
            entry.pushers.extend(editors.pushers);
            entry.has_unclaimed_edit |= editors.has_unclaimed_edit;
        }
        Ok(entry)
    }

    /// Completes the `editors` of the merge that ends in `commit`. The check keeps whoever opens a pull
    /// request from signing it, but no check runs for a follow-up.
    fn require_editors(
        &self,
        editors: Editors,
        requests: &[RequestId],
        commit: &str,
    ) -> Result<Editors, WorkflowError> {
        let known = with_recorded_editors(editors, requests, self.tree.repository(), self.trusted)?;
        known.ok_or_else(|| {
            let message = format!("the author of merge {commit:.12} is unknown, and could sign it");
            WorkflowError::new(Code::ApprovalRequired, message)
        })
    }

    /// The authors of the earlier merges whose plans for the same objects were never applied. A plan has
    /// whole objects, so it applies their edits too.
    fn carried_editors(
        &self,
        merged: &Plan,
        session: &mut Session<'_>,
    ) -> Result<Vec<Editors>, WorkflowError> {
        let Self { tree, base, trusted, .. } = *self;
        let repository = tree.repository();
        let (recorded, follow_ups) = (RecordedMerges::read(tree)?, FollowUps::recorded(tree)?);
        let document = merged.document();
        let target = (&document.proposal.environment, &document.proposal.target);
        let is_whole = trusted.config.target(target.0, target.1).is_ok_and(is_indivisible);
        // The objects that no apply has written, as far back as the search has come.
        let mut left = Vec::from_iter(document.effect.changes.iter().map(|change| &change.id));
        // A late decision records a merge again. Its first entry has its place in the history.
        let mut seen = BTreeSet::new();
        let merges =
            Vec::from_iter(recorded.all().iter().filter(|one| seen.insert(&one.entry.last)));
        let mut carried = Vec::new();
        for earlier in merges.into_iter().rev().take(MAX_EARLIER_MERGES) {
            let (start, last) = (earlier.entry.base.parse()?, earlier.entry.last.parse()?);
            if !repository.contains(&last)? || !repository.is_ancestor(&last, base)? {
                continue;
            }
            let find_editors = |requester: Option<Label>| -> Result<Editors, WorkflowError> {
                let authors = Authors::of_merge(repository, &start, &last, trusted)?;
                let mut found = editors(&authors, |path| tree.is_source(path, &trusted.config));
                found.named.extend(requester);
                let requests = earlier.entry.requests.iter().filter_map(|id| RequestId::parse(id));
                self.require_editors(found, &Vec::from_iter(requests), &earlier.entry.last)
            };
            // A module or a stack is planned from all its files, also from those of a direct push.
            if is_whole && earlier.records.documents().is_empty() {
                let changes = ChangeSet::between(tree, &start, &last, trusted)?;
                let mut edited = changes.modules.iter().map(|module| &module.text);
                if edited.any(|text| (&text.environment, &text.target) == target) {
                    carried.push(find_editors(None)?);
                }
            }
            let documents = earlier.records.only(|path| path.ends_with(PLAN_FILE)).read(tree)?;
            for plan in documents.into_values().filter_map(|bytes| Plan::open(bytes).ok()) {
                let PlanDocument { proposal, effect, .. } = plan.document();
                let has = |id: &&ResourceId| effect.changes.iter().any(|change| change.id == **id);
                if (&proposal.environment, &proposal.target) != target
                    || !(is_whole || left.iter().any(has))
                {
                    continue;
                }
                if is_written_after_merge(plan.document(), &trusted.config)
                    && is_applied(&plan, &follow_ups, trusted, session)
                {
                    left.retain(|id| !has(id));
                    if is_whole || left.is_empty() {
                        return Ok(carried);
                    }
                    continue;
                }
                carried.push(find_editors(proposal.requested_by.clone())?);
            }
        }
        Ok(carried)
    }
}

/// Derives a follow-up again, and has the gate check it.
fn examine(
    follow_up: &FollowUp,
    merged: &Plan,
    trusted: &Trusted,
    session: &mut Session<'_>,
) -> Result<OfflineChecks, WorkflowError> {
    let shown = follow_up.directory();
    let plan = follow_up.derived_plan(merged).ok_or_else(|| {
        let message = format!("{shown} is not what is left of its merged plan");
        WorkflowError::new(Code::PlanIntegrity, message)
    })?;
    let ledger = LedgerSelection::for_plan(plan.bytes()).open_if_available(trusted, session)?;
    let checks = countersign_gate::verify_offline(VerifyInputs {
        plan: plan.bytes(),
        attestations: &Attestations::from_files(&follow_up.files),
        trusted,
        submission: &Submission::Merged { editors: follow_up.entry.editors() },
        ledger: ledger.as_deref(),
        worker: &session.program,
        now: session.now(),
    });
    checks.map_err(|refusal| refusal.to_error(&shown))
}

/// Says who can sign a follow-up, and how.
///
/// # Errors
/// No signatures would let it be applied, so nobody is asked.
pub(super) fn ask_for_signatures(
    follow_up: &FollowUp,
    merged: &Plan,
    request: &RequestRef,
    trusted: &Trusted,
    session: &mut Session<'_>,
) -> Result<CallToSign, WorkflowError> {
    let checks = examine(follow_up, merged, trusted, session)?;
    let mut refusals = checks.refusals().iter();
    if let Some(refusal) = refusals.find(|one| !one.awaits_approvals() && !one.is_freeze()) {
        return Err(refusal.to_error(&follow_up.directory()));
    }
    let missing = checks.quorum().map(|quorum| quorum.missing.as_slice()).unwrap_or_default();
    if missing.iter().any(|role| role.could.len() < role.count as usize) {
        let message =
            "too few approvers are left, because the authors of what it carries do not count";
        return Err(WorkflowError::new(Code::ApprovalRequired, message));
    }
    let signers: BTreeSet<&Label> = missing.iter().flat_map(|role| &role.could).collect();
    let hint = format!(
        "a follow-up plan has what is left (sha256 {}): an approver runs `countersign approve --pr {}`",
        checks.plan().digest(),
        request.id.number().map_or_else(|| "BRANCH".to_owned(), |number| number.to_string()),
    );
    Ok(CallToSign { hint, signers: signers.into_iter().cloned().collect() })
}
