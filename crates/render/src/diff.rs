//! Compares what a target deploys at two commits or trees.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::thread;

use countersign_core::document::ids::Label;
use countersign_manifest::document::build_gap::ONLY_BEFORE;
use countersign_manifest::document::effect::{PlanWarning, PlanWarningCause};
use countersign_project::config::Config;
use countersign_project::git::{Difference, EntryKind, ObjectId};

use crate::builds::Recipe;
use crate::command::CommandTarget;
use crate::folder::FolderTarget;
use crate::gitops::{Comparison, Destinations, Engine, EntryPoint, FolderSources, WithoutGuesses};
use crate::will_not_apply::BuildReport;
use crate::{BUILD_INPUTS_FILE, Builds, Manifests, Reads, RenderError};

/// How a change affects one target.
#[derive(Clone, Debug, Default)]
pub struct BuildDiff {
    /// The files before the change. A side that fails has none, or those that need no missing download
    /// or plugin. Files that are the same on both sides may be left out of both.
    pub before: Manifests,
    /// The files after the change, like `before`.
    pub after: Manifests,
    /// All that either side could read, also if it fails.
    pub reads: Reads,
    /// Why a kustomization or chart cannot be built. An application of Flux or Argo CD that fails
    /// is an `UnknownEffect` among the files instead.
    pub failure: Option<BuildFailure>,
    /// What programs and servers said about applications that cannot be built. Untrusted text.
    pub notes: Vec<String>,
    /// What the change breaks.
    pub report: BuildReport,
    /// `None` if no application is bound to a file that it only may read.
    pub known: Option<WithoutGuesses>,
}

/// A side of a change that the files themselves keep from being built.
#[derive(Clone, Debug)]
pub struct BuildFailure {
    /// For display only: programs word it differently. Untrusted text.
    pub reason: String,
    /// Whether the old side builds.
    pub before_builds: bool,
    /// Whether the new side builds.
    pub after_builds: bool,
}

/// The two sides of a change.
struct Change<'c> {
    before: &'c ObjectId,
    after: &'c ObjectId,
    paths: &'c [String],
}

impl BuildDiff {
    /// Builds the two sides of a target that is built as a whole, both at once. `known_faults` are
    /// those of the new side that show without a build.
    fn of_builds(
        build_old: impl FnOnce() -> Result<Arc<Manifests>, RenderError> + Send,
        build_new: impl FnOnce() -> Result<Arc<Manifests>, RenderError>,
        reads: Reads,
        known_faults: Vec<String>,
    ) -> Result<Self, RenderError> {
        let (old, new) = thread::scope(|scope| {
            let old = scope.spawn(build_old);
            let new = build_new();
            (old.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)), new)
        });
        let new = match new {
            Err(error @ (RenderError::Unsupported { .. } | RenderError::MissingSettings(_))) => {
                return Err(error);
            }
            new => separate_faults(new)?,
        };
        let old = match old {
            // The plan of a release has the whole chart, so it does not need the old one.
            Err(RenderError::Unsupported { .. } | RenderError::MissingSettings(_)) => {
                Ok(Manifests::default())
            }
            old => separate_faults(old)?,
        };
        let reason = match (&old, &new) {
            (_, Err(error)) if error.hint().is_empty() => Some(error.to_string()),
            (_, Err(error)) => Some(format!("{error} ({})", error.hint())),
            (Err(error), Ok(_)) => Some(format!("{ONLY_BEFORE}{error}")),
            (Ok(_), Ok(_)) => None,
        };
        let (before_builds, after_builds) = (old.is_ok(), new.is_ok());
        Ok(Self {
            report: BuildReport::of_folder(&old, &new, known_faults),
            before: old.unwrap_or_default(),
            after: new.unwrap_or_default(),
            reads,
            failure: reason.map(|reason| BuildFailure { reason, before_builds, after_builds }),
            notes: Vec::new(),
            known: None,
        })
    }

    /// Leaves out the applications that cannot be built and only may read a changed file. No plan that
    /// people sign can be made of the result.
    #[must_use]
    pub fn without_guesses(mut self) -> Self {
        let Some(known) = self.known.take() else { return self };
        for (side, records) in
            [(&mut self.before, known.old_records), (&mut self.after, known.new_records)]
        {
            for (path, text) in records {
                side.files.entry(path).and_modify(|bound| *bound = text);
            }
        }
        self.reads = known.reads;
        self.notes = Vec::from_iter(known.notes);
        self.report.has_gaps = known.has_gaps;
        self
    }

    /// Whether either side could read a path, which is given from the repository root.
    pub fn reads(&self, path: &str) -> bool {
        self.reads.reads(path)
    }

    /// The built files that differ, each with its path and its old and new text.
    pub fn differences(&self) -> impl Iterator<Item = (&String, Option<&String>, Option<&String>)> {
        let (before, after) = (&self.before.files, &self.after.files);
        let paths: BTreeSet<&String> = before.keys().chain(after.keys()).collect();
        let sides = paths.into_iter().map(|path| (path, before.get(path), after.get(path)));
        sides.filter(|(_, before, after)| before != after)
    }
}

