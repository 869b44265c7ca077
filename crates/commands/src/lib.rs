//! What a user can ask for, with one function and one module for each command. An interface parses
//! its input, calls that function and displays the result. A [`Context`] is owned and can be shared
//! between threads. Callers implement [`User`] to receive events and answer prompts.
//!
//! An internal crate of the `countersign` program: any release may change its interface.
#![cfg_attr(
    not(feature = "default"),
    allow(unused, reason = "a part that was left out is all that needs it")
)]

// The commands.
pub mod apply;
pub mod approve;
pub mod audit;
pub mod check;
pub mod diff;
mod drift;
pub mod evidence;
pub mod log;
pub mod plan;
pub mod publish;
pub mod review;
pub mod standing;
pub mod status;
mod verify;

// What several commands share.
mod history;
pub mod ledger;
pub mod outstanding;
pub mod plan_files;
pub mod pull_requests;
pub mod rules;
pub mod session;
pub mod targets;

pub use apply::{AppliedPlan, ApplyRequest, PlanOrigin, apply};
pub use approve::{
    Acknowledgement, ApproveOutcome, ApproveRequest, PushedBranch, RejectRequest, SignedDecision,
    approve, reject,
};
pub use check::{PullRequestCheck, check_request};
pub use drift::{DriftRequest, DriftState, FieldReport, ItemReport, TargetReport, drift};
pub use evidence::{EvidenceRequest, evidence};
pub use history::{Landing, LandingFinder, RequestsOf};
pub use plan::{
    AgentRequest, CreatedPlan, PlanOutcome, PlanRequest, PlanSource, SetRequest, StackRequest,
    no_edits_message, stray_files_message, unchanged_message,
};
pub use review::{PlanReview, ReviewContent, review};
pub use session::context::{Context, state_error};
pub use session::{Event, ProgressCallback, Session, User};
pub use status::{NO_PLAN, PlanState, PlanStatus, status};
pub use verify::{VerifyOutcome, VerifyRequest, verify};
