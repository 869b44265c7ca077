//! Gives each changed path of a pull request exactly one state. Every target says what it knows about
//! the paths that it could read, and the worst answer counts.

use std::collections::{BTreeMap, BTreeSet};

use countersign_change::request::{
    ChangeSet, ModuleChange, Owner, TextChange, is_plan_record, owners, required_planners,
};
use countersign_core::collect::CollectMap as _;
use countersign_core::document::source_edit::SourceContent;
use countersign_manifest::document::edited_file;
use countersign_manifest::document::effect::SourceScope;
use countersign_manifest::document::plan::PlanDocument;
use countersign_plan::check::source::file_digest;
use countersign_project::config::Config;
use serde::Serialize;

use super::cover::{Coverage, CoveredFile, UncoveredFile};
use super::judge::OfferedPlan;
use super::signed_sources;

/// The state of a changed path, from the least to the most demanding.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum PathState {
    /// Every target was examined, and none reads it. With `sign-sources`, it is also listed as not
    /// deployed.
    Outside,
    /// It is a plan or one of its statements. Without `sign-sources`, also if both sides were built
    /// and are equal.
    NoEffect,
    /// The trusted configuration lets it change without a plan.
    Exempt,
    /// Approved plans cover its effect on every target.
    Covered,
    /// Anything else.
    Uncovered,
}

