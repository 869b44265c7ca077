//! Makes the drafts of a change between two Git trees, from its [`ChangeSet`].

use std::collections::{BTreeMap, BTreeSet};

use countersign_change::request::{
    BuiltChange, ChangeSet, TargetName, TextChange, WorkTree, is_plan_record,
};
use countersign_manifest::document::proposal::Intent;
use countersign_manifest::object;
use countersign_project::config::DownloadConsent;
use countersign_project::workflow_error::WorkflowError;
use countersign_render::gitops::source_prefix;
use countersign_render::{Builds, Reads};
use countersign_review::DraftOf;

use super::drafter::Drafter;
use super::rules::label;
use super::{Diff, Draft, Range, Rules, plain_folder, templates};
use crate::Session;
use crate::plan::planner::{Planner, Surroundings, plan_text};
use crate::session::builds;

/// The name that the review of files which were not understood has in place of a target.
const NOT_UNDERSTOOD_TARGET: &str = "not-understood";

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
        let builds = builds::start(tree.repository().clone(), tree.prefix().to_owned(), session)?
            .with_command_consent(rules.command_consent);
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
        let set_aside = plain_folder::make_plannable(&mut changes, self.rules);
        let mut of_other_environments = self.skip_untouched(&mut changes)?;
        of_other_environments.extend(self.inputs_of_other_modules(&changes));
        self.build(&mut changes, &mut diff, session)?;
        if self.rules.is_project() && changes.not_built.is_empty() {
            changes.build_new_entry_points(self.tree, &self.builds, trusted)?;
        }
        diff.paths = changes.read_states(self.tree, self.rules.config());
        diff.paths.retain(|path, _| {
            !of_other_environments.contains(path) && !is_plan_record(&changes.prefix, path)
        });
        diff.paths.extend(set_aside.states);
        diff.failures.extend(set_aside.errors);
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
        let planner =
            Planner { in_change: None, rules: trusted, after: &changes.after, surroundings };
        let mut drafter = Drafter {
            rules: self.rules,
            rewritten: set_aside.rewritten,
            plans: Vec::new(),
            failures: Vec::new(),
        };
        planner.plan(&edits, &texts, &mut drafter, session)?;
        diff.failures.extend(drafter.failures);
        diff.judge(drafter.plans, DraftOf::Target, self.rules, session)?;
        self.add_gaps(&changes, &texts, &mut diff);
        templates::review_changed_templates(self.tree, range, self.rules, &mut diff, session)?;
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

    /// The changed paths that only root modules of environments read which `--env` leaves out.
    fn inputs_of_other_modules(&self, changes: &ChangeSet) -> BTreeSet<String> {
        let modules = changes.modules.iter().map(|module| &module.text);
        let (included, others): (Vec<&TextChange>, Vec<_>) =
            modules.partition(|text| self.rules.includes(&text.environment));
        let inputs = others.iter().flat_map(|text| &text.paths);
        let is_included = |path: &String| included.iter().any(|text| text.paths.contains(path));
        inputs.filter(|path| !is_included(path)).cloned().collect()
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

    /// Plans the files that were not understood as changes of unknown effect, for programs that read
    /// the reviews. Call it once the states of the paths are final.
    ///
    /// # Errors
    /// Git or the policies fail.
    pub fn review_not_understood(
        &self,
        range: &Range,
        diff: &Diff,
        session: &Session<'_>,
    ) -> Result<Vec<Draft>, WorkflowError> {
        let not_understood = diff.not_understood();
        let mut files = self.tree.repository().differences(&range.before, &range.after)?;
        files.retain(|file| not_understood.contains(&file.path));
        if files.is_empty() {
            return Ok(Vec::new());
        }
        let config = self.rules.config();
        let first = config.environments.keys().next().cloned();
        let environment = self.rules.environment_of_input().or_else(|error| first.ok_or(error))?;
        let target = label(NOT_UNDERSTOOD_TARGET)?;
        let names = self.rules.metadata(&environment, &target)?;
        let text = TextChange::of_unread_files(self.tree, (environment, target), &files, config)?;
        let planned = plan_text(names, &text, Intent::default(), &self.rules.trusted)?;
        let mut judged = Diff::default();
        judged.judge(vec![planned.into()], DraftOf::Target, self.rules, session)?;
        Ok(judged.drafts)
    }

    /// Names what the drafts do not show.
    fn add_gaps(&self, changes: &ChangeSet, texts: &[TextChange], diff: &mut Diff) {
        let config = self.rules.config();
        for text in changes.modules.iter().map(|module| &module.text) {
            let target = config.target(&text.environment, &text.target).ok();
            let folder = target.and_then(|target| target.source_folder());
            if self.rules.includes(&text.environment) {
                diff.modules.extend(folder.map(ToString::to_string));
            }
        }
        let of_entry_points = changes.new_entry_points.iter().map(|new| &new.built);
        for built in changes.built.values().chain(of_entry_points) {
            diff.build_notes.extend(built.notes.iter().cloned());
        }
        diff.new_entry_points = changes.new_entry_points_notice(config);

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
