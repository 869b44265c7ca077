//! Checks the pipelines in `fixtures/pipelines`, and runs their shell steps against a bare
//! repository, each job on a fresh runner.

mod commit;
mod crash;
mod files;
mod ledger;
mod runner;
mod end_to_end;
mod harness;
