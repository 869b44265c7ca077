//! The lines that `plan -json` and `apply -json` print.

use serde::Deserialize;
use serde_json::Value;

use super::failure::Diagnostic;

/// One output line. Unused fields are ignored.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct Event {
    /// What happened: `apply_start`, `diagnostic` ...
    #[serde(rename = "type")]
    pub kind: String,
    /// The resource operation that the event is about.
    pub hook: Option<Hook>,
    /// An error or a warning.
    pub diagnostic: Option<Diagnostic>,
}

/// An action on one resource.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct Hook {
    /// The object.
    pub resource: Address,
    /// `create`, `update`, `delete` ...
    pub action: String,
    /// The ID reported by the provider, if any.
    id_value: Value,
    /// How long the action has been running.
    pub elapsed_seconds: f64,
}

/// The address of an object.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct Address {
    /// The full address, including module path and instance key.
    pub addr: String,
    /// Its type.
    pub resource_type: String,
}

impl Event {
    /// Parses a line; `None` if it is not an event.
    pub(super) fn parse(line: &[u8]) -> Option<Self> {
        serde_json::from_slice(line).ok()
    }
}

impl Hook {
    /// The object's ID; `None` if the provider reports none.
    pub fn id(&self) -> Option<&str> {
        self.id_value.as_str().filter(|id| !id.is_empty())
    }
}
