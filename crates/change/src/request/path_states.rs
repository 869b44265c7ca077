//! Says for each changed path how much of its effect is known.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::collect::CollectMap as _;
use countersign_project::config::Config;
use serde::Serialize;

use super::other_files::readable_objects;
use super::{ChangeSet, WorkTree};

/// What became of a changed path. If several targets read it, the last of their states counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum ReadState {
    /// No target reads it, and it is a rule, a plan, or listed as not deployed or exempt.
    NotDeployed,
    /// A target reads it, and both sides were built.
    Rendered,
    /// Some of its effect is unknown, for a cause outside the edit.
    PartlyRead,
    /// It may be deployed, and nothing could read it.
    NotUnderstood,
    /// The edit makes a build fail.
    Broken,
}

impl ChangeSet {
    /// The state of every changed path, from the repository root. Call it once all is built.
    pub fn read_states(&self, tree: &WorkTree, config: &Config) -> BTreeMap<String, ReadState> {
        let mut known: BTreeMap<&String, ReadState> = BTreeMap::new();
        for (path, state) in self.states_by_reader(config) {
            let worst = known.entry(path).or_insert(state);
            *worst = state.max(*worst);
        }
        let with_objects = self.unread_paths_with_objects(config);
        let state_of = |path: &String| match known.get(path) {
            Some(state) => *state,
            None if self.is_not_deployed(path, tree, config) => ReadState::NotDeployed,
            None if !self.owners_of(path, config).is_empty() => ReadState::Rendered,
            // Its objects are compared as they are written, though nobody knows what deploys them.
            None if with_objects.contains(path) => ReadState::PartlyRead,
            None => ReadState::NotUnderstood,
        };
        let paths = self.differences.iter().map(|difference| &difference.path);
        paths.map(|path| (path.clone(), state_of(path))).collect_map()
    }

    /// What each target and new entry point says about the paths that it reads, unless they are plain manifests.
    fn states_by_reader(&self, config: &Config) -> Vec<(&String, ReadState)> {
        let unknown_inputs = self.inputs_of_unknown_effects();
        let mut states = Vec::new();
        for (name, built) in &self.built {
            let target = config.target(&name.0, &name.1);
            let has_command = target.is_ok_and(|target| target.render_command().is_some());
            for path in &built.sources {
                let state = if built.report.has_broken_build() {
                    ReadState::Broken
                } else if has_command && self.is_unbuilt(name) {
                    // Only the command could say what its inputs mean.
                    ReadState::NotUnderstood
                } else if self.is_unbuilt(name) || unknown_inputs.reads(path) {
                    ReadState::PartlyRead
                } else {
                    ReadState::Rendered
                };
                states.push((path, state));
            }
        }
        // Without `sign-sources` they get no plan, and so no review.
        for entry_point in self.new_entry_points.iter().filter(|_| config.sign_sources) {
            states.extend(entry_point.built.sources.iter().map(|path| (path, ReadState::Rendered)));
            let unknown = entry_point.not_understood.iter();
            states.extend(unknown.map(|path| (path, ReadState::NotUnderstood)));
        }
        // The effect of a root module shows only when it is run.
        let of_modules = self.modules.iter().flat_map(|module| &module.text.paths);
        states.extend(of_modules.map(|path| (path, ReadState::PartlyRead)));
        states.extend(self.signed_as_sources.iter().map(|path| (path, ReadState::NotUnderstood)));
        states
    }

    fn is_not_deployed(&self, path: &String, tree: &WorkTree, config: &Config) -> bool {
        let is_listed = config.not_deployed.matches(path, false)
            && self.owners_of(path, config).is_empty()
            && !self.new_entry_points.iter().any(|new| new.built.sources.contains(path));
        is_listed
            || !tree.is_source(path, config)
            || self.rules.contains(path)
            || self.exempt.contains(path)
            || tree.is_exempt(path, config)
    }

    fn unread_paths_with_objects(&self, config: &Config) -> BTreeSet<String> {
        let unread: Vec<_> =
            self.sources.values().filter(|source| source.readers.is_empty()).collect();
        readable_objects(&unread, config).into_iter().flat_map(|object| object.paths).collect()
    }
}
