//! Finds the changed paths whose diffs people must sign, and whose quorum that takes.
//!
//! Our builds and our reading of modules are imitations. So they only choose the environments: a
//! path that no target seems to read needs all of them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::Label;
use countersign_core::document::source_edit::{SourceEdit, SourceKind};
use countersign_manifest::document::plan::PlanDocument;
use countersign_project::config::{Config, Target};
use countersign_project::git::{Difference, Entry, EntryKind};
use countersign_project::trusted::Trusted;
use countersign_verify::path_change::{PathChange, Version};
use countersign_verify::records::PLAN_FILE;
use countersign_verify::rules::{Need, Rules};

use super::owner::{cosigning_directories, deployers, required_planners};
use super::plan_records::records_of_other_projects;
use super::source_change::{EditStyle, SourceChange};
use super::source_secrets::Secrecy;
use super::target_edits::is_plain_cluster;
use super::text_change::read_contents;
use super::{
    ChangeSet, ChangedFile, RequestError, TargetEdits, TargetName, WorkTree, owners,
    split_plan_path,
};

/// The unchanged lines around a hunk. With one, any edit that Git can merge with it leaves it as it is.
const CONTEXT: usize = 1;
/// The same where the diff is all that the review has. Those plans bind whole files anyway.
const CONTEXT_OF_UNKNOWN_EFFECT: usize = 3;

/// A changed path whose diff plans must have.
#[derive(Clone, Debug)]
pub struct ChangedSource {
    /// Its two versions.
    pub change: SourceChange,
    /// The built targets, root modules and clusters that are known to read it.
    pub readers: BTreeSet<TargetName>,
    /// The environments whose quorums must sign it. If targets have not been built, these are only
    /// the known ones.
    pub environments: BTreeSet<Label>,
    /// The environments of the plain folders that have it. Their plans hold its whole text.
    pub folders: BTreeSet<Label>,
    /// The plain directories that may deploy it, although the plan of another target may hold its text.
    pub(super) shared_by: BTreeSet<TargetName>,
    /// Whether it is an input of something that cannot be built.
    pub(super) has_unknown_effect: bool,
}

impl ChangedSource {
    /// The edit as a plan holds it.
    pub fn edit(&self) -> SourceEdit {
        self.change.edit(if self.has_unknown_effect { CONTEXT_OF_UNKNOWN_EFFECT } else { CONTEXT })
    }
}

impl ChangeSet {
    /// The diffs that a target's plan binds.
    pub fn source_edits_of(&self, target: &TargetName) -> Vec<SourceEdit> {
        self.sources_of(target).map(ChangedSource::edit).collect()
    }

    /// The diff of any changed path that needs a signature.
    pub fn edit_of(&self, path: &str) -> Option<SourceEdit> {
        match self.sources.get(path) {
            Some(source) => Some(source.edit()),
            None => self.versions.get(path).map(|change| change.edit(CONTEXT)),
        }
    }

    /// The versions of the edited files of a plain directory; none for any other target.
    pub fn plain_versions_of(&self, edits: &TargetEdits, config: &Config) -> Vec<&SourceChange> {
        let target = config.target(&edits.environment, &edits.target).ok();
        let directory = target.and_then(Target::as_directory).filter(|one| one.render.is_none());
        let Some(directory) = directory else { return Vec::new() };
        let prefix = format!("{}{}", self.prefix, directory.path.prefix());
        let paths = edits.files.iter().map(|file| format!("{prefix}{}", file.path));
        paths.filter_map(|path| self.versions.get(&path)).collect()
    }

    /// The changed paths that a target reads.
    pub fn sources_of(&self, target: &TargetName) -> impl Iterator<Item = &ChangedSource> {
        self.sources.values().filter(|source| source.readers.contains(target))
    }

