//! Names the plans of edits after their branch, without taking the name of a plan that must stay.

use countersign_change::request::{
    ProposalMetadata, RULES_TARGET, TargetEdits, TextChange, taken_names,
};
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Label;
use countersign_manifest::document::effect::SourceScope;
use countersign_project::workflow_error::WorkflowError;

use super::edits::{EditsToPlan, branch_label, shorten};
use super::planner::Part;
use super::{PlanningContext, existing, write};

impl EditsToPlan {
    /// The names for the plan of a part. A text gets the very name of `--name` only if it `is_alone`.
    ///
    /// # Errors
    /// There is no branch to name it after, or the name gets too long.
    pub fn metadata_of(
        &self,
        part: Part<'_>,
        is_alone: bool,
        context: &PlanningContext<'_>,
    ) -> Result<ProposalMetadata, WorkflowError> {
        let (environment, target) = part.target();
        Ok(context.metadata(self.name_of(part, is_alone, context)?, &environment, &target))
    }

    fn name_of(
        &self,
        part: Part<'_>,
        is_alone: bool,
        context: &PlanningContext<'_>,
    ) -> Result<Label, WorkflowError> {
        let text = match part {
            Part::Edits(edits) => return self.plan_name(edits, context),
            Part::Text(text)
                if self.unbuilt.iter().any(|unbuilt| unbuilt.name() == text.name()) =>
            {
                return self.name_unbuilt(text, context);
            }
            Part::Text(text) => text,
        };
        if let Some(name) = context.args.name.as_ref().filter(|_| is_alone) {
            return Ok(name.clone());
        }
        let start = context.args.name.as_ref().or(self.name.as_ref());
        let start = start.map_or("change", Label::as_str);
        let stays = |name: &Label| {
            self.taken.contains(name.as_str())
                || existing::is_for_other_target(name, (&text.environment, &text.target), context)
        };
        match text.scope {
            SourceScope::Rules => free_name(start, RULES_TARGET, stays, context),
            SourceScope::Unbuilt => free_name(start, "source", stays, context),
            SourceScope::Edits => {
                let mut name = format!("{start}-{}", text.target);
                if context.trusted.config.environments.len() > 1 {
                    name = format!("{name}-{}", text.environment);
                }
                // Without `--base`, the plans of earlier commits stay, and the new one goes on from them.
                let earlier = taken_names(&self.tree, Some(self.changes.before.as_str()))?;
                let stays = |name: &Label| earlier.contains(name.as_str()) || stays(name);
                write::available_name(&context.root, &shorten(&name), stays)
                    .ok_or_else(|| write::name_too_long(&name))
            }
        }
    }

    /// A target that cannot be built gets its usual name, so that the plan of a fix replaces it.
    fn name_unbuilt(
        &self,
        text: &TextChange,
        context: &PlanningContext<'_>,
    ) -> Result<Label, WorkflowError> {
        let usual = self.plan_name(&TargetEdits::none(text.name()), context)?;
        if self.targets.iter().any(|edits| edits.name() == text.name()) {
            let is_taken = |name: &Label| self.taken.contains(name.as_str());
            return free_name(usual.as_str(), "source", is_taken, context);
        }
        Ok(usual)
    }

    /// Names a plan after the branch, plus the target if the project has several folders.
    pub(super) fn plan_name(
        &self,
        edits: &TargetEdits,
        context: &PlanningContext<'_>,
    ) -> Result<Label, WorkflowError> {
        let args = context.args;
        let folders: Vec<(&Label, &Label)> = context.trusted.config.file_backed_targets().collect();
        let TargetEdits { environment, target, .. } = edits;
        let name = args.name.as_ref().or(self.name.as_ref()).ok_or_else(|| {
            WorkflowError::new(
                Code::Error,
                "HEAD is detached, so the plan cannot be named after a branch",
            )
            .hint("name the plan with --name")
        })?;
        if folders.len() < 2 || (args.name.is_some() && self.targets.len() + self.unbuilt.len() < 2)
        {
            return Ok(self.available_name(name.as_str(), edits, context)?.unwrap_or(name.clone()));
        }
        let alike = folders.iter().filter(|(_, other)| *other == target).count();
        let whole = match alike {
            0 | 1 => format!("{name}-{target}"),
            _ => format!("{name}-{environment}-{target}"),
        };
        let free = self.available_name(&shorten(&whole), edits, context)?;
        free.ok_or_else(|| write::name_too_long(&whole))
    }

    /// Returns `name` or its next available numbered form; `None` if that is not a valid label.
    fn available_name(
        &self,
        name: &str,
        edits: &TargetEdits,
        context: &PlanningContext<'_>,
    ) -> Result<Option<Label>, WorkflowError> {
        let args = context.args;
        // A plan made with `--base` covers all edits, so earlier plans need not be kept.
        let since_commit = args.base.is_none() && args.name.is_none();
        let is_taken = |name: &Label| args.name.is_none() && self.taken.contains(name.as_str());
        let stays = |name: &Label| {
            is_taken(name)
                || write::is_protected(context, name)
                || (since_commit && existing::is_still_current(name, edits, context))
        };
        let free = write::available_name(&context.root, name, stays);
        if let Some(name) = free.as_ref().filter(|_| since_commit) {
            existing::ensure_no_stacked_edits(name, edits, context)?;
        }
        Ok(free)
    }
}

fn free_name(
    start: &str,
    end: &str,
    stays: impl Fn(&Label) -> bool,
    context: &PlanningContext<'_>,
) -> Result<Label, WorkflowError> {
    let name = branch_label(start).map_or_else(|| end.to_owned(), |start| format!("{start}-{end}"));
    write::available_name(&context.root, &name, stays).ok_or_else(|| {
        WorkflowError::new(Code::Error, format!("{name} cannot name a plan"))
            .hint("choose another with --name")
    })
}
