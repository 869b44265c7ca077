//! Runs all checks before an apply, in a fixed order (steps 1 to 8). The result is an
//! [`Authorized`], which nothing else can create, or a refusal with its reason.
//!
//! ```compile_fail
//! // It cannot be made by hand.
//! let forged = countersign::gate::Authorized {};
//! ```
//! ```compile_fail,E0599
//! // It cannot be copied: permission is spent once.
//! fn twice(authorized: countersign::gate::Authorized) {
//!     let copy = authorized.clone();
//! }
//! ```
//! ```compile_fail,E0277
//! // It cannot be stored and read back.
//! fn store(authorized: &countersign::gate::Authorized) -> String {
//!     serde_json::to_string(authorized).unwrap()
//! }
//! ```

mod drift;
pub mod approval;
mod authorize;
mod verify;
mod attestations;
mod quorum;
mod planner;
mod scope;
mod refusal;
mod trusted;

pub use attestations::{Attestations, Paper, PapersError};
pub use authorize::{Authorized, Live, Parts, applier, authorize, target_key};
pub use drift::{same_bytes, same_files};
pub use planner::planned_by;
pub use quorum::required;
pub use refusal::{Refusal, Refused, short};
pub use scope::against_trust;
pub use trusted::{Author, Trusted, TrustedError, read_settings};
pub use verify::{CheckedApproval, Cleared, Examined, Inputs, Uncounted, examine};
