//! Lists the approvals and rejections of a pull request, each with its state, so that none ends without
//! a word.

use std::cmp::Reverse;
use std::fmt;

use countersign_core::document::ids::Label;
use countersign_core::document::statement::{Approval, Decision};
use countersign_core::instant::Instant;
use countersign_gate::approval::read_for_audit;
use countersign_gate::{CheckedApproval, OfflineChecks};
use countersign_manifest::document::basis::Basis;

use super::briefing::RequestFacts;
use super::comparison::Edits;
use super::earlier::{EarlierDecision, EarlierDecisions};

/// An approval or a rejection. It is displayed as a sentence with untrusted text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListedDecision {
    /// `None` if no key of trust.json has signed it. Nothing that it says is shown then.
    pub person: Option<Label>,
    /// Approval or rejection.
    pub decision: Decision,
    /// What the person wrote. Untrusted text.
    pub reason: String,
    /// Whether it counts, and why not.
    pub state: DecisionState,
    signed_at: Option<Instant>,
    /// Whether it is an approval that counts for some plans, and has ended or is missing for others.
    is_partial: bool,
}

/// What has become of a decision.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DecisionState {
    /// It counts.
    Counts,
    /// It takes the place of the quorum.
    Emergency,
    /// Its signer has decided otherwise since.
    Withdrawn,
    /// Its signer is an author, or has no role that is asked for.
    NotEligible,
    /// The pull request has changed since. This names what has.
    Edited(String),
    /// Its file is gone. That is how a rejection is withdrawn, but nobody signs the removal.
    Removed,
    /// The key of a rejection is revoked, or trust.json lacks it.
    KeyRevoked,
    /// The pull request itself revokes the key of this rejection.
    SetAside,
    /// The gate refuses it, as when it has expired, or would refuse it. This says why.
    Invalid(String),
}

impl DecisionState {
    fn counts(&self) -> bool {
        matches!(self, Self::Counts | Self::Emergency)
    }

    /// Whether the gate does not take the signature.
    fn is_refused(&self) -> bool {
        matches!(self, Self::KeyRevoked | Self::SetAside | Self::Invalid(_))
    }

    /// Whether it was edited away, deleted or refused, and not just replaced or never asked for.
    fn has_ended(&self) -> bool {
        self.is_refused() || matches!(self, Self::Edited(_) | Self::Removed)
    }

    /// One signature can have a state for each plan. The one with the lowest rank is listed.
    fn rank(&self) -> u8 {
        match self {
            Self::Counts => 0,
            Self::Emergency => 1,
            Self::Withdrawn => 2,
            Self::NotEligible => 3,
            Self::Edited(_) => 4,
            Self::Removed => 5,
            Self::KeyRevoked | Self::SetAside | Self::Invalid(_) => 6,
        }
    }
}

impl ListedDecision {
    fn new(statement: &Approval, state: DecisionState) -> Self {
        Self {
            person: Some(statement.principal.clone()),
            decision: statement.decision,
            reason: statement.reason.trim().to_owned(),
            state,
            signed_at: Some(statement.approved_at),
            is_partial: false,
        }
    }

    fn anonymous(decision: Decision, state: DecisionState) -> Self {
        Self {
            person: None,
            decision,
            reason: String::new(),
            state,
            signed_at: None,
            is_partial: false,
        }
    }

    /// Whether it is an approval that helps the pull request to pass.
    pub fn is_valid_approval(&self) -> bool {
        self.decision == Decision::Approve && self.state.counts()
    }

    /// Whether it is a rejection that is no veto, and that signers have to confirm having seen.
    pub fn is_lapsed_rejection(&self) -> bool {
        matches!(self.state, DecisionState::KeyRevoked | DecisionState::SetAside)
    }

