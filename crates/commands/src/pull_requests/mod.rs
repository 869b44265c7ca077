//! What the commands read about pull requests from the remote.

pub mod authors;
pub(crate) mod key_recovery;
pub mod merged_records;
pub mod open_requests;
pub mod own_clone;
pub(crate) mod own_runner;
pub mod rejections;
pub mod upstream;
pub mod web_address;
