//! The cluster executor against a real cluster, through the library, with the permissions that
//! docs/reference/kubernetes.md lists for applying.

mod deferred_changes;
mod crash;
mod unapproved_effects;
mod concurrent_edits;
mod network;
mod readiness;
mod secrets;
mod harness;
mod upgrades;
mod waits;
mod end_to_end;
