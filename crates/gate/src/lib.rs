//! Every verdict: whether a plan may be applied, and the apply that consumes that permission.
//! Reaches a target only through the traits [`observe::Preview`] and [`apply::Execute`].
//!
//! An internal crate of the `countersign` program: any release may change its interface.

pub mod observe;
pub mod policy;
mod gate;
pub mod apply;

pub use gate::*;
