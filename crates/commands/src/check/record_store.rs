//! All that differs for the job of a pull request between records on its branch and records in its ref.

use std::collections::BTreeSet;

use countersign_change::request::{
    ChangeSet, CheckNotes, Destination, Identity, RecordSet, RecordedMerges, Records,
    RemoteBranches, RequestError, RequestId, RequestRef, RequestSummary, WorkTree, fetch_beside,
    merge_result, publish, split_plan_path, with_their_changes,
};
use countersign_core::document::exit_code::Code;
use countersign_gate::request::RecordPlace;
use countersign_project::git::RefName;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::{Untrusted, shell_quote};
use countersign_verify::beside::REQUEST_REFS;
use countersign_verify::records::PLANS;

use super::job::{JobSource, RequestJob, is_stale, target_of};
use super::{PullRequestCheck, check};
use crate::Session;
use crate::approve::earlier::EarlierDecisions;
use crate::plan::PullRequestOutcome;
use crate::plan_files::removal;
use crate::pull_requests::key_recovery::{recovered_by_merge, recovered_root};
use crate::pull_requests::merged_records;
use crate::pull_requests::rejections::RejectionCopies;

/// Where a job reads the records, and pushes its plans.
pub(super) enum RecordStore {
    /// The branch of the pull request.
    Branch,
    /// Its ref. Nothing is pushed to its branch.
    Ref(RequestRef),
    /// Refs that the job must leave as they are: those of a queue, or that of a merged pull request.
    ReadOnly(Records),
}

impl RecordStore {
    pub(super) fn open(job: &RequestJob<'_>) -> Result<Self, WorkflowError> {
        let RequestJob { tree, base, trusted, .. } = *job;
        if !trusted.config.keeps_records_in_refs() {
            return Ok(Self::Branch);
        }
        let repository = tree.repository();
        fetch_beside(repository)?;
        if matches!(job.source, JobSource::Queue { .. }) {
            let records = merged_records::of_checkout(tree, base, trusted)?;
            return Ok(Self::ReadOnly(records.unwrap_or_default()));
        }
        let mut beside = match job.number {
            Some(number) => RequestRef::read(tree, number.into())?,
            None => RemoteBranches::list(tree)?.ref_of(tree, &job.required_branch()?)?,
        };
        let merged = merge_result(repository, base, job.head_commit()?)?;
        let differences = repository.differences(base, &merged)?;
        // After the merge, a late job would find no edits, and delete the plans before they are recorded.
        if differences.is_empty() {
            return Ok(Self::ReadOnly(beside.records.only(|path| split_plan_path(path).is_none())));
        }
        if matches!(job.source, JobSource::Branch) {
            let recovered = recovered_root(tree, &merged, &differences, trusted)?;
            beside.set_rejections_aside(tree, recovered.as_ref(), trusted)?;
        }
        Ok(Self::Ref(beside))
    }

    pub(super) fn takes_plans(&self) -> bool {
        !matches!(self, Self::ReadOnly(_))
    }

    /// Whether a rejection no longer counts. That keeps the pull request from passing without plans.
    pub(super) fn has_lapsed_rejection(&self, job: &RequestJob<'_>) -> Result<bool, RequestError> {
        let Self::Ref(beside) = self else { return Ok(false) };
        Ok(!beside.records.lapsed_rejections(job.tree, job.trusted)?.is_empty())
    }

