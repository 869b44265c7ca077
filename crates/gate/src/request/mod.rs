//! Decides whether a change in Git may be merged, or was rightly merged.
//!
//! [`check()`] examines a pull request or a push that is at hand. It ends in [`judge()`], which the audit
//! and `approve --pr` call too, and [`admit()`] for the publisher. Only that makes a [`Mergeable`].

mod account;
mod admit;
mod authors;
mod base;
mod carry_over;
mod check;
mod cover;
mod early_apply;
mod examine;
mod judge;
mod kept;
pub(crate) mod own_effects;
mod proof;
mod pull_request;
mod replacements;
mod revocations;
mod second_definition;
mod signed_sources;
mod standing;
mod stop;
mod surroundings;
mod unplanned_content;

pub use account::PathState;
pub use admit::{Admission, AdmissionInputs, admit, ensure_publishable_rules};
pub use authors::AuthorDoubt;
pub use base::{
    NamedBase, choose_base, ensure_repair_keeps_trust, follow_protected_branch,
    trust_rollback_error,
};
pub use check::{CheckInputs, RecordPlace, RequestCheck, Stage, check};
pub use cover::{Coverage, CoveredFile, UncoveredFile};
pub use examine::{ExaminedPlan, PlanObjection, examine_signed_again};
pub use judge::{Findings, Judgement, Mergeable, Objection, Occasion, OfferedPlan, judge};
pub use kept::{KeptChange, find_kept_change};
pub use proof::whole_paths;
pub use pull_request::Request;
pub use standing::{NotStanding, is_name_of_automatic_plan, proposed as proposed_standing};
pub use stop::{added_rejections, changed_standing};
pub use surroundings::Surroundings;
