//! Checks an entry of a merge queue as it will land: alone, on top of the entry ahead of it.

use countersign_change::request::RequestError;
use countersign_core::document::exit_code::Code;
use countersign_gate::request::{CheckInputs, RecordPlace};
use countersign_gate::standing;
use countersign_manifest::kustomization::is_within;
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
    let auto_approvals = format!("{}{}", tree.prefix(), standing::FOLDER);
    let mut paths = repository.differences(inputs.base, base)?.into_iter().map(|file| file.path);
    if let Some(path) =
        paths.find(|path| tree.is_rule(path, &trusted.config) || is_within(path, &auto_approvals))
    {
        let message =
            "a pull request ahead in the queue changes the rules that will judge this one";
        return Err(WorkflowError::new(Code::PlanStale, message)
            .because(format!("it edits {path}"))
            .hint("when that one is merged, queue this one again"));
    }
    let records = merged_records::of_checkout(tree, base, trusted)?;
    let place = RecordPlace::of(records.as_ref());
    let alone = check(CheckInputs { base, place, ..inputs }, session)?;
    let Err(refusal) = alone.verdict() else { return Ok(()) };
    let message =
        "the approvals do not fit what this pull request adds to the one ahead in the queue";
    let hint = "when that one is merged, update this branch, have its new plan approved, and queue it again";
    Err(WorkflowError::new(refusal.code(), message)
        .because(refusal.message())
        .because_all(refusal.causes().iter().cloned())
        .hint(hint))
}
