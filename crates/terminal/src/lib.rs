//! Connects a command to the terminal: streams, global options, progress, prompts and the pager.
//!
//! An internal crate of the `countersign` program: any release may change its interface.

mod job_log;
pub mod options;
pub mod output;
mod pager;
pub mod process;
mod progress;
pub mod session;
