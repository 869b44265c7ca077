//! Checks an entry of a merge queue as it will land: alone, on top of the entry ahead of it.

use countersign_change::request::RequestError;
use countersign_gate::request::{CheckInputs, RecordPlace};
use countersign_project::workflow_error::WorkflowError;

use super::check;
use crate::Session;
use crate::pull_requests::merged_records;

/// Fails if the entry that is checked out passes only together with those up to `ahead`. The rules stay
/// those of the protected branch, because nobody may have approved the entry ahead.
///
/// # Errors
/// The refusal of the entry, with the way on.
pub(super) fn ensure_passes_alone(
    ahead: &str,
    inputs: CheckInputs<'_>,
    session: &mut Session<'_>,
) -> Result<(), WorkflowError> {
    let CheckInputs { tree, trusted, .. } = inputs;
    let repository = tree.repository();
    let base = &repository
        .resolve_revision(ahead)?
        .ok_or_else(|| RequestError::NoBase(ahead.to_owned()))?;
    if repository.is_ancestor(base, inputs.base)? {
        return Ok(());
    }
    let records = merged_records::of_checkout(tree, base, trusted)?;
    let place = RecordPlace::of(records.as_ref());
    let alone = check(CheckInputs { base, place, ..inputs }, session)?;
    let Err(refusal) = alone.verdict() else { return Ok(()) };
    Err(WorkflowError::new(refusal.code(), "the approvals do not fit what this pull request adds to the one ahead in the queue")
.because(refusal.message())
.because_all(refusal.causes().iter().cloned())
.hint("when that one is merged, update this branch, have its new plan approved, and queue it again"))
}
