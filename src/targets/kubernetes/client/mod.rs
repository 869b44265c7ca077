//! The Kubernetes API client. Requests are built without I/O and sent over one verified connection,
//! and failures are classified by [`StatusReason`].
//!
//! Reads and previews use [`Cluster`] and its [`DryRunClient`]. Writes need a [`Writer`], which
//! only the apply and ledger code may use (a test checks the sources).

mod cluster;
mod kubeconfig;
mod response;
mod ca_pin;
mod request;
mod managed_fields;
mod discovery;
mod list;
mod log;
mod status_reason;
mod compact_object;
mod in_cluster;
mod proxy;
mod access_review;
mod transport;
mod error_text;
mod write;

pub use access_review::Permission;
pub use cluster::{Cluster, DryRunClient, Identity};
pub use compact_object::Packed;
pub use discovery::{Kind, Kinds};
pub use in_cluster::Pod;
pub use kubeconfig::{Access, ConnectError};
pub use log::LogOf;
pub use managed_fields::{Managed, ManagedEntry, taken_out};
pub use proxy::Proxies;
pub use request::{Call, Change, FIELD_MANAGER, Place};
pub use response::{Answer, Cause, Failure, Reason, Refused, Unanswered};
pub use transport::LONGEST_ASKED;
pub use write::Writer;
