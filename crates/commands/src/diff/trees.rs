//! Makes the drafts of a change between two Git trees, from its [`ChangeSet`].

use std::collections::{BTreeMap, BTreeSet};

use countersign_change::request::{
    BuiltChange, ChangeSet, TargetName, TextChange, WorkTree, is_plan_record, owners,
};
use countersign_manifest::object;
use countersign_project::config::DownloadConsent;
use countersign_project::workflow_error::WorkflowError;
use countersign_render::gitops::source_prefix;
use countersign_render::{Builds, Reads};
use countersign_review::DraftOf;

use super::drafter::Drafter;
use super::{Diff, Range, Rules, plain_folder};
use crate::Session;
use crate::plan::planner::{Planner, Surroundings};
use crate::session::builds;

/// Compares trees of one repository under one set of rules.
pub struct TreeComparer<'c> {
    tree: &'c WorkTree,
    rules: &'c Rules,
    builds: Builds,
    /// What the overlays and charts read that the last change did not touch. The change before it
    /// starts from the same files, so a walk through history need not look at them again.
    untouched: BTreeMap<TargetName, Reads>,
}

impl<'c> TreeComparer<'c> {
    /// Starts without any build.
    ///
    /// # Errors
    /// There is no state folder.
    pub fn new(
        tree: &'c WorkTree,
        rules: &'c Rules,
        session: &Session<'_>,
    ) -> Result<Self, WorkflowError> {
        let builds = builds::start(tree.repository().clone(), tree.prefix().to_owned(), session)?;
        Ok(Self { tree, rules, builds, untouched: BTreeMap::new() })
    }

    /// Frees the memory of earlier builds.
    pub(super) fn forget_builds(&mut self, session: &Session<'_>) -> Result<(), WorkflowError> {
        self.builds = Self::new(self.tree, self.rules, session)?.builds;
        Ok(())
    }

    /// Reviews a change. A further call must be about the change that leads to `range.before`.
    ///
    /// # Errors
    /// Git or the policies fail. A target that fails is among the failures of the result.
    pub fn compare(
        &mut self,
        range: &Range,
        session: &mut Session<'_>,
    ) -> Result<Diff, WorkflowError> {
        let (trusted, mut diff) = (&self.rules.trusted, Diff::default());
        let mut changes = ChangeSet::between(self.tree, &range.before, &range.after, trusted)?;
        let rewritten = plain_folder::make_plannable(&mut changes, self.rules, &mut diff);
        let of_other_environments = self.skip_untouched(&mut changes)?;
        self.build(&mut changes, &mut diff, session)?;
        if !self.rules.is_project() {
            // Without a project nobody signs, so only what may be deployed needs a review.
            changes.sources.retain(|path, source| {
                !source.readers.is_empty() || is_manifest(path, source.change.texts())
            });
        }

        let config = self.rules.config();
        let is_wanted = |name: &TargetName| self.rules.includes(&name.0);
        let edits = changes.edits(config, &is_wanted)?;
        let texts = changes.texts.iter().cloned().chain(changes.other_files(config));
        let texts: Vec<TextChange> = texts.filter(|text| is_wanted(&text.name())).collect();

        let surroundings = Surroundings::Git { tree: self.tree, builds: &self.builds };
        let planner = Planner { rules: trusted, after: &changes.after, surroundings };
        let mut drafter =
            Drafter { rules: self.rules, rewritten, plans: Vec::new(), failures: Vec::new() };
        planner.plan(&edits, &texts, &mut drafter, session)?;
        diff.failures.extend(drafter.failures);
        diff.judge(drafter.plans, DraftOf::Target, self.rules, session)?;
        self.add_unexamined(&changes, &texts, &mut diff);
        diff.not_understood = self.unread_paths(&changes, &diff.other_paths);
        diff.not_understood.retain(|path| !of_other_environments.contains(path));
        Ok(diff)
    }

    /// Takes the overlays and charts that read no changed path out of those to build. Returns the
    /// changed paths that are read in an environment which `--env` leaves out.
    fn skip_untouched(
        &mut self,
        changes: &mut ChangeSet,
    ) -> Result<BTreeSet<String>, WorkflowError> {
        let config = self.rules.config();
        let mut of_other_environments = BTreeSet::new();
        for name in changes.not_built.clone() {
            let reads = match self.untouched.remove(&name) {
                Some(reads) => Some(reads),
                None => (self.builds.reads(config, &name.0, &name.1, &changes.after))
                    .map_err(|error| error.of_target(&name.1))?,
            };
            let Some(reads) = reads else { continue };
            let paths = changes.differences.iter().map(|difference| &difference.path);
            let read: Vec<String> = paths.filter(|path| reads.reads(path)).cloned().collect();
            if read.is_empty() {
                changes.not_built.remove(&name);
                changes.built.insert(name.clone(), BuiltChange::default());
                self.untouched.insert(name, reads);
            } else if !self.rules.includes(&name.0) {
                of_other_environments.extend(read);
            }
        }
        Ok(of_other_environments)
    }

