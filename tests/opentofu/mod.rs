//! Root modules of OpenTofu and, where it is installed, Terraform: real programs with a small provider, whose
//! resources are files in a folder.

mod aws;
mod changed;
mod environment;
mod flags;
mod interrupted;
mod layouts;
mod policies;
mod proposals;
mod requests;
mod secrets;
mod end_to_end;
pub(crate) mod harness;