/// Accounts for every changed path. The request may be merged only if nothing is uncovered.
pub(super) fn account(changes: &ChangeSet, config: &Config, plans: &[OfferedPlan<'_>]) -> Coverage {
    let initial = |path: &String| {
        if is_plan_record(&changes.prefix, path) { PathState::NoEffect } else { PathState::Outside }
    };
    let states: BTreeMap<_, _> =
        changes.differences.iter().map(|one| (one.path.clone(), initial(&one.path))).collect_map();
    let mut all = Coverage { states, ..Coverage::default() };

    let (usable, outdated): (Vec<OfferedPlan<'_>>, Vec<_>) =
        plans.iter().partition(|plan| why_outdated(plan, changes).is_none());
    let (of_text, of_objects): (Vec<OfferedPlan<'_>>, Vec<_>) =
        usable.iter().partition(|one| one.plan.document().effect.target.source_scope().is_some());
    all.add_plain_files(changes, config, &of_objects);
    all.add_built_targets(changes, config, &of_objects, &of_text);
    all.add_modules(changes, &of_objects, &of_text);
    all.raise(&changes.exempt, PathState::Exempt);
    all.changes_target = all.worst() > PathState::Exempt
        || changes.texts.iter().any(|text| text.scope == SourceScope::Unbuilt);

    // Rules that need approval are among the texts, which raise their state.
    all.raise(&changes.rules, PathState::Exempt);
    all.add_texts(changes, &of_text);
    signed_sources::account(&mut all, changes, config, &usable);
    for plan in outdated {
        all.refuse_plan(plan.name, why_outdated(&plan, changes).unwrap_or_default(), changes);
    }
    all
}

/// Why a plan can cover nothing of this change, whatever its objects are.
fn why_outdated(offered: &OfferedPlan<'_>, changes: &ChangeSet) -> Option<&'static str> {
    let plan = offered.plan.document();
    let is_current = match plan.effect.target.source_scope() {
        // Its sources decide.
        Some(SourceScope::Edits) => true,
        Some(SourceScope::Unbuilt) if changes.not_built.contains(&offered.target()) => {
            has_merged_digests(plan, changes)
        }
        Some(_) => match changes.skipped_inputs(&offered.target()) {
            Some(inputs) if inputs.is_subject_of(plan) => inputs.has_files_of(plan),
            Some(_) | None => changes.all_texts().any(|text| text.matches(plan)),
        },
        None => offered.is_current,
    };
    let lacks_sources = plan.effect.target.source_scope().is_none()
        && plan.proposal.sources.is_empty()
        && changes.sources_of(&offered.target()).next().is_some();
    if offered.is_misplaced_change() {
        Some(
            "a change counts only as change.json in the directory of its name; delete this directory, and plan again",
        )
    } else if !is_current {
        Some("it does not match what the pull request changes; delete it, or plan again")
    } else {
        lacks_sources.then_some("it lacks the diff of the edited files; delete it, or plan again")
    }
}

/// Whether the files of a plan of source text have the digests that it names, as far as they were read.
fn has_merged_digests(plan: &PlanDocument, changes: &ChangeSet) -> bool {
    plan.effect.changes.iter().all(|planned| {
        let read = edited_file::path_of(&planned.id).and_then(|path| changes.versions.get(&path));
        let signed = SourceContent::Digests {
            before: file_digest(&planned.before),
            after: file_digest(&planned.after),
        };
        read.is_none_or(|change| change.edit_by_digests().content == signed)
    })
}

impl Coverage {
    /// The changed paths that no target reads.
    pub fn outside(&self) -> Vec<&str> {
        self.states
            .iter()
            .filter(|(_, state)| **state == PathState::Outside)
            .map(|(path, _)| path.as_str())
            .collect()
    }

    fn add_plain_files(&mut self, changes: &ChangeSet, config: &Config, plans: &[OfferedPlan<'_>]) {
        let is_built = |plan: &OfferedPlan<'_>| {
            changes.built.contains_key(&plan.target()) || changes.not_built.contains(&plan.target())
        };
        let plans: Vec<_> = plans.iter().filter(|plan| !is_built(plan)).collect();
        let mut layout_only = BTreeSet::new();
        for (environment, name, _) in config.all_targets() {
            let name = (environment.clone(), name.clone());
            layout_only.extend(changes.has_only_layout_edits(&name, config).then_some(name));
        }
        let (mut files, mut required) = (Vec::new(), BTreeMap::new());
        for file in &changes.files {
            let planners = required_planners(config, file);
            let needs_each = !planners.is_empty();
            let targets = if needs_each { planners } else { owners(config, &file.path) };
            let targets = BTreeSet::from_iter(targets.iter().map(Owner::target));
            // Such a file is among the sources, and people sign it there.
            if !targets.is_empty() && targets.is_subset(&layout_only) {
                continue;
            }
            files.push(file);
            if needs_each {
                required.insert(file.path.as_str(), &targets - &layout_only);
            }
        }
        let found = Self::of_files(&files, None, &required, config, &plans);
        for CoveredFile { path, plan } in &found.covered {
            let state = if plan.is_some() { PathState::Covered } else { PathState::Exempt };
            self.raise([&format!("{}{path}", changes.prefix)], state);
        }
        for UncoveredFile { path, .. } in &found.uncovered {
            self.raise([&format!("{}{path}", changes.prefix)], PathState::Uncovered);
        }
        self.append(found);
    }

    fn add_built_targets(
        &mut self,
        changes: &ChangeSet,
        config: &Config,
        of_objects: &[OfferedPlan<'_>],
        of_text: &[OfferedPlan<'_>],
    ) {
        for (target, built) in &changes.built {
            if let Some(inputs) = &built.skipped_inputs {
                self.add_skipped_command(inputs, changes, of_objects, of_text);
                continue;
            }
            let own: Vec<_> = of_objects.iter().filter(|one| one.target() == *target).collect();
            let files = Vec::from_iter(&built.files);
            let found = Self::of_files(&files, Some(target), &BTreeMap::new(), config, &own);
            self.raise(&built.sources, found.worst());
            self.append(found);
        }
        // Without a build, a plan is taken at its word. Such a judgement lets nothing be merged.
        for plan in of_objects.iter().chain(of_text).filter(|plan| plan.approved) {
            let (environment, name) = plan.target();
            if changes.not_built.contains(&plan.target()) {
                let (path, plan) = (format!("{environment}/{name}"), Some(plan.name.to_owned()));
                self.covered.push(CoveredFile { path, plan });
            }
        }
    }

    /// The objects of a plan are taken at its word here. That the environment has signed every changed
    /// input is checked with the other sources.
    fn add_skipped_command(
        &mut self,
        inputs: &TextChange,
        changes: &ChangeSet,
        of_objects: &[OfferedPlan<'_>],
        of_text: &[OfferedPlan<'_>],
    ) {
        let of_inputs: Vec<_> = of_text
            .iter()
            .filter(|offered| inputs.is_subject_of(offered.plan.document()))
            .collect();
        if !of_inputs.is_empty() {
            self.require(inputs, of_inputs, "", &changes.prefix);
        }
        for plan in of_objects.iter().filter(|plan| plan.approved && plan.target() == inputs.name())
        {
            let path = format!("{}/{}", inputs.environment, inputs.target);
            self.covered.push(CoveredFile { path, plan: Some(plan.name.to_owned()) });
        }
    }

    fn add_modules(
        &mut self,
        changes: &ChangeSet,
        of_objects: &[OfferedPlan<'_>],
        of_text: &[OfferedPlan<'_>],
    ) {
        for module @ ModuleChange { text, obstacle, .. } in &changes.modules {
            let of_module = (of_objects.iter())
                .filter(|one| module.is_planned_by(one.plan.document()) && obstacle.is_none());
            let fitting =
                of_module.chain(of_text.iter().filter(|one| text.matches(one.plan.document())));
            let name = format!("{}/{}", text.environment, text.target);
            let missing =
                format!("{name} reads it, and {}", obstacle.as_deref().unwrap_or("has no plan"));
            if !self.require(text, fitting.collect(), &missing, &changes.prefix) {
                self.unplanned.push(name);
            }
        }
    }

    fn add_texts(&mut self, changes: &ChangeSet, plans: &[OfferedPlan<'_>]) {
        for text in &changes.texts {
            let TextChange { environment, target, reason, .. } = text;
            let missing = if text.scope == SourceScope::Rules {
                format!(
                    "a configuration change needs a plan, approved by the highest quorum of {environment}"
                )
            } else {
                format!(
                    "no plan has its source diff, and {environment}/{target} cannot be rendered: {reason}"
                )
            };
            let fitting = plans.iter().filter(|one| text.matches(one.plan.document()));
            self.require(text, fitting.collect(), &missing, &changes.prefix);
        }
    }

    /// Fails the request for a plan that does not belong to it.
    pub(super) fn refuse_plan(&mut self, name: &str, because: &str, changes: &ChangeSet) {
        let path = format!("plans/{name}/plan.json");
        self.raise([&format!("{}{path}", changes.prefix)], PathState::Uncovered);
        let (because, plan) = (because.to_owned(), Some(name.to_owned()));
        self.uncovered.push(UncoveredFile { path, because, plan, planned: false });
    }

    pub(super) fn raise<'p>(
        &mut self,
        paths: impl IntoIterator<Item = &'p String>,
        state: PathState,
    ) {
        for path in paths {
            if let Some(known) = self.states.get_mut(path) {
                *known = state.max(*known);
            }
        }
    }

    fn append(&mut self, other: Self) {
        self.covered.extend(other.covered);
        self.uncovered.extend(other.uncovered);
    }

    fn worst(&self) -> PathState {
        let covered = self
            .covered
            .iter()
            .map(|one| if one.plan.is_some() { PathState::Covered } else { PathState::Exempt });
        covered
            .chain(self.uncovered.first().map(|_| PathState::Uncovered))
            .max()
            .unwrap_or(PathState::NoEffect)
    }

    /// Covers all paths of `text` with one of the `fitting` plans. Returns whether there is any.
    fn require(
        &mut self,
        text: &TextChange,
        fitting: Vec<&OfferedPlan<'_>>,
        missing: &str,
        prefix: &str,
    ) -> bool {
        let best = fitting.into_iter().max_by_key(|one| one.approved);
        let plan = best.map(|one| one.name.to_owned());
        let whole = BTreeSet::from([format!("{}/{}", text.environment, text.target)]);
        let mut found = Self::default();
        for path in if text.paths.is_empty() { &whole } else { &text.paths } {
            let (path, plan) = (path.strip_prefix(prefix).unwrap_or(path).to_owned(), plan.clone());
            if best.is_some_and(|one| one.approved) {
                found.covered.push(CoveredFile { path, plan });
                continue;
            }
            let because = best.map_or_else(
                || missing.to_owned(),
                |one| format!("plan {} is not approved", one.name),
            );
            found.uncovered.push(UncoveredFile { path, because, plan, planned: best.is_some() });
        }
        self.raise(&text.paths, found.worst());
        self.append(found);
        best.is_some()
    }
}
