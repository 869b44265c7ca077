//! Renders plans, verdicts and receipts for people, and sanitizes untrusted text.
//!
//! An internal crate of the `countersign` program: any release may change its interface.

pub mod approvals;
mod built;
mod change;
mod change_notes;
mod change_review;
pub mod comment;
mod cost;
mod dependency_paths;
pub mod escape;
mod excerpt;
pub mod field_change;
pub mod html;
mod inline_secrets;
mod json;
mod labels;
pub mod log;
pub mod lost_comments;
mod masking;
mod message;
mod mixed_root;
mod module_code;
mod notes;
mod policy_summary;
mod readiness;
pub mod sanitize;
mod saved_plans;
pub mod source_diffs;
mod span;
pub mod status;
mod terminal;
pub mod text_diff;
mod tracking;
mod unbuilt;
pub mod untrusted;
mod verb;
mod version_change;
mod view_model;
mod ways_on;
mod wrap;

pub use approvals::{ApprovalsView, IgnoredApproval};
pub use change_review::{
    ChangeContext, ChangeReview, Gap, Lead, fails_without_download, further_definitions,
    is_only_unset_variables, is_workflow,
};
pub use cost::format_range as format_cost_range;
pub use json::json;
pub use labels::flag as describe_flag;
pub use log::receipts;
pub use masking::mask_file;
pub use message::{error_entry, error_text, listing, message};
pub use mixed_root::may_be_of_other_environment;
pub use saved_plans::{
    TerminalPage, markdown, markdown_of_check, masked_text, terminal_for_signing, text_for_author,
    text_for_reviewer,
};
pub use terminal::{file_diffs, status, verdict};
pub use untrusted::{Untrusted, shell_quote};
pub use view_model::{DraftOf, Page};
pub use wrap::Style;

/// Identifies the renderer in approvals. The version changes when plans are presented differently.
pub const RENDERER: &str = "countersign-text/5";

/// How much a review shows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Detail {
    /// Every changed field and the bodies of new objects, without noise and bulk.
    #[default]
    Folded,
    /// Everything.
    Full,
}

impl Detail {
    /// `folded` on a folded page, and no limit on a full one.
    fn limit(self, folded: usize) -> usize {
        if self == Self::Full { usize::MAX } else { folded }
    }
}