impl Change<'_> {
    fn touches(&self, reads: &Reads) -> bool {
        self.paths.iter().any(|path| reads.reads(path))
    }
}

impl Builds {
    /// Builds a target at two commits or trees; `None` if nothing that it reads has changed.
    ///
    /// # Errors
    /// A fault of this machine, or [`RenderError::Unsupported`] for the new chart of a Helm release
    /// in a cluster, which no plan could apply.
    pub fn compare(
        &self,
        config: &Config,
        environment: &Label,
        target: &Label,
        before: &ObjectId,
        after: &ObjectId,
    ) -> Result<Option<BuildDiff>, RenderError> {
        let recipe = self.recipe(config, environment, target)?;
        let paths = self.changed_paths(before, after)?;
        if paths.is_empty() {
            return Ok(None);
        }
        let engine = self.engine(config)?;
        let change = Change { before, after, paths: &paths };
        let diff = match recipe {
            Recipe::Folder(folder) => self.compare_folder(&engine, &folder, &change)?,
            Recipe::Command(command) => self.compare_command(&engine, &command, &change)?,
            Recipe::Applications(entry, destinations) => {
                self.announce(target);
                compare_applications(&engine, &entry, &destinations, &change, config)?
            }
        };
        if diff.as_ref().is_some_and(|diff| !diff.after.files.is_empty()) {
            self.record_renderer(config, environment, target);
        }
        Ok(diff)
    }

    fn compare_command(
        &self,
        engine: &Engine,
        command: &CommandTarget,
        change: &Change<'_>,
    ) -> Result<Option<BuildDiff>, RenderError> {
        if !change.touches(&command.reads) {
            return Ok(None);
        }
        let differences = self.repository().differences(change.before, change.after)?;
        let submodule = differences.iter().find(|difference| {
            let mut sides = difference.before.iter().chain(&difference.after);
            command.reads.reads(&difference.path)
                && sides.any(|side| side.kind == EntryKind::Submodule)
        });
        let build = |tree: &ObjectId| match submodule {
            Some(Difference { path, .. }) => Err(RenderError::Sources(format!(
                "{path} is a submodule, and the command does not see what changes in it"
            ))),
            None => self.build_command(engine, command, tree),
        };
        let diff = BuildDiff::of_builds(
            || build(change.before),
            || build(change.after),
            command.reads.clone(),
            Vec::new(),
        )?;
        Ok(Some(diff))
    }

    fn compare_folder(
        &self,
        engine: &Engine,
        folder: &FolderTarget,
        change: &Change<'_>,
    ) -> Result<Option<BuildDiff>, RenderError> {
        let old_folder = &folder.before_change();
        let old_sources = engine.collect(&old_folder.job, change.before)?;
        let new_sources = engine.collect(&folder.job, change.after)?;
        let mut reads = old_sources.reads.clone();
        reads.extend(new_sources.reads.paths().cloned());
        if !change.touches(&reads) {
            return Ok(None);
        }
        let mut diff = BuildDiff::of_builds(
            || self.build_folder(engine, old_folder, &old_sources),
            || self.build_folder(engine, folder, &new_sources),
            reads,
            new_sources.new_faults(&old_sources),
        )?;
        if let Some(BuildFailure { before_builds, after_builds, .. }) = diff.failure {
            // Nobody knows how far the program got, or what it looked for in vain.
            diff.reads.extend(old_sources.nearby().chain(new_sources.nearby()).cloned());
            let old = before_builds.then_some(diff.before);
            let new = after_builds.then_some(diff.after);
            let old = self.or_available_part(old, engine, old_folder, &old_sources)?;
            // A download that the change adds may be a patch that deletes objects. So the objects of
            // a build that worked count as deleted, until the new side builds as a whole.
            let new = if before_builds {
                new
            } else {
                self.or_available_part(new, engine, folder, &new_sources)?
            };
            (diff.before, diff.after) = match (old, new) {
                (Some(old), Some(new)) => (old, new),
                (Some(old), None) if before_builds => (old, Manifests::default()),
                (None, Some(new)) if after_builds => (Manifests::default(), new),
                // Compared with nothing, all objects of a part would seem to come or go.
                _ => Default::default(),
            };
        }
        crate::objects::resolve_new_duplicate_keys(&diff.before.files, &mut diff.after.files);
        // Only plans of directories record such findings.
        if folder.job.has_deployer {
            engine.check_releases(&old_sources, &new_sources, &mut diff.report)?;
            if diff.failure.is_none() && diff.differences().next().is_some() {
                let lookup = engine.find_lookup(&new_sources)?;
                diff.report.warnings.extend(lookup.as_deref().map(warning_about_lookup));
                let version = engine.default_version_in_folder(&diff, &new_sources)?;
                diff.report.warnings.extend(version.as_deref().map(warning_about_version));
            }
        }
        // A side that lacks the folder is bound to all of it. Only the other side tells what is deployed.
        if diff.failure.is_none() && old_sources.exists() != new_sources.exists() {
            let present = if new_sources.exists() { &new_sources } else { &old_sources };
            diff.known = Some(WithoutGuesses {
                reads: present.reads.clone(),
                has_gaps: diff.report.has_gaps,
                ..WithoutGuesses::default()
            });
        }
        // The record stands in for objects that only a cluster gets. Beside a visible change it
        // would only make requests for the same chart conflict.
        if diff.failure.is_some() || diff.differences().any(|(path, ..)| path != BUILD_INPUTS_FILE)
        {
            diff.before.files.remove(BUILD_INPUTS_FILE);
            diff.after.files.remove(BUILD_INPUTS_FILE);
        }
        Ok(Some(diff))
    }

