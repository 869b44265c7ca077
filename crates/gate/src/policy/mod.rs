//! Runs the worker that evaluates policies. A crash or a timeout is an error, never a pass.

pub mod check;
pub mod evaluate;
pub mod live_text;
mod recent_responses;
