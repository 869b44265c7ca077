//! Gives each changed path of a pull request exactly one state. Every target says what it knows about
//! the paths that it could read, and the worst answer counts.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::document::effect::SourceScope;
use countersign_core::document::plan::PlanDocument;
use countersign_plan::Plan;
use serde::Serialize;

use super::TextChange;
use super::changes::{PullRequestChanges, TargetName, is_plan_record};
use super::cover::{Coverage, CoveredFile, UncoveredFile};
use crate::config::Config;

/// The state of a changed path, from the least to the most demanding.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum PathState {
    /// Every target was examined, and none reads it.
    Outside,
    /// Both sides were built and are equal, or it is a plan or one of its statements.
    NoEffect,
    /// The trusted configuration lets it change without a plan.
    Exempt,
    /// Approved plans cover its effect on every target.
    Covered,
    /// Anything else.
    Uncovered,
}

/// A plan of the pull request.
#[derive(Clone, Copy, Debug)]
pub struct OfferedPlan<'p> {
    /// The name of its folder.
    pub name: &'p str,
    /// The plan.
    pub plan: &'p Plan,
    /// Whether it passed all checks.
    pub approved: bool,
}

impl OfferedPlan<'_> {
    fn target(&self) -> TargetName {
        let proposal = &self.plan.document().proposal;
        (proposal.environment.clone(), proposal.target.clone())
    }
}

/// The changed inputs of a root module.
#[derive(Clone, Debug, PartialEq)]
pub struct ModuleChange {
    /// The same change as source text, for a module that cannot be planned.
    pub text: TextChange,
    /// Why no plan of the module itself can be compared with the merge, if so.
    pub obstacle: Option<String>,
}

/// Accounts for every changed path. The request may be merged only if nothing is uncovered.
pub fn account(
    request: &PullRequestChanges,
    config: &Config,
    plans: &[OfferedPlan<'_>],
) -> Coverage {
    let initial = |path: &String| match is_plan_record(&request.prefix, path) {
        true => PathState::NoEffect,
        false => PathState::Outside,
    };
    let states: BTreeMap<_, _> =
        request.differences.iter().map(|one| (one.path.clone(), initial(&one.path))).collect();
    let mut all = Coverage { states, ..Coverage::default() };
    let (of_text, of_objects): (Vec<OfferedPlan<'_>>, Vec<_>) =
        plans.iter().partition(|one| one.plan.document().effect.target.source_scope().is_some());

    let (stale, of_objects): (Vec<OfferedPlan<'_>>, Vec<_>) = of_objects.iter().partition(|one| {
        one.plan.document().proposal.tracking.release.is_some()
            && !request.current_releases.contains(&one.plan.digest())
    });

    let plain: Vec<_> =
        of_objects.iter().filter(|one| !request.built.contains_key(&one.target())).collect();
    let found = Coverage::of_files(&request.files, None, config, &plain);
    for CoveredFile { path, plan } in &found.covered {
        let state = if plan.is_some() { PathState::Covered } else { PathState::Exempt };
        all.raise([&format!("{}{path}", request.prefix)], state);
    }
    for UncoveredFile { path, .. } in &found.uncovered {
        all.raise([&format!("{}{path}", request.prefix)], PathState::Uncovered);
    }
    all.append(found);

    for (target, built) in &request.built {
        let own: Vec<_> = of_objects.iter().filter(|one| one.target() == *target).collect();
        let found = Coverage::of_files(&built.files, Some(target), config, &own);
        all.raise(&built.sources, found.worst());
        all.append(found);
    }

    for ModuleChange { text, obstacle } in &request.modules {
        let name = (text.environment.clone(), text.target.clone());
        let of_module = of_objects.iter().filter(|one| one.target() == name && obstacle.is_none());
        let fitting =
            of_module.chain(of_text.iter().filter(|one| text.matches(one.plan.document())));
        let missing = format!(
            "{}/{} reads it, and {}",
            name.0,
            name.1,
            obstacle.as_deref().unwrap_or("has no plan")
        );
        if !all.require(text, fitting.collect(), &missing, &request.prefix) {
            all.unplanned.push(format!("{}/{}", name.0, name.1));
        }
    }
    all.raise(&request.exempt, PathState::Exempt);
    all.changes_target = all.worst() > PathState::Exempt
        || request.texts.iter().any(|text| text.scope == SourceScope::Unbuilt);

    // Rules that need approval are among the texts, which raise their state.
    all.raise(&request.rules, PathState::Exempt);
    for text in &request.texts {
        let TextChange { environment, target, reason, .. } = text;
        let missing = match text.scope {
            SourceScope::Rules => format!(
                "a change of the rules needs a plan, and the highest quorum of {environment}"
            ),
            SourceScope::Unbuilt => format!(
                "no plan binds its text, and {environment}/{target} cannot be built: {reason}"
            ),
        };
        let fitting = of_text.iter().filter(|one| text.matches(one.plan.document()));
        all.require(text, fitting.collect(), &missing, &request.prefix);
    }

    let is_current = |plan: &PlanDocument| request.all_texts().any(|text| text.matches(plan));
    for OfferedPlan { name, .. } in
        of_text.iter().filter(|one| !is_current(one.plan.document())).chain(&stale)
    {
        let (path, because) = (
            format!("plans/{name}/plan.json"),
            "it is not what the request changes; delete it, or plan again",
        );
        all.raise([&format!("{}{path}", request.prefix)], PathState::Uncovered);
        all.uncovered.push(UncoveredFile {
            path,
            because: because.to_owned(),
            plan: Some((*name).to_owned()),
            planned: false,
        });
    }
    all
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

    fn raise<'p>(&mut self, paths: impl IntoIterator<Item = &'p String>, state: PathState) {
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
