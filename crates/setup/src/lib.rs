//! Sets a project up and checks that set-up: the commands `init`, `ci setup` and `doctor`, and the
//! pipelines that they generate for each Git host.
//!
//! An internal crate of the `countersign` program: any release may change its interface.
#![cfg_attr(
    not(feature = "default"),
    allow(unused, reason = "a part that was left out is all that needs it")
)]

pub mod ci;
pub mod doctor;
pub mod host;
pub mod init;
pub mod pipeline;
pub mod targets;
mod usual_order;

use std::time::Duration;

/// How long Git may take for one step.
const GIT_TIMEOUT: Duration = Duration::from_secs(120);
