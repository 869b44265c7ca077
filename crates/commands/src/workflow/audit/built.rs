//! Accounts for the targets whose effect only a program can tell: built manifests and root modules.
//! `ci merged` gives a built folder a receipt only if plans had every change of the push, so such a
//! change is not built again. Manifests are built for all others. Modules never run.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use countersign_core::document::effect::SourceScope;
use countersign_core::document::ids::Digest;
use countersign_core::document::plan::PlanDocument;

use super::plans::Examined;
use super::walk::Walk;
use crate::config::Config;
use crate::gate::Trusted;
use crate::git::{Difference, ObjectId};
use crate::modules::ChangedInputs;
use crate::request::{PullRequestChanges, TextChange, WorkTree};
use crate::workflow::plan::modules::{self, NamedTarget};
use crate::workflow::{PlanRequest, Session, WorkflowError, module_changes, release, rendered};

/// What is known about these targets, beyond what was added to the request.
#[derive(Default)]
pub(super) struct Built {
    /// The plans that cover a part of the change without having been compared with a build.
    pub(super) vouched: BTreeSet<String>,
    /// Why a part of the change is uncovered.
    pub(super) uncovered: Vec<String>,
    /// Whether every target that may read a changed file was built.
    pub(super) is_complete: bool,
}

fn is_for(examined: &Examined, environment: &str, target: &str) -> bool {
    let proposal = &examined.checks.plan().document().proposal;
    (proposal.environment.as_str(), proposal.target.as_str()) == (environment, target)
}

/// Builds the manifests, and compares the plans of Helm releases with their charts.
fn build(
    request: &mut PullRequestChanges,
    commits: (&WorkTree, &ObjectId, &ObjectId),
    examined: &[Examined],
    config: &Config,
    session: &mut Session<'_>,
) -> Result<(), WorkflowError> {
    rendered::add_pull_request_changes(request, commits, config, session)?;
    for plan in examined.iter().map(|one| one.checks.plan()) {
        if release::is_current(&plan.document().proposal, commits, config, session)? {
            request.current_releases.insert(plan.digest());
        }
    }
    Ok(())
}