    /// A whole build, or else what builds without the downloads and plugins that are missing.
    fn or_available_part(
        &self,
        whole: Option<Manifests>,
        engine: &Engine,
        folder: &FolderTarget,
        sources: &FolderSources,
    ) -> Result<Option<Manifests>, RenderError> {
        let Some(part) = sources.available_part() else { return Ok(whole) };
        Ok(separate_faults(self.build_folder(engine, folder, &part))?.ok())
    }
}

/// The outer error is a fault of this machine, and the inner one a fault of the files.
fn separate_faults(
    built: Result<Arc<Manifests>, RenderError>,
) -> Result<Result<Manifests, RenderError>, RenderError> {
    match built {
        Err(error) if !error.is_in_sources() => Err(error),
        built => Ok(built.map(Arc::unwrap_or_clone)),
    }
}

fn compare_applications(
    engine: &Engine,
    entry: &EntryPoint,
    destinations: &Destinations,
    change: &Change<'_>,
    config: &Config,
) -> Result<Option<BuildDiff>, RenderError> {
    if !engine.may_be_affected(entry, [change.before, change.after], change.paths)? {
        return Ok(None);
    }
    // A template can hide an object from an outline. That must not decide whether anybody signs.
    let may_skip = engine.setup.reads_more
        && !config.passes_unsigned_changes()
        && !config.requests.exempt_class_none;
    let partial = if may_skip {
        engine.build_on_demand(entry, [change.before, change.after], change.paths)?
    } else {
        None
    };
    let (old, configured, demand) = match partial {
        Some(partial) => (partial.old, partial.new, Some(partial.demand)),
        None => {
            (engine.discover(entry, change.before)?, engine.discover(entry, change.after)?, None)
        }
    };
    let new = engine.follow_root(&old, &configured)?;
    let Comparison { mut before, mut after, notes, mut report } =
        engine.compare(&old, &new, destinations)?;
    report.demand = demand;
    before.hidden_values = old.secret_values_from(change.paths);
    after.hidden_values = new.secret_values_from(change.paths);
    let mut reads = old.reads(destinations);
    reads.extend(new.reads(destinations).paths().cloned());
    if !Arc::ptr_eq(&new, &configured) {
        // Later requests are compared with what the configured entry point deploys.
        reads.extend(configured.reads(destinations).paths().cloned());
    }
    let notes = Vec::from_iter(notes);
    let known = WithoutGuesses::of(&old, &new, destinations);
    let mut diff = BuildDiff { before, after, reads, failure: None, notes, report, known };
    let version = engine.default_version_in_applications(&diff, &new)?;
    diff.report.warnings.extend(version.as_deref().map(warning_about_version));

    // If objects differ, a path matters that seemed not to. It is one that some application read.
    let causes = || {
        let all = [old.all_reads(), new.all_reads()];
        change.paths.iter().filter(move |path| all.iter().any(|reads| reads.reads(path))).cloned()
    };
    let is_guessed = |path: &String| {
        diff.known.as_ref().is_some_and(|known| known.new_records.contains_key(path))
    };
    let has_known_difference = diff.differences().any(|(path, ..)| !is_guessed(path));
    if let Some(known) = &mut diff.known
        && has_known_difference
        && !change.touches(&known.reads)
    {
        known.reads.extend(causes());
    }
    if change.touches(&diff.reads) {
        return Ok(Some(diff));
    }
    if diff.differences().next().is_none() {
        return Ok((!diff.notes.is_empty()).then_some(diff));
    }
    diff.reads.extend(causes());
    Ok(Some(diff))
}

fn warning_about_version(version: &str) -> PlanWarning {
    let message = format!(
        "{version} is the version of Kubernetes that Helm assumes; where a chart prints that, the cluster gets its own, which a project can set in `helm.kube-version`"
    );
    PlanWarning { cause: PlanWarningCause::ChartLookup, subject: String::new(), message }
}

fn warning_about_lookup(lookup: &str) -> PlanWarning {
    let message = format!(
        "the values that {lookup} gets from the cluster are not compared, and may replace those that are shown"
    );
    PlanWarning { cause: PlanWarningCause::ChartLookup, subject: String::new(), message }
}
