//! Finds the targets that a project file belongs to.

use std::collections::BTreeSet;

use countersign_core::document::ids::Label;
use countersign_manifest::document::edited_file;
use countersign_manifest::document::effect::FileChange;
use countersign_plan::check::directory::edited_objects;
use countersign_project::config::{Config, TargetPath};
use countersign_project::trusted::Trusted;
use countersign_verify::rules::Need;

use super::{ChangedFile, TargetName};

/// A target that a file belongs to.
#[derive(Clone, Debug)]
pub struct Owner<'c> {
    /// The environment.
    pub environment: &'c Label,
    /// The target's name.
    pub name: &'c Label,
    /// The target's folder. For a cluster, the folder of its manifests.
    pub folder: &'c TargetPath,
    /// The file's path relative to that folder.
    pub path: String,
}

impl Owner<'_> {
    /// The environment and the target's name.
    pub fn target(&self) -> TargetName {
        (self.environment.clone(), self.name.clone())
    }
}

/// The targets that own a file, given its path in the project. Among nested targets, the one that
/// reads the file owns it. If all of them `exclude` it, the innermost does, because a deployment
/// tool may still read it. There are several owners only if targets share a folder: for different
/// namespaces, or as a folder and a cluster.
pub fn owners<'c>(config: &'c Config, path: &str) -> Vec<Owner<'c>> {
    let mut found: Vec<((bool, usize), Owner<'c>)> = Vec::new();
    for (environment, name, target) in config.all_targets() {
        let Some(folder) = target.folder() else { continue };
        let directory = target.as_directory();
        let Some(inner) = strip_prefix_ignore_case(&folder.prefix(), path) else { continue };
        if directory.map_or_else(|| is_unreserved(path), |target| target.owns(&inner)) {
            let holds = directory.is_none_or(|target| target.includes(&inner, false));
            let rank = (holds, folder.prefix().len());
            found.push((rank, Owner { environment, name, folder, path: inner }));
        }
    }
    let first = found.iter().map(|(rank, _)| *rank).max();
    found.retain(|(rank, _)| Some(*rank) == first);
    found.into_iter().map(|(_, owner)| owner).collect()
}

/// Of folders that share a file, keeps those whose scope has every object of the edit. If there is
/// none, all stay, and planning names the object.
pub(super) fn retain_in_scope(owners: &mut Vec<Owner<'_>>, config: &Config, edit: &FileChange) {
    if owners.len() < 2 {
        return;
    }
    let objects = edited_objects(std::slice::from_ref(edit), &Clone::clone).unwrap_or_default();
    let in_scope = |owner: &Owner<'_>| {
        let target = config.target(owner.environment, owner.name).ok()?.as_directory()?;
        let mut ids = objects.iter().map(|one| one.resource.id());
        Some(ids.all(|id| edited_file::is_plain(&id) || target.covers(&id)))
    };
    if owners.iter().any(|owner| in_scope(owner) == Some(true)) {
        owners.retain(|owner| in_scope(owner) != Some(false));
    }
}

/// Whether the edit of a shared file needs more of its environments than one plan of a directory speaks for:
/// by their `paths`, or because each deploys a manifest to its default namespace.
pub(super) fn needs_several_owners(file: &ChangedFile, prefix: &str, rules: &Trusted) -> bool {
    let config = &rules.config;
    let mut owners = owners(config, &file.path);
    let directory_of =
        |owner: &Owner<'_>| config.target(owner.environment, owner.name).ok()?.as_directory();
    let environments = BTreeSet::from_iter(owners.iter().map(|owner| owner.environment));
    if environments.len() < 2 || owners.iter().any(|owner| directory_of(owner).is_none()) {
        return false;
    }
    let Ok(edit) = file.masked() else { return false };

    let objects = edited_objects(std::slice::from_ref(&edit), &Clone::clone).unwrap_or_default();
    for object in objects.iter().filter(|object| object.resource.group() != edited_file::GROUP) {
        let deployers = owners.iter().filter(|owner| {
            directory_of(owner)
                .is_some_and(|target| target.covers(&target.place(&object.resource).id()))
        });
        if BTreeSet::from_iter(deployers.map(|owner| owner.environment)).len() > 1 {
            return true;
        }
    }

    let need = rules.for_verifier(prefix).need(&format!("{prefix}{}", file.path));
    let Need::Quorums(mut wanted) = need else { return false };
    wanted.retain(|environment| environments.contains(environment));
    retain_in_scope(&mut owners, config, &edit);
    owners.iter().all(|owner| wanted.iter().any(|environment| environment != owner.environment))
}

fn is_unreserved(path: &str) -> bool {
    // A path that is not a valid target path cannot be a reserved one.
    TargetPath::try_from(path.to_owned()).map_or(true, |path| path.reserved().is_none())
}

/// Strips a folder prefix from a path. Ignores case, as some file systems do.
fn strip_prefix_ignore_case(prefix: &str, path: &str) -> Option<String> {
    let start = path.get(..prefix.len())?;
    let rest = path.get(prefix.len()..)?;
    (start.to_lowercase() == prefix.to_lowercase() && !rest.is_empty()).then(|| rest.to_owned())
}