    /// Builds all targets. One that fails, as for lack of Helm, does not stop the others.
    fn build(
        &self,
        changes: &mut ChangeSet,
        diff: &mut Diff,
        session: &Session<'_>,
    ) -> Result<(), WorkflowError> {
        let (tree, trusted) = (self.tree, &self.rules.trusted);
        let unbuilt = changes.clone();
        let is_wanted = |name: &TargetName| self.rules.includes(&name.0);
        match changes.build(tree, &self.builds, trusted, &is_wanted) {
            Err(_) if !session.is_interrupted() => *changes = unbuilt,
            result => return result,
        }
        for name in changes.not_built.clone().into_iter().filter(is_wanted) {
            if let Err(error) = changes.build(tree, &self.builds, trusted, &|other| *other == name)
            {
                diff.failures.push(error);
            }
        }
        Ok(())
    }

    /// The changed paths that no target reads, and that the configuration does not let pass.
    fn unread_paths(&self, changes: &ChangeSet, unshown: &[String]) -> BTreeSet<String> {
        let config = self.rules.config();
        let of_other_files = changes
            .sources
            .iter()
            .filter(|(_, source)| source.readers.is_empty() && source.folders.is_empty())
            .map(|(path, _)| path);
        let is_in_other_environment = |path: &str| {
            let owners = path.strip_prefix(&changes.prefix).map(|path| owners(config, path));
            let owners = owners.unwrap_or_default();
            !owners.is_empty() && !owners.iter().any(|owner| self.rules.includes(owner.environment))
        };
        // Those of an environment that `--env` leaves out have no draft.
        let read_as_text: BTreeSet<&String> =
            changes.all_texts().flat_map(|text| &text.paths).collect();
        let unread = unshown.iter().chain(of_other_files).filter(|path| {
            self.tree.is_source(path, config)
                && !changes.rules.contains(path)
                && !read_as_text.contains(path)
                && !changes.exempt.contains(*path)
                && !self.tree.is_exempt(path, config)
                && !config.not_deployed.matches(path, false)
                && !is_in_other_environment(path)
        });
        unread.cloned().collect()
    }

    /// Names what the drafts do not show.
    fn add_unexamined(&self, changes: &ChangeSet, texts: &[TextChange], diff: &mut Diff) {
        let config = self.rules.config();
        let mut explained: BTreeSet<&String> = texts.iter().flat_map(|text| &text.paths).collect();
        for text in changes.modules.iter().map(|module| &module.text) {
            let target = config.target(&text.environment, &text.target).ok();
            let folder = target.and_then(|target| target.source_folder());
            if self.rules.includes(&text.environment) {
                diff.modules.extend(folder.map(ToString::to_string));
                explained.extend(&text.paths);
            }
        }
        for built in changes.built.values() {
            explained.extend(&built.sources);
            diff.build_notes.extend(built.notes.iter().cloned());
        }
        let is_in_folder = |path: &str| {
            let owners = path.strip_prefix(&changes.prefix).map(|path| owners(config, path));
            owners.iter().flatten().any(|owner| self.rules.includes(owner.environment))
                && !self.tree.is_exempt(path, config)
                && self.tree.is_source(path, config)
        };
        let paths = changes.differences.iter().map(|difference| &difference.path);
        let others = paths.filter(|path| {
            !explained.contains(path)
                && !is_in_folder(path)
                && !is_plan_record(&changes.prefix, path)
        });
        diff.other_paths.extend(others.cloned());

        let reasons = diff.build_notes.iter().chain(texts.iter().map(|text| &text.reason));
        let missing = reasons.filter(|reason| reason.contains(DownloadConsent::MISSING));
        diff.missing_downloads = missing.flat_map(|reason| addresses_in(reason)).collect();
        diff.build_notes.retain(|note| !note.contains(DownloadConsent::MISSING));
    }
}

/// The owners of the addresses that a text names.
fn addresses_in(text: &str) -> impl Iterator<Item = String> {
    text.split_whitespace().filter(|word| word.contains(['@', ':'])).filter_map(source_prefix)
}

/// Whether a version of a file seems to have Kubernetes objects.
fn is_manifest(path: &str, texts: Option<[&str; 2]>) -> bool {
    let has_objects =
        |text: &str| ["apiVersion", "kind", "metadata"].iter().all(|key| text.contains(key));
    object::is_manifest_name(path) && texts.into_iter().flatten().any(has_objects)
}
