//! Standing approvals, as people make and sign them. The gate decides what they cover.

pub mod manage;
pub mod obstacle;
pub mod request;
pub mod sources;
