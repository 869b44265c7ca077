//! Turns a change into the edits that the plan of each folder or cluster is made from.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use countersign_core::document::ids::Label;
use countersign_core::document::source_edit::SourceEdit;
use countersign_manifest::document::effect::FileChange;
use countersign_manifest::{object, parallel};
use countersign_project::config::{Config, Target};
use countersign_render::will_not_apply::Origin;

use super::new_entry_points::NewEntryPoint;
use super::owner::{
    deployers, ensure_same_objects, may_plan, owners, required_planners, retain_in_scope,
};
use super::plain_files::{changes_no_object, ensure_content_change};
use super::{ChangeSet, ChangedFile, RequestError, TargetName};

/// The edits to one target.
#[derive(Clone, Debug)]
pub struct TargetEdits {
    /// The environment whose quorum decides.
    pub environment: Label,
    /// The target's name.
    pub target: Label,
    /// The plain or built files, sorted by their path below the target's folder. As in a plan, they
    /// have placeholders for secret values.
    pub files: Vec<FileChange>,
    /// The diffs that the plan binds beside them.
    pub sources: Vec<SourceEdit>,
    /// The files to check for what will not apply.
    pub origin: Origin,
}

impl TargetEdits {
    /// No edits, for a target that is planned as a whole.
    pub fn none((environment, target): TargetName) -> Self {
        Self {
            environment,
            target,
            files: Vec::new(),
            sources: Vec::new(),
            origin: Origin::default(),
        }
    }

    /// The environment and the target.
    pub fn name(&self) -> TargetName {
        (self.environment.clone(), self.target.clone())
    }
}

impl ChangeSet {
    /// The edits of each `wanted` target that needs a plan. If several targets share a folder, a file
    /// goes to its [`required_planners`], or else to the first wanted owner that has its objects in scope.
    ///
    /// # Errors
    /// No plan can hold one of the edits.
    pub fn edits(
        &self,
        config: &Config,
        wanted: &dyn Fn(&TargetName) -> bool,
    ) -> Result<Vec<TargetEdits>, RequestError> {
        let mut by_target = Vec::from_iter(self.plain_edits(config, wanted)?);
        by_target.retain(|(name, _)| !self.has_only_layout_edits(name, config));
        for (name, built) in self.built.iter().filter(|(name, _)| wanted(name)) {
            let Ok(target) = config.target(&name.0, &name.1) else { continue };
            // What a chart gives also depends on its cluster, so equal builds do not settle it.
            let is_touched_release =
                target.is_release() && built.reads.is_some() && !self.is_unbuilt(name);
            if !built.files.is_empty() || is_touched_release {
                let folder = target.source_folder().map(|folder| folder.prefix());
                by_target.push((name.clone(), built.edits(&folder.unwrap_or_default())?));
            }
        }
        let edits = by_target.into_iter().map(|(name, mut files)| {
            files.sort_by(|a, b| a.path.cmp(&b.path));
            let origin = self.origin_of_edits(&name, &files, config);
            TargetEdits {
                files,
                sources: self.source_edits_of(&name),
                origin,
                ..TargetEdits::none(name)
            }
        });
        Ok(edits.collect())
    }

    fn origin_of_edits(&self, name: &TargetName, files: &[FileChange], config: &Config) -> Origin {
        if let Some(built) = self.built.get(name) {
            return self.origin(&built.sources, Arc::clone(&built.report));
        }
        let folder = config.target(&name.0, &name.1).ok().and_then(Target::folder);
        let folder = folder.map(|folder| folder.prefix()).unwrap_or_default();
        let paths = files.iter().map(|file| format!("{}{folder}{}", self.prefix, file.path));
        self.origin(&paths.collect(), Arc::default())
    }

