//! Every verdict: whether a plan may be applied, and the apply that consumes that permission.
//! Reaches a target only through the traits [`observe::Preview`] and [`apply::Execute`].
//!
//! The checks before an apply run in a fixed order (steps 1 to 8). The result is an [`Authorized`],
//! which nothing else can create, or a refusal with its reason. [`request`] does the same for a pull
//! request.
//!
//! An internal crate of the `countersign` program: any release may change its interface.

pub mod apply;
pub mod observe;
pub mod policy;
mod acceptance;
mod drift;
pub mod emergency;
pub mod freeze;
pub mod standing;
mod authorize;
mod verify;
mod key_recovery;
mod quorum;
mod pipeline;
mod planner;
mod scope;
mod refusal;
pub mod request;
mod signed_receipt;
mod submission;
mod unsigned;

pub use acceptance::evaluate_policies;
pub use authorize::{
    AuthorizeInputs, Authorized, AuthorizedParts, authorize, find_applier, target_key,
};
pub use countersign_verify::approval;
pub use drift::{CurrentPlan, ensure_files_unchanged, ensure_no_drift};
pub use key_recovery::is_key_recovery;
pub use pipeline::is_shared_planner;
pub use planner::verify_planner;
pub use quorum::{quorum_class, required_quorum};
pub use refusal::{Refusal, Refusals, StaleCause};
pub use scope::check_trust_root;
pub use signed_receipt::verify_receipt;
pub use submission::{Author, Submission};
pub use unsigned::{NeedsSignature, obstacle_to_sign_from};
pub use verify::{
    CheckedApproval, ClearedPlan, OfflineChecks, PastInputs, UncountedApproval, VerifyInputs,
    verify_offline, verify_past,
};
