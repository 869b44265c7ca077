//! A plan with what is known beside it. The description of the plan is a pure function of its
//! bytes; all other information is kept separate.

use std::collections::BTreeSet;

use countersign_core::document::ids::{Digest, ResourceId};
use countersign_manifest::document::plan::PlanDocument;
use countersign_manifest::object;
use countersign_plan::Plan;
use countersign_policy::verdict::{Finding, Verdict};
use countersign_risk::objects::assessment::Assessment;
use countersign_verify::change::Change as ChangeDocument;

use super::approvals::{self, ApprovalsView};
use super::change::{self, ChangeItem};
use super::lost_comments::{self, LostComments};
use super::span::{Line, Span};
use super::status::{self, ApplyMethod, State};
use super::untrusted::Untrusted;
use super::{Detail, unbuilt, ways_on};

/// Lines shown per quote on a folded page.
const MAX_QUOTE_LINES: usize = 20;

/// The inputs of a review.
#[derive(Clone, Copy, Debug)]
pub struct Page<'a> {
    /// The plan.
    pub plan: &'a PlanDocument,
    /// Present if it stands for the paths that a change signs outside its plans.
    pub change: Option<&'a ChangeDocument>,
    /// SHA-256 of its bytes.
    pub digest: Digest,
    /// The assessment of each change, in plan order; derived from the plan alone. If empty,
    /// changes are shown without explanations.
    pub assessments: &'a [Assessment],
    /// The policy verdict; not part of the plan.
    pub verdict: Option<&'a Verdict>,
    /// The approval status; not part of the plan.
    pub approvals: Option<&'a ApprovalsView<'a>>,
    /// The plan's folder as the user would type it, for suggested commands.
    pub folder: Option<&'a str>,
    /// Whether the plan is reviewed in a pull request, and applied by merging it.
    pub in_pull_request: bool,
    /// Set if the plan is only shown, as by `diff`. It has no planner and no digest to sign then.
    pub draft: Option<DraftOf>,
    /// Extra notes from the command; not part of the plan.
    pub notes: &'a [String],
}

impl<'a> Page<'a> {
    /// A page of just the plan, without a verdict or approvals.
    pub fn new(plan: &'a Plan, place: Option<&'a str>) -> Self {
        Self {
            plan: plan.document(),
            change: plan.as_change().map(AsRef::as_ref),
            digest: plan.digest(),
            assessments: plan.assessments(),
            verdict: None,
            approvals: None,
            folder: place,
            in_pull_request: false,
            draft: None,
            notes: plan.risk_notes(),
        }
    }

    /// Where a signature of it counts.
    fn environments(&self) -> String {
        let Some(change) = self.change else { return self.plan.proposal.environment.to_string() };
        Vec::from_iter(change.content().environments.keys().map(ToString::to_string)).join(", ")
    }
}

/// What a plan that is only shown was made from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DraftOf {
    /// A target in a repository.
    Target,
    /// Such a target, if only its old side builds. Its objects count as deleted, and may well stay.
    UnbuiltTarget,
    /// Files that the user has named. The plan's target and its files are made up, and not shown.
    Input,
}

/// Quoted untrusted text.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Quote {
    /// Our label for its source.
    pub by: String,
    /// The lines.
    pub lines: Vec<Untrusted>,
    /// The number of omitted lines.
    pub more: usize,
}

/// A policy finding, prepared for display.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct FindingView {
    /// `DENY`, `ACCEPTED`, `WARN` or `NEEDS`.
    pub word: &'static str,
    /// The rule's name and location.
    pub rule: Line,
    /// The message; may be empty.
    pub message: Line,
}

/// A plan's status, without its changes.
#[derive(Clone, Debug)]
pub struct StatusSummary {
    /// Name of the plan.
    pub name: String,
    /// Environment.
    pub environment: String,
    /// The states, worst first.
    pub states: BTreeSet<State>,
    /// Who approved and who can; without that and a verdict, why they are missing.
    pub status_lines: Vec<Line>,
    /// Other information that is not part of the plan.
    pub extra_lines: Vec<Line>,
    /// What to do now.
    pub next: Option<Line>,
    /// SHA-256 of the plan's bytes.
    pub digest: Digest,
}

