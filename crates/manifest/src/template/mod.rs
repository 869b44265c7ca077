//! Offline analysis of CloudFormation templates: references, secrets and the desired state of each
//! resource. Performs no I/O.

pub mod resolve;
pub mod unpinned;
pub mod nested;
pub mod partition;
pub mod pointers;
pub mod references;
pub mod secrets;
pub mod diff;

pub use references::as_intrinsic;
pub use resolve::TemplateResolver;
