//! The pull request that `approve` or `reject` is about, and the new run of its check.

use std::path::Path;
use std::sync::Arc;

use countersign_commands::pull_requests::own_clone::{self, RequestUrl};
use countersign_commands::{ApproveOutcome, Context};
use countersign_core::document::statement::Purpose;
use countersign_project::workflow_error::WorkflowError;
use countersign_setup::host::{Rerun, rerun_check, start_merged_job};
use countersign_terminal::session::Session;

pub(super) struct NamedRequest {
    /// Its number or its branch.
    pub(super) name: String,
    /// Set if it was named by its address.
    pub(super) url: Option<RequestUrl>,
    /// Is in a clone of its repository.
    pub(super) context: Arc<Context>,
}

impl NamedRequest {
    /// Either argument may be a URL. `None` if the command is about plans in the checkout.
    pub(super) fn find(
        plan: Option<&Path>,
        request: Option<&str>,
        session: &mut Session<'_, '_>,
    ) -> Result<Option<Self>, WorkflowError> {
        let typed = plan.and_then(Path::to_str).or(request).unwrap_or_default();
        let Some(url) = RequestUrl::parse(typed)? else {
            return Ok(request.map(|name| Self {
                name: name.to_owned(),
                url: None,
                context: session.context(),
            }));
        };
        let context = own_clone::open(&url, &mut session.workflow())?;
        Ok(Some(Self { name: url.number.to_string(), url: Some(url), context }))
    }

    /// Has the Git host run the check again, unless the push of the signatures has done that.
    pub(super) fn run_check(
        &self,
        outcome: &ApproveOutcome,
        session: &mut Session<'_, '_>,
    ) -> Result<(), WorkflowError> {
        let address = self.url.as_ref().map(|url| url.repository.to_string());
        if let Some(next) = start_check(outcome, address, Arc::clone(&self.context))?
            && !session.json()
        {
            session.print_line(&format!("The remote has your decision. {next}"));
        }
        Ok(())
    }
}

/// Starts the check that has not seen the signatures in a ref, and says what happens next. `address` is
/// that of the repository, if the user gave it.
pub(crate) fn start_check(
    outcome: &ApproveOutcome,
    address: Option<String>,
    context: Arc<Context>,
) -> Result<Option<String>, WorkflowError> {
    let Some(to_check) = &outcome.to_check else { return Ok(None) };
    // Whoever has signed before, or only withdraws a rejection, signs nothing and needs the job too.
    let is_only_review = !outcome.signed.is_empty()
        && outcome.signed.iter().all(|signed| signed.purpose == Purpose::Review);
    let next = if to_check.request.merged_onto.is_none() {
        match rerun_check(to_check, address, context)? {
            Rerun::Started => "The check is running again.".to_owned(),
            Rerun::NoHost => "Run the check again, so that it sees your decision.".to_owned(),
        }
    } else if is_only_review {
        "The job of the next merge records your signature.".to_owned()
    } else {
        start_merged_job(to_check, address, context)?
    };
    Ok(Some(next))
}
