//! Validated types for proposals, plans, their effects and their receipts.

mod apply_error;
pub mod basis;
pub mod build_gap;
pub mod content;
pub mod edited_file;
pub mod effect;
mod facts;
pub mod json;
pub mod operation;
pub mod plan;
pub mod planner;
pub mod preview;
pub mod proposal;
pub mod receipt;
pub mod root_module;
pub mod stack;
mod stored_effect;
mod target_identity;
pub mod tracking;
