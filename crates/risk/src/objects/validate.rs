//! Validates each observed change against its operation and derives its fields, before the changes
//! are classified together. A change that contradicts its operation is rejected.

use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::sync::Arc;

use countersign_core::document::ids::{Label, Pointer, ResourceId};
use countersign_manifest::document::effect::{Preview, Step};
use countersign_manifest::document::operation::{Operation, Propagation, ResourceRef};
use countersign_manifest::document::proposal::Proposal;
use countersign_manifest::{object, parallel};
use serde_json::Value;
use thiserror::Error;

use super::assessment::ChangeView;
use super::class::ObjectDiff;
use super::observed::ObservedChange;
use super::waves::{OrderError, WaveItem};
use crate::rules::{RuleFileError, RuleSet};

/// Why a plan cannot be derived: the document is inconsistent, or the request cannot be met.
#[derive(Debug, Error)]
pub enum DeriveError {
    /// Changes and operations do not match one-to-one.
    #[error("operation {0} does not match exactly one change")]
    Pairing(Label),
    /// A change's `after` is not the result of applying its operation to `before`.
    #[error("operation {operation}: {message}")]
    Result {
        /// The operation.
        operation: Label,
        /// What is wrong.
        message: String,
    },
    /// Part of an operation would be resolved only at apply time.
    #[error("operation {operation}: {message}")]
    Unpinned {
        /// The operation.
        operation: Label,
        /// What is unpinned.
        message: String,
        /// What to write instead.
        instead: &'static str,
    },
    /// A rule file in the proposal is invalid.
    #[error(transparent)]
    RuleFile(#[from] RuleFileError),
    /// The changes cannot be ordered.
    #[error(transparent)]
    Order(#[from] OrderError),
    /// The file contents do not match the changes.
    #[error(transparent)]
    Files(Box<dyn Error + Send + Sync>),
    /// The document has content for another kind of target.
    #[error("this version does not support this kind of target")]
    Target,
    /// The changes of a stack do not match its change set and templates.
    #[error("invalid stack changes: {0}")]
    Stack(String),
    /// The target's identity lacks a required namespace or has an unused one.
    #[error("the namespaces of the target do not match those of the changes: {0:?}")]
    Namespaces(String),
    /// Related objects cannot be read.
    #[error("the objects related to the changes cannot be read")]
    Surroundings(#[source] Box<dyn Error + Send + Sync>),
}

/// One change with the fields derived from its operation.
#[derive(Debug)]
pub struct ValidatedChange<'s> {
    /// What the target reported.
    pub observed: &'s ObservedChange,
    /// The diff between `before` and `after`.
    pub difference: Arc<ObjectDiff<'s>>,
    /// The object that changes.
    pub id: ResourceId,
    /// The writes that make the change, in their order.
    pub actions: Vec<Step>,
    /// How its result was previewed.
    pub preview: Preview,
    /// The changed fields that force a replacement.
    pub replace_paths: Vec<Pointer>,
    /// Requested changes that have no effect, because another manager owns the field.
    pub without_effect: Vec<Pointer>,
    /// The paths of secret values.
    pub sensitive: Vec<Pointer>,
    /// The propagation policy of a deletion, if the target supports one.
    pub propagation: Option<Propagation>,
    /// Operations that must run first: explicit dependencies and the one creating a prerequisite.
    pub needs: Vec<Label>,
    /// Paths of the edited files that cause this change.
    pub files: Vec<String>,
}

impl<'s> ValidatedChange<'s> {
    /// Puts all changes in one wave, for a tool that orders them itself.
    pub fn single_wave(changes: &[Self]) -> Vec<Vec<ResourceId>> {
        let acts = changes.iter().filter(|one| !one.actions.is_empty());
        let wave: Vec<ResourceId> = acts.map(|one| one.id.clone()).collect();
        if wave.is_empty() { Vec::new() } else { vec![wave] }
    }

    /// Creates a change that matches its operation and has no further derived fields.
    pub fn new(
        operation: &Operation,
        observed: &'s ObservedChange,
        difference: Arc<ObjectDiff<'s>>,
        actions: Vec<Step>,
    ) -> Self {
        Self {
            observed,
            difference,
            id: observed.resource.id(),
            actions,
            preview: observed.preview.clone(),
            replace_paths: Vec::new(),
            without_effect: Vec::new(),
            sensitive: Vec::new(),
            propagation: None,
            needs: operation.depends_on.clone(),
            files: Vec::new(),
        }
    }

    /// The input for classification.
    pub fn view<'v>(&'v self, rules: &'v RuleSet) -> ChangeView<'v> {
        ChangeView {
            rules,
            id: self.id.clone(),
            resource: &self.observed.resource,
            actions: &self.actions,
            preview: &self.preview,
            before: &self.observed.before,
            after: &self.observed.after,
            difference: Arc::clone(&self.difference),
            unknown: &self.observed.unknown,
            uid: self.observed.guard.get("uid").map_or("", String::as_str),
            propagation: self.propagation,
        }
    }

    /// The input for ordering.
    pub fn wave_item(&self) -> WaveItem<'_> {
        WaveItem {
            operation: &self.observed.operation,
            id: &self.id,
            depends_on: &self.needs,
            deletes: self.actions == [Step::Delete],
            acts: !self.actions.is_empty(),
        }
    }
}

/// Pairs each change with its operation and calls `validate` on the pair. `default` is the
/// namespace for objects without one.
pub fn validate_pairs<'s>(
    proposal: &Proposal,
    changes: &'s [ObservedChange],
    default: Option<&Label>,
    mut validate: impl FnMut(
        &Operation,
        &'s ObservedChange,
        Arc<ObjectDiff<'s>>,
    ) -> Result<ValidatedChange<'s>, DeriveError>,
) -> Result<Vec<ValidatedChange<'s>>, DeriveError> {
    let mut operations: BTreeMap<&Label, &Operation> = BTreeMap::new();
    for operation in &proposal.operations {
        if operations.insert(&operation.id, operation).is_some() {
            return Err(DeriveError::Pairing(operation.id.clone()));
        }
    }
    let mut validated = Vec::with_capacity(changes.len());
    let mut ids = BTreeSet::new();
    let differences = parallel::map(changes, ObservedChange::difference);
    for (seen, difference) in changes.iter().zip(differences) {
        let unpaired = || DeriveError::Pairing(seen.operation.clone());
        let operation = operations.remove(&seen.operation).ok_or_else(unpaired)?;
        ensure_same_object(operation, seen, default)?;
        let one = validate(operation, seen, Arc::new(difference))?;
        if !ids.insert(one.id.clone()) {
            return Err(unpaired());
        }
        validated.push(one);
    }
    match operations.into_keys().next() {
        Some(left) => Err(DeriveError::Pairing(left.clone())),
        None => Ok(validated),
    }
}

