//! Tests of `intake`: accepted input, and the locations and hints for refused input.

mod accepted;
mod answers;
mod gathering;
mod refused;
mod schema;
mod stacks;

use countersign_change::proposal::read;
use countersign_change::proposal::{Defaults, Intake, IntakeError, Source};
use countersign_manifest::diagnostic::Problem;
use countersign_project::config::Limits;

pub(crate) fn label(text: &str) -> countersign_core::document::ids::Label {
    text.parse().unwrap()
}

fn defaults() -> Defaults {
    crate::support::proposal::defaults("shop")
}

/// As the command line fills everything that manifests cannot say.
fn filled() -> Defaults {
    Defaults {
        name: Some(label("n")),
        environment: Some(label("prod")),
        target: Some(label("manifests")),
        ..defaults()
    }
}

fn source(text: impl Into<Vec<u8>>) -> Source {
    Source { name: "in.yaml".to_owned(), bytes: text.into() }
}

fn take(text: impl Into<Vec<u8>>, defaults: &Defaults) -> Result<Intake, IntakeError> {
    read(&[source(text)], defaults, &Limits::default())
}

fn problems(text: impl Into<Vec<u8>>) -> Vec<Problem> {
    take(text, &filled()).unwrap_err().problems
}

fn fixture(name: &str) -> Source {
    let path = std::path::Path::new(crate::REPOSITORY).join("fixtures/proposals");
    Source { name: name.to_owned(), bytes: std::fs::read(path.join(name)).unwrap() }
}

/// A Proposal with these operations, as lines of YAML.
fn proposal(operations: &str) -> String {
    format!("apiVersion: countersign/v1\nkind: Proposal\noperations:\n{operations}")
}