    fn plain_edits(
        &self,
        config: &Config,
        wanted: &dyn Fn(&TargetName) -> bool,
    ) -> Result<BTreeMap<TargetName, Vec<FileChange>>, RequestError> {
        let files: Vec<_> = self
            .files
            .iter()
            .filter(|file| !config.requests.exempt.matches(&file.path, false))
            .filter(|file| deployers(config, &file.path).iter().any(|one| wanted(&one.target())))
            .collect();
        // Masking parses both versions of each file.
        let read = parallel::map(&files, |file| (file.masked(), required_planners(config, file)));
        let mut by_target: BTreeMap<TargetName, Vec<FileChange>> = BTreeMap::new();
        for (file, (edit, mut planners)) in files.into_iter().zip(read) {
            let mut owners = owners(config, &file.path);
            if !owners.iter().chain(&planners).any(|one| wanted(&one.target())) {
                continue;
            }
            self.ensure_plannable(file)?;
            let edit = edit?;
            // A file that only stops being executable has no edit.
            if edit.before == edit.after {
                continue;
            }
            if planners.is_empty() {
                retain_in_scope(&mut owners, &edit);
                planners.extend(owners.into_iter().find(|owner| wanted(&owner.target())));
            }
            planners.retain(|one| wanted(&one.target()));
            if planners.len() > 1 {
                ensure_same_objects(&planners, file, config)?;
            }
            for planner in planners {
                let edits = by_target.entry(planner.target()).or_default();
                edits.push(FileChange { path: planner.path, ..edit.clone() });
            }
        }
        Ok(by_target)
    }

    fn ensure_plannable(&self, file: &ChangedFile) -> Result<(), RequestError> {
        if file.unplannable_reason.is_none() {
            return Ok(());
        }
        let path = format!("{}{}", self.prefix, file.path);
        let difference = self.differences.iter().find(|difference| difference.path == path);
        difference.map_or(Ok(()), |difference| ensure_content_change(&file.path, difference))
    }

    /// Whether a side of a built target cannot be built.
    pub fn is_unbuilt(&self, name: &TargetName) -> bool {
        self.texts.iter().any(|text| text.name() == *name)
    }

    /// Whether the manifests of a cluster are edited, and no object changes. The cluster has no plan
    /// for that, so such edits are signed as sources alone.
    pub fn has_only_layout_edits(&self, name: &TargetName, config: &Config) -> bool {
        let is_cluster = config.target(&name.0, &name.1).is_ok_and(is_plain_cluster);
        if !config.sign_sources || !is_cluster {
            return false;
        }
        let own = self.files.iter().filter(|file| {
            may_plan(config, name, file) && !config.requests.exempt.matches(&file.path, false)
        });
        let edits: Option<Vec<FileChange>> = own
            .map(|file| file.masked().ok().filter(|_| file.unplannable_reason.is_none()))
            .collect();
        edits.is_some_and(|edits| changes_no_object(&edits))
    }

    /// Says which entry points change although no target declares them, if any do.
    pub fn new_entry_points_notice(&self, config: &Config) -> Option<String> {
        let names: BTreeSet<String> =
            self.new_entry_points.iter().map(NewEntryPoint::name).collect();
        let consequence = if config.sign_sources {
            "so it counts as a change of every environment"
        } else {
            "so no plan covers this"
        };
        // A comment cuts a long text, and the advice is at its end.
        let more = if names.len() > 2 { " and more" } else { "" };
        (!names.is_empty()).then(|| {
            format!(
                "The change affects what {}{more} deploys. No target declares that, {consequence}. `countersign doctor` prints the target to add. If nothing deploys it, list it in `not-deployed`.",
                Vec::from_iter(names.into_iter().take(2)).join(", ")
            )
        })
    }

    /// Edited manifests that no target reads and that no plan will have, relative to the project.
    pub fn strays(&self, config: &Config) -> Vec<String> {
        let is_read = |path: &str| {
            let mut reads = self.built.values().filter_map(|built| built.reads.as_ref());
            reads.any(|reads| reads.reads(path))
        };
        let unread = self.differences.iter().map(|one| &one.path).filter(|path| !is_read(path));
        let paths = unread.filter_map(|path| path.strip_prefix(&self.prefix));
        let strays = paths.filter(|path| {
            looks_like_manifest(path)
                && owners(config, path).is_empty()
                && !config.requests.exempt.matches(path, false)
        });
        strays.filter(|_| !config.sign_sources).map(str::to_owned).collect()
    }
}

/// Whether a target is a cluster whose objects are in plain manifests.
pub(super) fn is_plain_cluster(target: &Target) -> bool {
    target.as_cluster().is_some() && target.folder().is_some()
}

/// Whether a file looks like a manifest that was meant to be in a target.
fn looks_like_manifest(path: &str) -> bool {
    let name = path.rsplit('/').next().unwrap_or(path);
    let own = ["plans/", "policies/", "standing-approvals/", "."]
        .iter()
        .any(|start| path.starts_with(start));
    object::is_manifest_name(name) && !own && path != "trust.json"
}
