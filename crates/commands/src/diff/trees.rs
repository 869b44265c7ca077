//! Makes the drafts of a change between two Git trees, from its [`ChangeSet`].

use std::collections::{BTreeMap, BTreeSet};

use countersign_change::request::{
    BuiltChange, ChangeSet, ReadState, SourceChange, TargetName, TextChange, WorkTree,
    is_plan_record,
};
use countersign_core::document::source_edit::SourceContent;
use countersign_manifest::document::build_gap::BuildGap;
use countersign_manifest::document::effect::SourceScope;
use countersign_manifest::document::proposal::Intent;
use countersign_manifest::{object, text};
use countersign_project::config::DownloadConsent;
use countersign_project::workflow_error::WorkflowError;
use countersign_render::gitops::source_prefix;
use countersign_render::{Builds, Reads};
use countersign_review::{DraftOf, further_definitions, is_workflow};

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

    /// After a change that could not be reviewed, nothing tells which overlays and charts it has touched.
    pub(super) fn forget_untouched(&mut self) {
        self.untouched.clear();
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
        // The review of a project must equal its plan.
        changes.binds_guesses = self.rules.is_project();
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
        // The templates of a chart may also lie in a plain directory.
        let built = BTreeSet::from_iter(changes.built.values().flat_map(|built| &built.sources));
        let unbuilt = set_aside.doubtful.into_iter().filter(|path| !built.contains(path));
        diff.paths.extend(unbuilt.map(|path| (path, ReadState::NotUnderstood)));
        diff.build_notes.extend(set_aside.notes);
        diff.broken_files = set_aside.errors.len();
        diff.failures.extend(set_aside.errors);

        let config = self.rules.config();
        let is_wanted = |name: &TargetName| self.rules.includes(&name.0);
        let edits = changes.edits(config, &is_wanted)?;
        if !self.rules.is_project() {
            self.leave_unreached_files_as_text(&mut changes, &mut diff);
        }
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
        diff.unplanned = unplanned_files(&changes, &texts, &diff);
        warn_about_duplicate_keys(&changes, &mut diff);
        warn_about_encodings(&changes, &mut diff);
        let layout_edits = changes.versions.values().filter(|file| file.changes_only_layout());
        diff.layout_edits = layout_edits.map(|file| file.path.clone()).collect();
        let mut workflows = changes.differences.clone();
        workflows.retain(|file| {
            is_workflow(&file.path) && diff.paths.get(&file.path) == Some(&ReadState::NotDeployed)
        });
        if !self.rules.is_project() && !workflows.is_empty() {
            diff.workflows = changes.read_unsigned(workflows, self.tree, config)?;
        }
        templates::review_changed_templates(self.tree, range, self.rules, &mut diff, session);
        templates::review_changed_stacks(
            self.tree, range, &changes, self.rules, &mut diff, session,
        );
        let hidden = self.downloads_that_may_reach(range, &diff);
        diff.downloads_may_explain_files = !hidden.is_subset(&diff.missing_downloads);
        diff.missing_downloads.extend(hidden);
        diff.withheld_downloads = self.builds.withheld_downloads();
        Ok(diff)
    }

    /// Without a project nobody signs, so no plan of other files is needed where builds say what is
    /// deployed. A manifest that gave no rendered object may be a sample, a patch or a template.
    fn leave_unreached_files_as_text(&self, changes: &mut ChangeSet, diff: &mut Diff) {
        let mut targets = self.rules.config().all_targets();
        let has_builds = targets.any(|(.., target)| target.render_settings().is_some());
        changes.sources.retain(|path, source| {
            let Some(state) = diff.paths.get_mut(path) else { return false };
            if !source.readers.is_empty() {
                return !has_builds && *state != ReadState::Rendered;
            }
            if has_builds && *state == ReadState::PartlyRead {
                *state = ReadState::NotUnderstood;
            }
            !has_builds && is_manifest(path, source.change.texts())
        });
    }

    /// What a download might show of the manifests that nothing reads. The drafts leave out the
    /// applications that only may read a file, so this asks the builds again.
    fn downloads_that_may_reach(&self, range: &Range, diff: &Diff) -> BTreeSet<String> {
        let config = self.rules.config();
        let unread = diff.not_understood();
        let mut downloads = BTreeSet::new();
        if self.rules.is_project()
            || config.gitops.consent != DownloadConsent::Withheld
            || !unread.iter().any(|path| object::is_manifest_name(path) && !path.starts_with('.'))
        {
            return downloads;
        }
        for (environment, name, target) in config.all_targets() {
            let is_entry_point =
                target.render_settings().is_some_and(|settings| settings.renderer.is_controller());
            if !is_entry_point || !self.rules.includes(environment) {
                continue;
            }
            // A target that fails is among the failures already.
            let compared =
                self.builds.compare(config, environment, name, &range.before, &range.after);
            if let Ok(Some(built)) = compared
                && unread.iter().any(|path| built.reads(path))
            {
                let records = BuiltChange::new(built, &[], "").unknown_effects();
                downloads
                    .extend(records.iter().map(BuildGap::of_side).flat_map(owners_of_downloads));
            }
        }
        downloads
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
        for (name, built) in &changes.built {
            let has_draft =
                !built.files.is_empty() || texts.iter().any(|text| text.name() == *name);
            if !has_draft && self.rules.includes(&name.0) {
                diff.warnings.extend(built.report.masked_warnings().iter().map(|warning| {
                    match warning.subject.as_str() {
                        "" => warning.message.clone(),
                        subject => format!("{subject}: {}", warning.message),
                    }
                }));
            }
        }
        for draft in &mut diff.drafts {
            for (path, _) in further_definitions(&draft.plan.document().effect) {
                diff.paths.insert(format!("{}{path}", changes.prefix), ReadState::PartlyRead);
            }
            let proposal = &draft.plan.document().proposal;
            let name = (proposal.environment.clone(), proposal.target.clone());
            if changes.built.get(&name).is_some_and(|built| built.stops_building) {
                draft.source = DraftOf::UnbuiltTarget;
            }
        }
        diff.new_entry_points = changes.new_entry_points_notice(config);

        for effect in diff.drafts.iter().map(|draft| &draft.plan.document().effect) {
            let records = effect.gap_records();
            let gaps = records.map(|record| BuildGap::of(&record.before, &record.after));
            let gaps = gaps.chain(BuildGap::of_target(&effect.target));
            diff.missing_downloads.extend(gaps.flat_map(owners_of_downloads));
        }
    }
}

