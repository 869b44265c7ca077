//! File contents before and after a change.

use std::collections::BTreeMap;

use countersign_core::document::ids::{Label, ResourceId};
use countersign_manifest::document::effect::FileChange;
use countersign_risk::objects::assessment::ChangeView;

use crate::check::directory::files::FilesError;

/// Applies changes to the old contents of files. It also gets the paths of new objects that do not
/// use the default path, and the default namespace.
pub type FileEditor = fn(
    &[ChangeView<'_>],
    BTreeMap<String, Option<String>>,
    &BTreeMap<ResourceId, String>,
    Option<&Label>,
) -> Result<Vec<WrittenFile>, FilesError>;

/// Contents of the files that a plan changes.
#[derive(Debug)]
pub enum FileTexts {
    /// The old contents, by path, and what derives the new ones. Only planning has an editor.
    Before(BTreeMap<String, Option<String>>, FileEditor),
    /// Old and new contents, as a plan states them.
    Signed(Vec<FileChange>),
    /// Old and edited contents, from which the changes are derived.
    Edited(Vec<FileChange>),
}

/// A file, and what changes in it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WrittenFile {
    /// The old and new contents.
    pub change: FileChange,
    /// The objects in it that change; empty for a file that only lists other files.
    pub ids: Vec<ResourceId>,
}
