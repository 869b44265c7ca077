//! Decides whether a past change is built again. `ci merged` gives a built folder a receipt only if
//! plans had every change of the push, so such a change is not. Modules never run.

use countersign_change::request::{ChangeSet, TargetName};
use countersign_gate::request::OfferedPlan;
use countersign_manifest::document::plan::PlanDocument;
use countersign_project::config::{Config, Target, TargetPath};
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;

use super::auditor::Auditor;
use super::plans::Examined;
use crate::Session;
use crate::history::Candidate;
use crate::session::builds;
use crate::targets::release;

/// What is known about the targets whose manifests are built.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Built {
    /// They were built, or no file changes that one could read.
    Compared,
    /// Their new plans are taken at their word.
    Vouched,
    /// The change is uncovered, for this reason.
    Failed(String),
}

fn target_of(examined: &Examined) -> TargetName {
    let proposal = &examined.checks.plan().document().proposal;
    (proposal.environment.clone(), proposal.target.clone())
}

impl Auditor<'_> {
    /// Whether a path, from the repository root, is in the folder of a plan's target.
    pub(super) fn is_in_target_folder(
        &self,
        path: &str,
        plan: &PlanDocument,
        rules: &Trusted,
    ) -> bool {
        let target = rules.config.target(&plan.proposal.environment, &plan.proposal.target);
        self.tree.is_source(path, &rules.config) && target.is_ok_and(|one| self.is_below(path, one))
    }

    fn is_below(&self, path: &str, target: &Target) -> bool {
        let folder = target.source_folder().map(TargetPath::prefix).unwrap_or_default();
        path.starts_with(&format!("{}{folder}", self.tree.prefix()))
    }

    pub(super) fn build_if_needed(
        &self,
        changes: &mut ChangeSet,
        Candidate { range, seen_at, .. }: &Candidate,
        examined: &[Examined],
        rules: &Trusted,
        session: &mut Session<'_>,
    ) -> Result<Built, WorkflowError> {
        let (config, steps) = (&rules.config, self.history.slice(range));
        if changes.not_built.is_empty()
            || changes.source_differences(self.tree, config).next().is_none()
        {
            return Ok(Built::Compared);
        }
        let is_in_period =
            steps.last().is_some_and(|last| self.is_in_period(last.time, *range.end()));
        let is_vouched =
            !self.rebuild && steps.len() == 1 && self.has_receipts(changes, examined, config);
        if is_vouched || !is_in_period {
            return Ok(Built::Vouched);
        }
        // The search proposes too many runs of commits to build them all.
        if steps.len() > 1 && seen_at.is_none() && !examined.iter().any(Examined::passes) {
            return Ok(Built::Failed("no approved plan is among these commits".to_owned()));
        }
        // A merge is judged as `ci merged` judged it.
        builds::skip_commands(session);
        let built = builds::builds(config, session)
            .and_then(|builds| changes.build(self.tree, &builds, rules, &|_| true));
        match built {
            Ok(()) => Ok(Built::Compared),
            Err(error) if session.is_interrupted() => Err(error),
            Err(error) => {
                let why = [&[error.message().to_owned()], error.causes(), error.hints()].concat();
                let why = why.join(": ");
                Ok(Built::Failed(format!("only rendering can tell what it changes, and {why}")))
            }
        }
    }

    /// Whether the change has plans of built folders, all with receipts, and nothing shows that it does
    /// more than they say.
    fn has_receipts(&self, changes: &ChangeSet, examined: &[Examined], config: &Config) -> bool {
        let new: Vec<&Examined> = examined.iter().filter(|one| self.is_new(one, changes)).collect();
        let mut plans = new.clone();
        plans.retain(|plan| changes.not_built.contains(&target_of(plan)));
        let planned: Vec<TargetName> = plans.iter().map(|plan| target_of(plan)).collect();
        let target = |(environment, name): &TargetName| config.target(environment, name).ok();
        let is_only_in_unplanned_folder = |path: &str| {
            let has_path =
                |name: &&TargetName| target(name).is_some_and(|one| self.is_below(path, one));
            let folders: Vec<&TargetName> = changes.not_built.iter().filter(has_path).collect();
            !folders.is_empty() && !folders.iter().any(|name| planned.contains(name))
        };
        let passing = new.iter().filter(|plan| plan.passes());
        let signed = passing.flat_map(|plan| &plan.checks.plan().document().proposal.sources);
        let signed: Vec<&String> = signed.map(|edit| &edit.path).collect();
        planned.iter().filter_map(target).any(|target| target.as_directory().is_some())
            && plans.iter().all(|plan| plan.passes() && plan.policies_by_receipt)
            && plans.iter().all(|plan| !self.doubted.contains(&plan.checks.plan().digest()))
            && changes.sources.keys().all(|path| signed.contains(&path))
            && !(changes.source_differences(self.tree, config))
                .any(|difference| is_only_in_unplanned_folder(&difference.path))
    }

    /// Whether the change brings a plan, or has it under a standing approval.
    fn is_new(&self, examined: &Examined, changes: &ChangeSet) -> bool {
        let Examined { name, checks, run, .. } = examined;
        changes.plans.contains(name)
            || (checks.basis().is_some() && !run.is_empty() && !self.plans.contains_key(name))
    }

    /// The plan as the gate gets it; `None` if it can say nothing about this change.
    pub(super) fn offer<'e>(
        &self,
        examined: &'e Examined,
        changes: &ChangeSet,
        built: &Built,
        commits: usize,
        config: &Config,
        session: &mut Session<'_>,
    ) -> Result<Option<OfferedPlan<'e>>, WorkflowError> {
        let PlanDocument { proposal, effect, .. } = examined.checks.plan().document();
        let target = target_of(examined);
        let is_not_built = changes.not_built.contains(&target);
        // An old plan covers a later change only by its whole texts, as when an apply wrote them.
        let needs_to_be_new =
            is_not_built || effect.module().is_some() || !proposal.sources.is_empty();
        if (needs_to_be_new && !self.is_new(examined, changes))
            || (is_not_built && *built != Built::Vouched)
        {
            return Ok(None);
        }
        let is_current = if effect.module().is_some() {
            // The apply has compared the plan with the files of its commit.
            let is_vouched = examined.policies_by_receipt && commits == 1;
            is_vouched || !changes.outdates_module_of(examined.checks.plan().document())
        } else if proposal.tracking.release.is_some() && !is_not_built {
            release::is_current(proposal, changes, config, session)?
        } else {
            true
        };
        Ok(Some(OfferedPlan::past(&examined.name, &examined.checks, is_current)))
    }
}
