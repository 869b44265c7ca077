//! Decides for each plan of a merge whether its job applies it, or the follow-up that has taken its place.

use std::path::Path;

use countersign_change::request::protected_config;
use countersign_core::document::exit_code::Code;
use countersign_directory::preview::drifted_files;
use countersign_gate::request::{ExaminedPlan, RequestCheck, UncoveredFile};
use countersign_gate::{OfflineChecks, Refusal, Submission, freeze};
use countersign_manifest::document::effect::{FileChange, SourceScope};
use countersign_manifest::document::operation::Action;
use countersign_manifest::document::plan::PlanDocument;
use countersign_manifest::document::receipt::Outcome;
use countersign_plan::{Plan, rebase};
use countersign_project::config::Config;
use countersign_project::files::{self, Mode, Scratch};
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::shell_quote;

use super::follow_up::{Remainder, Successors};
use super::follow_up_rules::approvals_of;
use super::merged::{CheckedMerge, MergeJob};
use super::queue::{ReadyPlan, Retry, state_when_done};
use super::refused::{has_only_outdated_trust, is_outdated_trust};
use super::{ApplyRequest, PlanOrigin};
use crate::Session;
use crate::ledger::selection::LedgerSelection;
use crate::outstanding::{
    FollowUp, ProtectedBranch, Supersession, TargetState, is_written_after_merge, new_plan_hint,
    superseded_message,
};
use crate::plan_files::merged_edit::merged_edit;
use crate::plan_files::unapplied::{self, Progress};

const SUPERSEDED: &str = "superseded by a later merge";

/// A plan of the merge that has its quorum under the rules of the merge, or had when its first follow-up
/// was made.
pub(super) struct SignedPlan<'c> {
    pub(super) examined: &'c ExaminedPlan,
    pub(super) merged: &'c OfflineChecks,
    pub(super) successors: Successors,
}

impl SignedPlan<'_> {
    /// The checks of the plan whose applies count.
    pub(super) fn current(&self) -> &OfflineChecks {
        self.successors.current.as_ref().map_or(self.merged, |(_, checks)| checks)
    }

    fn follow_up(&self) -> Option<&FollowUp> {
        self.successors.current.as_ref().map(|(follow_up, _)| follow_up)
    }

    fn queued(&self, request: ApplyRequest) -> ReadyPlan {
        let mut ready = ReadyPlan::new(self.examined.name(), self.current(), request);
        if self.follow_up().is_some() {
            ready.is_follow_up = true;
            ready.rules = self.successors.rules.clone();
        }
        ready
    }

    /// Why its current plan cannot be applied, whatever the target is like.
    fn known_obstacle(&self) -> Option<String> {
        let (name, current) = (shell_quote(self.examined.name()), self.current());
        if let Some(earlier) = current.plan().document().effect.planned_after() {
            return Some(format!("plans/{name} has only the code, and is planned after {earlier}"));
        }
        if current.refusals().iter().any(is_outdated_trust) {
            return Some(format!("trust.json has changed since plans/{name} was approved"));
        }
        // Nobody has to renew the approvals of a plan only to learn again that it is stale.
        (self.successors.has_open && !current.refusals().is_empty())
            .then(|| format!("plans/{name} is stale"))
    }

    /// A file that was merged otherwise than this plan says, or another part of the same signed change.
    fn find_misfit<'f>(&self, found: &'f RequestCheck) -> Option<&'f UncoveredFile> {
        let mut names = vec![self.examined.name()];
        if let Some(change) = self.merged.change() {
            names.push(change.content().name.as_str());
            for other in &found.plans {
                let listed_in = other.checks().and_then(OfflineChecks::change);
                if listed_in.is_some_and(|listing| listing.digest() == change.digest()) {
                    names.push(other.name());
                }
            }
        }
        let mut misfits = found.judgement.coverage().uncovered.iter().filter(|file| !file.planned);
        misfits.find(|file| file.plan.as_deref().is_some_and(|plan| names.contains(&plan)))
    }

    /// Whether it has a follow-up, signed or not.
    pub(super) fn is_followed(&self) -> bool {
        self.successors.current.is_some() || self.successors.has_open
    }
}

