//! The planner's signed statement about a plan: who made it, when, and from what.

use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::{Digest, Label};
use countersign_core::document::statement::{GENERATOR, Statement};
use countersign_core::trust::envelope;
use countersign_manifest::document::plan::PlanDocument;
use countersign_manifest::document::planner::PlannerPredicate;
use countersign_plan::Plan;
use countersign_project::files;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;

use super::{PlanRequest, PlanningContext};
use crate::Session;
use crate::session::checkout;

impl PlanningContext<'_> {
    /// The statement in its envelope. `input` is the digest of what was planned.
    pub(super) fn sign_statement(
        &self,
        plan: &Plan,
        input: Digest,
        session: &Session<'_>,
    ) -> Result<Vec<u8>, WorkflowError> {
        let Self { args, trusted, planner, .. } = self;
        let statement = Statement {
            plan: plan.digest(),
            predicate: PlannerPredicate {
                principal: planner.principal.clone(),
                planned_at: session.now(),
                generator: generator(plan.document(), session),
                model: args.model.clone().unwrap_or_default(),
                prompt_digest: prompt_digest(args, session)?,
                evidence_digest: args
                    .model_digests
                    .map(|(_, one)| one.to_string())
                    .unwrap_or_default(),
                input_digest: input,
                commit: head_commit(session).unwrap_or_default(),
                request_author: args.request_author.clone().filter(|_| {
                    countersign_gate::is_shared_planner(&trusted.root, &planner.principal)
                }),
            },
        };
        let bytes = statement.to_bytes().map_err(WorkflowError::general)?;
        envelope::seal(&bytes, &planner.signer).map_err(WorkflowError::general)
    }
}

/// The commit that is checked out, if the project is in a repository. Informational only.
fn head_commit(session: &Session<'_>) -> Option<String> {
    let tree = checkout::open(checkout::LOCAL_TIMEOUT, session).ok()?;
    Some(tree.repository().head().ok()??.to_string())
}

/// Identifies this program and the manifest renderer, if one was used.
fn generator(plan: &PlanDocument, session: &Session<'_>) -> String {
    let (environment, target) = (&plan.proposal.environment, &plan.proposal.target);
    let builds: Vec<_> = session.with_cache(|known| known.builds.values().cloned().collect());
    let built = builds.iter().find_map(|builds| builds.programs(environment, target));
    built.map_or_else(|| GENERATOR.to_owned(), |program| format!("{GENERATOR}, {program}"))
}

/// Rejects an unknown requester, which would exclude nobody from approving.
pub(super) fn ensure_known_requester(
    requester: &Label,
    trusted: &Trusted,
) -> Result<(), WorkflowError> {
    let root = &trusted.root;
    if root.principal(requester).is_some() {
        return Ok(());
    }
    let people = root.principals().filter(|one| !one.is_machine());
    let people: Vec<_> = people.map(|one| one.id().as_str()).collect();
    Err(WorkflowError::new(
        Code::Error,
        format!("{requester} is not listed in trust.json version {}", root.version()),
    )
    .because("--requested-by excludes a person from approving, so they must be in trust.json")
    .hint(format!("known people: {}", people.join(", ")))
    .hint(format!(
        "or add them, and merge trust.json first: `countersign trust add {requester} --key FILE.pub --role ROLE`"
    )))
}

fn prompt_digest(args: &PlanRequest, session: &Session<'_>) -> Result<String, WorkflowError> {
    if let Some((request, _)) = &args.model_digests {
        return Ok(request.to_string());
    }
    let Some(prompt) = &args.prompt else {
        return Ok(String::new());
    };
    let bytes = files::read_path(&session.path(prompt), 64 << 20)?;
    Ok(Digest::of(&bytes).to_string())
}
