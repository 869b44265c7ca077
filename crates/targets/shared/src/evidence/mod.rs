//! Facts about a live system, for a person, an agent or a model. Targets gather them read-only;
//! this module ranks them, fits them to a budget and masks them.

mod fields;
pub mod findings;
mod inventory;
mod report;
pub mod log_groups;
pub mod object;
mod rank;

use std::collections::BTreeSet;

use countersign_manifest::document::operation::ResourceRef;
use countersign_project::secrets::values;
use serde_json::Value;

pub use countersign_project::config::EvidenceKind as Source;
pub use inventory::{FoundObject, Inventory, ObjectQuery};
pub use report::{Evidence, EvidenceHeader, FactIds, estimate_tokens, has_placeholder};

/// A Secret also has host and user names. Hiding those everywhere would hide the objects so named.
pub fn is_unlike_a_name(secret: &str) -> bool {
    let is_words = secret.bytes().all(|c| c.is_ascii_lowercase() || b"-./_".contains(&c));
    values::is_distinctive(secret) && !is_words
}

/// What the user wants to know.
#[derive(Clone, Debug, Default)]
pub struct Question {
    /// The question as typed; may be empty.
    pub text: String,
    /// Objects of interest, as full or partial `Kind/namespace/name`; empty for all in scope.
    pub about: Vec<String>,
    /// Whether API calls that cost money are allowed.
    pub with_cost: bool,
    /// The files and folders of the project that Git ignores. Their objects are left out.
    pub ignored: Vec<String>,
}

impl Question {
    /// Whether it is about an object of this kind, namespace and name.
    pub fn is_about(&self, kind: &str, namespace: &str, name: &str) -> bool {
        let is_kind = |word: &str| {
            countersign_render::schema::kind_names::matches(
                word.split('.').next().unwrap_or(word),
                "",
                kind,
            )
        };
        self.about.iter().any(|about| {
            let parts: Vec<&str> = about.split('/').filter(|part| !part.is_empty()).collect();
            match parts.as_slice() {
                [only] => *only == name,
                [space, one] if *space == namespace => *one == name,
                [of, one] => is_kind(of) && *one == name,
                [.., of, space, one] => is_kind(of) && *space == namespace && *one == name,
                [] => false,
            }
        })
    }
}

/// What a fact helps to explain.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Topic {
    /// What does not work.
    Broken,
    /// What was changed.
    Changed,
    /// Load and resource shortages.
    Slow,
    /// Who can reach what.
    Exposed,
    /// What depends on what.
    Connected,
    /// Resources that appear unused.
    Unused,
    /// What money is spent on.
    Cost,
    /// Which objects and files there are.
    Index,
}

impl Topic {
    /// The section title.
    pub fn title(self) -> &'static str {
        match self {
            Self::Broken => "What is broken",
            Self::Changed => "What changed",
            Self::Slow => "Workloads and their load",
            Self::Exposed => "What can be reached",
            Self::Connected => "What uses each object",
            Self::Unused => "What seems unused",
            Self::Cost => "Cost",
            Self::Index => "What there is",
        }
    }
}

/// One observation. Its text is raw, and is masked before it leaves the program.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fact {
    /// An identifier such as `pod/shop/web-7c9`.
    pub id: String,
    /// What it helps to explain.
    pub topic: Topic,
    /// What kind of evidence it is.
    pub source: Source,
    /// Severity, from 0 (healthy) to 9 (outage).
    pub weight: u8,
    /// Whether the question is about the object.
    pub is_asked_for: bool,
    /// A one-line summary, made of our own text and object names.
    pub line: String,
    /// Further lines, omitted if the budget is tight.
    pub details: Vec<String>,
    /// Whether the details are untrusted: written by programs or anyone who can reach them.
    pub is_quoted: bool,
}

impl Fact {
    /// A fact that the system itself states.
    pub fn new(
        topic: Topic,
        source: Source,
        id: impl Into<String>,
        line: impl Into<String>,
    ) -> Self {
        Self {
            id: id.into(),
            topic,
            source,
            weight: 0,
            is_asked_for: false,
            line: line.into(),
            details: Vec::new(),
            is_quoted: false,
        }
    }
}

/// Something that could not be read.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ReadFailure {
    /// What could not be read.
    pub what: String,
    /// The reason.
    pub because: String,
}

/// The facts gathered from a target.
#[derive(Clone, Debug, Default)]
pub struct FactSet {
    /// Facts, in any order.
    pub facts: Vec<Fact>,
    /// What could not be read, and so is unknown rather than absent.
    pub missing: BTreeSet<ReadFailure>,
    /// The Secrets that could not be read, so that their values may be in logs, events and status.
    pub unmasked_secrets: BTreeSet<String>,
    /// For a question about cost, all that may have a price. These values are never shown.
    pub billable: Vec<(ResourceRef, Value)>,
}

impl FactSet {
    /// Records that something could not be read.
    pub fn record_failure(&mut self, what: impl Into<String>, because: impl Into<String>) {
        self.missing.insert(ReadFailure { what: what.into(), because: because.into() });
    }

    /// Merges `other` into this set.
    pub fn append(&mut self, other: Self) {
        self.facts.extend(other.facts);
        self.missing.extend(other.missing);
        self.unmasked_secrets.extend(other.unmasked_secrets);
        self.billable.extend(other.billable);
    }
}