impl MergeJob<'_> {
    /// Queues a plan, or says why this job does not apply it.
    pub(super) fn decide(
        &self,
        signed: &SignedPlan<'_>,
        found: &RequestCheck,
        branch: &ProtectedBranch,
        merge: &mut CheckedMerge,
        session: &mut Session<'_>,
    ) -> Result<(), WorkflowError> {
        let (passed, checks) = (signed.examined, signed.current());
        let (name, document) = (passed.name(), checks.plan().document());
        let Trusted { config, root, .. } = self.trusted;
        let coverage = found.judgement.coverage();
        let shown = format!("plans/{}", shell_quote(name));
        let is_text = document.effect.target.source_scope().is_some();
        let mut awaiting = coverage.uncovered.iter().filter(|file| file.planned);
        let is_covering = coverage.covered.iter().any(|file| file.plan.as_deref() == Some(name))
            || (has_only_outdated_trust(passed)
                && awaiting.any(|file| file.plan.as_deref() == Some(name)));
        let outcome = match signed.follow_up() {
            Some(_) => self.outcome_of(checks.plan(), session),
            None => passed.final_failure().filter(|_| !signed.is_followed()),
        };
        if passed.is_applied() || outcome == Some(Outcome::Applied) {
            let line = format!("{shown} is done: it was applied already.");
            merge.skip(name, document, state_when_done(document, self.commit), line);
        } else if let Some(end) = outcome.filter(|outcome| outcome.is_final()) {
            self.review_ended(signed, end, branch, merge, session)?;
        } else if document.proposal.is_saved_plan() {
            let line = format!(
                "{shown} is approved, and left to your own runner: `countersign apply --saved-plan`."
            );
            merge.skip(name, document, TargetState::Recorded, line);
        } else if let Some(frozen) = self.later_freeze(checks, session)? {
            merge.refuse(name, document, frozen.to_error(&shown), Retry::MayHelp);
        } else if !passed.has_ledger() || root.is_expired(session.now()) {
            let line = format!(
                "{shown} is approved. The previous configuration allows no receipt for it."
            );
            merge.skip(name, document, TargetState::Recorded, line);
        } else if is_built_folder(document, config) && self.may_hide_uncovered(found)? {
            // The audit takes such a receipt for the statement that all builds were as planned.
            merge.queue.block(document, Retry::MayHelp);
            merge.skipped.push(format!(
                "{shown} gets no receipt, because the push has changes that no approved plan covers."
            ));
        } else if let Some(error) =
            unmerged_files_error(checks, config, session).filter(|_| !self.commit && !is_text)
        {
            merge.refusal.get_or_insert(error);
        } else if let Some(file) = signed.find_misfit(found) {
            // Its signers have approved it only together with that edit.
            let message = format!("{shown} was signed for another change than the merged one");
            let error = WorkflowError::new(Code::PlanStale, message)
                .because(format!("{}: {}", file.path, file.because))
                .hint(self.revert_or_keep_hint());
            merge.refuse(name, document, error, Retry::IsUseless);
        } else if !is_text
            || is_covering
            || passed.keeps_merged_change()
            || !found.changes.plans.contains(name)
        {
            self.enqueue_unless_superseded(signed, is_covering, found, branch, merge, session)?;
        }
        Ok(())
    }

    /// Whether the audit could miss an uncovered change, if it took a receipt in place of a build. It sees
    /// a plan that is not approved only in the same commit.
    fn may_hide_uncovered(&self, found: &RequestCheck) -> Result<bool, WorkflowError> {
        let uncovered = &found.judgement.coverage().uncovered;
        Ok(uncovered.iter().any(|file| !file.planned)
            || (!uncovered.is_empty()
                && self.tree.repository().resolve_revision("HEAD^")?.as_ref() != Some(self.base)))
    }

    /// A job can run late or again. It must not write what later merges have changed or reverted.
    /// `is_covering` says that the plan covers a file of this merge.
    fn enqueue_unless_superseded(
        &self,
        signed: &SignedPlan<'_>,
        is_covering: bool,
        found: &RequestCheck,
        branch: &ProtectedBranch,
        merge: &mut CheckedMerge,
        session: &mut Session<'_>,
    ) -> Result<(), WorkflowError> {
        let (name, plan, current) =
            (signed.examined.name(), signed.merged.plan(), signed.current());
        let document = plan.document();
        let is_signed_again =
            found.changes.signed.contains(name) && !found.changes.plans.contains(name);
        // The edits of a committed plan may have come with another pull request, and have changed since.
        let may_be_left_over = !is_covering && !self.trusted.config.keeps_records_in_refs();
        let earlier =
            if is_signed_again || may_be_left_over { branch.merge_of(plan)? } else { None };
        let origin = earlier.unwrap_or(self.own_merge()?);

        let mut request = self.apply_request(signed, &merge.copies, session)?;
        let supersession = match branch.supersession(document, &origin, self.trusted, session) {
            Ok(supersession) => supersession,
            Err(error) => {
                merge.refuse(name, document, error, Retry::IsUseless);
                return Ok(());
            }
        };
        if let Supersession::Whole { is_applied } = supersession {
            if !is_applied {
                merge.queue.block(document, Retry::IsUseless);
            }
            let line = format!("{}.", superseded_message(name));
            let bytes = current.plan().bytes();
            if unapplied::progress(bytes, self.trusted, session) == Progress::Begun {
                // Its lock would keep the plans of those merges out.
                request.abandon = true;
                request.reason = Some(SUPERSEDED.to_owned());
            } else if signed.examined.made_from().is_some() && !self.has_attempt(plan, session)? {
                request.passed_over = Some(SUPERSEDED);
            } else {
                merge.skip(name, document, TargetState::Superseded, line);
                return Ok(());
            }
            merge.skipped.push(line);
            merge.queue.add(signed.queued(request));
            return Ok(());
        }

        let is_made_of_edits = (is_covering || signed.is_followed())
            && is_written_after_merge(document, &self.trusted.config);
        let without = supersession.replaced_operations();
        let mut ready = signed.queued(request);
        ready.is_made_of_edits = is_made_of_edits;
        ready.is_of_cluster = self.is_of_cluster(plan);
        ready.new_plan_hint = if is_made_of_edits {
            Some(new_plan_hint(document, &origin))
        } else {
            hint_without_edits(name, document, &self.trusted.config)
        };
        let omitted = signed.follow_up().map(|own| &own.entry.without);
        if omitted.is_none() || omitted != without.as_ref() {
            ready.stale = supersession.refuse(document, &origin).err();
            // What had taken those operations over may have been reverted since.
            if omitted.is_some_and(|operations| !operations.is_empty()) {
                let message = format!("the follow-up of plans/{} lacks a part", shell_quote(name));
                ready.stale.get_or_insert(WorkflowError::new(Code::PlanStale, message));
            }
        }
        if let Some(message) = signed.known_obstacle() {
            ready.stale.get_or_insert(WorkflowError::new(Code::PlanStale, message));
        }
        // The next job makes a new plan for an auto-approval rule by itself.
        let is_signed_by_people = signed.examined.made_from().is_none();
        if let Some(without) = without.filter(|_| is_made_of_edits && is_signed_by_people)
            && let Some(request) = signed.successors.request.clone()
        {
            ready.remainder = Some(Remainder {
                merged: plan.clone(),
                approvals: approvals_of(signed.merged),
                request,
                editors: signed.examined.editors().clone(),
                follows: current.plan().digest(),
                without,
            });
        }
        merge.queue.add(ready);
        Ok(())
    }

    fn apply_request(
        &self,
        signed: &SignedPlan<'_>,
        copies: &Scratch,
        session: &Session<'_>,
    ) -> Result<ApplyRequest, WorkflowError> {
        let (mut name, checks) = (signed.examined.name().to_owned(), signed.merged);
        if let Some(submission) = checks.basis().and_then(Submission::of_basis) {
            copies.write(&format!("{name}/plan.json"), checks.plan().bytes())?;
            let (plan, origin) = (copies.path().join(name), PlanOrigin::Merge(submission));
            return Ok(ApplyRequest { plan, origin, ..ApplyRequest::default() });
        }
        let project = session.project()?;
        let mut editors = signed.examined.editors().clone();
        if let Some(follow_up) = signed.follow_up() {
            name = follow_up.entry.name();
            editors = follow_up.entry.editors();
            unpack(follow_up, &project)?;
        }
        let plan = project.join("plans").join(name);
        let scope = checks.plan().document().effect.target.source_scope();
        let commit = self.commit && scope.is_none();
        Ok(ApplyRequest {
            plan: plan.strip_prefix(&session.directory).map(Path::to_owned).unwrap_or(plan),
            commit,
            branch: self.branch.filter(|_| commit).map(str::to_owned),
            origin: PlanOrigin::Request(editors),
            is_source_text: scope.is_some_and(|scope| scope != SourceScope::Rules),
            ..ApplyRequest::default()
        })
    }

    /// A job that runs again has the rules of its own merge. A freeze that was merged since holds it too.
    fn later_freeze(
        &self,
        examined: &OfflineChecks,
        session: &mut Session<'_>,
    ) -> Result<Option<Refusal>, WorkflowError> {
        let plan = examined.plan();
        let Some(newest) = protected_config(self.tree)? else { return Ok(None) };
        let now = session.now();
        let last_attempt = || {
            let ledger =
                LedgerSelection::for_plan(plan.bytes()).open(self.trusted, session).ok()?;
            ledger.attempts(plan.digest()).ok()?.pop()
        };
        Ok(freeze::refusal(plan, examined.basis(), &newest, now, last_attempt))
    }

    fn has_attempt(&self, plan: &Plan, session: &mut Session<'_>) -> Result<bool, WorkflowError> {
        let ledger = LedgerSelection::for_plan(plan.bytes()).open(self.trusted, session)?;
        Ok(!ledger.attempts(plan.digest())?.is_empty())
    }

    /// How the latest apply of a plan has ended, if it has.
    pub(super) fn outcome_of(&self, plan: &Plan, session: &mut Session<'_>) -> Option<Outcome> {
        let ledger = LedgerSelection::for_plan(plan.bytes()).open(self.trusted, session).ok()?;
        ledger.outcome(plan.digest())
    }
}

