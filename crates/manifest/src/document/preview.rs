//! Records how the result of a change was previewed.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// How `after` was computed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum PreviewState {
    /// By the target itself.
    Server,
    /// By Countersign, over files.
    Local,
    /// Not possible until the change named in `by` is applied.
    Deferred,
    /// The target refuses it.
    Blocked,
    /// The target cannot preview the change.
    Unpreviewable,
}

/// Why a change could not be previewed normally, serialized as a string. Reasons that affect
/// behaviour have fixed values; others are free text.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(from = "String", into = "String")]
#[schemars(with = "String")]
pub enum Because {
    /// It was evaluated.
    #[default]
    Evaluated,
    /// Deferred: another change of the plan defines its kind.
    Kind,
    /// Deferred: another change of the plan creates its namespace.
    Namespace,
    /// Deferred: the old object must be deleted first.
    Replacement,
    /// A stack that is deleted has no change set.
    NoChangeSet,
    /// The templates differ, but the change set omits the change.
    AbsentFromChangeSet,
    /// Any other reason, as free text.
    Text(String),
}

impl Because {
    /// The variants with fixed values.
    const NAMED: [Self; 6] = [
        Self::Evaluated,
        Self::Kind,
        Self::Namespace,
        Self::Replacement,
        Self::NoChangeSet,
        Self::AbsentFromChangeSet,
    ];

    /// The serialized form.
    pub fn as_str(&self) -> &str {
        match self {
            Self::Evaluated => "",
            Self::Kind => "crd",
            Self::Namespace => "namespace",
            Self::Replacement => "replace",
            Self::NoChangeSet => "a deletion has no change set",
            Self::AbsentFromChangeSet => "absent from the change set",
            Self::Text(text) => text,
        }
    }

    /// Whether there is no reason, meaning that the preview succeeded.
    pub fn is_empty(&self) -> bool {
        self.as_str().is_empty()
    }
}

impl From<String> for Because {
    fn from(text: String) -> Self {
        let named = Self::NAMED.into_iter().find(|named| named.as_str() == text);
        named.unwrap_or(Self::Text(text))
    }
}

impl From<&str> for Because {
    fn from(text: &str) -> Self {
        text.to_owned().into()
    }
}

impl From<Because> for String {
    fn from(because: Because) -> Self {
        if let Because::Text(text) = because { text } else { because.as_str().to_owned() }
    }
}

impl std::fmt::Display for Because {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.as_str())
    }
}

/// How `after` was computed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Preview {
    /// Where it was evaluated.
    pub state: PreviewState,
    /// Why it could not be previewed; empty if it could.
    pub because: Because,
    /// Id of the change that a deferred preview depends on; otherwise empty.
    pub by: String,
}
