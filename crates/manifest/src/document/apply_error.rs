//! The record of why a change will not apply.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Something that a change newly breaks.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ApplyError {
    /// What refuses the change.
    pub cause: ApplyErrorCause,
    /// The edited file that causes it, from the root of the repository; empty if not known.
    pub file: String,
    /// The line in that file, from 1; 0 if not known.
    pub line: u32,
    /// The object or application, such as `Deployment shop/web`; empty for the whole target.
    pub subject: String,
    /// The id of that object's change; empty if the plan has none.
    pub change: String,
    /// What is wrong. Untrusted text.
    pub message: String,
}

/// What refuses a change.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "lowercase")]
pub enum ApplyErrorCause {
    /// The manifests cannot be built any more.
    Build,
    /// The schema of a chart refuses its values.
    Values,
    /// The API server refuses an object, or a file in the object does not parse.
    Object,
}

impl ApplyError {
    /// What the message says of an unknown field that the cluster does not store.
    pub const DROPPED_FIELD: &'static str = "unknown field, which Argo CD drops";

    /// Whether the cluster does not get the object.
    pub fn is_refusal(&self) -> bool {
        !self.is_in_embedded_file() && !self.is_dropped_field()
    }

    /// Whether the object is applied without an unknown field.
    pub fn is_dropped_field(&self) -> bool {
        self.message.contains(Self::DROPPED_FIELD)
    }

    /// Whether a file inside an object does not parse. The API server accepts such an object. The stored
    /// format has one cause for both, so this decodes the fixed parts of the message.
    pub fn is_in_embedded_file(&self) -> bool {
        self.message.contains(": is not valid ") && self.message.ends_with(" of that text)")
    }

    /// `file:line`, or as much of that as is known.
    pub fn place(&self) -> String {
        match self.line {
            0 => self.file.clone(),
            line => format!("{}:{line}", self.file),
        }
    }
}

/// Something that probably will not work, although the change may well apply.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct PlanWarning {
    /// What kind of thing it is.
    pub cause: PlanWarningCause,
    /// The object or application, such as `HelmRelease shop/web`; empty for the whole target.
    pub subject: String,
    /// What is wrong, and what to do. Untrusted text.
    pub message: String,
}

/// Follows the field in a warning with the cause [`PlanWarningCause::IgnoredField`].
const IS_IGNORED: &str = " is not updated by Argo CD, because of `ignoreDifferences`";

impl PlanWarning {
    /// The warning that the edit of a field is not applied.
    pub fn for_ignored_field(subject: String, field: &str) -> Self {
        let message = format!("{field}{IS_IGNORED}");
        Self { cause: PlanWarningCause::IgnoredField, subject, message }
    }

    /// The JSON pointer of that field. The stored format has it only in the message.
    pub fn ignored_field(&self) -> Option<&str> {
        let field = self.message.strip_suffix(IS_IGNORED);
        field.filter(|_| self.cause == PlanWarningCause::IgnoredField)
    }
}

/// How an error or a warning names an object: `Deployment shop/web`.
pub fn subject_of(kind: &str, namespace: &str, name: &str) -> String {
    match namespace {
        _ if kind.is_empty() || name.is_empty() => format!("{kind}{name}"),
        "" => format!("{kind} {name}"),
        _ => format!("{kind} {namespace}/{name}"),
    }
}

/// The kinds of [`PlanWarning`].
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub enum PlanWarningCause {
    /// A chart ignores a value.
    UnusedValue,
    /// Helm refuses an edited release, as it did before.
    RefusedValues,
    /// Helm refused a release before the change, so its old objects were never deployed.
    RepairedValues,
    /// An object does not fit a schema that the cluster probably has.
    SchemaMismatch,
    /// A chart reads values from the cluster, which a build does not have.
    ChartLookup,
    /// Flux ignores the edit of a chart until its version changes.
    UnreleasedChart,
    /// Flux applies the ciphertext of a Secret as its values.
    UndecryptedSecret,
    /// Flux or Argo CD leaves an edited object as it is.
    IgnoredEdit,
    /// Argo CD updates an object, but leaves one of its edited fields as it is.
    IgnoredField,
    /// Flux applies nothing of an application until it is resumed.
    Suspended,
}
