//! Lists what the open requests bring, and whom each of them waits for.

use std::collections::BTreeSet;

use countersign_change::request::RequestBranch;
use countersign_core::document::ids::{Digest, Label};
use countersign_core::trust::quorum::QuorumStatus;
use countersign_gate::OfflineChecks;
use countersign_gate::standing::FOLDER;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;

use super::{Origin, RequestPlan, RequestPlans};
use crate::Session;
use crate::ledger::selection::LedgerSelection;
use crate::session::keys;
use crate::standing::request::ProposedStanding;
use crate::status::{PlanState, derive_state};

/// A plan or a standing approval of an open request.
pub struct RequestStatus {
    /// The request's number, if the forge has a ref for it.
    pub number: Option<u64>,
    /// The request's branch.
    pub branch: String,
    /// Its folder in the request.
    pub folder: String,
    /// How far it has come.
    pub state: PlanState,
    /// What is to be signed.
    pub subject: RequestSubject,
}

/// What a request asks people to sign.
pub enum RequestSubject {
    /// A plan, with the checks that need no target.
    Plan(Box<OfflineChecks>),
    /// The terms of a standing approval.
    Standing(Box<ProposedStanding>),
}

impl RequestStatus {
    /// The digest that a signature names.
    pub fn digest(&self) -> Digest {
        match &self.subject {
            RequestSubject::Plan(examined) => examined.plan().digest(),
            RequestSubject::Standing(proposed) => proposed.standing.signed.digest,
        }
    }

    /// Who has signed, and who could; `None` if that cannot be counted.
    pub fn quorum(&self) -> Option<&QuorumStatus> {
        match &self.subject {
            RequestSubject::Plan(examined) => examined.quorum(),
            RequestSubject::Standing(proposed) => proposed.quorum.as_ref(),
        }
    }

    /// The people whose approval would bring it closer to its quorum.
    pub fn waits_for(&self) -> BTreeSet<&Label> {
        let quorum = self.quorum().filter(|_| self.state == PlanState::Waiting);
        quorum.into_iter().flat_map(|quorum| &quorum.missing).flat_map(|role| &role.could).collect()
    }
}

/// What all open requests bring, and who this user is. A request that cannot be read is skipped
/// with a note, so that it does not hide the others.
pub fn list(
    session: &mut Session<'_>,
) -> Result<(Vec<RequestStatus>, Option<Label>), WorkflowError> {
    let origin = Origin::fetch(None, session)?;
    if origin.requests.is_empty() {
        return Ok((Vec::new(), None));
    }
    origin.with_rules(session, |trusted, session| {
        let mut found = Vec::new();
        for request in &origin.requests {
            match examine(&origin, request, trusted, session) {
                Ok(plans) => found.extend(plans),
                Err(error) => session.note(&format!(
                    "Branch {} is left out: {}",
                    request.branch.short(),
                    error.message()
                )),
            }
        }
        Ok((found, keys::identify(trusted, session)))
    })
}

fn examine(
    origin: &Origin,
    request: &RequestBranch,
    trusted: &Trusted,
    session: &mut Session<'_>,
) -> Result<Vec<RequestStatus>, WorkflowError> {
    let RequestPlans { plans, standing, files: _files, .. } =
        origin.plans(request, trusted, session)?;
    let status = |folder, state, subject| RequestStatus {
        number: origin.branches.number_of(&request.head),
        branch: request.branch.short().to_owned(),
        folder,
        state,
        subject,
    };
    let mut found = Vec::new();
    for RequestPlan { folder, trusted, submission, stale, is_relanded } in &plans {
        let ledger =
            LedgerSelection::for_plan(&folder.bytes).open_if_available(trusted, session)?;
        // A branch outlives a squash merge.
        let outcome = ledger.as_ref().and_then(|ledger| ledger.outcome(Digest::of(&folder.bytes)));
        if outcome.is_some() && !is_relanded {
            continue;
        }
        let examined = folder
            .check_offline(
                &folder.attestations(&[], session)?,
                trusted,
                submission,
                ledger.as_deref(),
                session,
            )
            .map_err(|refusal| refusal.to_error(&folder.display_path))?;
        let state =
            if stale.is_some() { PlanState::Stale } else { derive_state(&examined, false, None) };
        found.push(status(folder.raw_path.clone(), state, RequestSubject::Plan(examined.into())));
    }
    for proposed in standing.into_status(trusted, session.now()) {
        let folder = format!("{FOLDER}/{}", proposed.standing.terms.name);
        found.push(status(folder, proposed.state, RequestSubject::Standing(proposed.into())));
    }
    Ok(found)
}
