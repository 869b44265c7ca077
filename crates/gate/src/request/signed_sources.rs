//! With `sign-sources`, every environment that a changed path concerns must have approved its diff.
//! This comes after the objects are compared: a build can raise the bar, and never remove it.

use std::collections::{BTreeMap, BTreeSet};

use countersign_change::request::{ChangeSet, ChangedSource};
use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::Label;
use countersign_core::document::source_edit::SourceEdit;
use countersign_manifest::document::basis::Basis;
use countersign_manifest::document::edited_file;
use countersign_manifest::document::effect::SourceScope;
use countersign_manifest::object::display_id;
use countersign_plan::Plan;
use countersign_project::config::Config;
use countersign_verify::path_change::find_misfits;

use super::account::PathState;
use super::cover::{Coverage, CoveredFile, UncoveredFile};
use super::judge::OfferedPlan;

/// The plans of one environment, without those whose diffs are not in the change.
struct Signed<'p> {
    plans: Vec<OfferedPlan<'p>>,
    /// The plans that have a diff of a path, by that path.
    by_path: BTreeMap<&'p str, Vec<(OfferedPlan<'p>, &'p SourceEdit)>>,
    /// The others, each with the path in which it differs from the change.
    stale: Vec<(OfferedPlan<'p>, &'p str)>,
}

