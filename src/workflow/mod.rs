//! One function per operation on plans. Each interface parses its input, calls a workflow and
//! displays the result. A [`Context`] is owned and can be shared between threads. Callers implement
//! [`User`] to receive events and answer prompts.

pub(crate) mod apply;
#[cfg(feature = "model")]
mod ask;
pub(crate) mod approve;
pub(crate) mod audit;
pub(crate) mod checkout;
pub(crate) mod connect;
mod context;
mod drift;
pub(crate) mod emergencies;
mod errors;
pub(crate) mod evidence;
pub(crate) mod hook;
#[cfg(feature = "mcp")]
pub(crate) mod inspect;
mod history;
pub(crate) mod keys;
pub(crate) mod ledger;
pub(crate) mod log;
pub(crate) mod masker;
mod masking_key;
pub(crate) mod external_access;
pub(crate) mod open_requests;
pub(crate) mod order;
pub(crate) mod gitops;
pub(crate) mod builds;
pub(crate) mod past;
pub(crate) mod plan;
pub(crate) mod plan_folder;
pub(crate) mod protected_rules;
mod project_files;
pub(crate) mod receipts;
pub(crate) mod request_check;
pub(crate) mod rendered;
mod release;
mod review;
mod module_changes;
pub(crate) mod rule_history;
pub(crate) mod unapplied;
pub(crate) mod standing;
pub(crate) mod stored_plans;
mod secrets;
mod session;
mod source_files;
pub(crate) mod status;
mod target_reader;
mod target_drift;
#[cfg(feature = "web")]
pub(crate) mod upstream;
pub(crate) mod validity;
pub(crate) mod verify;
pub(crate) mod view;

pub use crate::workflow_error::WorkflowError;
pub use apply::{AppliedPlan, ApplyRequest, PlanOrigin, apply};
pub use approve::{
    Acknowledgement, ApproveOutcome, ApproveRequest, PushedBranch, RejectRequest, SignedDecision,
    approve, reject,
};
#[cfg(feature = "model")]
pub use ask::{AskOutcome, AskRequest, ask};
pub use context::Context;
pub use evidence::{CollectedEvidence, EvidenceRequest, evidence};
pub use plan::{
    AgentRequest, CreatedPlan, PlanOutcome, PlanRequest, PlanSource, SetRequest, StackRequest,
    no_edits_message, plan, stray_files_message, unchanged_message,
};
pub use request_check::{PullRequestCheck, PullRequestPlan, check_request};
pub use review::{PlanReview, ReviewContent, review};
pub use session::{Event, ProgressCallback, Session, User};
pub use status::{NO_PLAN, PlanState, PlanStatus, status};
pub use target_drift::{DriftRequest, DriftState, FieldReport, ItemReport, TargetReport, drift};
pub use verify::{VerifyOutcome, VerifyRequest, verify};

pub(crate) use context::state_error;