impl Walk<'_> {
    /// Whether a path, from the repository root, is in the folder of a plan's target.
    pub(super) fn is_in_target_folder(
        &self,
        path: &str,
        plan: &PlanDocument,
        rules: &Trusted,
    ) -> bool {
        let target = rules.config.target(&plan.proposal.environment, &plan.proposal.target);
        self.tree.is_source(path, &rules.config)
            && target.is_ok_and(|one| path.starts_with(&module_changes::folder(self.tree, one)))
    }

    pub(super) fn add_built(
        &self,
        request: &mut PullRequestChanges,
        range: &RangeInclusive<usize>,
        examined: &[Examined],
        rules: &Trusted,
        session: &mut Session<'_>,
    ) -> Result<Built, WorkflowError> {
        let (tree, config, steps) = (self.tree, &rules.config, self.slice(range));
        let mut built = Built { is_complete: true, ..Built::default() };
        let sources: Vec<Difference> = request
            .differences
            .iter()
            .filter(|one| tree.is_source(&one.path, config))
            .cloned()
            .collect();
        let (Some(base), Some(last), false) =
            (steps.first().and_then(|step| step.parent.as_ref()), steps.last(), sources.is_empty())
        else {
            return Ok(built);
        };
        // An old plan vouches for no later change.
        let is_new = |one: &&Examined| {
            request.plans.contains(&one.name)
                || one
                    .checks
                    .basis()
                    .is_some_and(|_| !one.run.is_empty() && !self.plans.contains_key(&one.name))
        };
        let new: Vec<&Examined> = examined.iter().filter(is_new).collect();
        for named in modules::targets(&PlanRequest::default(), config) {
            built.is_complete = false;
            let plans = new
                .iter()
                .copied()
                .filter(|one| one.passes() && is_for(one, named.0.as_str(), named.1.as_str()));
            let inputs =
                module_changes::changed_inputs(named.2, tree, base, &last.id, &sources, config)?;
            self.account_for_module(
                named,
                inputs,
                (plans.collect(), steps.len()),
                rules,
                &mut built,
            )?;
        }
        let targets: Vec<_> = rendered::targets(config).collect();
        if targets.is_empty() {
            return Ok(built);
        }
        let of_target = |one: &Examined, target: &rendered::RenderedTarget<'_>| {
            is_for(one, target.environment.as_str(), target.name.as_str())
        };
        let plans: Vec<&Examined> = new
            .into_iter()
            .filter(|one| targets.iter().any(|target| of_target(one, target)))
            .collect();
        let is_in = |one: &Difference, planned: bool| {
            let mut some = targets
                .iter()
                .filter(|target| plans.iter().any(|plan| of_target(plan, target)) == planned);
            some.any(|target| {
                one.path.starts_with(&format!(
                    "{}{}",
                    tree.prefix(),
                    target.rendering.folder.prefix()
                ))
            })
        };
        let is_of_folder = |one: &&Examined| {
            let proposal = &one.checks.plan().document().proposal;
            let target = config.target(&proposal.environment, &proposal.target);
            target.is_ok_and(|target| target.as_directory().is_some())
        };
        let is_vouched = plans.iter().any(is_of_folder)
            && plans.iter().all(|one| one.passes() && one.policies_by_receipt)
            && !sources.iter().any(|one| is_in(one, false) && !is_in(one, true));
        let is_wanted = self.is_in_period(last.time, *range.end())
            && (self.rebuild || steps.len() > 1 || !is_vouched);
        if !is_wanted {
            built.is_complete = false;
            built
                .vouched
                .extend(plans.iter().filter(|one| one.passes()).map(|one| one.name.clone()));
        } else if steps.len() > 1 && !examined.iter().any(Examined::passes) {
            built.uncovered.push("no approved plan is among these commits".to_owned());
        } else if let Err(error) = build(request, (tree, base, &last.id), examined, config, session)
        {
            if session.is_interrupted() {
                return Err(error);
            }
            built.is_complete = false;
            let why =
                [&[error.message().to_owned()], error.causes(), error.hints()].concat().join(": ");
            built.uncovered.push(format!("only a build can tell what it changes, and {why}"));
        }
        Ok(built)
    }

    /// `plans` are the module's approved ones, among that many commits.
    fn account_for_module(
        &self,
        named: NamedTarget<'_>,
        ChangedInputs { read: mut inputs, bound, .. }: ChangedInputs,
        (plans, commits): (Vec<&Examined>, usize),
        rules: &Trusted,
        built: &mut Built,
    ) -> Result<(), WorkflowError> {
        let (tree, config) = (self.tree, &rules.config);
        let target = (named.0.clone(), named.1.clone());
        inputs.retain(|one| !tree.is_exempt(&one.path, config));
        for plan in plans {
            let document = plan.checks.plan().document();
            let is_bound = match document.effect.module() {
                Some(_) if plan.policies_by_receipt && commits == 1 => true,
                Some(module) => {
                    let mut inputs = inputs.clone();
                    inputs.retain(|one| {
                        bound.contains(&one.path) || module.files.contains_key(&one.path)
                    });
                    let ids: Vec<_> =
                        inputs.iter().filter_map(|one| one.after.as_ref()?.id.clone()).collect();
                    let mut blobs = tree.repository().blobs(&ids, u64::MAX)?.into_iter();
                    inputs.iter().all(|one| {
                        let digest = one
                            .after
                            .as_ref()
                            .and_then(|_| blobs.next()?)
                            .map(|bytes| Digest::of(&bytes));
                        module.files.get(&one.path) == digest.as_ref()
                    })
                }
                None => {
                    TextChange::new(tree, target.clone(), SourceScope::Unbuilt, &inputs, config)?
                        .is_part_of(document)
                }
            };
            if is_bound {
                built.vouched.insert(plan.name.clone());
                return Ok(());
            }
        }
        let (environment, name) = target;
        built.uncovered.extend(inputs.iter().map(|one| {
            format!("{}: {environment}/{name} reads it, and no approved plan has it", one.path)
        }));
        Ok(())
    }
}
