//! Finds the merge that has brought a plan.

use std::collections::BTreeSet;

use countersign_change::request::{RecordedMerges, RequestError, WorkTree, protected_tip};
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Digest;
use countersign_plan::Plan;
use countersign_project::files::line_endings::crlf_to_lf;
use countersign_project::git::ObjectId;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_verify::beside::MergeEntry;
use countersign_verify::records::{CHANGE_FILE, PLAN_FILE, PLANS};

use super::FollowUps;
use super::follow_up::NAME_INFIX;
use crate::Session;
use crate::pull_requests::merged_records::remaining_refs;
use crate::rules::reset::Reset;
use crate::rules::rule_history;
use crate::session::checkout;

/// The protected branch and its records, as they were last fetched.
pub(crate) struct ProtectedBranch {
    pub(super) tree: WorkTree,
    pub(super) tip: ObjectId,
    pub(crate) recorded: RecordedMerges,
}

/// What one pull request or one push has brought.
#[derive(Clone, Debug)]
pub struct Merge {
    /// The commit that the branch was at before; `None` if nothing has recorded that.
    pub base: Option<ObjectId>,
    /// The commit that it was at afterwards.
    pub last: ObjectId,
    /// The pull requests that have their records in refs.
    pub requests: BTreeSet<String>,
}

impl Merge {
    pub(crate) fn of_entry(entry: &MergeEntry) -> Result<Self, RequestError> {
        Ok(Self {
            base: Some(entry.base.parse()?),
            last: entry.last.parse()?,
            requests: entry.requests.clone(),
        })
    }
}

impl ProtectedBranch {
    /// `None` if the project is not in Git, or has no protected branch.
    ///
    /// # Errors
    /// Git fails.
    pub(crate) fn open(session: &Session<'_>) -> Result<Option<Self>, WorkflowError> {
        let Ok(tree) = checkout::open(checkout::LOCAL_TIMEOUT, session) else { return Ok(None) };
        let Some(tip) = protected_tip(&tree)? else { return Ok(None) };
        Ok(Some(Self { recorded: RecordedMerges::read(&tree)?, tree, tip }))
    }

    /// The branch in the job of a merge that ends with `head`. It may have later merges already.
    ///
    /// # Errors
    /// Git fails.
    pub(crate) fn of_job(tree: &WorkTree, head: &ObjectId) -> Result<Self, WorkflowError> {
        let tip = protected_tip(tree)?.unwrap_or_else(|| head.clone());
        Ok(Self { recorded: RecordedMerges::read(tree)?, tree: tree.clone(), tip })
    }

    /// Why no job applies a merge, if the configuration is known to lack its approval.
    pub(crate) fn refusal_of_rules(&self, session: &mut Session<'_>) -> Option<WorkflowError> {
        let Self { tree, tip, .. } = self;
        let reset = Reset::in_workflows(tree, tip).ok()?;
        if matches!(reset, Reset::Unknown) {
            return None;
        }
        // The records that are fetched already nearly always do.
        rule_history::ensure_approved_since(tree, tip, reset.commit(), session).err()?;
        let refusal = rule_history::ensure_approved(tree, tip, reset.commit(), session).err()?;
        (refusal.code() == Code::ApprovalRequired).then_some(refusal)
    }

    /// The merge that has recorded or committed exactly this plan.
    ///
    /// # Errors
    /// Git fails.
    pub(crate) fn merge_of(&self, plan: &Plan) -> Result<Option<Merge>, WorkflowError> {
        let (name, digest) = (plan.document().proposal.name.as_str(), plan.digest());
        let path = format!("{PLANS}/{name}/{PLAN_FILE}");
        for recorded in self.recorded.all().iter().rev() {
            let files = recorded.records.only(|other| other == path).read(&self.tree)?;
            if files.values().any(|bytes| Digest::of(bytes) == digest) {
                return Ok(Some(Merge::of_entry(&recorded.entry)?));
            }
        }
        let Some(merge) = self.merge_that_commits(name, &self.tip)? else { return Ok(None) };
        let path = format!("{}{path}", self.tree.prefix());
        let bytes = self.tree.repository().file(&merge.last, &path, u64::MAX)?.map(crlf_to_lf);
        Ok(bytes.is_some_and(|bytes| Digest::of(&bytes) == digest).then_some(merge))
    }

    /// The merge that has this plan as a follow-up, in its records or in its ref.
    ///
    /// # Errors
    /// Git fails.
    pub(super) fn merge_followed_by(
        &self,
        plan: &Plan,
        trusted: &Trusted,
    ) -> Result<Option<Merge>, WorkflowError> {
        let name = plan.document().proposal.name.as_str();
        if !name.contains(NAME_INFIX) {
            return Ok(None);
        }
        let recorded = FollowUps::recorded(&self.tree)?;
        let refs = remaining_refs(&self.tree, &self.recorded, &self.tip)?;
        let in_refs = refs.iter().map(|(request, _)| recorded.with_ref(request));
        let mut places = [recorded.clone()].into_iter().chain(in_refs);
        let Some(follow_up) = places.find_map(|place| place.read(name, trusted)) else {
            return Ok(None);
        };
        let merge = self.recorded.ending_at(&follow_up.entry.commit.parse()?);
        Ok(merge.map(|merge| Merge::of_entry(&merge.entry)).transpose()?)
    }

    /// The last commit up to `head` that has written the document in a directory of `plans/`.
    pub(super) fn merge_that_commits(
        &self,
        name: &str,
        head: &ObjectId,
    ) -> Result<Option<Merge>, WorkflowError> {
        let repository = self.tree.repository();
        let prefix = self.tree.prefix();
        let paths = [PLAN_FILE, CHANGE_FILE].map(|file| format!("{prefix}{PLANS}/{name}/{file}"));
        // A revert deletes the directory, and an old checkout may still have it.
        for last in repository.commits_changing(head, &paths)?.into_iter().rev() {
            if !repository.tree(&last, Some(&format!("{prefix}{PLANS}/{name}")))?.is_empty() {
                return Ok(Some(Merge { base: None, last, requests: BTreeSet::new() }));
            }
        }
        Ok(None)
    }
}