/// The changed files that no draft has, neither as a diff nor as a whole text.
fn unplanned_files(changes: &ChangeSet, texts: &[TextChange], diff: &Diff) -> Vec<SourceChange> {
    let mut files = changes.versions.clone();
    let mut withheld = BTreeSet::new();
    for draft in &diff.drafts {
        for edit in &draft.plan.document().proposal.sources {
            // A plan has only the digests of a file with a Secret, and no row has its other edits.
            let is_withheld = matches!(edit.content, SourceContent::Digests { .. })
                && matches!(
                    diff.paths.get(&edit.path),
                    Some(ReadState::PartlyRead | ReadState::NotUnderstood)
                );
            if is_withheld {
                withheld.insert(&edit.path);
            } else {
                files.remove(&edit.path);
            }
        }
    }
    let whole_texts = texts.iter().filter(|text| text.scope != SourceScope::Edits);
    for path in whole_texts.flat_map(|text| &text.paths) {
        files.remove(path);
    }
    for file in &changes.files {
        files.remove(&format!("{}{}", changes.prefix, file.path));
    }
    files
        .into_values()
        .map(SourceChange::without_kept_secrets)
        .filter(|file| !withheld.contains(&file.path) || file.has_diff())
        .map(SourceChange::without_ciphertext)
        .collect()
}

/// A second key such as `ingress:` seems to add to the first. A broken build has its own error.
fn warn_about_duplicate_keys(changes: &ChangeSet, diff: &mut Diff) {
    if diff.is_broken() {
        return;
    }
    for (path, _) in diff.paths.iter().filter(|(_, state)| **state != ReadState::NotDeployed) {
        let file = changes.versions.get(path);
        if let Some(line) = file.and_then(SourceChange::line_of_duplicate_key) {
            diff.warnings.insert(format!(
                "{path}:{line} repeats a key. The two values are not merged, so keep one key"
            ));
        }
    }
}

/// One byte of another encoding, even in a comment, makes a manifest look like a binary file.
fn warn_about_encodings(changes: &ChangeSet, diff: &mut Diff) {
    for path in diff.not_understood().into_iter().filter(|path| object::is_manifest_name(path)) {
        let new_file = changes.versions.get(&path).and_then(|file| file.after.as_ref());
        if let Some(Err(problem)) = new_file.map(|file| text::utf8(&file.bytes)) {
            diff.warnings.insert(format!("{path}:{} is not UTF-8. Save it as UTF-8", problem.line));
        }
    }
}

/// The owners of the addresses that were not downloaded for lack of consent.
fn owners_of_downloads(gap: BuildGap<'_>) -> Vec<String> {
    let words = gap.missing_downloads().into_iter().flat_map(str::split_whitespace);
    words.filter(|word| word.contains(['@', ':'])).filter_map(source_prefix).collect()
}

/// Whether a version of a file seems to have Kubernetes objects.
fn is_manifest(path: &str, texts: Option<[&str; 2]>) -> bool {
    let has_objects =
        |text: &str| ["apiVersion", "kind", "metadata"].iter().all(|key| text.contains(key));
    object::is_manifest_name(path) && texts.into_iter().flatten().any(has_objects)
}
