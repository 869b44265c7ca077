//! Plans several root modules at once. Planning writes no state, so their order does not matter.

use std::sync::{Mutex, PoisonError};

use countersign_core::document::canonical;
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Digest;
use countersign_manifest::document::proposal::Proposal;
use countersign_plan::Plan;
use countersign_project::workflow_error::WorkflowError;

use crate::Session;
use crate::plan::{PlanningContext, observe_and_plan, plan_with_replacements};
use crate::session::{Event, User, external_access};
use crate::targets::order::target_name;

/// Each run mostly waits for the network, but a large provider takes about a gigabyte of memory.
const MAX_PARALLEL_PLANS: usize = 4;

/// A plan with its notes and the digest of its input.
pub(super) type Planned = Result<(Plan, Vec<String>, Digest), WorkflowError>;

impl PlanningContext<'_> {
    /// Returns the results in the order of the proposals.
    pub fn plan_in_parallel(
        &self,
        proposals: Vec<Proposal>,
        session: &mut Session<'_>,
    ) -> Result<Vec<Planned>, WorkflowError> {
        let (trusted, count) = (&self.trusted, proposals.len());
        let plan = |proposal: Proposal, session: &mut Session<'_>| -> Planned {
            let input =
                canonical::to_exact(&proposal.operations).map_err(WorkflowError::general)?;
            let observe = |proposal| observe_and_plan(proposal, None, trusted, session);
            let (plan, notes) = plan_with_replacements(proposal, &trusted.config, observe)?;
            Ok((plan, notes, Digest::of(&input)))
        };
        if count < 2 {
            return Ok(proposals.into_iter().map(|one| plan(one, session)).collect());
        }
        // The threads cannot prompt.
        external_access::ensure_confirmed(&trusted.config, session)?;
        session.progress(&format!("planning {count} modules"));
        let (context, is_sandboxed) = (session.shared_context(), session.is_sandboxed());
        let queue = Mutex::new(proposals.into_iter().enumerate());
        let next = || queue.lock().unwrap_or_else(PoisonError::into_inner).next();
        let run = |(position, proposal): (usize, Proposal)| {
            let (mut user, name) = (Background::default(), target_name(&proposal));
            let mut session = Session::new(&context, &mut user);
            if is_sandboxed {
                session.enable_sandbox();
            }
            let planned = match session.is_interrupted() {
                true => Err(WorkflowError::new(Code::Error, "interrupted")),
                false => plan(proposal, &mut session),
            };
            (
                position,
                planned.map_err(|error| error.hint(format!("the target is {name}"))),
                user.notes,
            )
        };
        let mut results: Vec<_> = std::thread::scope(|scope| {
            let work = || std::iter::from_fn(next).map(run).collect::<Vec<_>>();
            let threads: Vec<_> =
                (0..count.min(MAX_PARALLEL_PLANS)).map(|_| scope.spawn(work)).collect();
            let joined = threads.into_iter().map(|thread| thread.join());
            joined
                .flat_map(|one| one.unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
                .collect()
        });
        results.sort_by_key(|(position, ..)| *position);
        results.iter().flat_map(|(.., notes)| notes).for_each(|note| session.note(note));
        Ok(results.into_iter().map(|(_, planned, _)| planned).collect())
    }
}

/// Keeps a thread's messages for later.
#[derive(Default)]
struct Background {
    notes: Vec<String>,
}

impl User for Background {
    fn on_event(&mut self, event: Event<'_>) {
        if let Event::Note(text) | Event::Warning(text) = event {
            self.notes.push(text.to_owned());
        }
    }
}