    /// Whether an edit leaves the objects of an environment as they are: all its targets are rendered or
    /// plain manifests, and those that read the path come out the same. A target that was not built says
    /// nothing against that.
    pub fn leaves_unchanged(
        &self,
        environment: &Label,
        source: &ChangedSource,
        config: &Config,
    ) -> bool {
        let is_unchanged = |name: &Label, target: &Target| {
            let name = (environment.clone(), name.clone());
            let has_objects = (target.as_directory().is_some() || target.as_cluster().is_some())
                && target.render_command().is_none()
                && !target.is_release();
            let is_same = self.built.get(&name).is_some_and(|built| built.files.is_empty());
            has_objects
                && !self.is_unbuilt(&name)
                && !source.shared_by.contains(&name)
                && (is_same || !source.readers.contains(&name))
        };
        let targets = config.environments.get(environment).map(|known| &known.targets);
        !source.has_unknown_effect
            && !source.folders.contains(environment)
            && targets
                .is_some_and(|all| all.iter().all(|(name, target)| is_unchanged(name, target)))
    }

    /// Whether `plans` together have the diffs of the paths of `wanted`, and only diffs that fit. Their
    /// hunks may differ from those, if they were planned on another base.
    pub fn have_same_sources(&self, plans: &[&PlanDocument], wanted: &[SourceEdit]) -> bool {
        let mut planned: BTreeMap<&String, Vec<&SourceEdit>> = BTreeMap::new();
        for edit in plans.iter().flat_map(|plan| &plan.proposal.sources) {
            planned.entry(&edit.path).or_default().push(edit);
        }
        wanted.iter().all(|edit| planned.contains_key(&edit.path))
            && planned.iter().all(|(path, edits)| {
                self.versions.get(*path).is_some_and(|change| change.is_result_of(edits))
            })
    }

    pub(super) fn find_sources(
        &mut self,
        tree: &WorkTree,
        rules: &Trusted,
    ) -> Result<(), RequestError> {
        let config = &rules.config;
        self.sources.clear();
        if !config.sign_sources {
            return Ok(());
        }
        let mut candidates: Vec<Difference> =
            self.source_differences(tree, config).cloned().collect();
        // A file that the change turns into a rule is approved as one.
        candidates.retain(|difference| !self.rules.contains(&difference.path));
        let exempt = candidates.extract_if(.., |one| tree.is_exempt(&one.path, config));
        self.exempt.extend(exempt.map(|difference| difference.path));
        let mut readers: BTreeMap<String, BTreeSet<TargetName>> = candidates
            .iter()
            .map(|one| (one.path.clone(), self.readers_of(&one.path, config)))
            .collect_map();
        let of_new_entry_points: BTreeSet<String> =
            self.new_entry_points.iter().flat_map(|new| &new.built.sources).cloned().collect();
        let mut shared = BTreeMap::new();
        for file in &self.files {
            let directories = cosigning_directories(file, &self.prefix, rules);
            if !directories.is_empty() {
                shared.insert(format!("{}{}", self.prefix, file.path), directories);
            }
        }
        let is_read = |path: &str| {
            of_new_entry_points.contains(path)
                || shared.contains_key(path)
                || self.signed_as_sources.contains(path)
                || readers.get(path).is_some_and(|targets| !targets.is_empty())
        };
        let verifier = rules.for_verifier(&self.prefix);
        // The plan of a plain directory has the whole text, but speaks only for its own environment.
        let needs_only_plain_plans = |path: &str| {
            let folders = self.folders_of(path, config);
            !folders.is_empty()
                && !matches!(verifier.need(path), Need::Quorums(wanted) if !wanted.is_subset(&folders))
        };
        candidates.retain(|Difference { path, .. }| {
            is_read(path)
                || !(config.not_deployed.matches(path, false) || needs_only_plain_plans(path))
        });
        let unlisted = self.differences.iter().filter(|difference| !is_read(&difference.path));
        let unlisted = unlisted.filter(|difference| tree.is_source(&difference.path, config));
        self.records_of_others = records_of_other_projects(unlisted, tree, &self.before, config)?;
        candidates.retain(|difference| !self.records_of_others.contains(&difference.path));

        self.read_versions(&candidates, &verifier, tree, config)?;
        let unknown_inputs = self.inputs_of_unknown_effects();
        for Difference { path, .. } in candidates {
            let Some(change) = self.versions.get(&path).cloned() else { continue };
            if is_exempt_by_class(&path, change.before.as_ref(), change.after.as_ref(), config) {
                self.exempt.insert(path);
                continue;
            }
            let readers = readers.remove(&path).unwrap_or_default();
            let mut folders = self.folders_of(&path, config);
            let mut environments: BTreeSet<Label> =
                readers.iter().map(|(environment, _)| environment.clone()).collect();
            let shared_by = shared.remove(&path).unwrap_or_default();
            let is_unread = readers.is_empty() && self.not_built.is_empty() && shared_by.is_empty();
            if is_unread || of_new_entry_points.contains(&path) {
                environments = verifier.all_environments();
            }
            if let Need::Quorums(by_paths) = verifier.need(&path) {
                // What `paths` says is no guess, so it takes the place of "all".
                if is_unread && !of_new_entry_points.contains(&path) {
                    environments.clear();
                }
                environments.extend(by_paths);
            }
            if self.signed_as_sources.contains(&path) {
                // No plan of a directory has its text, and nothing tells whose objects it has.
                folders.clear();
                let targets = path.strip_prefix(&self.prefix).map(|path| deployers(config, path));
                environments.extend(targets.iter().flatten().map(|one| one.environment.clone()));
            }
            for (environment, _) in &shared_by {
                folders.remove(environment);
                environments.insert(environment.clone());
            }
            let has_unknown_effect = unknown_inputs.reads(&path);
            let source = ChangedSource {
                change,
                readers,
                environments,
                folders,
                shared_by,
                has_unknown_effect,
            };
            self.sources.insert(path, source);
        }
        Ok(())
    }

