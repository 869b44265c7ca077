//! What a user can ask for, for every interface: plan, approve, apply, status, drift and log.
//!
//! An internal crate of the `countersign` program: any release may change its interface.
#![cfg_attr(
    not(feature = "default"),
    allow(unused, reason = "a part that was left out is all that needs it")
)]

pub mod targets;
pub mod workflow;

use countersign_change::{gitops, intake, modules, render, request, schema};
use countersign_gate as gate;
use countersign_gate::{apply, observe, policy};
use countersign_ledger::applied;
use countersign_project::{clock, config, custody, files, git, secrets, workflow_error};
#[cfg(feature = "kube-client")]
use countersign_remote as remote;
use countersign_review as review;
use countersign_target::evidence;

mod ledger {
    pub(crate) use countersign_ledger::*;
    #[cfg(any(feature = "ledger-kubernetes", feature = "ledger-object-store"))]
    pub(crate) use countersign_remote::ledger::*;
}
