//! Rules that the tables cannot express, one file per topic. Every rule runs on every change and
//! ignores kinds that it does not handle.

mod access;
mod admission;
mod alerts;
pub(super) mod argo_project;
mod cilium_policy;
mod cluster;
mod cluster_settings;
mod config;
mod corefile;
mod definition;
mod stricter_schema;
mod evidence;
mod embedded_pods;
pub(super) mod host_access;
mod other_code;
mod mesh_access;
mod mesh_routes;
pub(super) mod culprits;
pub(super) mod custom;
pub(crate) mod crd;
pub(super) mod metadata;
pub(super) mod moved_group;
mod namespace;
mod neighbors;
mod pod;
mod pod_content;
mod pod_security;
mod sealed_secret;
mod service;
mod service_ports;
mod stateful;
mod storage;
mod networking;
mod load_balancer;
mod network_policy;
pub(super) mod rbac_diff;
mod replaced_inputs;
mod replaced_routes;
mod routing;
pub(super) mod unnamed;
mod workload;
mod unaffected_neighbors;

use super::rule_context::{Findings, RuleContext};

/// Runs every rule on a change.
pub(super) fn run(context: &RuleContext<'_>, out: &mut Findings) {
    metadata::evaluate(context, out);
    workload::evaluate(context, out);
    stateful::evaluate(context, out);
    pod::evaluate(context, out);
    pod_content::evaluate(context, out);
    pod_security::evaluate(context, out);
    service::evaluate(context, out);
    networking::evaluate(context, out);
    routing::evaluate(context, out);
    network_policy::evaluate(context, out);
    cilium_policy::evaluate(context, out);
    mesh_access::evaluate(context, out);
    mesh_routes::evaluate(context, out);
    config::evaluate(context, out);
    storage::evaluate(context, out);
    access::evaluate(context, out);
    admission::evaluate(context, out);
    crd::evaluate(context, out);
    namespace::evaluate(context, out);
    cluster::evaluate(context, out);
    sealed_secret::evaluate(context, out);
    alerts::evaluate(context, out);
    argo_project::evaluate(context, out);
    custom::evaluate(context, out);
    neighbors::evaluate(context, out);
    // These come last, because they lower what the other rules only feared.
    load_balancer::evaluate(context, out);
    moved_group::evaluate(context, out);
    replaced_routes::evaluate(context, out);
    embedded_pods::evaluate(context, out);
    evidence::evaluate(context, out);
    cluster::lower_default_requests(context, out);
}
