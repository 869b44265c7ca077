//! Determines a plan's state and the next step.

use std::collections::BTreeSet;

use super::approvals::{self, StandingView};
use super::change::Item;
use super::labels;
use super::span::{Line, NAMES, Span};
use crate::document::effect::{Effect, PreviewState};
use crate::policy::verdict::Verdict;

/// An overall state of a plan, shown next to its name. Ordered worst first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum State {
    /// The target refuses a change, or cannot say what it would do.
    Blocked,
    /// It can be reviewed but not applied.
    Incomplete,
    /// A policy refuses it.
    Denied,
    /// An eligible approver rejected it.
    Rejected,
    /// Approvals are missing.
    NotApproved,
    /// The quorum is met.
    Approved,
}

impl State {
    /// The display label.
    pub fn word(self) -> &'static str {
        match self {
            Self::Blocked => "BLOCKED",
            Self::Incomplete => "INCOMPLETE",
            Self::Denied => "DENIED",
            Self::Rejected => "REJECTED",
            Self::NotApproved => "NOT APPROVED",
            Self::Approved => "APPROVED",
        }
    }
}

/// Every state that applies to the plan.
pub(super) fn of(
    effect: &Effect,
    verdict: Option<&Verdict>,
    standing: Option<&StandingView<'_>>,
) -> BTreeSet<State> {
    let mut states = BTreeSet::new();
    let stuck = effect.changes.iter().any(|change| match change.preview.state {
        PreviewState::Blocked | PreviewState::Unpreviewable => true,
        PreviewState::Server | PreviewState::Local | PreviewState::Deferred => false,
    });
    if stuck {
        states.insert(State::Blocked);
    } else if !effect.complete {
        states.insert(State::Incomplete);
    }
    if verdict.is_some_and(|verdict| !verdict.passes()) {
        states.insert(State::Denied);
    }
    if let Some(StandingView { standing, .. }) = standing {
        if !standing.rejected.is_empty() {
            states.insert(State::Rejected);
        } else if states.is_empty() {
            let met = standing.is_met();
            states.insert(if met { State::Approved } else { State::NotApproved });
        }
    }
    states
}

/// The next step after approving edits that are already in the work tree.
pub const MERGE: &str = "commit the plan, and merge the pull request.";

/// How an approved plan gets applied.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Applied {
    /// By running `countersign apply`.
    Hand,
    /// By merging edits that are not in a pull request yet.
    Merge,
    /// By merging the pull request under review.
    Request,
}

/// The user's next step; `None` if nothing beyond the plan is known. `judged` is whether the
/// policies were evaluated.
pub(super) fn next(
    (place, applied): (&str, Applied),
    states: &BTreeSet<State>,
    changes: &[Item],
    judged: bool,
    standing: Option<&StandingView<'_>>,
) -> Option<Line> {
    let command = |verb: &str| Span::Command(format!("countersign {verb} {place}"));
    // If the policies pass and approvals were not counted, assume that they are missing.
    let first = states.first().or(judged.then_some(&State::NotApproved))?;
    Some(match first {
        State::Blocked | State::Incomplete | State::Denied => {
            let open: Vec<String> = changes
                .iter()
                .filter(|item| item.is_open())
                .map(|item| format!("[{}]", item.number))
                .collect();
            let (some, rest) = open.split_at(open.len().min(NAMES));
            let what = match (some.is_empty(), rest.len()) {
                (true, _) => "what is named above".to_owned(),
                (false, 0) => labels::list(some, "and"),
                (false, more) => format!("{} and {more} more", some.join(", ")),
            };
            vec![Span::words(format!("resolve {what}, then plan again."))]
        }
        State::Rejected => vec![Span::words(
            "talk to the person who rejected it: only they can withdraw that, or plan something else.",
        )],
        State::NotApproved => {
            let who = standing.map(approvals::who_could).unwrap_or_default();
            let who = if who.is_empty() { "an approver".to_owned() } else { who };
            let runs = Span::words(format!("{who} runs "));
            match applied {
                Applied::Request => vec![
                    runs,
                    Span::Command("countersign approve --push".to_owned()),
                    Span::words(" on the pull request's branch."),
                ],
                Applied::Merge | Applied::Hand => {
                    vec![runs, command("approve"), Span::words(".")]
                }
            }
        }
        State::Approved => match applied {
            Applied::Request => vec![Span::words("merge the pull request.")],
            Applied::Merge => vec![Span::words(MERGE)],
            Applied::Hand => vec![command("apply")],
        },
    })
}