    /// Who has decided, and what has become of that. It lacks the reason and the full stop.
    pub fn summary(&self) -> String {
        let person = self.person.as_ref().map_or("an unknown signer", Label::as_str);
        let (done, subject) = match self.decision {
            Decision::Approve if self.is_partial => {
                ("Approved", format!("Part of the approval by {person}"))
            }
            Decision::Approve => ("Approved", format!("The approval by {person}")),
            Decision::Reject => ("Rejected", format!("The rejection by {person}")),
        };
        match &self.state {
            DecisionState::Counts if self.is_partial => {
                format!("{person} has approved only some of the plans")
            }
            DecisionState::Counts => format!("{done} by {person}"),
            DecisionState::Emergency => format!("{done} by {person} alone, in an emergency"),
            DecisionState::Withdrawn => format!("{subject} is withdrawn"),
            DecisionState::NotEligible => format!(
                "{subject} does not count, because {person} is an author, or has no role that is asked for"
            ),
            DecisionState::Edited(what) => {
                format!("{subject} no longer counts, because {what} changed after it was given")
            }
            DecisionState::Removed => format!("{subject} was withdrawn or deleted"),
            DecisionState::KeyRevoked if self.person.is_none() => {
                "Somebody rejected this pull request with a key that trust.json does not have"
                    .to_owned()
            }
            DecisionState::KeyRevoked => {
                format!("{person} rejected this pull request, and that signature is revoked since")
            }
            DecisionState::SetAside => {
                format!("{subject} is set aside, because a key cannot block its own revocation")
            }
            DecisionState::Invalid(why) if self.person.is_none() => {
                format!("A decision by {person} does not count, because {why}")
            }
            DecisionState::Invalid(why) => format!("{subject} does not count, because {why}"),
        }
    }
}

impl fmt::Display for ListedDecision {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.reason.as_str() {
            "" => write!(f, "{}.", self.summary()),
            reason => write!(f, "{}: “{reason}”", self.summary()),
        }
    }
}

/// Every rejection, and then each person's latest approval.
pub(super) fn list(
    facts: &RequestFacts<'_>,
    earlier: &EarlierDecisions<'_>,
) -> Vec<ListedDecision> {
    let mut all = Vec::new();
    for rejection in &facts.rejections {
        all.push(ListedDecision::new(rejection, DecisionState::Counts));
    }
    for lapsed in facts.lapsed_rejections {
        all.push(match &lapsed.decision {
            Some(statement) if lapsed.is_set_aside => {
                ListedDecision::new(statement, DecisionState::SetAside)
            }
            Some(statement) => ListedDecision::new(statement, DecisionState::KeyRevoked),
            None => ListedDecision::anonymous(Decision::Reject, DecisionState::KeyRevoked),
        });
    }
    for checks in &facts.plans {
        all.extend(list_for_plan(checks, facts));
    }
    // The newest come first, so only a person's latest approval is compared.
    for decision in earlier.all() {
        // To be set aside, a rejection is removed from its first place.
        let mut lapsed = facts.lapsed_rejections.iter();
        if lapsed.any(|lapsed| lapsed.decision.as_ref() == Some(&decision.statement)) {
            continue;
        }
        let listed = ListedDecision::new(&decision.statement, DecisionState::Removed);
        // A file may only have moved, from the ref to the branch.
        let is_current = facts.plans.iter().any(|checks| decision.is_about(checks));
        // An approval of one plan does not make up for that of another.
        let is_missed =
            listed.decision == Decision::Approve && decision.is_renewed(facts) == Some(false);
        let is_replaced = all.iter().any(|other| {
            is_same_entry(other, &listed)
                && (other.state.has_ended() || !is_missed)
                && (is_current || other.signed_at > listed.signed_at || !other.state.is_refused())
        });
        if !is_replaced {
            let state = state_of_earlier(decision, &all, earlier, facts);
            all.push(ListedDecision { state, ..listed });
        }
    }

    let mut entries = without_replaced(all.clone());
    for approval in entries.iter_mut().filter(|entry| entry.is_valid_approval()) {
        let ended =
            all.iter().find(|other| is_same_entry(other, approval) && other.state.has_ended());
        if let Some(ended) = ended {
            *approval = ListedDecision { is_partial: true, ..ended.clone() };
        } else {
            approval.is_partial =
                approval.person.as_ref().is_some_and(|person| is_awaited(person, facts));
        }
    }
    entries
}

fn is_awaited(person: &Label, facts: &RequestFacts<'_>) -> bool {
    let quorums = facts.plans.iter().filter_map(|checks| checks.quorum());
    quorums.flat_map(|quorum| &quorum.missing).any(|role| role.could.contains(person))
}

