//! What a user can ask for, for every interface: plan, approve, apply, status, drift and log.
//!
//! An internal crate of the `countersign` program: any release may change its interface.
#![cfg_attr(
    not(feature = "default"),
    allow(unused, reason = "a part that was left out is all that needs it")
)]

pub mod targets;
pub mod workflow;
