//! All that differs for `approve --pr` between signatures on the branch of a pull request and
//! signatures in its ref.

use std::collections::BTreeMap;

use countersign_change::request::{Identity, RequestError, is_plan_record};
use countersign_core::document::exit_code::Code;
use countersign_core::document::statement::Approval;
use countersign_project::files::Scratch;
use countersign_project::git::Edit;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::Untrusted;

use super::beside::{InRef, discarded};
use super::{ApproveOutcome, PushedBranch, SignedDecision};
use crate::Session;
use crate::pull_requests::open_requests::{Origin, PullRequest};
use crate::pull_requests::rejections::RejectionCopies;
use crate::session::keys::Person;
use crate::standing::request::StandingSigner;

/// How often the signatures are pushed while others push to the same branch.
const MAX_PUSHES: usize = 3;

/// Where the decisions about a pull request go.
pub(super) enum DecisionStore<'a> {
    Branch(OnBranch<'a>),
    Ref(InRef<'a>),
}

/// A fetched pull request that commits its records.
pub(super) struct OnBranch<'a> {
    origin: &'a Origin,
    pub(super) request: &'a PullRequest,
    copies: RejectionCopies<'a>,
}

/// The edits that take a person's rejection out of a ref. The copy of one on a branch needs none.
pub(super) struct Withdrawal(Vec<Edit>);

impl<'a> DecisionStore<'a> {
    /// `name` is what the pull request was fetched by.
    pub(super) fn open(origin: &'a Origin, name: &str) -> Result<Self, WorkflowError> {
        let request =
            origin.requests.first().ok_or_else(|| RequestError::NoRequest(name.to_owned()))?;
        Ok(match request.beside.clone() {
            Some(beside) => Self::Ref(InRef { origin, request, beside }),
            None => Self::Branch(OnBranch { origin, request, copies: origin.rejections(request)? }),
        })
    }

    pub(super) fn request(&self) -> &'a PullRequest {
        match self {
            Self::Branch(OnBranch { request, .. }) | Self::Ref(InRef { request, .. }) => request,
        }
    }

    /// `None` unless this person has rejected the pull request. `rejections` are those of its ref.
    pub(super) fn find_withdrawal(
        &self,
        person: &Person,
        rejections: &BTreeMap<String, Approval>,
    ) -> Result<Option<Withdrawal>, WorkflowError> {
        let tree = match self {
            Self::Branch(OnBranch { copies, .. }) => {
                return Ok(copies.has(&person.principal)?.then(|| Withdrawal(Vec::new())));
            }
            Self::Ref(in_ref) => &in_ref.origin.tree,
        };
        let mut edits = Vec::new();
        for (path, rejection) in rejections {
            if rejection.principal == person.principal {
                edits.extend([tree.removal(path), tree.removal(&format!("{path}.sig"))]);
            }
        }
        Ok((!edits.is_empty()).then_some(Withdrawal(edits)))
    }

    pub(super) fn no_plan_error(&self) -> Result<WorkflowError, RequestError> {
        match self {
            Self::Branch(on_branch) => Ok(on_branch.no_plan_error()),
            Self::Ref(in_ref) => in_ref.no_plan_error(),
        }
    }

    /// Pushes the approvals of plans and of auto-approval rules. Such a rule is configuration: it counts
    /// where the protected branch has its signatures, so those are always committed.
    pub(super) fn push_approvals(
        self,
        of_plans: Vec<SignedDecision>,
        of_rules: Vec<SignedDecision>,
        withdrawal: Option<Withdrawal>,
        signer: &StandingSigner<'_>,
        session: &mut Session<'_>,
    ) -> Result<ApproveOutcome, WorkflowError> {
        let (Self::Branch(OnBranch { origin, request, .. })
        | Self::Ref(InRef { origin, request, .. })) = self;
        let mut plan_edits = signature_edits(&of_plans, origin.tree.prefix(), signer.copy)?;
        let mut rule_edits = signature_edits(&of_rules, origin.tree.prefix(), signer.copy)?;
        rule_edits.extend(signer.request.withdrawals(signer.person));
        let signed = [of_plans, of_rules].concat();
        let withdraws = withdrawal.is_some();
        plan_edits.extend(withdrawal.into_iter().flat_map(|Withdrawal(edits)| edits));

        let mut outcome = match self {
            Self::Ref(mut in_ref) => {
                if !plan_edits.is_empty() {
                    session.progress("pushing the signatures");
                    let pushed = in_ref.beside.push_decisions(&origin.tree, &plan_edits, "Approve");
                    pushed.map_err(discarded)?;
                }
                if rule_edits.is_empty() {
                    in_ref.outcome(Vec::new())
                } else {
                    let description = ("Sign an auto-approval rule", Identity::User);
                    commit(origin, request, &rule_edits, description, session)?
                }
            }
            Self::Branch(OnBranch { copies, .. }) => {
                // The copy comes first, because the commit starts the check.
                if withdraws {
                    copies.replace(&signer.person.principal, Vec::new())?;
                }
                let edits = [plan_edits, rule_edits].concat();
                if edits.is_empty() && !withdraws {
                    pushed_to(&request.branch, None)
                } else {
                    let subject = if signed.is_empty() {
                        "Withdraw a rejection".to_owned()
                    } else {
                        format!("Approve {}", signed_names(&signed))
                    };
                    commit(origin, request, &edits, (&subject, Identity::Countersign), session)?
                }
            }
        };
        if withdraws {
            session.note("You have withdrawn your rejection.");
        }
        outcome.signed = signed;
        Ok(outcome)
    }
}

