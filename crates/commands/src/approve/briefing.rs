//! What the check's comment, `status`, `approve` and the web page all say about a pull request: one
//! verdict, and each decision with its state.

use countersign_change::request::{CheckNotes, LapsedRejection};
use countersign_core::document::statement::Approval;
use countersign_core::instant::Instant;
use countersign_gate::OfflineChecks;
use countersign_gate::standing::Standing;
use countersign_project::trusted::Trusted;

use super::decisions::{self, ListedDecision};
use super::earlier::EarlierDecisions;
use super::verdict::RequestVerdict;

/// What is known of a pull request without building it, so that every reader knows the same.
pub(crate) struct RequestFacts<'a> {
    pub(crate) plans: Vec<&'a OfflineChecks>,
    /// The auto-approval rules that it proposes.
    pub(crate) proposed: &'a [Standing],
    /// The valid rejections of the whole pull request.
    pub(crate) rejections: Vec<&'a Approval>,
    pub(crate) lapsed_rejections: &'a [LapsedRejection],
    /// A file of the configuration that it changes together with a target.
    pub(crate) file_to_split_off: Option<&'a String>,
    /// What the check has noted in its ref. Anybody could have written it.
    pub(crate) notes: CheckNotes,
    pub(crate) trusted: &'a Trusted,
    pub(crate) now: Instant,
}

/// Where a pull request stands with the people who decide about it.
#[derive(Clone, Debug, Default)]
pub struct Briefing {
    /// `None` if it waits for no person, or if no signature would help.
    pub verdict: Option<RequestVerdict>,
    /// Rejections first.
    pub decisions: Vec<ListedDecision>,
}

impl Briefing {
    pub(crate) fn new(facts: &RequestFacts<'_>, earlier: &EarlierDecisions<'_>) -> Self {
        Self { verdict: RequestVerdict::new(facts), decisions: decisions::list(facts, earlier) }
    }
}
