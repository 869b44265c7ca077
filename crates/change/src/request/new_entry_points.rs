//! Builds the entry points that a change affects although no target declares them, so that a cluster
//! or an overlay which was added after `init` is assessed like the others.
//!
//! Their objects go into plans of other files. Those belong to no target, so the audit and the
//! publisher accept them without searching for entry points themselves.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Label;
use countersign_manifest::kustomization::is_within;
use countersign_manifest::object::is_manifest_name;
use countersign_plan::built::records::Record;
use countersign_project::config::{Config, DirectoryTarget, Target, TargetPath};
use countersign_project::git::Difference;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_render::discovery::Undeclared;
use countersign_render::discovery::names::unique_name;
use countersign_render::{BuildDiff, BuildFailure, Builds, Reads, RenderError};

use super::built::BuiltChange;
use super::{ChangeSet, OTHER_FILES_TARGET, RULES_TARGET, TargetName, TextChange, WorkTree};

/// How a change affects an entry point that no target declares.
#[derive(Clone, Debug)]
pub struct NewEntryPoint {
    /// The target that `init` would write for it.
    pub target: DirectoryTarget,
    /// What its builds read and give.
    pub built: BuiltChange,
    /// The changed paths whose effect is unknown, because a build fails.
    pub not_understood: BTreeSet<String>,
    /// Its objects and those paths, under the entry point's name. Each environment signs a copy.
    pub(super) text: TextChange,
}

impl NewEntryPoint {
    /// Its directory; or its values files, since the chart itself may be a target with other ones.
    pub(super) fn name(&self) -> String {
        match self.target.helm.values.as_slice() {
            [] => self.target.path.to_string(),
            values => values.join(" with "),
        }
    }
}

/// The search for the new entry points of one change.
struct Search<'s> {
    changes: &'s ChangeSet,
    tree: &'s WorkTree,
    builds: &'s Builds,
    config: &'s Config,
    /// The changed paths that may be sources.
    changed: Vec<Difference>,
}

impl ChangeSet {
    /// Finds and builds the entry points that the change affects and no target declares. Call it once
    /// the targets are built.
    ///
    /// # Errors
    /// A fault of this machine, other than a missing program.
    pub fn build_new_entry_points(
        &mut self,
        tree: &WorkTree,
        builds: &Builds,
        rules: &Trusted,
    ) -> Result<(), WorkflowError> {
        let config = &rules.config;
        let mut changed: Vec<Difference> = self.source_differences(tree, config).cloned().collect();
        changed.retain(|difference| !tree.is_exempt(&difference.path, config));
        self.new_entry_points = Search { changes: self, tree, builds, config, changed }.run()?;
        if !self.new_entry_points.is_empty() {
            self.find_sources(tree, rules)?;
        }
        Ok(())
    }
}

