//! The only code that changes a stack. Every request requires a matching ledger record.

use countersign_ledger::{Recorded, Written};

use crate::client::{AwsError, Writer};

/// A write request and the ledger record that permits it.
#[derive(Debug)]
pub struct Order<'o> {
    recorded: Recorded,
    action: StackAction<'o>,
}

#[derive(Debug)]
enum StackAction<'o> {
    Execute { keeps: Option<bool> },
    Delete { role: &'o str, waits: bool },
}

impl<'o> Order<'o> {
    /// Creates an order to execute change set `id`; `None` if a different one was recorded.
    /// `keeps` disables rollback.
    pub fn execute(recorded: Recorded, id: &str, keeps: Option<bool>) -> Option<Self> {
        (recorded.item() == id).then_some(Self { recorded, action: StackAction::Execute { keeps } })
    }

    /// Creates an order to delete the stack; `None` if a different one was recorded. With `waits`,
    /// deletion completes only when all resources are gone.
    pub fn delete(
        recorded: Recorded,
        stack_id: &str,
        (role, waits): (&'o str, bool),
    ) -> Option<Self> {
        let what = StackAction::Delete { role, waits };
        (recorded.item() == stack_id).then_some(Self { recorded, action: what })
    }
}

/// The result of sending an order.
#[derive(Debug)]
pub enum SendOutcome<'o> {
    /// CloudFormation started the operation.
    Started(Written),
    /// The start was not confirmed. Resending the order with the same token is safe.
    Failed(Order<'o>, AwsError),
}

/// Sends an order.
pub fn send<'o>(writer: &Writer, order: Order<'o>, token: &str) -> SendOutcome<'o> {
    let item = order.recorded.item();
    let answer = match order.action {
        StackAction::Execute { keeps } => writer.execute(item, token, keeps),
        StackAction::Delete { role, waits } => writer.delete(item, token, (role, waits)),
    };
    match answer {
        Ok(()) => SendOutcome::Started(order.recorded.written()),
        Err(failure) => SendOutcome::Failed(order, failure),
    }
}
