//! Canonical JSON, the signed statements, and the names and digests in them. This module does not
//! access files, the clock, the network or the environment.

mod approval_id;
pub mod canonical;
pub mod class;
pub mod denial;
pub mod exit_code;
pub mod ids;
pub mod merge_conflict;
pub mod source_edit;
pub mod statement;
