//! Finds out whether an operation that an earlier attempt recorded in the ledger actually started.

use std::collections::BTreeSet;

use countersign_core::document::ids::Digest;
use countersign_core::document::statement::ApprovalId;
use countersign_plan::Plan;

use super::stack_events::EventCursor;
use crate::client::{AwsError, StackEvent};
use crate::preview::AccountConnection;

/// The idempotency token for one attempt to apply a plan.
pub(super) fn request_token(plan: &Plan, apply_id: &ApprovalId) -> String {
    let both = format!("{}\n{apply_id}\n", plan.digest());
    format!("countersign-{}", Digest::of(both.as_bytes()))
}

/// The operations that apply attempts recorded before sending them.
pub(super) struct RecordedOperations<'b> {
    /// ARNs of change sets that were to be executed.
    change_sets: BTreeSet<&'b str>,
    /// ARNs of their stacks, or of the one that was to be deleted.
    stacks: BTreeSet<&'b str>,
    tokens: BTreeSet<String>,
}

impl<'b> RecordedOperations<'b> {
    /// `items` are what the attempts `ids` recorded.
    pub(super) fn from_attempts(
        plan: &Plan,
        ids: &[ApprovalId],
        items: &'b BTreeSet<String>,
    ) -> Self {
        let tokens = ids.iter().map(|id| request_token(plan, id)).collect();
        Self::from_tokens(tokens, items.iter().map(String::as_str))
    }

    /// `items` are what was recorded for operations with these tokens.
    pub(super) fn from_tokens(
        tokens: BTreeSet<String>,
        items: impl Iterator<Item = &'b str>,
    ) -> Self {
        let (mut change_sets, mut stacks) = (BTreeSet::new(), BTreeSet::new());
        for item in items {
            match item.split(':').nth(5) {
                Some(kind) if kind.starts_with("changeSet/") => change_sets.insert(item),
                Some(kind) if kind.starts_with("stack/") => stacks.insert(item),
                Some(_) | None => false,
            };
        }
        Self { change_sets, stacks, tokens }
    }

    /// Returns the stack and first event of the recorded operation; `None` if it never started.
    /// Operations started by others are ignored.
    pub(super) fn find(
        &self,
        connection: &AccountConnection,
    ) -> Result<Option<(String, EventCursor)>, AwsError> {
        for stack in &self.stacks {
            let Some(now) = connection.service.stack(stack)? else { continue };
            let events = connection.service.events(stack, "")?;
            let own = |event: &&StackEvent| event.physical == **stack;
            let ours = |event: &&StackEvent| self.tokens.contains(&event.token);
            // The oldest stack-level event with our token marks the start.
            let marked = events.iter().rev().filter(own).find(ours);
            if let Some(first) = marked {
                return Ok(Some(((*stack).to_owned(), EventCursor::From(first.id.clone()))));
            }
            // `DELETE_FAILED` may come from an earlier deletion, so it does not count.
            let gone = ["DELETE_IN_PROGRESS", "DELETE_COMPLETE"].contains(&&*now.status);
            let deleted = self.change_sets.is_empty() && gone;
            if deleted || self.change_sets.contains(&*now.change_set) {
                // Not every event has a token. The latest start belongs to the latest execution.
                let unnamed =
                    |event: &&StackEvent| is_start_status(&event.status) && event.token.is_empty();
                let first = events.iter().filter(own).find(unnamed);
                if let Some(first) = first {
                    return Ok(Some(((*stack).to_owned(), EventCursor::From(first.id.clone()))));
                }
            }
        }
        Ok(None)
    }

    /// Deletes the empty stacks left by recorded change sets that were never executed.
    pub(super) fn delete_empty_stacks(
        &self,
        connection: &AccountConnection,
    ) -> Result<(), AwsError> {
        let client = connection.service.preview();
        self.stacks.iter().try_for_each(|stack| client.delete_empty_stack(stack).map(drop))
    }

    /// Deletes the recorded change sets so that they can no longer be executed.
    pub(super) fn delete_change_sets(
        &self,
        connection: &AccountConnection,
    ) -> Result<(), AwsError> {
        self.change_sets.iter().try_for_each(|id| connection.service.preview().delete(id))
    }
}

/// Whether this stack status marks the start of an operation.
pub(super) fn is_start_status(status: &str) -> bool {
    ["CREATE_IN_PROGRESS", "UPDATE_IN_PROGRESS", "DELETE_IN_PROGRESS"].contains(&status)
}
