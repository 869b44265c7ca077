//! The cluster executor against a real cluster, through the library, with the permissions that
//! docs/kubernetes.md lists for applying.

mod beyond;
mod crash;
mod hidden;
mod concurrent_edits;
mod network;
mod readiness;
mod secrets;
mod stage;
mod upgrades;
mod waits;
mod whole;
