//! Finds the people who cannot sign a follow-up plan: the authors of all that it carries.

use std::collections::BTreeSet;

use countersign_change::request::{
    Authors, ChangeSet, RecordedMerges, RequestId, editors, with_recorded_editors,
};
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::{Label, ResourceId};
use countersign_core::trust::quorum::Editors;
use countersign_manifest::document::plan::PlanDocument;
use countersign_plan::Plan;
use countersign_project::workflow_error::WorkflowError;
use countersign_verify::records::PLAN_FILE;

use super::follow_up_rules::FollowUpRules;
use super::merged::MergeJob;
use crate::Session;
use crate::outstanding::{FollowUps, is_applied, is_indivisible, is_written_after_merge};
use crate::pull_requests::authors::fetch_push_records;

/// How many earlier merges are searched for plans that a follow-up carries.
const MAX_EARLIER_MERGES: usize = 100;

impl MergeJob<'_> {
    /// The authors of a follow-up of the `merged` plan, whose `own` editors the check has found.
    pub(super) fn follow_up_editors(
        &self,
        merged: &Plan,
        own: &Editors,
        request: &RequestId,
        rules: &FollowUpRules,
        session: &mut Session<'_>,
    ) -> Result<Editors, WorkflowError> {
        let (tree, head) = (self.tree, self.head()?);
        let requests = std::slice::from_ref(request);
        fetch_push_records(tree, session);
        let mut all = own.clone();
        all.named.extend(merged.document().proposal.requested_by.clone());
        let mut all = self.require_editors(all, requests, head.as_str())?;
        let mut others = self.carried_editors(merged, session)?;
        // An author may have been enrolled or renamed since.
        if let FollowUpRules::Newer { trusted, .. } = rules {
            let job = MergeJob { trusted, ..*self };
            let authors = Authors::of_merge(tree.repository(), self.base, &head, trusted)?;
            let found = editors(&authors, |path| tree.is_source(path, &self.trusted.config));
            others.push(job.require_editors(found, requests, head.as_str())?);
            others.extend(job.carried_editors(merged, session)?);
        }
        for other in others {
            all.named.extend(other.named);
            all.pushers.extend(other.pushers);
            all.has_unclaimed_edit |= other.has_unclaimed_edit;
        }
        Ok(all)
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
