//! Checks class, flags and blast radius against the numbered reference cases.

mod access;
mod alarms;
mod application_sources;
mod cloud_alarms;
mod content;
mod differences;
mod entrances;
mod evidence;
mod mesh;
mod neighbors;
mod routine_edits;
mod net_effect;
mod network_storage;
mod properties;
mod references;
mod removals;
mod repairs;
mod rows;
mod secret_keys;
mod sections_cluster;
mod sections_storage;
mod sections_traffic;
mod selections;
mod settings;
mod states;
pub(crate) mod harness;
mod workloads;