    /// The decisions that this job or an earlier one has left behind.
    pub(super) fn earlier_decisions<'t>(&self, job: &RequestJob<'t>) -> EarlierDecisions<'t> {
        let RequestJob { tree, base, trusted, .. } = *job;
        let pushed = job.pushed.as_ref().and_then(|commit| commit.parse().ok());
        match (self, pushed.or_else(|| job.head_commit().ok())) {
            (Self::Ref(beside), _) => EarlierDecisions::in_ref(tree, beside, trusted),
            (Self::Branch, Some(head)) if !matches!(job.source, JobSource::Queue { .. }) => {
                EarlierDecisions::on_branch(tree, base, &head, trusted)
            }
            (Self::Branch | Self::ReadOnly(_), _) => EarlierDecisions::none(tree),
        }
    }

    /// They are read back from the ref, so that the comment says what an approver will be told.
    pub(super) fn notes(&self, tree: &WorkTree) -> CheckNotes {
        if let Self::Ref(beside) = self { beside.notes(tree) } else { CheckNotes::default() }
    }

    /// What new plans are named after. The records branch keeps them all, so there they get the number.
    pub(super) fn name_for_plans(&self, branch: String) -> String {
        let Self::Ref(beside) = self else { return branch };
        format!("{}{branch}", beside.id.plan_prefix().unwrap_or_default())
    }

    fn number(&self) -> Option<u64> {
        if let Self::Ref(beside) = self { beside.id.number() } else { None }
    }

    /// Writes the records of the ref into the work tree, where planning keeps or replaces them.
    pub(super) fn unpack_plans(&self, tree: &WorkTree) -> Result<Records, RequestError> {
        let Self::Ref(beside) = self else { return Ok(Records::default()) };
        // A plan that has been merged has spent its approvals.
        let recorded = RecordedMerges::read(tree)?;
        let merged: BTreeSet<&str> =
            recorded.all().iter().flat_map(|merge| merge.records.plan_names()).collect();
        let own = RecordSet::new(tree, &tree.base(None)?, &beside.records)?
            .beside()
            .only(|path| split_plan_path(path).is_some_and(|(name, _)| !merged.contains(name)));
        own.unpack(tree)?;
        Ok(own)
    }

    /// Pushes the plans of the work tree. Returns the new commit of the branch, if it got one.
    pub(super) fn push_plans(
        &mut self,
        job: &RequestJob<'_>,
        outcome: &PullRequestOutcome,
        unpacked: &Records,
        notes: CheckNotes,
        session: &mut Session<'_>,
    ) -> Result<Option<String>, WorkflowError> {
        match (self, &outcome.changes) {
            (Self::Branch, _) => return push_to_branch(job, outcome, session),
            (Self::Ref(beside), Some(changes)) => {
                // What no longer fits is gone from the work tree.
                let mut names = outcome.names.clone();
                names.extend(unpacked.plan_names().into_iter().map(str::to_owned));
                let names = with_their_changes(job.tree, &names)?;
                push_to_ref(beside, &names, changes, notes, job, session)?;
            }
            (Self::Ref(_), None) | (Self::ReadOnly(_), _) => {}
        }
        Ok(None)
    }

    /// Ends a job whose pull request has passed a check without plans, unless somebody has rejected it.
    pub(super) fn pass_without_plans(
        &mut self,
        job: &RequestJob<'_>,
        passed: PullRequestCheck,
        session: &mut Session<'_>,
    ) -> Result<PullRequestCheck, WorkflowError> {
        let Self::Ref(beside) = self else {
            return ensure_no_rejection_dropped(job).map(|()| passed);
        };
        push_to_ref(
            beside,
            &BTreeSet::new(),
            &passed.found.changes,
            CheckNotes::default(),
            job,
            session,
        )?;
        if beside.records.rejections(job.tree, job.trusted)?.is_empty() {
            return Ok(passed);
        }
        self.check(job, &PullRequestOutcome::default(), session)
    }

    /// Checks the pull request with these records, after the job has `planned`.
    pub(super) fn check(
        &self,
        job: &RequestJob<'_>,
        planned: &PullRequestOutcome,
        session: &mut Session<'_>,
    ) -> Result<PullRequestCheck, WorkflowError> {
        let records = match self {
            Self::Branch => {
                ensure_no_rejection_dropped(job)?;
                let place =
                    RecordPlace::Branch { planned: &planned.names, withdrawn: &planned.withdrawn };
                return check(job.inputs(place), session);
            }
            Self::Ref(beside) => &beside.records,
            Self::ReadOnly(records) => records,
        };
        merged_records::unpack_unfinished(job.tree)?;
        let mut checked = check(job.inputs(RecordPlace::Ref(records)), session)?;
        checked.request_with_ref = match (self.number().or(job.number), job.branch) {
            (Some(number), _) => Some(number.to_string()),
            (None, Some(branch)) => Some(branch.to_owned()),
            (None, None) => job.tree.branch()?,
        };
        if planned.changes.is_some() {
            ensure_committed_plans_fit(&checked, &planned.names, job.tree)?;
        }
        Ok(checked)
    }
}

