//! The only code that changes a module's resources or state. Every call requires a ledger record.

use std::path::Path;

use countersign_ledger::{Recorded, Written};

use crate::client::{Event, TofuError, Writer};

/// The ledger records that permit applying a plan file.
#[derive(Debug)]
pub struct Order(Vec<Recorded>);

impl Order {
    /// Creates an order to apply the recorded changes; `None` if there are none.
    pub fn apply(recorded: Vec<Recorded>) -> Option<Self> {
        (!recorded.is_empty()).then_some(Self(recorded))
    }
}

/// Applies a plan file and calls `each` for every event, or with `None` while idle.
pub(super) fn apply(
    order: Order,
    writer: &Writer<'_>,
    plan: &Path,
    lock_seconds: u32,
    repeats_variables: bool,
    each: &mut dyn FnMut(Option<Event>),
) -> Result<Vec<Written>, TofuError> {
    writer.apply(plan, lock_seconds, repeats_variables, each)?;
    Ok(order.0.into_iter().map(Recorded::written).collect())
}

/// Pushes a state file that an apply failed to save.
pub(super) fn push_state(
    recorded: Recorded,
    writer: &Writer<'_>,
    state: &Path,
) -> Result<Written, TofuError> {
    writer.push_state(state)?;
    Ok(recorded.written())
}
