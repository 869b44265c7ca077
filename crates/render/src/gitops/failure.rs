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
    /// Whether it is about a download or a plugin, which the controller may well have.
    pub(super) is_external: bool,
}

impl Failure {
    pub(super) fn new(reason: impl Into<String>) -> Self {
        Self { reason: reason.into(), detail: String::new(), is_external: false }
    }

    pub(super) fn external(reason: impl Into<String>) -> Self {
        Self { is_external: true, ..Self::new(reason) }
    }

    pub(super) fn missing(path: &str) -> Self {
        Self::new(format!("{path} does not exist"))
    }

    pub(super) fn because(self, detail: impl Display) -> Self {
        Self { detail: detail.to_string(), ..self }
    }
}