impl Page<'_> {
    /// The plan's status, which is cheaper to compute than the full content.
    pub fn summary(&self) -> StatusSummary {
        let states = self.states();
        // The changes are needed only if one of them may block the apply.
        let changes = match states.iter().all(|state| *state > State::Denied) {
            true => Vec::new(),
            false => change::items(self, &LostComments::default(), Detail::Folded),
        };
        self.build_summary(states, &changes)
    }

    fn states(&self) -> BTreeSet<State> {
        status::plan_states(&self.plan.effect, self.verdict, self.approvals)
    }

    fn build_summary(&self, states: BTreeSet<State>, changes: &[ChangeItem]) -> StatusSummary {
        let Self { plan, digest, verdict, approvals: standing, notes, .. } = *self;
        let open = status::can_be_approved(&states, verdict);
        let mut known =
            standing.map(|view| approvals::quorum_lines(view, open)).unwrap_or_default();
        let mut beside = standing.map(approvals::detail_lines).unwrap_or_default();
        if let Some(verdict) = verdict {
            // Only an approval that accepts all denials is counted.
            let counted = standing.iter().flat_map(|view| &view.standing.counted);
            let people: BTreeSet<_> = counted.map(|one| one.principal.clone()).collect();
            if !verdict.acceptable.is_empty() && !people.is_empty() {
                known.push(ways_on::accepted_by(&people, &verdict.acceptable));
            }
            let folder = self.draft.is_none().then(|| self.folder.unwrap_or("PLAN"));
            // Allowing a deletion for good is no answer to a build that fails.
            let lacks_build = unbuilt::applications(&plan.effect).is_some();
            if lacks_build && !verdict.allowed_by.is_empty() {
                beside.extend(folder.map(ways_on::command_for_settings));
            } else {
                beside.extend(ways_on::short_settings_edits(verdict, folder));
            }
        }
        // Without a verdict or approvals, the notes explain why those are missing.
        let nothing = known.is_empty() && verdict.is_none();
        let known_or_beside = if nothing { &mut known } else { &mut beside };
        known_or_beside.extend(notes.iter().map(|note| vec![Span::text(note)]));
        StatusSummary {
            name: plan.proposal.name.to_string(),
            environment: self.environments(),
            status_lines: known,
            extra_lines: beside,
            next: self.folder.and_then(|place| {
                let whose = match (self.in_pull_request, plan.proposal.edit()) {
                    (true, _) => ApplyMethod::PullRequest,
                    (false, Some(_)) => ApplyMethod::Merge,
                    (false, None) => ApplyMethod::Manual,
                };
                status::next_step(self, place, whose, &states, changes)
            }),
            states,
            digest,
        }
    }

    /// The changes (most dangerous first), and the status.
    pub(super) fn changes(&self, detail: Detail) -> (Vec<ChangeItem>, StatusSummary) {
        let losses = lost_comments::count_lost(self.plan.effect.files());
        let changes = change::items(self, &losses, detail);
        let summary = self.build_summary(self.states(), &changes);
        (changes, summary)
    }
}

impl FindingView {
    /// A finding labelled with `word`.
    pub(super) fn new(word: &'static str, finding: &Finding) -> Self {
        let Finding { rule, message, file, line, .. } = finding;
        let rule = vec![
            Span::name(rule),
            Span::text("  "),
            Span::name(file),
            Span::text(format!(":{line}")),
        ];
        let message = if message.is_empty() { Vec::new() } else { vec![Span::prose(message)] };
        Self { word, rule, message }
    }

    /// A finding shown with its object, whose name the message then need not begin with.
    pub(super) fn about(word: &'static str, finding: &Finding, id: &ResourceId) -> Self {
        let names = [
            object::display_id(id),
            format!("{} {}/{}", id.kind, id.namespace, id.name),
            format!("{} {}", id.kind, id.name),
        ];
        let rest =
            names.iter().find_map(|name| finding.message.strip_prefix(name)?.strip_prefix(": "));
        Self::new(
            word,
            &Finding { message: rest.unwrap_or(&finding.message).to_owned(), ..finding.clone() },
        )
    }
}

/// A quotation; `None` if there is nothing to quote.
pub(super) fn quote(by: &str, text: &str, detail: Detail) -> Option<Quote> {
    let most = detail.limit(MAX_QUOTE_LINES);
    let lines = text.lines().filter(|line| !line.trim().is_empty());
    let mut lines: Vec<Untrusted> = lines.map(Untrusted::prose).collect();
    let more = lines.len().saturating_sub(most);
    lines.truncate(most);
    (!lines.is_empty()).then(|| Quote { by: by.to_owned(), lines, more })
}
