//! Posts the comment of a pull request, for `ci request` and `ci comment`.

use std::io::Read as _;

use countersign_commands::diff::Checkout;
use countersign_core::document::exit_code::Code;
use countersign_gate::request::{NamedBase, choose_base};
use countersign_project::git::ObjectId;
use countersign_project::workflow_error::WorkflowError;
use countersign_setup::host::{Api, COMMENT_MARK, JOB_TOKEN};
use countersign_terminal::session::Session;

use super::event::CiEvent;
use super::output;

/// GitHub takes no more characters in a comment.
const MAX_CHARACTERS: usize = 65_536;
const SHORTENED: &str = "\n\n(Shortened. The job has the whole text.)\n";
const MAX_INPUT_BYTES: u64 = 16 << 20;

/// `ci comment`
pub(super) fn run(session: &mut Session<'_, '_>) -> Result<Code, WorkflowError> {
    let mut bytes = Vec::new();
    let mut input = (&mut session.process().stdin).take(MAX_INPUT_BYTES);
    input.read_to_end(&mut bytes).map_err(WorkflowError::general)?;
    let input = String::from_utf8_lossy(&bytes);
    // The command before this one has failed, and the review of an older commit must not stay.
    let review = if input.trim().is_empty() {
        "There is no review; the log of the job says why.\n"
    } else {
        &input
    };

    let event = CiEvent::read(session)?;
    match &event.summary {
        Some(summary) => output::write_file(&session.path(summary), review)?,
        None => session.print(review),
    }
    if session.environment(JOB_TOKEN).is_none() {
        session.note(&format!("Nothing is posted, because {JOB_TOKEN} is not set."));
    }
    if is_late(&event, session) {
        session.note("This job is about an older commit, so it leaves the comment as it is.");
        return Ok(Code::Ok);
    }
    post(&shorten(format!("{COMMENT_MARK}\n{review}")), &event, session)?;
    Ok(Code::Ok)
}

/// Whether the pull request has a newer commit, whose job may have commented already.
fn is_late(event: &CiEvent, session: &Session<'_, '_>) -> bool {
    let (Some(number), Some(head)) = (event.number, &event.head) else { return false };
    let newest = Api::of_job(session.context()).and_then(|api| api.head_of_request(number));
    newest.is_some_and(|newest| newest != *head)
}

/// In the job of a pull request, the commit that the check would compare with. `None` elsewhere.
pub(in crate::cli) fn base_of_job(session: &mut Session<'_, '_>) -> Option<ObjectId> {
    let event = CiEvent::read(session).ok().filter(|event| event.branch.is_some())?;
    // A fork's copy of the target branch may be far behind.
    if event.upstream_project.is_some() {
        return session.environment("CI_MERGE_REQUEST_DIFF_BASE_SHA")?.parse().ok();
    }
    let checkout = Checkout::open(&session.workflow()).ok()?;
    let named = NamedBase {
        option: None,
        request_head: event.head.as_deref(),
        branch: event.target.as_deref(),
        commit: event.base.as_deref(),
    };
    let base = choose_base(checkout.tree(), named);
    if let Err(error) = &base {
        session.warn(&format!("The base of the pull request is not used: {}.", error.message()));
    }
    base.ok()
}

fn shorten(text: String) -> String {
    if text.chars().count() <= MAX_CHARACTERS {
        return text;
    }
    text.chars().take(MAX_CHARACTERS - SHORTENED.len()).chain(SHORTENED.chars()).collect()
}

/// Makes `text` our comment on the job's pull request, if the job has a token for that.
pub(super) fn post(
    text: &str,
    event: &CiEvent,
    session: &mut Session<'_, '_>,
) -> Result<(), WorkflowError> {
    let (Some(number), Some(_)) = (event.number, session.environment(JOB_TOKEN)) else {
        return Ok(());
    };
    let api = Api::of_job(session.context()).ok_or_else(|| {
        WorkflowError::new(Code::Error, "this job does not say where the Git host's API is").hint(
            format!(
                "leave {JOB_TOKEN} unset, and post the file of `ci request --comment` yourself"
            ),
        )
    })?;
    match api.post_comment(number, text) {
        Err(_) if event.is_fork => {
            session.note("The job of a fork may not comment. The review is in its summary.");
            Ok(())
        }
        posted => Ok(posted?),
    }
}
