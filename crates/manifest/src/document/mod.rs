//! Validated types for proposals, plans and their effects.

mod apply_error;
pub mod content;
pub mod edited_file;
pub mod effect;
mod facts;
pub mod json;
pub mod operation;
pub mod plan;
pub mod preview;
pub mod proposal;
pub mod root_module;
pub mod stack;
mod stored_effect;
mod target_identity;
pub mod tracking;