    /// Reads both versions of the `sources`, and of what the verifier asks about. Each is read once,
    /// but a build may have found more secrets since.
    fn read_versions(
        &mut self,
        sources: &[Difference],
        verifier: &Rules,
        tree: &WorkTree,
        config: &Config,
    ) -> Result<(), RequestError> {
        let sources: BTreeSet<&String> = sources.iter().map(|source| &source.path).collect();
        let is_wanted = |path: &String| match verifier.need(path) {
            Need::Nothing => sources.contains(path),
            // Plans are large, and the gate opens them anyway.
            Need::HarmlessContent => {
                let in_plans = path.strip_prefix(&self.prefix).and_then(split_plan_path);
                config.signs_changes() && in_plans.is_none_or(|(_, file)| file != PLAN_FILE)
            }
            Need::HighestQuorums | Need::Quorums(_) | Need::AnyQuorum => {
                !self.records_of_others.contains(path)
            }
        };
        let mut unread = self.differences.clone();
        unread.retain(|one| !self.versions.contains_key(&one.path) && is_wanted(&one.path));
        let secrecy = Secrecy::new(self.declared_secrets(tree, config)?, config);
        let style = Arc::new(EditStyle { secrecy, has_places: config.signs_changes() });
        for change in self.versions.values_mut() {
            change.style = Arc::clone(&style);
        }
        for (path, versions) in read_path_changes(tree, unread, config)? {
            let change = SourceChange { versions: Arc::new(versions), style: Arc::clone(&style) };
            self.versions.insert(path, change);
        }
        Ok(())
    }

    /// Both versions of changed files that nobody signs, so that a review can show them.
    ///
    /// # Errors
    /// Git fails.
    pub fn read_unsigned(
        &self,
        files: Vec<Difference>,
        tree: &WorkTree,
        config: &Config,
    ) -> Result<Vec<SourceChange>, RequestError> {
        let secrecy = Secrecy::new(self.declared_secrets(tree, config)?, config);
        let style = Arc::new(EditStyle { secrecy, has_places: true });
        let changes = read_path_changes(tree, files, config)?.into_values().map(|versions| {
            SourceChange { versions: Arc::new(versions), style: Arc::clone(&style) }
        });
        Ok(changes.collect())
    }

