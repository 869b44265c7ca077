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

use super::rule_context::{Findings, RuleContext};

/// Runs every rule on a change.
pub(super) fn run(look: &RuleContext<'_>, out: &mut Findings) {
    metadata::evaluate(look, out);
    workload::evaluate(look, out);
    stateful::evaluate(look, out);
    pod::evaluate(look, out);
    pod_security::evaluate(look, out);
    service::evaluate(look, out);
    networking::evaluate(look, out);
    config::evaluate(look, out);
    storage::evaluate(look, out);
    access::evaluate(look, out);
    admission::evaluate(look, out);
    crd::evaluate(look, out);
    namespace::evaluate(look, out);
    cluster::evaluate(look, out);
    custom::evaluate(look, out);
}
