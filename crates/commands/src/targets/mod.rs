//! Connects to the kind of target that the configuration names.

pub mod connect;
pub(crate) mod source;
mod unreachable;
