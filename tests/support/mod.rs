//! Shared test helpers.

pub(crate) mod apply;
pub(crate) mod canary;
pub(crate) mod cargo;
pub(crate) mod cluster;
pub(crate) mod git;
pub(crate) mod git_http;
pub(crate) mod http;
pub(crate) mod in_process;
pub(crate) mod crash;
pub(crate) mod tcp_server;
pub(crate) mod keys;
pub(crate) mod kubelet;
pub(crate) mod localstack;
pub(crate) mod programs;
pub(crate) mod project;
pub(crate) mod proposal;
pub(crate) mod proxy;
pub(crate) mod random;
pub(crate) mod secret;
pub(crate) mod shell_calls;
pub(crate) mod ssh_agent;
pub(crate) mod stacks;
pub(crate) mod state_server;
pub(crate) mod tls;
pub(crate) mod trust;
pub(crate) mod tunnel;