/// What the plans of an environment say about a path.
enum Binding<'p> {
    /// These approved plans give exactly the change.
    Approved(Vec<&'p str>),
    /// So would the plans, if this one were approved.
    Waiting(&'p str),
    /// The path's whole text is compared with a plan elsewhere.
    AsWholeText,
    Missing,
}

pub(super) fn account(
    coverage: &mut Coverage,
    changes: &ChangeSet,
    config: &Config,
    plans: &[OfferedPlan<'_>],
) {
    if !config.sign_sources {
        // These would cover nothing, and their receipts would vouch for edits that nobody compared.
        for offered in plans.iter().filter(|one| one.plan.document().effect.target.is_edits()) {
            let because = "the protected branch does not set `sign-sources`; delete it";
            coverage.refuse_plan(offered.name, because, changes);
        }
        return;
    }
    let mut environments: BTreeSet<Label> =
        plans.iter().flat_map(|offered| offered.plan.environments()).cloned().collect();
    environments.extend(changes.sources.values().flat_map(|one| one.environments.iter().cloned()));
    let signed: BTreeMap<&Label, Signed<'_>> =
        environments.iter().map(|name| (name, Signed::find(name, changes, plans))).collect_map();
    let other_files = changes.other_files(config);

    // One cause is enough for a path whose objects are uncovered.
    let told: BTreeSet<String> = (coverage.states.iter())
        .filter(|(_, state)| **state == PathState::Uncovered)
        .map(|(path, _)| path.clone())
        .collect();
    for (path, source) in &changes.sources {
        for environment in &source.environments {
            let Some(signed) = signed.get(environment) else { continue };
            let is_other_file = (other_files.iter())
                .any(|text| text.environment == *environment && text.paths.contains(path));
            let binding = signed.binding(source, environment, changes);
            if matches!(binding, Binding::Missing)
                && needs_nobody(path, environment, changes, plans, config)
            {
                continue;
            }
            if is_other_file || !told.contains(path) {
                let missing = signed.why_missing(source, environment);
                record(coverage, changes, path, binding, missing, is_other_file);
            }
        }
        if source.environments.is_empty() {
            account_without_builds(coverage, changes, source, &signed);
        }
    }
    for (stale, path) in signed.values().flat_map(|signed| &signed.stale) {
        let name = stale.name;
        if !coverage.uncovered.iter().any(|one| !one.planned && one.plan.as_deref() == Some(name)) {
            let because = format!(
                "its diff of {path} is not that of the pull request; delete it, or plan again"
            );
            coverage.refuse_plan(name, &because, changes);
        }
    }
    // Policies have judged the objects of a plan, so it must not have left any out.
    for text in other_files.iter().filter(|_| changes.not_built.is_empty()) {
        let Some(signed) = signed.get(&text.environment) else { continue };
        if text
            .paths
            .iter()
            .all(|path| needs_nobody(path, &text.environment, changes, plans, config))
        {
            continue;
        }
        let documents: Vec<_> = signed.plans.iter().map(|one| one.plan.document()).collect();
        // A path that a plan binds by its whole text has no diff either, and is no reason to refuse.
        let is_reported = text.paths.iter().any(|path| {
            !signed.by_path.contains_key(path.as_str())
                && coverage.states.get(path) == Some(&PathState::Uncovered)
        });
        let Some(id) = text.object_missing_from(&documents).filter(|_| !is_reported) else {
            continue;
        };
        let of_other_files =
            signed.plans.iter().find(|one| one.plan.document().effect.target.is_edits());
        coverage.raise(&text.paths, PathState::Uncovered);
        coverage.uncovered.push(UncoveredFile {
            path: display_id(id),
            because: format!("no plan of {} has it as the edited files do", text.environment),
            plan: of_other_files.map(|plan| plan.name.to_owned()),
            planned: false,
        });
    }
}

/// Whether an environment with `sign-from` stays as it is, while the edit of a path shows in a plan of
/// another that passes unsigned. It may override the edited value, or not read the path.
fn needs_nobody(
    path: &str,
    environment: &Label,
    changes: &ChangeSet,
    plans: &[OfferedPlan<'_>],
    config: &Config,
) -> bool {
    let passes_unsigned = |offered: &OfferedPlan<'_>| {
        offered.approved
            && offered
                .checks
                .is_some_and(|checks| matches!(checks.basis(), Some(Basis::Unsigned(_))))
            && offered.plan.document().proposal.sources.iter().any(|edit| edit.path == path)
    };
    config.sign_from(environment).is_some()
        && plans.iter().any(passes_unsigned)
        && changes
            .sources
            .get(path)
            .is_some_and(|source| changes.leaves_unchanged(environment, source, config))
}

/// Without builds it is not known whose quorum a path needs. It is uncovered if nobody has signed it.
fn account_without_builds(
    coverage: &mut Coverage,
    changes: &ChangeSet,
    source: &ChangedSource,
    signed: &BTreeMap<&Label, Signed<'_>>,
) {
    let path = &source.change.path;
    let mut is_bound = false;
    for (environment, signed) in signed {
        let binding = signed.binding(source, environment, changes);
        if !matches!(binding, Binding::Missing) {
            is_bound = true;
            record(coverage, changes, path, binding, Missing::default(), true);
        }
    }
    if !is_bound {
        let missing = Missing { because: "no plan has its diff".to_owned(), stale_plan: None };
        record(coverage, changes, path, Binding::Missing, missing, true);
    }
}

/// What to say if no plan binds a path.
#[derive(Default)]
struct Missing {
    because: String,
    stale_plan: Option<String>,
}

/// `is_listed` says that a covered path gets a line of its own, because no object stands for it.
fn record(
    coverage: &mut Coverage,
    changes: &ChangeSet,
    path: &String,
    binding: Binding<'_>,
    missing: Missing,
    is_listed: bool,
) {
    let shown = path.strip_prefix(&changes.prefix).unwrap_or(path).to_owned();
    let (because, plan, planned) = match binding {
        Binding::AsWholeText => return,
        Binding::Approved(plans) => {
            coverage.raise([path], PathState::Covered);
            for name in plans {
                // A plan that covers something must be known as such, to be recorded as used.
                let is_known = coverage.covered.iter().any(|one| one.plan.as_deref() == Some(name));
                let file = CoveredFile { path: shown.clone(), plan: Some(name.to_owned()) };
                // A change signs the same path for several environments.
                if (is_listed || !is_known) && coverage.covered.last() != Some(&file) {
                    coverage.covered.push(file);
                }
            }
            return;
        }
        Binding::Waiting(name) => {
            (format!("plan {name} is not approved"), Some(name.to_owned()), true)
        }
        Binding::Missing => (missing.because, missing.stale_plan, false),
    };
    coverage.raise([path], PathState::Uncovered);
    let file = UncoveredFile { path: shown, because, plan, planned };
    if coverage.uncovered.last() != Some(&file) {
        coverage.uncovered.push(file);
    }
}

impl<'p> Signed<'p> {
    /// People have approved a plan's edits together, so one that is not in the change makes the whole
    /// plan cover nothing.
    fn find(environment: &Label, changes: &ChangeSet, all: &[OfferedPlan<'p>]) -> Self {
        let plans = all.iter().filter(|plan| plan.counts_in(environment)).copied().collect();
        let mut signed = Self { plans, by_path: BTreeMap::new(), stale: Vec::new() };
        let changed: BTreeSet<&str> = changes.differences.iter().map(|one| &*one.path).collect();
        // Each round drops a plan, which may have been needed for another path.
        loop {
            signed.by_path.clear();
            for offered in &signed.plans {
                for edit in edits_for(offered.plan, environment) {
                    signed.by_path.entry(&edit.path).or_default().push((*offered, edit));
                }
            }
            let mut stale: BTreeMap<&str, &str> = BTreeMap::new();
            for (path, edits) in &signed.by_path {
                let signed =
                    changes.versions.get(*path).filter(|_| !changes.exempt.contains(*path));
                let misfits = match signed {
                    Some(change) => {
                        let named =
                            Vec::from_iter(edits.iter().map(|(plan, edit)| (plan.name, *edit)));
                        find_misfits(&named, |edits| change.is_result_of(edits))
                    }
                    // It needs no signature, so anybody could change it anyway.
                    None if changed.contains(path) => Vec::new(),
                    None => edits.iter().map(|(plan, _)| plan.name).collect(),
                };
                stale.extend(misfits.into_iter().map(|name| (name, *path)));
            }
            if stale.is_empty() {
                return signed;
            }
            let dropped = signed.plans.iter().filter_map(|one| Some((*one, *stale.get(one.name)?)));
            signed.stale.extend(dropped);
            signed.plans.retain(|plan| !stale.contains_key(plan.name));
        }
    }

    fn binding(
        &self,
        source: &ChangedSource,
        environment: &Label,
        changes: &ChangeSet,
    ) -> Binding<'p> {
        let path = &source.change.path;
        if let Some(edits) = self.by_path.get(path.as_str()) {
            let approved = edits.iter().filter(|(plan, _)| plan.approved);
            let (names, signed): (Vec<_>, Vec<_>) =
                approved.map(|(plan, edit)| (plan.name, *edit)).unzip();
            return match edits.iter().find(|(plan, _)| !plan.approved) {
                Some((waiting, _)) if !source.change.is_result_of(&signed) => {
                    Binding::Waiting(waiting.name)
                }
                Some(_) | None => Binding::Approved(names),
            };
        }
        // Plans of unbuilt text are here only if they match a change of their target.
        let has_digest = |offered: &OfferedPlan<'_>| {
            let effect = &offered.plan.document().effect;
            effect.target.source_scope() == Some(SourceScope::Unbuilt)
                && (offered.approved || !changes.not_built.contains(&offered.target()))
                && effect
                    .changes
                    .iter()
                    .any(|one| edited_file::path_of(&one.id).as_ref() == Some(path))
        };
        if source.folders.contains(environment) || self.plans.iter().any(has_digest) {
            Binding::AsWholeText
        } else {
            Binding::Missing
        }
    }

    fn why_missing(&self, source: &ChangedSource, environment: &Label) -> Missing {
        let path = &source.change.path;
        let has_path = |offered: &OfferedPlan<'_>| {
            offered.plan.document().proposal.sources.iter().any(|edit| edit.path == *path)
        };
        if let Some((stale, differing)) = self.stale.iter().find(|(plan, _)| has_path(plan)) {
            let name = stale.name;
            let because = if differing == path {
                format!("it differs from plan {name}")
            } else {
                format!(
                    "plan {name} covers nothing: its diff of {differing} is not that of the pull request"
                )
            };
            return Missing { because, stale_plan: Some(name.to_owned()) };
        }
        let because = match source.readers.iter().find(|(own, _)| own == environment) {
            Some((_, target)) => {
                format!("{environment}/{target} reads it, and no plan has its diff")
            }
            None => format!(
                "no plan of {environment} has its diff, and it is not listed in `not-deployed` of countersign.toml"
            ),
        };
        Missing { because, stale_plan: None }
    }
}

/// The diffs that a plan has for one of its environments.
fn edits_for<'p>(plan: &'p Plan, environment: &Label) -> Vec<&'p SourceEdit> {
    let mut edits = Vec::from_iter(&plan.document().proposal.sources);
    if let Some(change) = plan.as_change() {
        let entry = change.content().environments.get(environment);
        edits.retain(|edit| entry.is_some_and(|entry| entry.other_paths.contains(&edit.path)));
    }
    edits
}
