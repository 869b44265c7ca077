//! The exit codes as a list, which only tests need.

use countersign_core::document::exit_code::Code;

/// Every code, in the order of the documented table.
pub(crate) const ALL_CODES: [Code; 20] = [
    Code::Ok,
    Code::Error,
    Code::ChangesPresent,
    Code::PolicyDenied,
    Code::ApprovalRequired,
    Code::ApprovalInvalid,
    Code::PlanStale,
    Code::PlanIntegrity,
    Code::LockHeld,
    Code::NotApplyable,
    Code::TrustInvalid,
    Code::LedgerUnusable,
    Code::Frozen,
    Code::ApplyFailedClean,
    Code::ApplyPartial,
    Code::AppliedNotReady,
    Code::RolledBack,
    Code::Indeterminate,
    Code::Usage,
    Code::Interrupted,
];