impl Search<'_> {
    fn run(&self) -> Result<Vec<NewEntryPoint>, WorkflowError> {
        let Some(environment) = self.config.environments.keys().next() else {
            return Ok(Vec::new());
        };
        if !self.has_edit_outside_plain_folders(&|_| true) {
            return Ok(Vec::new());
        }
        let (Undeclared { targets, unbuilt }, survey_failure) = match self.undeclared() {
            Ok(undeclared) => (undeclared, None),
            // Any manifest of the project may belong to an application then.
            Err(error) if error.is_missing_program() => {
                let targets = vec![DirectoryTarget::new(TargetPath::project())];
                (Undeclared { targets, ..Undeclared::default() }, Some(error))
            }
            Err(error) => return Err(undeclared_error(&error, None)),
        };
        let (mut found, mut extended) = (Vec::new(), self.config.clone());
        for target in targets {
            let name = (environment.clone(), declare(&target, environment, &mut extended)?);
            let diff = match &survey_failure {
                Some(error) => Some(not_built(self.unread_manifests(), error)),
                None => self
                    .compare(&name, &extended)
                    .map_err(|error| undeclared_error(&error, Some(&target)))?,
            };
            if let Some(diff) = diff
                && self.has_edit_outside_plain_folders(&|path| diff.reads(path))
                && !self.is_deployed_by_target(&target, &diff)
            {
                found.extend(self.assess(target, name, diff)?);
            }
        }
        for (target, failed) in unbuilt {
            let name = (environment.clone(), declare(&target, environment, &mut extended)?);
            found.extend(self.assess(target, name, failed)?);
        }
        Ok(found)
    }

    /// The plan of a plain folder has the whole text of its files, with their objects.
    fn has_edit_outside_plain_folders(&self, is_read: &dyn Fn(&str) -> bool) -> bool {
        let mut paths = self.changed.iter().map(|difference| difference.path.as_str());
        paths.any(|path| is_read(path) && self.changes.owners_of(path, self.config).is_empty())
    }

    fn is_unread(&self, path: &str) -> bool {
        self.changes.readers_of(path, self.config).is_empty()
            && self.changes.owners_of(path, self.config).is_empty()
    }

    fn unread_manifests(&self) -> Reads {
        let mut manifests = Reads::default();
        let paths = self.changed.iter().map(|difference| &difference.path).filter(|path| {
            is_manifest_name(path)
                && self.is_unread(path)
                && !self.config.not_deployed.matches(path, false)
        });
        manifests.extend(paths.cloned());
        manifests
    }

    /// Those after the change, and those that it may have deleted.
    fn undeclared(&self) -> Result<Undeclared, RenderError> {
        let after = self.builds.undeclared_entry_points(self.config, &self.changes.after)?;
        let mut all = after.targets;
        let mut deleted = self.changed.iter().filter(|difference| difference.after.is_none());
        if deleted.any(|difference| self.is_unread(&difference.path)) {
            all.extend(
                self.builds.undeclared_entry_points(self.config, &self.changes.before)?.targets,
            );
        }
        let mut targets = BTreeMap::new();
        for target in all {
            targets.entry((target.path.clone(), target.helm.values.clone())).or_insert(target);
        }
        Ok(Undeclared { targets: targets.into_values().collect(), unbuilt: after.unbuilt })
    }

    /// A pipeline installs only the programs that the targets need. Lacking another one makes an effect
    /// unknown, and must not block the change.
    fn compare(
        &self,
        (environment, target): &TargetName,
        config: &Config,
    ) -> Result<Option<BuildDiff>, RenderError> {
        let ChangeSet { before, after, .. } = self.changes;
        match self.builds.compare(config, environment, target, before, after) {
            Err(error) if error.is_missing_program() => {
                let mut reads = self.unread_manifests();
                if let Some(known) = self.builds.reads(config, environment, target, after)? {
                    reads = known;
                    let earlier = self.builds.reads(config, environment, target, before)?;
                    reads.extend(earlier.iter().flat_map(Reads::paths).cloned());
                }
                Ok(Some(not_built(reads, &error)))
            }
            compared => compared,
        }
    }

    /// `None` if no object changes, and nothing is unknown.
    fn assess(
        &self,
        target: DirectoryTarget,
        name: TargetName,
        diff: BuildDiff,
    ) -> Result<Option<NewEntryPoint>, WorkflowError> {
        let unknown = self.unknown_inputs(&diff);
        let failure = diff.failure.as_ref().map(|failure| failure.reason.clone());
        let mut built = BuiltChange::new(diff, &self.changed, "");
        if let Some(reason) = failure {
            // A side without objects is no deletion or creation of those of the other side.
            built.files.clear();
            built.notes.push(format!("{}: {reason}", target.path));
        }
        // A file among the changes has an unknown effect, which takes the highest quorum.
        let mut text = TextChange::of_unread_files(self.tree, name, &unknown, self.config)?;
        text.add_objects(&built.edits("")?, target.namespace.as_ref())
            .map_err(|message| WorkflowError::new(Code::Error, message))?;
        text.changes.retain(|id, _| Record::of(id).is_none());
        if text.changes.is_empty() {
            return Ok(None);
        }
        let not_understood = std::mem::take(&mut text.paths);
        Ok(Some(NewEntryPoint { target, built, not_understood, text }))
    }

    /// Whether a declared target includes the entry point, perhaps in a way that only a download shows.
    fn is_deployed_by_target(&self, entry_point: &DirectoryTarget, diff: &BuildDiff) -> bool {
        let folder = format!("{}{}", self.changes.prefix, entry_point.path.prefix());
        let own_paths: Vec<&String> = diff
            .reads
            .paths()
            .filter(|path| is_within(path, folder.trim_end_matches('/')))
            .collect();
        // A command may read any of its inputs, which does not show that it deploys them.
        let is_followed = |(environment, name): &TargetName| {
            let target = self.config.target(environment, name);
            target.is_ok_and(|target| target.render_command().is_none())
        };
        let followed = self.changes.built.iter().filter(|(name, _)| is_followed(name));
        let mut declared = followed.filter_map(|(_, built)| built.reads.as_ref());
        !own_paths.is_empty()
            && declared.any(|reads| own_paths.iter().all(|path| reads.reads(path)))
    }

    /// The changed paths whose effect on an entry point is unknown. If it was not built before the
    /// change either, it may be no entry point at all, and does not claim the files of a target.
    fn unknown_inputs(&self, diff: &BuildDiff) -> Vec<Difference> {
        let has_gap = |text: Option<&String>| {
            text.is_some_and(|text| text.contains("\nkind: UnknownEffect\n"))
        };
        let (failed_before, fails_after) = match &diff.failure {
            Some(failure) => (!failure.before_builds, !failure.after_builds),
            None => (
                diff.differences().any(|(_, before, _)| has_gap(before)),
                diff.differences().any(|(.., after)| has_gap(after)),
            ),
        };
        if !failed_before && !fails_after {
            return Vec::new();
        }
        let is_own = |path: &str| !failed_before || self.is_unread(path);
        let inputs = self.changed.iter().filter(|difference| diff.reads(&difference.path));
        inputs.filter(|difference| is_own(&difference.path)).cloned().collect()
    }
}

