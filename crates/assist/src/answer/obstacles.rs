//! Offers to plan an answer without the steps that cannot be planned. Only its author can tell
//! whether such a step is a part of the change, or a test or an aside.

use countersign_core::collect::CollectMap as _;
use countersign_project::workflow_error::WorkflowError;

use super::Resolver;
use super::question::Choices;
use super::settle::Input;

/// With more steps in the way than this, the answer is about something else.
const MAX_SKIPPED: usize = 5;

impl Resolver<'_, '_, '_> {
    /// The choices that leave out the steps at these lines, and any others that then fail.
    ///
    /// # Errors
    /// `error`, if nothing would be left, or if nobody agrees. It then has the flag.
    pub(super) fn skip_obstacles(
        &mut self,
        input: Input<'_>,
        chosen: &Choices,
        lines: Vec<u32>,
        error: WorkflowError,
    ) -> Result<Choices, WorkflowError> {
        let Some(lines) = self.find_obstacles(input, chosen, lines) else { return Err(error) };
        let places: Vec<String> = lines.iter().map(|line| format!("line {line}")).collect();
        let places = places.join(" and ");
        if self.session.can_prompt() && self.args.agent.is_none() {
            error.causes().iter().for_each(|cause| self.session.warn(cause));
            let prompt = format!("Type skip to plan the answer without {places}:");
            if self.session.ask(&prompt, "--choose")? == "skip" {
                return Ok(lines.into_iter().map(skip).collect_map());
            }
        }
        let flags: Vec<String> = lines.iter().map(|line| format!("{line}=skip")).collect();
        Err(error.hint(format!(
            "if the change is complete without {places}, `--choose {}` plans the rest",
            flags.join(",")
        )))
    }

    fn find_obstacles(
        &mut self,
        input: Input<'_>,
        chosen: &Choices,
        first: Vec<u32>,
    ) -> Option<Vec<u32>> {
        let (mut all, mut next) = (Vec::new(), first);
        while !next.is_empty()
            && all.len() + next.len() <= MAX_SKIPPED
            && !self.args.is_intercepted()
        {
            all.append(&mut next);
            let choices =
                chosen.clone().into_iter().chain(all.iter().copied().map(skip)).collect_map();
            let (attempt, questions) = self.settle_alone(input, &choices);
            let changes =
                attempt.result.is_ok_and(|rest| !rest.edits.is_empty() || !rest.objects.is_empty());
            if changes || !questions.is_empty() {
                all.sort_unstable();
                return Some(all);
            }
            next = attempt.failed_lines;
        }
        None
    }
}

fn skip(line: u32) -> (String, String) {
    (line.to_string(), "skip".to_owned())
}
