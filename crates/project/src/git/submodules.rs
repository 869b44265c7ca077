//! Finds where the submodules of a commit come from.

use std::collections::BTreeMap;

use super::run::GitCommand;
use super::{GitError, ObjectId, Repository};

impl Repository {
    /// The URL of each submodule by its path, as `.gitmodules` in a commit or tree has it. Empty if
    /// that file is missing or malformed.
    ///
    /// # Errors
    /// [`GitError`].
    pub fn submodule_urls(&self, files: &ObjectId) -> Result<BTreeMap<String, String>, GitError> {
        let blob = format!("--blob={files}:.gitmodules");
        let call =
            GitCommand::new("git config", &["config", "--no-includes", &blob, "--list", "-z"]);
        let text = self.run(call)?.into_text().unwrap_or_default();
        let mut settings = BTreeMap::new();
        settings.extend(text.split('\0').filter_map(|entry| entry.split_once('\n')));
        let mut urls = BTreeMap::new();
        for (key, path) in &settings {
            if let Some(section) = key.strip_suffix(".path")
                && let Some(url) = settings.get(format!("{section}.url").as_str())
            {
                urls.insert((*path).to_owned(), (*url).to_owned());
            }
        }
        Ok(urls)
    }

    /// The clone of the submodule at `path`, if it is checked out and has this commit.
    pub fn checked_out_submodule(&self, path: &str, commit: &ObjectId) -> Option<Self> {
        super::name::check_path(path).ok()?;
        let folder = self.folder.join(path);
        // In an empty folder, Git would find this repository instead.
        if !folder.join(".git").exists() {
            return None;
        }
        let clone = Self::open(&folder, self.environment.clone()).ok()?;
        clone.contains(commit).ok()?.then_some(clone)
    }
}
