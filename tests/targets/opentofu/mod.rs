//! Root modules of OpenTofu and, where it is installed, Terraform: real programs with a small provider, whose
//! resources are files in a folder.

mod answers;
mod aws;
mod changed;
mod complete;
mod differential;
mod drift;
mod environment;
mod flags;
mod habits;
mod interrupted;
mod layouts;
mod logins;
mod order;
mod policies;
mod proposals;
mod real_repositories;
mod relevance;
mod repository;
mod requests;
mod review;
mod saved;
mod secrets;
mod settings;
mod terragrunt;
mod end_to_end;
pub(crate) mod harness;
