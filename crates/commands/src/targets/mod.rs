//! Connects to the kind of target that the configuration names.

pub mod scoped_variables;
pub(crate) mod source;
mod unreachable;
pub(crate) mod applied_record;
pub mod connect;
pub mod gitops;
pub mod kinds;
pub mod order;
pub mod reader;
pub(crate) mod release;
