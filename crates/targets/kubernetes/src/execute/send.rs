//! The only place where an apply writes to a cluster. Each request needs a ledger record and is
//! sent once.

use std::time::Duration;

use countersign_ledger::Recorded;
use countersign_remote::kubernetes::{
    ApiError, ApiResponse, Mutation, ObjectRef, ObjectRequest, Writer,
};

/// Follows the id of a hook in the journal once it has succeeded and is being deleted.
pub(super) const HOOK_DELETED: &str = "/deleted";

/// A request, and the record that permits it.
#[derive(Debug)]
pub struct RecordedWrite {
    recorded: Recorded,
    call: ObjectRequest,
}

/// The result of a write, and its record, which a replacement needs for its second request.
#[derive(Debug)]
pub struct WriteResponse {
    /// The record.
    pub recorded: Recorded,
    /// The response.
    pub answer: Result<ApiResponse, ApiError>,
}

impl RecordedWrite {
    /// Pairs a request with the ledger record for the same object. The record is required and
    /// cannot be used twice.
    ///
    /// # Errors
    /// Returns the record if it is for a different object.
    pub fn of(recorded: Recorded, call: ObjectRequest) -> Result<Self, Recorded> {
        let ObjectRef { kind, namespace, name } = &call.place;
        let item = [kind.group.as_str(), kind.kind.as_str(), namespace.as_str(), name.as_str()];
        let deletes = matches!(call.change, Mutation::Delete { .. });
        let rest = recorded.item().strip_prefix(&item.join("/"));
        match rest.is_some_and(|rest| rest.is_empty() || (deletes && rest == HOOK_DELETED)) {
            true => Ok(Self { recorded, call }),
            false => Err(recorded),
        }
    }
}

/// Sends a request once, even if the server is busy: before a retry, the caller must check that
/// writing is still allowed.
pub async fn send(writer: &Writer, ask: RecordedWrite) -> WriteResponse {
    let RecordedWrite { recorded, call } = ask;
    let once = writer.cluster().clone().with_retry_timeout(Duration::ZERO);
    let answer = Writer::of(&once).commit(call).await;
    WriteResponse { recorded, answer }
}
