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
use countersign_project::config::Config;
use countersign_project::git::{Difference, Entry, EntryKind};
use countersign_project::trusted::Trusted;

use super::plan_records::records_of_other_projects;
use super::source_change::{SourceChange, Version};
use super::target_edits::is_plain_cluster;
use super::text_change::read_contents;
use super::{ChangeSet, ChangedFile, RequestError, TargetName, WorkTree, owners};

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

    /// The changed paths that a target reads.
    pub fn sources_of(&self, target: &TargetName) -> impl Iterator<Item = &ChangedSource> {
        self.sources.values().filter(|source| source.readers.contains(target))
    }

    /// Whether `plans` together have the diffs of the paths of `wanted`, and no others. Their hunks
    /// may differ from those, if they were planned on another base.
    pub fn have_same_sources(&self, plans: &[&PlanDocument], wanted: &[SourceEdit]) -> bool {
        let mut planned: BTreeMap<&String, Vec<&SourceEdit>> = BTreeMap::new();
        for edit in plans.iter().flat_map(|plan| &plan.proposal.sources) {
            planned.entry(&edit.path).or_default().push(edit);
        }
        planned.keys().copied().eq(wanted.iter().map(|edit| &edit.path))
            && planned.iter().all(|(path, edits)| {
                self.sources.get(*path).is_some_and(|source| source.change.is_result_of(edits))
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
        let is_read = |path: &str| {
            of_new_entry_points.contains(path)
                || readers.get(path).is_some_and(|targets| !targets.is_empty())
        };
        candidates.retain(|Difference { path, .. }| {
            is_read(path)
                || (!config.not_deployed.matches(path, false)
                    && self.folders_of(path, config).is_empty())
        });
        let unread = candidates.iter().filter(|difference| !is_read(&difference.path));
        let of_other_projects = records_of_other_projects(unread, tree, &self.before, config)?;
        candidates.retain(|difference| !of_other_projects.contains(&difference.path));

        let declared = self.declared_secrets(tree, config)?;
        let secrecy = Arc::new(super::source_secrets::Secrecy::new(declared, config));
        let unknown_inputs = self.inputs_of_unknown_effects();
        let contents = read_contents(tree, &candidates, config)?;
        for (difference, [before, after]) in candidates.into_iter().zip(contents) {
            let Difference { path, before: old_entry, after: new_entry } = difference;
            let (before, after) = (version(old_entry, before), version(new_entry, after));
            if is_exempt_by_class(&path, before.as_ref(), after.as_ref(), config) {
                self.exempt.insert(path);
                continue;
            }
            let readers = readers.remove(&path).unwrap_or_default();
            let folders = self.folders_of(&path, config);
            let mut environments: BTreeSet<Label> =
                readers.iter().map(|(environment, _)| environment.clone()).collect();
            let is_unread = readers.is_empty() && self.not_built.is_empty();
            if is_unread || of_new_entry_points.contains(&path) {
                environments = all_environments(rules);
            }
            let has_unknown_effect = unknown_inputs.reads(&path);
            let change = SourceChange::new(path.clone(), before, after, Arc::clone(&secrecy));
            let source =
                ChangedSource { change, readers, environments, folders, has_unknown_effect };
            self.sources.insert(path, source);
        }
        Ok(())
    }

    pub(super) fn readers_of(&self, path: &str, config: &Config) -> BTreeSet<TargetName> {
        let built = self.built.iter().filter(|(_, built)| built.sources.contains(path));
        let modules = self.modules.iter().filter(|module| module.text.paths.contains(path));
        let mut readers: BTreeSet<TargetName> = built.map(|(name, _)| name.clone()).collect();
        readers.extend(modules.map(|module| module.text.name()));
        // The plan of a cluster has the objects of its manifests, and not their texts.
        readers.extend(self.owners_of(path, config).into_iter().filter(|(environment, name)| {
            config.target(environment, name).is_ok_and(is_plain_cluster)
        }));
        readers
    }

    /// The environments of the plain folders that have a path.
    fn folders_of(&self, path: &str, config: &Config) -> BTreeSet<Label> {
        let folders = self.owners_of(path, config).into_iter().filter(|(environment, name)| {
            config.target(environment, name).is_ok_and(|target| target.as_directory().is_some())
        });
        folders.map(|(environment, _)| environment).collect()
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

/// The environments that have a target and a quorum. Before there is any target, all quorums count,
/// so that no change passes for lack of one.
fn all_environments(rules: &Trusted) -> BTreeSet<Label> {
    let with_quorum: BTreeSet<Label> = rules.root.environments().cloned().collect();
    let mut with_target = with_quorum.clone();
    with_target.retain(|name| rules.config.environments.contains_key(name));
    if with_target.is_empty() { with_quorum } else { with_target }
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
