//! The clients of Kubernetes and AWS, and the ledger stores that use them. Independent of plans.
//!
//! An internal crate of the `countersign` program: any release may change its interface.
#![cfg_attr(
    not(feature = "default"),
    allow(unused, reason = "a part that was left out is all that needs it")
)]

#[cfg(feature = "aws")]
pub mod aws_credentials;
#[cfg(feature = "aws")]
pub mod aws_json;
#[cfg(feature = "kube-client")]
pub mod kubernetes;
#[cfg(any(feature = "ledger-kubernetes", feature = "ledger-object-store"))]
pub mod ledger;
