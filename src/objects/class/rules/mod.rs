//! Rules that the tables cannot express, one file per topic. Every rule runs on every change and
//! ignores kinds that it does not handle.

mod access;
mod admission;
mod cluster;
mod config;
pub(super) mod custom;
mod crd;
pub(super) mod metadata;
mod namespace;
mod pod;
mod pod_security;
mod service;
mod stateful;
mod storage;
mod networking;
mod rbac_diff;
mod workload;

use super::rule_context::{Findings, Look};

/// Runs every rule on a change.
pub(super) fn run(look: &Look<'_>, out: &mut Findings) {
    metadata::judge(look, out);
    workload::judge(look, out);
    stateful::judge(look, out);
    pod::judge(look, out);
    pod_security::judge(look, out);
    service::judge(look, out);
    networking::judge(look, out);
    config::judge(look, out);
    storage::judge(look, out);
    access::judge(look, out);
    admission::judge(look, out);
    crd::judge(look, out);
    namespace::judge(look, out);
    cluster::judge(look, out);
    custom::judge(look, out);
}
