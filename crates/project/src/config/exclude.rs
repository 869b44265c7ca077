//! Patterns with `.gitignore` semantics, as keys of the configuration.

use std::borrow::Cow;
use std::ops::Deref;

pub use countersign_verify::patterns::PatternError;
use countersign_verify::patterns::Patterns;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Patterns of files and folders. The verifier matches them; this adds their schema.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Exclude(Patterns);

impl Deref for Exclude {
    type Target = Patterns;

    fn deref(&self) -> &Patterns {
        &self.0
    }
}

impl TryFrom<Vec<String>> for Exclude {
    type Error = PatternError;
    fn try_from(patterns: Vec<String>) -> Result<Self, PatternError> {
        patterns.try_into().map(Self)
    }
}

impl From<Exclude> for Vec<String> {
    fn from(exclude: Exclude) -> Self {
        exclude.0.into()
    }
}

impl JsonSchema for Exclude {
    fn schema_name() -> Cow<'static, str> {
        "Exclude".into()
    }
    fn json_schema(generator: &mut schemars::SchemaGenerator) -> schemars::Schema {
        Vec::<String>::json_schema(generator)
    }
}
