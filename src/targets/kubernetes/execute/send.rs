//! The only place where an apply writes to a cluster. Each request needs a ledger record and is
//! sent once.

use std::time::Duration;

use crate::ledger::Recorded;
use crate::targets::kubernetes::client::{Answer, Call, Failure, Place, Writer};

/// A request, and the record that permits it.
#[derive(Debug)]
pub struct Ask {
    recorded: Recorded,
    call: Call,
}

/// The result of a write, and its record, which a replacement needs for its second request.
#[derive(Debug)]
pub struct Sent {
    /// The record.
    pub recorded: Recorded,
    /// The response.
    pub answer: Result<Answer, Failure>,
}

impl Ask {
    /// Pairs a request with the ledger record for the same object. The record is required and
    /// cannot be used twice:
    ///
    /// ```compile_fail,E0061
    /// use countersign::targets::kubernetes::{client::Call, execute::Ask};
    /// fn unrecorded(call: Call) {
    ///     let _ = Ask::of(call);
    /// }
    /// ```
    /// ```compile_fail,E0382
    /// use countersign::{ledger::Recorded, targets::kubernetes::{client::Call, execute::Ask}};
    /// fn twice(recorded: Recorded, call: Call) {
    ///     let _ = Ask::of(recorded, call.clone());
    ///     let _ = Ask::of(recorded, call);
    /// }
    /// ```
    /// ```
    /// use countersign::{ledger::Recorded, targets::kubernetes::{client::Call, execute::Ask}};
    /// fn once(recorded: Recorded, call: Call) {
    ///     let _ = Ask::of(recorded, call);
    /// }
    /// ```
    ///
    /// # Errors
    /// Returns the record if it is for a different object.
    pub fn of(recorded: Recorded, call: Call) -> Result<Self, Recorded> {
        let Place { kind, namespace, name } = &call.place;
        let item = [kind.group.as_str(), kind.kind.as_str(), namespace.as_str(), name.as_str()];
        match recorded.item() == item.join("/") {
            true => Ok(Self { recorded, call }),
            false => Err(recorded),
        }
    }
}

/// Sends a request once, even if the server is busy: before a retry, the caller must check that
/// writing is still allowed.
pub async fn send(writer: &Writer, ask: Ask) -> Sent {
    let Ask { recorded, call } = ask;
    let once = writer.cluster().clone().giving_up_after(Duration::ZERO);
    let answer = Writer::of(&once).commit(call).await;
    Sent { recorded, answer }
}