    pub(super) fn readers_of(&self, path: &str, config: &Config) -> BTreeSet<TargetName> {
        let built = self.built.iter().filter(|(_, built)| built.sources.contains(path));
        let modules = self.modules.iter().filter(|module| module.text.paths.contains(path));
        let mut readers: BTreeSet<TargetName> = built.map(|(name, _)| name.clone()).collect();
        readers.extend(modules.map(|module| module.text.name()));
        if self.signed_as_sources.contains(path) {
            return readers;
        }
        // The plan of a cluster has the objects of its manifests, and not their texts.
        readers.extend(self.owners_of(path, config).into_iter().filter(|(environment, name)| {
            config.target(environment, name).is_ok_and(is_plain_cluster)
        }));
        readers
    }

    /// The environments of the plain directories that own a path, or that must plan it beside its owners.
    fn folders_of(&self, path: &str, config: &Config) -> BTreeSet<Label> {
        let Some(path) = path.strip_prefix(&self.prefix) else { return BTreeSet::new() };
        let mut targets = owners(config, path);
        let position = self.files.binary_search_by_key(&path, |file| file.path.as_str());
        if let Some(file) = position.ok().and_then(|position| self.files.get(position)) {
            targets.extend(required_planners(config, file));
        }
        let directories = targets.iter().filter(|target| target.directory.is_some());
        directories.map(|target| target.environment.clone()).collect()
    }

    pub(super) fn owners_of(&self, path: &str, config: &Config) -> Vec<TargetName> {
        let owners = path.strip_prefix(&self.prefix).map(|path| owners(config, path));
        owners.iter().flatten().map(|owner| owner.target()).collect()
    }

    /// The paths that changed applications which cannot be built are bound to.
    pub(super) fn inputs_of_unknown_effects(&self) -> countersign_render::Reads {
        let mut inputs = countersign_render::Reads::default();
        for record in self.built.values().flat_map(|built| built.unknown_effects()) {
            let bound = record.get("sources").and_then(|sources| sources.as_object());
            let paths = bound.into_iter().flat_map(|bound| bound.keys());
            inputs.extend(paths.map(|path| if path == "." { String::new() } else { path.clone() }));
        }
        inputs
    }
}

/// Reads both versions of each changed path.
///
/// # Errors
/// [`RequestError`].
pub fn read_path_changes(
    tree: &WorkTree,
    differences: Vec<Difference>,
    config: &Config,
) -> Result<BTreeMap<String, PathChange>, RequestError> {
    let contents = read_contents(tree, &differences, config)?;
    let mut changes = BTreeMap::new();
    for (Difference { path, before, after }, [old, new]) in differences.into_iter().zip(contents) {
        let change = PathChange {
            path: path.clone(),
            before: version(before, old),
            after: version(after, new),
        };
        changes.insert(path, change);
    }
    Ok(changes)
}

fn version(entry: Option<Entry>, bytes: Option<Vec<u8>>) -> Option<Version> {
    let kind = match entry?.kind {
        EntryKind::File => SourceKind::File,
        EntryKind::Executable => SourceKind::Executable,
        EntryKind::Symlink => SourceKind::Symlink,
        EntryKind::Submodule => SourceKind::Submodule,
    };
    Some(Version { kind, bytes: bytes? })
}

/// Comments can be code, as those of Flux's image automation are, so their edits pass only if the
/// configuration says so.
fn is_exempt_by_class(
    path: &str,
    before: Option<&Version>,
    after: Option<&Version>,
    config: &Config,
) -> bool {
    let (Some(before), Some(after), true) = (before, after, config.requests.exempt_class_none)
    else {
        return false;
    };
    let file = ChangedFile {
        path: path.to_owned(),
        before: Some(before.bytes.clone()),
        after: Some(after.bytes.clone()),
        unplannable_reason: None,
    };
    before.kind == after.kind && after.kind == SourceKind::File && file.is_exempt_by_class(config)
}
