//! Why an application, or a part of it, cannot be built.

use std::fmt::Display;

pub(super) type Built<T> = Result<T, Failure>;

/// Makes the effect of one application unknown.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Failure {
    /// Goes into the plan, so it must be the same on every machine.
    pub(super) reason: String,
    /// What a program or server said, or the next step. Only displayed.
    pub(super) detail: String,
    pub(super) blame: Blame,
}

/// Whether the controller meets a failure too.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Blame {
    /// Nothing tells.
    Unknown,
    /// It is about a download or a plugin, which the controller may well have.
    External,
    /// The files are wrong.
    Files,
    /// Kustomize or Helm refuses what it was given.
    Program,
}

impl Failure {
    pub(super) fn new(reason: impl Into<String>) -> Self {
        Self { reason: reason.into(), detail: String::new(), blame: Blame::Unknown }
    }

    /// A failure that the controller meets too.
    pub(super) fn in_files(reason: impl Into<String>) -> Self {
        Self { blame: Blame::Files, ..Self::new(reason) }
    }

    pub(super) fn is_external(&self) -> bool {
        self.blame == Blame::External
    }

    /// Whether the message of Kustomize or Helm is one that no missing part of a build can cause.
    pub(super) fn occurs_despite_gaps(&self) -> bool {
        const MESSAGES: [&str; 3] = [
            "an already registered id",
            "invalid Kustomization: json: unknown field",
            // Helm parses all templates before it runs one.
            "helm failed: parse error at (",
        ];
        MESSAGES.iter().any(|words| self.detail.contains(words))
    }

    /// The reason with its detail.
    pub(super) fn describe(&self) -> String {
        match self.detail.as_str() {
            "" => self.reason.clone(),
            detail => format!("{} ({detail})", self.reason),
        }
    }

    pub(super) fn external(reason: impl Into<String>) -> Self {
        Self { blame: Blame::External, ..Self::new(reason) }
    }

    pub(super) fn missing(path: &str) -> Self {
        Self::in_files(format!("{path} does not exist"))
    }

    pub(super) fn because(self, detail: impl Display) -> Self {
        Self { detail: detail.to_string(), ..self }
    }
}
