//! Standing approvals in pull requests: signs those that a request proposes, and rejects a request
//! that has no plan.

use std::collections::BTreeMap;

use countersign_change::request::{ChangeSet, WorkTree};
use countersign_core::document::ids::Digest;
use countersign_core::document::statement::{Approval, Decision, Purpose};
use countersign_core::instant::Instant;
use countersign_core::trust::quorum::QuorumStatus;
use countersign_gate::request::{added_rejections, changed_standing, proposed_standing};
use countersign_gate::standing::{FOLDER, NotInForce, Standing, StandingError};
use countersign_project::files::Scratch;
use countersign_project::git::Edit;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;

use super::manage;
use crate::session::keys::Person;
use crate::{PlanState, Session, SignedDecision};

/// What a request has in the folder of standing approvals.
pub(crate) struct RequestStanding {
    /// Those that it proposes or renews.
    pub(crate) proposed: Vec<Standing>,
    /// Its rejections, by their paths from the repository root.
    pub(crate) rejections: BTreeMap<String, Approval>,
}

/// A standing approval that an open request proposes.
pub struct ProposedStanding {
    /// Its terms and signatures.
    pub standing: Standing,
    /// How far it has come.
    pub state: PlanState,
    /// Who has signed, and who could; `None` if that cannot be counted.
    pub quorum: Option<QuorumStatus>,
}

impl RequestStanding {
    pub(crate) fn read(
        changes: &ChangeSet,
        tree: &WorkTree,
        copy: &Scratch,
        trusted: &Trusted,
        now: Instant,
    ) -> Result<Self, WorkflowError> {
        let folders = changed_standing(changes, tree, copy)?;
        let rejections = added_rejections(changes, &folders, &trusted.root);
        let proposed = proposed_standing(changes, folders);
        let open = |folder| Standing::open(folder, trusted, now).ok();
        Ok(Self { proposed: proposed.iter().filter_map(open).collect(), rejections })
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.proposed.is_empty() && self.rejections.is_empty()
    }

    /// How far each proposal has come.
    pub(crate) fn into_status(self, trusted: &Trusted, now: Instant) -> Vec<ProposedStanding> {
        let status = |standing: Standing| {
            let state = match standing.check(trusted, &[], now) {
                _ if !self.rejections.is_empty() => PlanState::Refused,
                Ok(_) => PlanState::Ready,
                Err(StandingError::NotInForce(NotInForce::BelowQuorum(_))) => PlanState::Waiting,
                Err(
                    StandingError::OtherPolicy | StandingError::NotInForce(NotInForce::Expired(_)),
                ) => PlanState::Stale,
                Err(_) => PlanState::Broken,
            };
            ProposedStanding {
                quorum: standing.signed.quorum(&trusted.root, &[]).ok(),
                standing,
                state,
            }
        };
        self.proposed.into_iter().map(status).collect()
    }

    /// The edits that take a person's rejections out of the request.
    pub(crate) fn withdrawals(&self, person: &Person) -> Vec<Edit> {
        let own = self.rejections.iter().filter(|(_, said)| said.principal == person.principal);
        own.map(|(path, _)| Edit::Remove { path: path.clone() }).collect()
    }
}

/// Signs for the requests of one person. The files are written to a copy of the request's folders.
pub(crate) struct StandingSigner<'a> {
    pub(crate) request: &'a RequestStanding,
    pub(crate) trusted: &'a Trusted,
    pub(crate) person: &'a Person,
    pub(crate) copy: &'a Scratch,
}

impl StandingSigner<'_> {
    /// Shows and signs each proposal that lacks this person's signature. `digests` replace the prompts.
    pub(crate) fn sign_proposals(
        &self,
        digests: &[Digest],
        session: &mut Session<'_>,
    ) -> Result<Vec<SignedDecision>, WorkflowError> {
        let mut signed = Vec::new();
        for standing in &self.request.proposed {
            if standing.signed.signers().contains(&self.person.principal) {
                continue;
            }
            manage::ensure_signable(standing, self.person, self.trusted, session.now())?;
            // Warnings are shown even in quiet mode, and nobody may sign unseen terms.
            manage::describe(standing).lines().for_each(|line| session.warn(line));
            let digest =
                digests.iter().find(|one| **one == standing.signed.digest).or(digests.first());
            manage::confirm(standing, self.person, digest.copied(), session)?;
            signed.push(self.write(standing, Decision::Approve, "", session)?);
        }
        Ok(signed)
    }

    /// Rejects the request, beside a standing approval that it proposes or that the branch has.
    /// Returns `None` if there is none, so that the request cannot pass without a plan.
    pub(crate) fn reject(
        &self,
        reason: &str,
        session: &mut Session<'_>,
    ) -> Result<Option<SignedDecision>, WorkflowError> {
        let open = |folder| Standing::open(folder, self.trusted, session.now()).ok();
        let merged = self.trusted.standing.iter().find_map(open);
        let standing = self.request.proposed.first().or(merged.as_ref());
        standing.map(|standing| self.write(standing, Decision::Reject, reason, session)).transpose()
    }

    fn write(
        &self,
        standing: &Standing,
        decision: Decision,
        reason: &str,
        session: &mut Session<'_>,
    ) -> Result<SignedDecision, WorkflowError> {
        let (terms, digest) = (&standing.terms, &standing.signed.digest);
        let unsigned = manage::approval(terms, self.person, self.trusted, session.now())?;
        let statement = Approval { decision, reason: reason.to_owned(), ..unsigned };
        let (id, expires) = (statement.approval_id.clone(), statement.expires_at);
        let mut first = None;
        for (name, bytes) in manage::signature(statement, *digest, self.person, session)? {
            let path = format!("{FOLDER}/{}/approvals/{name}", terms.name);
            self.copy.write(&path, &bytes)?;
            first.get_or_insert(path);
        }
        let signed = SignedDecision {
            decision,
            purpose: Purpose::Standing,
            id,
            principal: self.person.principal.clone(),
            plan: *digest,
            expires,
            file: first.unwrap_or_default(),
            sign: None,
            next: String::new(),
        };
        session.notify(crate::Event::Signed(&signed));
        Ok(signed)
    }
}
