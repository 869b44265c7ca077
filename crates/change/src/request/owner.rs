//! Finds the targets that a project file belongs to.

use std::collections::BTreeSet;

use countersign_core::document::ids::Label;
use countersign_manifest::document::edited_file;
use countersign_manifest::document::effect::FileChange;
use countersign_manifest::document::operation::ResourceRef;
use countersign_manifest::kustomization::split;
use countersign_manifest::object::{display_id, with_default_namespace, without_ignored_namespace};
use countersign_plan::check::directory::{
    EditedObject, edited_objects, is_manifest_or_kustomization,
};
use countersign_project::config::{Config, DirectoryTarget, Target, TargetPath};
use countersign_project::trusted::Trusted;
use countersign_verify::rules::Need;

use super::{ChangedFile, RequestError, TargetName};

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

    /// Whether the object that a manifest names is in the target's scope.
    fn deploys(&self, named: &ResourceRef, config: &Config) -> bool {
        if let Some(directory) = self.directory {
            return directory.covers(&directory.place(named).id());
        }
        let cluster = config.target(self.environment, self.name).ok().and_then(Target::as_cluster);
        cluster.is_some_and(|cluster| {
            let placed = with_default_namespace(named, cluster.default_namespace());
            cluster.covers(&placed.unwrap_or_else(|| without_ignored_namespace(named)).id())
        })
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

/// The targets whose deployers may read a file: its owners, and each outer directory that does not
/// `exclude` it, even if it is hidden. An outer cluster is none of them: it gets only the files that it owns.
pub fn deployers<'c>(config: &'c Config, path: &str) -> Vec<Owner<'c>> {
    let mut found = enclosing_targets(config, path);
    let first = found.iter().map(Owner::rank).max();
    found.retain(|one| {
        Some(one.rank()) == first
            || one.directory.is_some_and(|target| !target.exclude.matches(&one.path, false))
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

/// The targets that each need a plan for the edit of a file which environments share, or a cluster and another
/// owner: those that deploy one of its objects. Each then gets its own class and policies, and no cluster is
/// left unapplied. If this is empty, the plan of one owner is enough.
pub fn required_planners<'c>(config: &'c Config, file: &ChangedFile) -> Vec<Owner<'c>> {
    let mut targets = deployers(config, &file.path);
    let rank_of_owners = targets.iter().map(Owner::rank).max();
    let is_owner = |target: &Owner<'_>| Some(target.rank()) == rank_of_owners;
    let clusters = targets.iter().filter(|one| one.directory.is_none()).count();
    let is_shared_source = clusters > 0 && targets.iter().filter(|one| is_owner(one)).count() > 1;
    let each_signs_text =
        config.sign_sources && (environments_of(&targets).len() > 1 || clusters > 1);
    if !is_shared_source && !each_signs_text {
        return Vec::new();
    }
    let objects = objects_of(file);
    targets.retain(|target| match objects.as_slice() {
        // Only the plan of a directory can hold a file such as a README.
        [] if clusters > 0 && !is_manifest_or_kustomization(split(&file.path).1) => {
            target.directory.is_some()
        }
        // The plan of a cluster stands for all its files that have no edited objects.
        [] => each_signs_text && target.directory.is_none(),
        objects => objects.iter().any(|object| target.deploys(&object.resource, config)),
    });
    // Outer directories cannot take an owner's place. Its plan names the object that is out of its scope.
    if targets.iter().any(is_owner) { targets } else { Vec::new() }
}

/// A plan holds the whole edit of a file, so each of its planners needs all edited objects in scope.
pub(super) fn ensure_same_objects(
    planners: &[Owner<'_>],
    file: &ChangedFile,
    config: &Config,
) -> Result<(), RequestError> {
    for EditedObject { resource, .. } in objects_of(file) {
        if let Some(other) = planners.iter().find(|one| !one.deploys(&resource, config)) {
            return Err(RequestError::MixedScopes {
                path: file.path.clone(),
                object: display_id(&resource.id()),
                target: format!("{}/{}", other.environment, other.name),
            });
        }
    }
    Ok(())
}

/// Whether the plan of a target may hold the edit of a file.
pub fn may_plan(config: &Config, target: &TargetName, file: &ChangedFile) -> bool {
    let required = required_planners(config, file);
    let planners = if required.is_empty() { owners(config, &file.path) } else { required };
    planners.iter().any(|planner| planner.target() == *target)
}

/// The directories that share a file and deploy none of its edited objects, if their environments must sign
/// it nevertheless: by their `paths`, or because a cluster has it too.
pub(super) fn cosigning_directories(
    file: &ChangedFile,
    prefix: &str,
    rules: &Trusted,
) -> BTreeSet<TargetName> {
    let deployers = deployers(&rules.config, &file.path);
    let mut concerned = environments_of(&deployers);
    if concerned.len() < 2 {
        return BTreeSet::new();
    }
    // The plan of a cluster knows nothing of a directory's scope, so it cannot vouch for any content.
    let has_cluster = deployers.iter().any(|one| one.directory.is_none());
    if !has_cluster {
        let need = rules.for_verifier(prefix).need(&format!("{prefix}{}", file.path));
        concerned
            .retain(|name| matches!(&need, Need::Quorums(by_paths) if by_paths.contains(name)));
    }

    let mut planners = required_planners(&rules.config, file);
    if planners.is_empty() {
        planners = owners(&rules.config, &file.path);
        if planners.iter().any(|owner| concerned.iter().all(|name| *name == owner.environment)) {
            return BTreeSet::new();
        }
        // Any of them may make the plan, so none is sure to have the text.
        if planners.len() > 1 {
            planners.clear();
        }
    }
    let without_text = &concerned - &environments_of(&planners);
    let directories = deployers.iter().filter(|one| one.directory.is_some());
    directories.filter(|one| without_text.contains(one.environment)).map(Owner::target).collect()
}

pub(super) fn environments_of<'c>(targets: &[Owner<'c>]) -> BTreeSet<&'c Label> {
    targets.iter().map(|target| target.environment).collect()
}

/// Empty if the edit cannot be read, and then no plan can hold it.
fn objects_of(file: &ChangedFile) -> Vec<EditedObject> {
    let Ok(edit) = file.masked() else { return Vec::new() };
    let mut objects = edited_objects(&[edit], &Clone::clone).unwrap_or_default();
    objects.retain(|object| object.resource.group() != edited_file::GROUP);
    objects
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
