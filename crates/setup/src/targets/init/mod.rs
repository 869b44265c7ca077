//! What `countersign init` needs from each kind of target, and what it offers them.

mod applications;
pub(crate) mod downloads;
mod file_kind;
pub(crate) mod not_deployed;
pub mod root_modules;
pub(crate) mod unreached;

use std::ffi::OsString;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use countersign_core::document::ids::Label;
use serde_json::Value;

/// The default name of a target that is not a folder.
pub(crate) const MAIN: &str = "main";

/// The surroundings of `init`.
pub(crate) struct Host<'h> {
    /// The base for relative paths.
    pub(crate) directory: PathBuf,
    pub(crate) environment: Vec<(OsString, OsString)>,
    /// An owner-only folder for temporary files.
    pub(crate) private: PathBuf,
    pub(crate) interrupted: Arc<AtomicBool>,
    pub(crate) tell: &'h mut dyn FnMut(Message<'_>),
}

/// What `init` tells the user while it looks at a target.
pub(crate) enum Message<'m> {
    Progress(&'m str),
    Warning(&'m str),
}

impl Host<'_> {
    /// The value of a variable that is set and not empty.
    pub(crate) fn variable(&self, name: &str) -> Option<String> {
        let (_, value) = self.environment.iter().find(|(known, _)| known == name)?;
        value.to_str().filter(|value| !value.is_empty()).map(str::to_owned)
    }
}

/// A target that `init` discovered, pinned to its identity if it has one.
pub(crate) trait DiscoveredTarget {
    /// The name to use if `main` is taken.
    fn name(&self) -> Option<Label>;
    /// The lines of countersign.toml.
    fn toml(&self, environment: &Label, name: &Label) -> String;
    /// Describes the target for display.
    fn describe(&self) -> String;
    /// Describes the target, including its name.
    fn describe_with_name(&self, name: &str) -> String {
        format!("target {name}: {}", self.describe())
    }
    /// Describes the target and its environment, for a new project.
    fn describe_with_environment(&self, environment: &Label) -> String {
        format!("environment {environment}, {}", self.describe_with_name(MAIN))
    }
    /// Describes the target as JSON.
    fn json(&self) -> Value;
    /// The command that comes next.
    fn next_command(&self) -> String;
    /// The instructions that precede the next command.
    fn instructions(&self) -> &'static str;
}