/// The comparison of an entry point that cannot be built on this machine.
fn not_built(reads: Reads, error: &RenderError) -> BuildDiff {
    let failure =
        BuildFailure { reason: error.to_string(), before_builds: false, after_builds: false };
    BuildDiff { reads, failure: Some(failure), ..BuildDiff::default() }
}

/// Adds a target to a configuration, and returns its name.
fn declare(
    target: &DirectoryTarget,
    environment: &Label,
    config: &mut Config,
) -> Result<Label, WorkflowError> {
    let is_taken = |name: &Label| {
        [RULES_TARGET, OTHER_FILES_TARGET].contains(&name.as_str())
            || config.all_targets().any(|(_, taken, _)| taken == name)
    };
    // An entry point at the top of the project has no folder to be named after.
    let name =
        unique_name(target.path.as_str(), is_taken).or_else(|| unique_name("root", is_taken));
    let name = name.ok_or_else(|| {
        WorkflowError::new(Code::Error, format!("{} cannot name a target", target.path))
    })?;
    let targets = &mut config.environments.entry(environment.clone()).or_default().targets;
    targets.insert(name.clone(), Target::Directory(target.clone()));
    Ok(name)
}

fn undeclared_error(error: &RenderError, target: Option<&DirectoryTarget>) -> WorkflowError {
    let message = match target {
        Some(target) => format!("{}/ is no target, and cannot be rendered", target.path),
        None => "the applications of Flux or Argo CD cannot be followed".to_owned(),
    };
    WorkflowError::new(Code::Error, message)
        .because(error.to_string())
        .hint(error.hint())
        .hint("if nothing deploys that directory, list it in `not-deployed` of countersign.toml")
}
