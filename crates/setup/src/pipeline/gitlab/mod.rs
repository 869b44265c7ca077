//! Predicts which of a team's own jobs GitLab runs for a push or a merge request.
//!
//! Sources: GitLab's `doc/ci/yaml`, and `lib/gitlab/ci/config/entry/{processable,policy}.rb`.

mod config;
mod event;
mod jobs;

pub(crate) use config::{MAIN_FILE, TeamConfig, adds_only_our_include};
pub(crate) use event::{Event, Likelihood, Trigger};
pub(crate) use jobs::TeamJob;