/// For a stale plan that has whole manifests, and whose edits came with another merge, if it has any.
/// `plan --again` would propose those manifests, although Git may have newer ones.
fn hint_without_edits(name: &str, plan: &PlanDocument, config: &Config) -> Option<String> {
    let mut actions = plan.proposal.operations.iter().map(|operation| &operation.action);
    let has_manifests = actions.any(|action| matches!(action, Action::Apply(_)));
    (has_manifests && is_written_after_merge(plan, config)).then(|| {
        format!(
            "on a new branch, delete plans/{}, since Git may have newer manifests; if its change is still missing, repeat the command that planned it, and merge that with its approvals",
            shell_quote(name)
        )
    })
}

/// Writes a follow-up into `plans/` of the job's work tree, for its apply.
fn unpack(follow_up: &FollowUp, project: &Path) -> Result<(), WorkflowError> {
    let project = files::open_folder(project)?;
    for (file, bytes) in &follow_up.files {
        let path = format!("plans/{}/{file}", follow_up.entry.name());
        if let Some((directory, name)) = path.rsplit_once('/') {
            project.ensure_folder(directory)?.replace(name, bytes, Mode::Open)?;
        }
    }
    Ok(())
}

/// Whether a controller deploys what the plan's target builds, so that an apply only records it.
fn is_built_folder(plan: &PlanDocument, config: &Config) -> bool {
    let target = config.target(&plan.proposal.environment, &plan.proposal.target);
    target.is_ok_and(|one| one.as_directory().is_some_and(|folder| folder.render.is_some()))
}

/// Returns an error if the plan's files are not merged. Writes to this checkout would be lost.
fn unmerged_files_error(
    examined: &OfflineChecks,
    config: &Config,
    session: &Session<'_>,
) -> Option<WorkflowError> {
    let document = examined.plan().document();
    let proposal = &document.proposal;
    let target = config.target(&proposal.environment, &proposal.target).ok()?;
    let target = target.as_directory().filter(|folder| folder.render.is_none())?;
    let project = session.project().ok()?;
    let missing = document.effect.files().iter().find(|file| {
        let written = FileChange { before: file.after.clone(), ..FileChange::clone(file) };
        let found = drifted_files(&project, target, (&[written], false));
        found.is_ok_and(|found| !found.is_empty())
            && !(rebase::may_be_carried_over(document)
                && merged_edit(file, document, &project, config).is_some())
    })?;
    let message = format!("plans/{} has {}, which is not merged", proposal.name, missing.path);
    Some(WorkflowError::new(Code::NotApplyable, message).hint(
        "let this job commit what it writes: `countersign ci merged --commit`; the approvals are not used yet",
    ))
}
