//! Detects changes under a folder from names, sizes and modification times. Suitable for triggering
//! a refresh, not for security decisions.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::path::Path;

use ignore::WalkBuilder;

/// Maximum number of entries to scan. Changes to further entries go unnoticed.
const MAX_ENTRIES: usize = 200_000;

/// A hash that changes when the folder's contents do. Skips `besides` and anything that
/// `.gitignore` excludes.
pub fn fingerprint(folder: &Path, besides: Option<&Path>) -> u64 {
    let besides = besides.map(Path::to_owned);
    let mut walk = WalkBuilder::new(folder);
    walk.hidden(false).require_git(false).sort_by_file_name(std::cmp::Ord::cmp);
    walk.filter_entry(move |entry| {
        entry.file_name() != ".git" && besides.as_deref() != Some(entry.path())
    });
    let mut hasher = DefaultHasher::new();
    for entry in walk.build().take(MAX_ENTRIES).filter_map(Result::ok) {
        entry.path().hash(&mut hasher);
        // Skip folder timestamps, which also change when an ignored file is added.
        if let Some(found) = entry.metadata().ok().filter(|found| !found.is_dir()) {
            (found.len(), found.modified().ok()).hash(&mut hasher);
        }
    }
    hasher.finish()
}

#[cfg(test)]
mod tests {
    use super::fingerprint;

    #[test]
    fn changes_only_when_included_files_change() {
        let folder = tempfile::tempdir().unwrap();
        let path = |name: &str| folder.path().join(name);
        std::fs::create_dir(path("plans")).unwrap();
        std::fs::write(path("a"), "1").unwrap();
        std::fs::write(path(".gitignore"), "*.log\n").unwrap();
        let look = || fingerprint(folder.path(), Some(&path("plans")));
        let first = look();
        std::fs::write(path("x.log"), "1").unwrap();
        std::fs::write(path("plans/x"), "1").unwrap();
        assert_eq!(look(), first);
        std::fs::write(path("a"), "22").unwrap();
        assert_ne!(look(), first);
    }
}
