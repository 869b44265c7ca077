//! Finds the targets that a project file belongs to.

use std::collections::BTreeSet;

use countersign_core::document::ids::Label;
use countersign_manifest::document::edited_file;
use countersign_manifest::document::effect::FileChange;
use countersign_plan::check::directory::{EditedObject, edited_objects};
use countersign_project::config::{Config, DirectoryTarget, TargetPath};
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
    /// `None` for a cluster.
    pub(super) directory: Option<&'c DirectoryTarget>,
}

impl Owner<'_> {
    /// The environment and the target's name.
    pub fn target(&self) -> TargetName {
        (self.environment.clone(), self.name.clone())
    }

    fn includes_file(&self) -> bool {
        self.directory.is_none_or(|target| target.includes(&self.path, false))
    }

    fn rank(&self) -> (bool, usize) {
        (self.includes_file(), self.folder.prefix().len())
    }
}

/// The targets that own a file, given its path in the project. Among nested targets, the one that
/// reads the file owns it. If all of them `exclude` it, the innermost does, because a deployment
/// tool may still read it. There are several owners only if targets share a folder: for different
/// namespaces, or as a folder and a cluster.
pub fn owners<'c>(config: &'c Config, path: &str) -> Vec<Owner<'c>> {
    let mut found = enclosing_targets(config, path);
    let first = found.iter().map(Owner::rank).max();
    found.retain(|owner| Some(owner.rank()) == first);
    found
}

/// The targets whose deployers may read a file: its owners, and each outer directory that includes it.
/// An outer cluster is none of them, because it gets only the files that it owns.
pub fn deployers<'c>(config: &'c Config, path: &str) -> Vec<Owner<'c>> {
    let mut found = enclosing_targets(config, path);
    let first = found.iter().map(Owner::rank).max();
    found.retain(|one| {
        Some(one.rank()) == first || (one.directory.is_some() && one.includes_file())
    });
    found
}

fn enclosing_targets<'c>(config: &'c Config, path: &str) -> Vec<Owner<'c>> {
    let mut found = Vec::new();
    for (environment, name, target) in config.all_targets() {
        let Some(folder) = target.folder() else { continue };
        let directory = target.as_directory();
        let Some(inner) = strip_prefix_ignore_case(&folder.prefix(), path) else { continue };
        if directory.map_or_else(|| is_unreserved(path), |target| target.owns(&inner)) {
            found.push(Owner { environment, name, folder, path: inner, directory });
        }
    }
    found
}

/// Of folders that share a file, keeps those whose scope has every object of the edit. If there is
/// none, all stay, and planning names the object.
pub(super) fn retain_in_scope(owners: &mut Vec<Owner<'_>>, edit: &FileChange) {
    if owners.len() < 2 {
        return;
    }
    let objects = edited_objects(std::slice::from_ref(edit), &Clone::clone).unwrap_or_default();
    let in_scope = |owner: &Owner<'_>| {
        let target = owner.directory?;
        let mut ids = objects.iter().map(|one| one.resource.id());
        Some(ids.all(|id| edited_file::is_plain(&id) || target.covers(&id)))
    };
    if owners.iter().any(|owner| in_scope(owner) == Some(true)) {
        owners.retain(|owner| in_scope(owner) != Some(false));
    }
}

/// The directories that share a file, if its edit needs more of their environments than one plan speaks for:
/// by their `paths`, or because each deploys a manifest of it. Otherwise none.
pub(super) fn cosigning_directories(
    file: &ChangedFile,
    prefix: &str,
    rules: &Trusted,
) -> BTreeSet<TargetName> {
    let deployers = deployers(&rules.config, &file.path);
    let environments = BTreeSet::from_iter(deployers.iter().map(|one| one.environment));
    if environments.len() < 2 {
        return BTreeSet::new();
    }
    let Ok(edit) = file.masked() else { return BTreeSet::new() };

    let mut concerned = BTreeSet::new();
    if let Need::Quorums(by_paths) =
        rules.for_verifier(prefix).need(&format!("{prefix}{}", file.path))
    {
        concerned.extend(environments.into_iter().filter(|name| by_paths.contains(name)));
    }
    let objects = edited_objects(std::slice::from_ref(&edit), &Clone::clone).unwrap_or_default();
    // The plan of a cluster knows nothing of a directory's scope, so it cannot vouch for any content.
    let has_cluster = deployers.iter().any(|one| one.directory.is_none());
    for EditedObject { resource, .. } in &objects {
        let is_object = resource.group() != edited_file::GROUP;
        let deploys =
            |target: &DirectoryTarget| is_object && target.covers(&target.place(resource).id());
        let reached =
            deployers.iter().filter(|one| has_cluster || one.directory.is_some_and(deploys));
        concerned.extend(reached.map(|one| one.environment));
    }

    let mut planners = owners(&rules.config, &file.path);
    let has_one_owner = planners.len() == 1;
    retain_in_scope(&mut planners, &edit);
    let speaks_for_all =
        |owner: &Owner<'_>| concerned.iter().all(|name| *name == owner.environment);
    if planners.iter().any(speaks_for_all) {
        return BTreeSet::new();
    }
    // The plan of an only owner has the whole text.
    let has_text = |name| has_one_owner && planners.iter().any(|owner| owner.environment == name);
    let others =
        deployers.iter().filter(|one| one.directory.is_some() && !has_text(one.environment));
    others.map(Owner::target).collect()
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
