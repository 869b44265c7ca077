//! Parses proposals for tests.

use countersign_change::proposal::read;
use countersign_change::proposal::{Defaults, Source};
use countersign_manifest::document::proposal::Proposal;
use countersign_project::config::Limits;

use super::trust::label;

/// Defaults that set only the project and its planner.
pub(crate) fn defaults(project: &str) -> Defaults {
    Defaults {
        project: label(project),
        planner: label("planner"),
        name: None,
        environment: None,
        target: None,
        only_target: None,
        requested_by: None,
        stack: None,
        has_default_namespace: false,
        wait: None,
        namespace: None,
        not_secret: Default::default(),
    }
}

/// Parses a proposal that must be valid.
pub(crate) fn parse_proposal(project: &str, text: String) -> Proposal {
    let source = Source { name: "p".to_owned(), bytes: text.into_bytes() };
    read(&[source], &defaults(project), &Limits::default()).unwrap().proposal
}