impl OnBranch<'_> {
    pub(super) fn no_plan_error(&self) -> WorkflowError {
        let message = format!("branch {} brings no plan", Untrusted::value(&self.request.branch));
        WorkflowError::new(Code::Error, message).hint(
            "wait until CI has pushed its plan, or plan it on the branch: `countersign plan --base main`",
        )
    }

    pub(super) fn push_rejections(
        self,
        signed: Vec<SignedDecision>,
        signer: &StandingSigner<'_>,
        session: &mut Session<'_>,
    ) -> Result<ApproveOutcome, WorkflowError> {
        let edits = signature_edits(&signed, self.origin.tree.prefix(), signer.copy)?;
        // The copy comes first, because the commit starts the check.
        if let Err(error) = self.copies.replace(&signer.person.principal, edits.clone()) {
            session.warn(&format!("A force push would drop this rejection: {}.", error.message()));
        }
        let subject = if signed.iter().any(|decision| decision.file.starts_with("plans/")) {
            format!("Reject {}", signed_names(&signed))
        } else {
            "Reject this request".to_owned()
        };
        let description = (subject.as_str(), Identity::Rejecter);
        let outcome = commit(self.origin, self.request, &edits, description, session)?;
        Ok(ApproveOutcome { signed, ..outcome })
    }
}

/// What the decisions are about, for the subject of their commit.
fn signed_names(signed: &[SignedDecision]) -> String {
    let places = signed.iter().filter_map(|decision| decision.file.rsplit_once("/approvals/"));
    Vec::from_iter(places.map(|(place, _)| place.trim_start_matches("plans/"))).join(", ")
}

fn pushed_to(branch: &str, commit: Option<String>) -> ApproveOutcome {
    let pushed = Some(PushedBranch { branch: branch.to_owned(), commit });
    ApproveOutcome { pushed, ..ApproveOutcome::default() }
}

/// The files of the signatures, which are in the copy of the request.
fn signature_edits(
    signed: &[SignedDecision],
    prefix: &str,
    files: &Scratch,
) -> Result<Vec<Edit>, WorkflowError> {
    let mut edits = Vec::new();
    for SignedDecision { file, .. } in signed {
        // A security key writes its signature to a second file.
        for name in [file.clone(), format!("{file}.sig")] {
            let bytes =
                match countersign_project::files::read_path(&files.path().join(&name), 1 << 20) {
                    Err(error) if error.is_absent() && name != *file => continue,
                    read => read?,
                };
            edits.push(Edit::Put { path: format!("{prefix}{name}"), bytes, executable: false });
        }
    }
    Ok(edits)
}

/// Pushes signatures to the branch. If somebody else was faster, they go on top of that, provided that the
/// plans are still the signed ones.
fn commit(
    origin: &Origin,
    request: &PullRequest,
    edits: &[Edit],
    (subject, identity): (&str, Identity),
    session: &mut Session<'_>,
) -> Result<ApproveOutcome, WorkflowError> {
    session.progress("pushing the signatures");
    let is_signature =
        |path: &str| path.contains("/approvals/") && is_plan_record(origin.tree.prefix(), path);
    let mut request = request.clone();
    for _ in 0..MAX_PUSHES {
        let branch = match origin.push(&request, edits.to_vec(), subject, identity) {
            Ok((branch, commit)) => {
                return Ok(pushed_to(branch.short(), Some(format!("{:.12}", commit.as_str()))));
            }
            Err(RequestError::Moved(branch)) => branch,
            Err(error) => return Err(discarded(error)),
        };
        let fetched = Origin::fetch(Some(&branch), session).map_err(discarded)?;
        let newer = fetched.requests.into_iter().rfind(|newer| {
            let changed = origin.tree.repository().differences(&request.head, &newer.head);
            newer.branch == request.branch
                && changed.is_ok_and(|files| files.iter().all(|file| is_signature(&file.path)))
        });
        let Some(newer) = newer else { break };
        request = newer;
    }
    Err(discarded(RequestError::Replanned))
}
