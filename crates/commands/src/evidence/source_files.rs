//! Shows a model the files that targets are made from.

use countersign_manifest::document::effect::FileChange;
use countersign_manifest::secret_values;
use countersign_project::custody::masked::Masker;
use countersign_review::mask_file;

/// A file without its secrets; `None` if they cannot be found for sure.
pub fn masked_source(path: &str, source: &str, masker: &Masker) -> Option<String> {
    if masker.declared().is_withheld(path) {
        return None;
    }
    let (after, _) = secret_values::mask_edit(Some(source), None).ok()?;
    mask_file(&FileChange { path: path.to_owned(), before: None, after }, masker).after
}