fn list_for_plan(checks: &OfflineChecks, facts: &RequestFacts<'_>) -> Vec<ListedDecision> {
    let mut all =
        Vec::from_iter(checks.approvals().iter().map(|file| of_plan(file, checks, facts)));
    if let Some(Basis::Emergency(emergency)) = checks.basis() {
        let own = checks.spendable().filter(|approval| approval.principal == emergency.signer);
        all.extend(own.last().map(|own| ListedDecision::new(own, DecisionState::Emergency)));
    }
    without_replaced(all)
}

/// Sorts decisions, and keeps one for each entry: one that counts, or else the newest.
fn without_replaced(mut all: Vec<ListedDecision>) -> Vec<ListedDecision> {
    // Anybody can add files, so what nobody has signed must not push the rest out of a comment.
    all.sort_by_key(|listed| {
        let order = (Reverse(listed.decision == Decision::Reject), !listed.state.counts());
        (listed.person.is_none(), order, Reverse(listed.signed_at), listed.state.rank())
    });
    let mut distinct: Vec<ListedDecision> = Vec::new();
    for listed in all {
        if !distinct.iter().any(|other| is_same_entry(other, &listed)) {
            distinct.push(listed);
        }
    }
    distinct
}

/// An approval replaces the person's earlier ones. Each rejection has a reason of its own.
fn is_same_entry(first: &ListedDecision, second: &ListedDecision) -> bool {
    (&first.person, first.decision) == (&second.person, second.decision)
        && (first.decision == Decision::Approve || first.reason == second.reason)
        && first.is_lapsed_rejection() == second.is_lapsed_rejection()
}

fn of_plan(
    file: &CheckedApproval,
    checks: &OfflineChecks,
    facts: &RequestFacts<'_>,
) -> ListedDecision {
    let statement = match &file.result {
        Ok(statement) => statement,
        Err(error) => {
            let state = DecisionState::Invalid(error.to_string());
            let paper =
                checks.attestations().approvals.iter().find(|paper| paper.name == file.name);
            return match paper.and_then(|paper| read_for_audit(paper, &facts.trusted.root).ok()) {
                Some(signed) => ListedDecision::new(&signed.predicate, state),
                None => ListedDecision::anonymous(Decision::Approve, state),
            };
        }
    };
    let person = &statement.principal;
    let is_approver = checks
        .quorum()
        .is_some_and(|quorum| quorum.counted.iter().any(|counted| counted.principal == *person));
    let is_rejecter = checks.quorum().is_some_and(|quorum| quorum.rejected.contains(person));
    let has_approved_since =
        checks.approvals().iter().filter_map(CheckedApproval::statement).any(|other| {
            (&other.principal, other.decision) == (person, Decision::Approve)
                && other.approved_at > statement.approved_at
        });
    let state = match statement.decision {
        Decision::Reject if is_rejecter => DecisionState::Counts,
        Decision::Reject if is_approver || has_approved_since => DecisionState::Withdrawn,
        Decision::Approve if is_rejecter => DecisionState::Withdrawn,
        Decision::Approve if facts.rejections.iter().any(|other| other.principal == *person) => {
            DecisionState::Invalid(format!("{person} has rejected the pull request"))
        }
        // The quorum may be met without it.
        Decision::Approve if is_approver || checks.would_count_alone(facts.trusted, statement) => {
            DecisionState::Counts
        }
        Decision::Approve | Decision::Reject => DecisionState::NotEligible,
    };
    ListedDecision::new(statement, state)
}

fn state_of_earlier(
    decision: &EarlierDecision,
    listed: &[ListedDecision],
    earlier: &EarlierDecisions<'_>,
    facts: &RequestFacts<'_>,
) -> DecisionState {
    let statement = &decision.statement;
    if decision.is_of_whole_request() {
        let has_approved_since = listed.iter().any(|other| {
            other.person.as_ref() == Some(&statement.principal)
                && other.decision == Decision::Approve
                && other.signed_at >= Some(statement.approved_at)
        });
        return if has_approved_since { DecisionState::Withdrawn } else { DecisionState::Removed };
    }
    if facts.plans.iter().any(|checks| decision.is_about(checks)) {
        return DecisionState::Removed;
    }
    let Some(signed) = earlier.signed_edits(decision, facts) else {
        let why = "it is about other plans, of this or another pull request";
        return DecisionState::Invalid(why.to_owned());
    };
    let subjects = Edits::of_checks(&facts.plans).compare_with(&signed).subjects();
    DecisionState::Edited(subjects.unwrap_or_else(|| "the plans".to_owned()))
}
