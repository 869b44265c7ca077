//! Reads policy folders, and runs the worker that evaluates them. A crash or a timeout is an error,
//! never a pass.

pub mod check;
pub mod evaluate;
pub mod folders;
