//! What a change in Git affects. Planning, the check of a pull request and the audit all ask here,
//! so they cannot disagree about it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use countersign_core::document::ids::Label;
use countersign_manifest::document::effect::SourceScope;
use countersign_project::config::Config;
use countersign_project::git::{Difference, ObjectId};
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_render::Builds;
use countersign_render::will_not_apply::{BuildReport, GitFiles, Origin};

use super::built::BuiltChange;
use super::{
    RecordSet, Records, TextChange, WorkTree, is_document, is_host_paperwork, split_plan_path,
};
use countersign_verify::records::PLAN_FILE;

use super::error::RequestError;
use super::module_change::ModuleChange;
use super::new_entry_points::NewEntryPoint;
use super::plain_files::{self, ChangedFile};
use super::source_change::SourceChange;
use super::sources::ChangedSource;

/// An environment and one of its targets.
pub type TargetName = (Label, Label);

/// The difference between two trees, as it concerns each target and the rules.
#[derive(Clone, Debug)]
pub struct ChangeSet {
    /// The commit or tree before the change.
    pub before: ObjectId,
    /// The commit or tree after it.
    pub after: ObjectId,
    /// The plans and decisions after it, also those that are kept beside the branch.
    pub records: RecordSet,
    /// The project's path in the repository.
    pub prefix: String,
    /// Every changed path, from the repository root.
    pub differences: Vec<Difference>,
    /// Files of targets that are not built, sorted by path.
    pub files: Vec<ChangedFile>,
    /// The paths of such files whose text no plan can hold. They are among the `sources` instead.
    pub signed_as_sources: BTreeSet<String>,
    /// What changes in each target that has been built.
    pub built: BTreeMap<TargetName, BuiltChange>,
    /// Whether what cannot be built is bound to the files that it only may read, and to the objects that
    /// its sources seem to have. The gate needs both, or breaking a build would take edits past its
    /// quorum and policies. A review that nobody signs turns this off, because guesses are often wrong.
    pub binds_guesses: bool,
    /// The targets that only rendering can tell about, and that have not been built.
    pub not_built: BTreeSet<TargetName>,
    /// The entry points that change although no target declares them, if they were looked for.
    pub new_entry_points: Vec<NewEntryPoint>,
    /// Root modules whose inputs change.
    pub modules: Vec<ModuleChange>,
    /// Rules that need approval, and targets that cannot be built.
    pub texts: Vec<TextChange>,
    /// With `sign-sources`, the paths whose diffs plans must have.
    pub sources: BTreeMap<String, ChangedSource>,
    /// With `sign-sources`, both versions of those paths, and of all that the verifier asks about.
    pub versions: BTreeMap<String, SourceChange>,
    /// The changed records of the repository's other projects, which have their own checks.
    pub records_of_others: BTreeSet<String>,
    /// Paths outside plain targets that would need a plan, if the configuration did not exempt them.
    pub exempt: BTreeSet<String>,
    /// Changed files of the trusted side, and changed CI workflows.
    pub rules: Vec<String>,
    /// Plans whose document is new or changed, by the names of their folders.
    pub plans: BTreeSet<String>,
    /// Plans with new approvals.
    pub signed: BTreeSet<String>,
    /// The files after the change, for the checks of its objects.
    pub(super) repository: Arc<GitFiles>,
}

impl ChangeSet {
    /// Compares two commits or trees under `rules`. Reads nothing but Git, and runs no other
    /// program: see [`ChangeSet::build`].
    ///
    /// # Errors
    /// [`RequestError`].
    pub fn between(
        tree: &WorkTree,
        before: &ObjectId,
        after: &ObjectId,
        rules: &Trusted,
    ) -> Result<Self, RequestError> {
        let differences = tree.repository().differences(before, after)?;
        Self::ensure_well_formed(&differences)?;
        Self::of_differences(tree, before, after, differences, rules)
    }

    /// Adds the records that are kept beside the branch, as if the change had committed them. All that is
    /// built or read later comes from `after` itself, so a ref has no say in it.
    ///
    /// # Errors
    /// [`RequestError`].
    pub fn with_records(mut self, tree: &WorkTree, beside: &Records) -> Result<Self, RequestError> {
        self.records = RecordSet::new(tree, &self.after, beside)?;
        let additions = Vec::from_iter(self.records.additions());
        if !additions.is_empty() {
            self.find_plans(&[self.differences.as_slice(), &additions].concat())?;
        }
        Ok(self)
    }

    /// Fails if one comparison has a path twice. Its deletion and its addition would hide an edit.
    ///
    /// # Errors
    /// [`RequestError::MalformedTree`].
    pub fn ensure_well_formed(differences: &[Difference]) -> Result<(), RequestError> {
        let mut seen = BTreeSet::new();
        let repeated = differences.iter().map(|file| &file.path).find(|path| !seen.insert(*path));
        repeated.map_or(Ok(()), |path| Err(RequestError::MalformedTree(path.clone())))
    }

