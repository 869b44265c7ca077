//! Determines a plan's state and the next step.

use std::collections::BTreeSet;

use countersign_manifest::document::effect::{Effect, PreviewState};
use countersign_policy::verdict::Verdict;

use super::approvals::{self, ApprovalsView};
use super::change::ChangeItem;
use super::span::{Line, Span, comma_list};
use super::view_model::Page;
use super::wrap::Tone;
use super::{Detail, unbuilt, ways_on};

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
    /// Its colour.
    pub(super) fn tone(self) -> Tone {
        match self {
            Self::Blocked | Self::Incomplete | Self::Denied | Self::Rejected => Tone::Critical,
            Self::NotApproved => Tone::Warning,
            Self::Approved => Tone::Good,
        }
    }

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
pub(super) fn plan_states(
    effect: &Effect,
    verdict: Option<&Verdict>,
    standing: Option<&ApprovalsView<'_>>,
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
    if let Some(ApprovalsView { standing, .. }) = standing {
        if !standing.rejected.is_empty() {
            states.insert(State::Rejected);
        } else if states.is_empty() {
            let met = standing.is_met();
            states.insert(if met { State::Approved } else { State::NotApproved });
        }
    }
    states
}

/// Whether approvals can make the plan pass.
pub(super) fn can_be_approved(states: &BTreeSet<State>, verdict: Option<&Verdict>) -> bool {
    let is_acceptable = verdict.is_some_and(Verdict::awaits_acceptance);
    states.iter().all(|state| *state > State::Denied || (*state == State::Denied && is_acceptable))
}

/// The next step after approving edits. Those that came from a diff are not in the work tree yet.
pub const MERGE_HINT: &str = "commit the plan, and merge the pull request. If your files lack its edits, `countersign apply` writes them.";

/// How an approved plan gets applied.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ApplyMethod {
    /// By running `countersign apply`.
    Manual,
    /// By merging edits that are not in a pull request yet.
    Merge,
    /// By merging the pull request under review.
    PullRequest,
}

/// The user's next step; `None` if nothing beyond the plan is known.
pub(super) fn next_step(
    page: &Page<'_>,
    place: &str,
    applied: ApplyMethod,
    states: &BTreeSet<State>,
    changes: &[ChangeItem],
) -> Option<Line> {
    let Page { plan, verdict, approvals: standing, .. } = *page;
    let command = |verb: &str| Span::Command(format!("countersign {verb} {place}"));
    // A denial that people can accept waits for approvals like any other plan.
    let is_open = can_be_approved(states, verdict);
    let worst = states.iter().find(|state| !(is_open && **state == State::Denied));
    // If the policies pass and approvals were not counted, assume that they are missing.
    let first = worst.or(verdict.map(|_| &State::NotApproved))?;
    // Objects that are only missing from a build may be all that is denied.
    let unbuilt = unbuilt::applications(&plan.effect).filter(|_| states.contains(&State::Denied));
    let fix_build = unbuilt.map(|applications| {
        [
            vec![Span::text("fix the build of ")],
            applications,
            vec![Span::text(" and plan again. Otherwise ")],
        ]
        .concat()
    });
    let step = match first {
        State::Blocked | State::Incomplete | State::Denied => {
            if let Some(step) = ways_on::unblock_step(&plan.effect, place) {
                return Some(step);
            }
            let blocking = changes.iter().filter(|item| item.blocks_apply());
            let ids: Vec<_> = blocking.map(|item| &item.id).collect();
            let what = match ids.is_empty() {
                true => vec![Span::text("what is named above")],
                false => comma_list(&ids, Detail::Folded, |id| Span::Object((*id).clone())),
            };
            [vec![Span::text("resolve ")], what, vec![Span::text(", then plan again.")]].concat()
        }
        State::Rejected => vec![
            Span::text(
                "plan a different change, or ask whoever rejected it to withdraw that with ",
            ),
            command("approve"),
            Span::text("."),
        ],
        State::NotApproved => {
            let who = standing.map(approvals::eligible_approvers).unwrap_or_default();
            let who = if who.is_empty() { "an approver".to_owned() } else { who };
            let mut line = vec![Span::text(format!("{who} runs "))];
            match applied {
                ApplyMethod::PullRequest => line.extend([
                    Span::Command("countersign approve --push".to_owned()),
                    Span::text(" on the pull request's branch"),
                ]),
                ApplyMethod::Merge | ApplyMethod::Manual => line.push(command("approve")),
            }
            if let Some(verdict) = verdict.filter(|verdict| verdict.awaits_acceptance()) {
                line.extend(ways_on::and_accepts(&verdict.acceptable));
            }
            line.push(Span::text("."));
            line
        }
        State::Approved => match applied {
            ApplyMethod::PullRequest => vec![Span::text("merge the pull request.")],
            ApplyMethod::Merge => vec![Span::text(MERGE_HINT)],
            ApplyMethod::Manual => vec![command("apply")],
        },
    };
    Some([fix_build.unwrap_or_default(), step].concat())
}
