//! Exports a commit's trusted side (configuration, trust root, policies and standing approvals) to a
//! scratch folder, so that the commit need not be checked out.

use countersign_project::config::{Config, ConfigError};
use countersign_project::files::{Scratch, read_path};
use countersign_project::git::ObjectId;
use countersign_project::standing;

use super::WorkTree;
use super::error::RequestError;

/// Maximum number of bytes read for each exported path.
const MAX_BYTES: u64 = 64 << 20;

/// Writes the trusted side of a commit into an empty folder.
///
/// # Errors
/// [`RequestError`].
pub fn export_trusted_side(
    tree: &WorkTree,
    commit: &ObjectId,
    to: &Scratch,
) -> Result<(), RequestError> {
    for file in ["countersign.toml", "trust.json"] {
        export_path(tree, commit, &format!("{}{file}", tree.prefix()), to)?;
    }
    // Errors in the configuration are reported when it is loaded.
    let text = read_path(&to.path().join("countersign.toml"), MAX_BYTES).unwrap_or_default();
    let config: Result<Config, ConfigError> = Config::parse(&String::from_utf8_lossy(&text));
    for bundle in config.map(|config| config.policy.bundles).unwrap_or_default() {
        export_path(tree, commit, &format!("{}{}", tree.prefix(), bundle.path), to)?;
    }
    // Anybody can merge files there. What cannot be exported allows nothing, and stops no check.
    let _no_standing_approval =
        export_path(tree, commit, &format!("{}{}", tree.prefix(), standing::FOLDER), to);
    Ok(())
}

/// Exports the files that a commit has at or under a path.
///
/// # Errors
/// [`RequestError`].
pub fn export_path(
    tree: &WorkTree,
    commit: &ObjectId,
    path: &str,
    to: &Scratch,
) -> Result<(), RequestError> {
    let repository = tree.repository();
    let mut entries = repository.tree(commit, Some(path))?;
    entries.retain(|entry| entry.kind.is_file());
    let ids: Vec<ObjectId> = entries.iter().map(|entry| entry.id.clone()).collect();
    for (entry, bytes) in entries.iter().zip(repository.blobs(&ids, MAX_BYTES)?) {
        let bytes = bytes.ok_or_else(|| RequestError::MissingBlob(entry.id.to_string()))?;
        to.write(entry.path.strip_prefix(tree.prefix()).unwrap_or(&entry.path), &bytes)?;
    }
    Ok(())
}
