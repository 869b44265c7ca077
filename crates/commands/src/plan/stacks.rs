//! Plans the stacks that have a `source`. They go the way of root modules.

use countersign_change::request::stack_operation;
use countersign_core::document::exit_code::Code;
use countersign_manifest::document::plan::PlanDocument;
use countersign_manifest::document::proposal::Proposal;
use countersign_project::config::Config;
use countersign_project::workflow_error::WorkflowError;

use super::modules::{self, NamedTarget};
use super::{PlanRequest, PlanningContext};
use crate::targets::reader::{metadata, selected};

/// The root modules and the stacks with a `source` that match `--env` and `--target`.
pub(super) fn with_modules<'c>(args: &PlanRequest, config: &'c Config) -> Vec<NamedTarget<'c>> {
    let mut all = selected(config, args.env.as_ref(), args.target.as_ref());
    all.retain(|(.., target)| target.runs_code());
    all
}

/// Whether a plan binds the code of a root module or the files of a stack, even if no resource changes.
pub(super) fn binds_code(plan: &PlanDocument) -> bool {
    plan.effect.module().is_some()
        || (plan.effect.stack().is_some() && !plan.proposal.sources.is_empty())
}

impl PlanningContext<'_> {
    /// A proposal to apply the files of a root module or a stack, as the work tree has them.
    pub(super) fn proposal_of_files(
        &self,
        named @ (environment, name, target): NamedTarget<'_>,
    ) -> Result<Proposal, WorkflowError> {
        let config = &self.trusted.config;
        let Some(stack) = target.stack_source() else {
            return modules::base_proposal(config, named);
        };
        let limit = config.limits.max_read_bytes();
        let operation = stack_operation(stack, config, &|path| {
            self.root.read_below(path.as_str(), limit).ok()?
        });
        let operation = operation.map_err(|why| {
            WorkflowError::new(Code::Error, format!("{environment}/{name} cannot be planned"))
                .because(why)
                .hint("correct that file, or `source` and `parameters` of the target in countersign.toml")
        })?;
        Ok(metadata(config, named, name.clone()).proposal(vec![operation]))
    }
}
