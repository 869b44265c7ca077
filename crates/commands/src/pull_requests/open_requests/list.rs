//! Lists what the open requests bring, and whom each of them waits for.

use std::collections::BTreeSet;

use countersign_core::document::ids::{Digest, Label};
use countersign_core::trust::quorum::QuorumStatus;
use countersign_gate::OfflineChecks;
use countersign_gate::standing::{FOLDER, Terms};
use countersign_project::custody::masked::Masker;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::sanitize::sanitize_prose;
use countersign_review::shell_quote;

use super::{Origin, PullRequest, RequestPlan};
use crate::Session;
use crate::approve::RequestVerdict;
use crate::ledger::selection::LedgerSelection;
use crate::session::keys;
use crate::standing::request::ProposedStanding;
use crate::status::overview::summary;
use crate::status::{PlanState, derive_state};

/// A plan or a standing approval of an open request.
pub struct RequestStatus {
    /// The request's number, if the forge has a ref for it.
    pub number: Option<u64>,
    /// The request's branch.
    pub branch: String,
    /// Whether it is merged, and not applied.
    pub is_merged: bool,
    /// Its folder in the request.
    pub folder: String,
    /// How far it has come.
    pub state: PlanState,
    /// What is to be signed.
    pub subject: RequestSubject,
    /// The verdict on its whole pull request.
    pub verdict: Option<RequestVerdict>,
}

/// What a request asks people to sign.
pub enum RequestSubject {
    /// A plan, with the checks that need no target.
    Plan(Box<OfflineChecks>),
    /// The terms of a standing approval.
    Standing(Box<ProposedStanding>),
    /// Nothing. It is listed because somebody has rejected it.
    Nothing,
}

impl RequestStatus {
    /// Whether both are of one pull request, and in one state.
    pub fn is_listed_with(&self, other: &Self) -> bool {
        (self.number, &self.branch, self.state) == (other.number, &other.branch, other.state)
    }

    /// Its pull request, as in `#12 more-web`. Untrusted text.
    pub fn title(&self) -> String {
        title(self.number, &self.branch)
    }

    /// The command that approves its pull request.
    pub fn approve_command(&self) -> String {
        let name =
            self.number.map_or_else(|| shell_quote(&self.branch), |number| number.to_string());
        format!("countersign approve --pr {name}")
    }

    /// The digest that a signature names.
    pub fn digest(&self) -> Option<Digest> {
        match &self.subject {
            RequestSubject::Plan(examined) => Some(examined.plan().digest()),
            RequestSubject::Standing(proposed) => Some(proposed.standing.signed.digest),
            RequestSubject::Nothing => None,
        }
    }

    /// Who has signed, and who could; `None` if that cannot be counted.
    pub fn quorum(&self) -> Option<&QuorumStatus> {
        match &self.subject {
            RequestSubject::Plan(examined) => examined.quorum(),
            RequestSubject::Standing(proposed) => proposed.quorum.as_ref(),
            RequestSubject::Nothing => None,
        }
    }

    /// The people whose approval would bring it closer to its quorum.
    pub fn waits_for(&self) -> BTreeSet<&Label> {
        let quorum = self.quorum().filter(|_| self.state == PlanState::Waiting);
        quorum.into_iter().flat_map(|quorum| &quorum.missing).flat_map(|role| &role.could).collect()
    }
}

/// One line about the parts of a pull request that are listed together.
pub fn describe(parts: &[RequestStatus], masker: &Masker) -> Option<String> {
    let first = parts.first()?;
    let mut sentences = vec![format!("{}: {}.", first.title(), first.state.label())];
    if first.is_merged {
        sentences.push("It is merged, and not applied.".to_owned());
    }
    let mut plans = Vec::new();
    for part in parts {
        match &part.subject {
            RequestSubject::Plan(examined) => plans.push(&**examined),
            RequestSubject::Nothing => {}
            RequestSubject::Standing(proposed) => {
                let Terms { name, environment, class, expires_at, requested_by, .. } =
                    &proposed.standing.terms;
                sentences.push(format!(
                    "Auto-approval rule {name} in {environment}, up to {class} until {expires_at}, by {requested_by}."
                ));
            }
        }
    }
    if !plans.is_empty() {
        sentences.push(summary(plans, masker));
    }
    if matches!(first.state, PlanState::Waiting | PlanState::Frozen | PlanState::Refused) {
        sentences.extend(first.verdict.as_ref().map(ToString::to_string));
    }
    Some(sanitize_prose(&sentences.join(" ")))
}

/// `#12 more-web`, as far as the number and the branch of a pull request are known.
pub fn title(number: Option<u64>, branch: &str) -> String {
    match number.map(|number| format!("#{number}")) {
        Some(number) if number != branch => format!("{number} {branch}"),
        Some(_) | None => branch.to_owned(),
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
                    request.branch,
                    error.message()
                )),
            }
        }
        Ok((found, keys::identify(trusted, session)))
    })
}

fn examine(
    origin: &Origin,
    request: &PullRequest,
    trusted: &Trusted,
    session: &mut Session<'_>,
) -> Result<Vec<RequestStatus>, WorkflowError> {
    let read = origin.plans(request, trusted, session)?;
    let mut plans = Vec::new();
    for RequestPlan { folder, trusted, submission, stale, is_relanded, .. } in &read.plans {
        let ledger =
            LedgerSelection::for_plan(&folder.bytes).open_if_available(trusted, session)?;
        // A branch outlives a squash merge.
        let outcome = ledger.as_ref().and_then(|ledger| ledger.outcome(Digest::of(&folder.bytes)));
        if outcome.is_some() && !is_relanded {
            continue;
        }
        let examined = folder
            .check_offline(
                &folder.attestations(&[], &trusted.root, session)?,
                trusted,
                submission,
                ledger.as_deref(),
                session,
            )
            .map_err(|refusal| refusal.to_error(&folder.display_path))?;
        let state =
            if stale.is_some() { PlanState::Stale } else { derive_state(&examined, false, None) };
        plans.push((folder.raw_path.clone(), state, examined));
    }
    let current = plans.iter().filter(|(_, state, _)| *state != PlanState::Stale);
    let current = current.map(|(.., examined)| examined).collect();
    let verdict = RequestVerdict::new(&read.facts(current, trusted, session.now()));
    let is_rejected = !read.rejections.is_empty();
    let status = |folder, state, subject| RequestStatus {
        number: request.number,
        branch: request.branch.clone(),
        is_merged: request.merged_onto.is_some(),
        folder,
        state: if is_rejected { PlanState::Refused } else { state },
        subject,
        verdict: verdict.clone(),
    };
    let mut found = Vec::new();
    for (folder, state, examined) in plans {
        found.push(status(folder, state, RequestSubject::Plan(examined.into())));
    }
    for proposed in read.standing.into_status(trusted, session.now()) {
        let folder = format!("{FOLDER}/{}", proposed.standing.terms.name);
        found.push(status(folder, proposed.state, RequestSubject::Standing(proposed.into())));
    }
    if found.is_empty() && is_rejected && request.merged_onto.is_none() {
        found.push(status(String::new(), PlanState::Refused, RequestSubject::Nothing));
    }
    Ok(found)
}
