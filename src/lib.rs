//! Countersign turns a requested change into a canonical plan, checks it against policies, collects
//! locally signed approvals, and applies exactly those bytes or nothing.
//!
//! This crate has the command line and the web page; `docs/architecture.md` describes those below it.
//! Its library is internal to the program: any release may change it.
#![cfg_attr(
    not(feature = "default"),
    allow(unused, reason = "a part that was left out is all that needs it")
)]

#[cfg(feature = "web")]
pub mod web;
pub mod cli;