fn push_to_branch(
    job: &RequestJob<'_>,
    outcome: &PullRequestOutcome,
    session: &mut Session<'_>,
) -> Result<Option<String>, WorkflowError> {
    let RequestJob { tree, trusted, .. } = *job;
    let branch = job.required_branch()?;
    let remote = tree.repository().default_remote()?;
    let to = Destination { remote, branch: RefName::branch(&branch)?, parent: job.head_commit()? };
    // A late job must not bring back the branch of a pull request that was merged or closed.
    if job.head.is_some() && tree.repository().remote_ref(&to.remote, &to.branch)?.is_none() {
        session
            .note(&format!("Branch {} is gone, so no plan is pushed.", Untrusted::value(&branch)));
        return Ok(None);
    }
    let mut names = [outcome.names.as_slice(), &outcome.withdrawn].concat();
    names.extend(removal::remove_applied(tree, &names, &to, trusted, session)?);
    let message = "Plan what the request edits";
    let published = match publish(tree, &names, &to, (message, Identity::Countersign)) {
        Err(RequestError::Moved(branch)) => {
            session.note(&format!("Branch {branch} has moved on, and is left as it is: its newest commit has a job of its own."));
            None
        }
        published => published?,
    };
    let Some(published) = published else { return Ok(None) };
    session.note(&format!(
        "Pushed the plans to branch {}: {:.12}",
        published.branch, published.commit
    ));
    Ok(Some(published.commit))
}

fn push_to_ref(
    beside: &mut RequestRef,
    names: &BTreeSet<String>,
    changes: &ChangeSet,
    notes: CheckNotes,
    job: &RequestJob<'_>,
    session: &mut Session<'_>,
) -> Result<(), WorkflowError> {
    if job.is_late()? {
        session.note("The branch has moved on or is gone, so its plans are left as they are.");
        return Ok(());
    }
    let mut summary = RequestSummary::new(&job.required_branch()?, &job.head_commit()?, changes);
    summary.notes = notes;
    let before = beside.records.clone();
    beside.push_plans(job.tree, names, &summary)?;
    if beside.records.documents() != before.documents() {
        session.note(&format!("Pushed the plans to {REQUEST_REFS}/{}", beside.id.as_str()));
    }
    Ok(())
}

/// Fails if a force push has dropped a rejection. The checkout has this job's plans by now.
fn ensure_no_rejection_dropped(job: &RequestJob<'_>) -> Result<(), WorkflowError> {
    // A fork's branch may have the name of another, and a queue has requests that passed.
    if !matches!(job.source, JobSource::Branch) {
        return Ok(());
    }
    let Some(request) = RequestId::new(job.number, job.branch()?.as_deref()) else { return Ok(()) };
    let RequestJob { tree, base, trusted, .. } = *job;
    let copies = RejectionCopies::fetch(tree, &request)?;
    copies.ensure_none_dropped(trusted, None).or_else(|_| {
        let recovered = recovered_by_merge(tree, base, job.head_commit()?, trusted)?;
        copies.ensure_none_dropped(trusted, recovered.as_ref())
    })
}

/// Fails if the branch has committed plans that the `kept` ones replace. Only the author can remove them.
fn ensure_committed_plans_fit(
    checked: &PullRequestCheck,
    kept: &[String],
    tree: &WorkTree,
) -> Result<(), WorkflowError> {
    let head = tree.repository().head()?.ok_or(RequestError::Unborn)?;
    let directory = format!("{}{PLANS}", tree.prefix());
    let mut replaced = BTreeSet::new();
    // Planning has rewritten or deleted some in the work tree.
    for file in tree.repository().work_tree_changes(&head, Some(&directory))? {
        if let Some((name, _)) = file.path.strip_prefix(tree.prefix()).and_then(split_plan_path)
            && file.before.is_some()
        {
            replaced.insert(name.to_owned());
        }
    }
    // Others are stale, and their targets have got plans of other names.
    let (new, old): (Vec<_>, Vec<_>) =
        checked.found.plans.iter().partition(|plan| kept.iter().any(|name| name == plan.name()));
    for plan in old {
        let documents = tree.document_paths(plan.name());
        if is_stale(plan, checked)
            && new.iter().any(|new| target_of(new) == target_of(plan))
            && checked.found.changes.differences.iter().any(|file| documents.contains(&file.path))
        {
            replaced.insert(plan.name().to_owned());
        }
    }
    if replaced.is_empty() {
        return Ok(());
    }

    // A change and its plans go together.
    let committed = RecordSet::committed(tree, &head);
    for name in replaced.clone() {
        replaced.extend(committed.changes_listing(&name)?);
        let listed = committed.plans_signed_in(&name)?;
        replaced.extend(listed.into_iter().filter(|plan| !kept.contains(plan)));
    }
    let paths = replaced.iter().map(|name| shell_quote(&format!("{directory}/{name}")));
    let message = "the branch has committed plans that do not fit its edits";
    Err(WorkflowError::new(Code::PlanStale, message).hint(format!(
        "the check keeps its own plans beside the branch, so remove them: `git rm -r {}`",
        Vec::from_iter(paths).join(" ")
    )))
}
