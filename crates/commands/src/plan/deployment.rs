//! Plans a command that deploys the files of a target as they are, such as `kubectl apply -k`.

use countersign_change::request::protected_tip;
use countersign_manifest::document::effect::FileChange;
use countersign_project::workflow_error::WorkflowError;

use super::planner::{Planned, input_digest};
use super::{PlanOutcome, PlanRequest, PlanningContext, edits};
use crate::Session;
use crate::session::{builds, checkout};

impl PlanningContext<'_> {
    /// Plans the first of these that changes something: the uncommitted edits, the edits of the branch,
    /// and for a cluster all objects of its source.
    ///
    /// # Errors
    /// [`WorkflowError`], with what to do next.
    pub fn plan_deployment(self, session: &mut Session<'_>) -> Result<PlanOutcome, WorkflowError> {
        let is_decided = |done: &PlanOutcome| !done.plans.is_empty() || !done.unchanged.is_empty();
        let done = self.plan_edits(session)?;
        if is_decided(&done) || self.args.base.is_some() {
            return Ok(done);
        }
        let tip = protected_tip(&checkout::open(checkout::LOCAL_TIMEOUT, session)?)?;
        let args =
            PlanRequest { base: tip.map(|tip| tip.as_str().to_owned()), ..self.args.clone() };
        let of_branch = PlanningContext { args: &args, ..self };
        let mut done = if args.base.is_some() { of_branch.plan_edits(session)? } else { done };
        if !is_decided(&done) {
            of_branch.plan_built_objects(&mut done, session)?;
        }
        Ok(done)
    }

    /// Compares everything that is built for a cluster with that cluster. Other targets have none.
    fn plan_built_objects(
        &self,
        done: &mut PlanOutcome,
        session: &mut Session<'_>,
    ) -> Result<(), WorkflowError> {
        let config = &self.trusted.config;
        let PlanRequest {
            env: Some(environment), target: Some(name), name: Some(plan_name), ..
        } = self.args
        else {
            return Ok(());
        };
        let target = config.target(environment, name).map_err(WorkflowError::general)?;
        if target.as_cluster().is_none() || target.render_settings().is_none() {
            return Ok(());
        }
        let built = builds::build_target(config, environment, name, None, session)?;
        let as_new_file = |(path, text): (&String, &String)| FileChange {
            path: path.clone(),
            before: None,
            after: Some(text.clone()),
        };
        let files: Vec<FileChange> = built.files.iter().map(as_new_file).collect();
        let names = self.metadata(plan_name.clone(), environment, name);
        if let Some((plan, notes)) = edits::plan_objects(names, &files, self, session)? {
            let planned =
                Planned::new(plan, notes, input_digest(&files), &self.trusted).accepted()?;
            self.finish(planned.plan, &planned.notes, planned.input, done, session)?;
        }
        Ok(())
    }
}