    /// Like [`ChangeSet::between`], for a caller that has read the differences already.
    ///
    /// # Errors
    /// [`RequestError`].
    pub fn of_differences(
        tree: &WorkTree,
        before: &ObjectId,
        after: &ObjectId,
        differences: Vec<Difference>,
        rules: &Trusted,
    ) -> Result<Self, RequestError> {
        let config = &rules.config;
        let changed_rules = tree.changed_rules(&differences, after, config)?;
        let mut files = plain_files::read(tree, &differences, config)?;
        let signed_as_sources = plain_files::take_signed_as_sources(&mut files, config)
            .iter()
            .map(|path| format!("{}{path}", tree.prefix()))
            .collect();
        let mut changes = Self {
            before: before.clone(),
            after: after.clone(),
            records: RecordSet::committed(tree, after),
            prefix: tree.prefix().to_owned(),
            files,
            signed_as_sources,
            differences,
            built: BTreeMap::new(),
            binds_guesses: true,
            not_built: config
                .all_targets()
                .filter(|(.., target)| target.render_settings().is_some())
                .map(|(environment, name, _)| (environment.clone(), name.clone()))
                .collect(),
            new_entry_points: Vec::new(),
            modules: Vec::new(),
            texts: Vec::new(),
            sources: BTreeMap::new(),
            versions: BTreeMap::new(),
            records_of_others: BTreeSet::new(),
            exempt: BTreeSet::new(),
            rules: changed_rules.iter().map(|rule| rule.path.clone()).collect(),
            plans: BTreeSet::new(),
            signed: BTreeSet::new(),
            repository: Arc::new(GitFiles::new(
                tree.repository().clone(),
                after.clone(),
                config
                    .policy
                    .schemas
                    .as_ref()
                    .map(|path| tree.top().join(tree.prefix()).join(path)),
                config.limits.max_read_bytes(),
            )),
        };
        if config.approve_rule_changes {
            changes.texts = tree.rule_changes(&changed_rules, rules)?;
        }
        changes.find_plans(&changes.differences.clone())?;
        changes.find_modules(tree, config)?;
        changes.find_sources(tree, rules)?;
        Ok(changes)
    }

    /// Builds both sides of the `wanted` targets. Built files stay in memory.
    ///
    /// # Errors
    /// A fault of this machine. A side that cannot be built is a change of source text instead.
    pub fn build(
        &mut self,
        tree: &WorkTree,
        builds: &Builds,
        rules: &Trusted,
        wanted: &dyn Fn(&TargetName) -> bool,
    ) -> Result<(), WorkflowError> {
        let names: Vec<TargetName> = self.not_built.extract_if(.., |name| wanted(name)).collect();
        for name in names {
            self.build_target(name, tree, builds, &rules.config)?;
        }
        // Now more is known about who reads what.
        self.find_sources(tree, rules)?;
        self.withhold_texts_with_secrets();
        Ok(())
    }

    /// Counts the changed templates and pages of a forge as rules, if plans of the rules have exactly
    /// that change, as those in a project's history can. Returns whether it did.
    ///
    /// # Errors
    /// [`RequestError`].
    pub fn count_paperwork_as_rules(
        &mut self,
        tree: &WorkTree,
        rules: &Trusted,
        is_planned: impl Fn(&TextChange) -> bool,
    ) -> Result<bool, RequestError> {
        let counts =
            |one: &&Difference| self.rules.contains(&one.path) || is_host_paperwork(&one.path);
        let wider: Vec<Difference> = self.differences.iter().filter(counts).cloned().collect();
        if !rules.config.approve_rule_changes || wider.len() == self.rules.len() {
            return Ok(false);
        }
        let texts = match tree.rule_changes(&wider, rules) {
            // No plan has what cannot be read.
            Err(error) if error.is_too_large() => return Ok(false),
            texts => texts?,
        };
        if texts.is_empty() || !texts.iter().all(is_planned) {
            return Ok(false);
        }
        self.rules = wider.into_iter().map(|difference| difference.path).collect();
        self.exempt.retain(|path| !self.rules.contains(path));
        self.texts.retain(|text| text.scope != SourceScope::Rules);
        self.texts.extend(texts);
        self.find_sources(tree, rules)?;
        Ok(true)
    }

    /// All changes that a plan of whole texts may be about.
    pub fn all_texts(&self) -> impl Iterator<Item = &TextChange> {
        self.texts.iter().chain(self.modules.iter().map(|module| &module.text))
    }

    /// The changed paths that are neither rules nor files of plans.
    pub fn source_differences(
        &self,
        tree: &WorkTree,
        config: &Config,
    ) -> impl Iterator<Item = &Difference> {
        self.differences.iter().filter(|difference| tree.is_source(&difference.path, config))
    }

    /// Where the objects of a plan come from, if it has these changed paths.
    pub(super) fn origin(&self, paths: &BTreeSet<String>, report: Arc<BuildReport>) -> Origin {
        let sources = self.differences.iter().filter(|difference| paths.contains(&difference.path));
        let repository = Some(Arc::clone(&self.repository));
        Origin { repository, sources: sources.cloned().collect(), report }
    }

    fn find_plans(&mut self, differences: &[Difference]) -> Result<(), RequestError> {
        let written = differences.iter().filter(|difference| difference.after.is_some());
        let paths = written.filter_map(|difference| difference.path.strip_prefix(&self.prefix));
        let mut with_new_approvals = BTreeSet::new();
        for (name, file) in paths.filter_map(split_plan_path) {
            if is_document(name, file) {
                // A change whose plans show all that it does is no plan itself.
                if file == PLAN_FILE
                    || self.records.plans_signed_in(name)?.iter().any(|plan| plan == name)
                {
                    self.plans.insert(name.to_owned());
                }
            } else if file.starts_with("approvals/")
                && super::is_plan_record("", &format!("plans/{name}/{file}"))
            {
                with_new_approvals.insert(name);
            }
        }
        for name in with_new_approvals {
            self.signed.extend(self.records.plans_signed_in(name)?);
        }
        Ok(())
    }
}