/// Checks that the change, its object body and its operation all refer to the same object.
fn ensure_same_object(
    operation: &Operation,
    observed: &ObservedChange,
    default: Option<&Label>,
) -> Result<(), DeriveError> {
    let object = if observed.after.is_null() { &observed.before } else { &observed.after };
    let is_it = |named: &ResourceRef| object::is_same(named, &observed.resource, default);
    let named = ResourceRef::from_object(object).filter(is_it);
    if named.is_none_or(|named| named.api_version != observed.resource.api_version) {
        return Err(mismatch_error(operation, "`resource` does not name the object that changes"));
    }
    match operation.action.resource().as_ref().is_some_and(is_it) {
        true => Ok(()),
        false => Err(mismatch_error(
            operation,
            "the change and the operation refer to different objects",
        )),
    }
}

/// The error for a reported result that does not fit its operation.
pub fn mismatch_error(operation: &Operation, message: &str) -> DeriveError {
    DeriveError::Result { operation: operation.id.clone(), message: message.to_owned() }
}

/// Derives the steps of a change from the object before and after it.
pub fn derive_steps(before: &Value, after: &Value, replaces: bool) -> Vec<Step> {
    match (before, after) {
        (before, after) if before == after && !replaces => vec![],
        (Value::Null, _) => vec![Step::Create],
        (_, Value::Null) => vec![Step::Delete],
        _ if replaces => vec![Step::Delete, Step::Create],
        _ => vec![Step::Update],
    }
}
