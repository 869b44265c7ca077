//! What a review says about a saved plan: where it applies, who signs it, and its digest.

use countersign_manifest::document::plan::PlanDocument;
use countersign_plan::check::{self, DescriptionPart};

use crate::masking::PageMasker;
use crate::span::{Line, Span, fact};
use crate::status::State;
use crate::view_model::StatusSummary;
use crate::{Page, labels, policy_summary};

const APPROVE: &str = "countersign approve";

/// The status of one saved plan.
#[derive(Clone, Debug)]
pub(crate) struct PlanStatus {
    pub(crate) summary: StatusSummary,
    pub(crate) target: Line,
    /// Who asked, and who approved or must.
    pub(crate) facts: Vec<Line>,
    /// What only auditors ask for: the planner, the policies and the meaning of flags.
    pub(crate) background: Vec<Line>,
}

impl PlanStatus {
    /// `None` for a plan that is only shown.
    pub(super) fn new(page: &Page<'_>, masker: Option<&PageMasker>) -> Option<Self> {
        if page.draft.is_some() {
            return None;
        }
        let mut summary = page.summary();
        if let Some(masker) = masker {
            for line in summary.status_lines.iter_mut().chain(&mut summary.extra_lines) {
                masker.line(line);
            }
        }
        let mut facts = vec![attribution(page)];
        facts.append(&mut summary.status_lines);
        Some(Self { summary, target: target(page.plan), facts, background: background(page) })
    }

    /// An approved plan does not make its pull request mergeable, and must not look as if it did.
    pub(crate) fn hide_approval_state(&mut self) {
        self.summary.states.retain(|state| !matches!(state, State::Approved | State::NotApproved));
        if self.summary.states.is_empty() {
            self.summary.next = None;
        }
    }

    /// The comment of the check has one command, which is for the whole pull request.
    pub(crate) fn drop_approve_command(&mut self) {
        let approves =
            |span: &Span| matches!(span, Span::Command(text) if text.starts_with(APPROVE));
        self.summary.next.take_if(|next| next.iter().any(approves));
    }

    /// Without a plan's name, `approve` signs all plans of a change at once.
    pub(super) fn approve_together(&mut self) {
        for span in self.summary.next.iter_mut().flatten() {
            if let Span::Command(command) = span
                && command.starts_with(APPROVE)
                && !command.contains(" --")
            {
                APPROVE.clone_into(command);
            }
        }
    }

    /// What stands between the title and the digest.
    fn lines(&self, with_background: bool) -> Vec<Line> {
        let mut lines = vec![self.target.clone(), self.facts.join(&Span::text(" "))];
        if with_background {
            lines.extend(self.background.iter().cloned());
        }
        lines.extend(self.closing_lines());
        lines
    }

    /// What follows the facts: remarks that are no part of the plan, and the next step.
    pub(crate) fn closing_lines(&self) -> Vec<Line> {
        let mut lines = self.summary.extra_lines.clone();
        if let Some(next) = &self.summary.next {
            lines.push([vec![Span::text("Next: ")], next.clone()].concat());
        }
        lines
    }
}

/// The lines about the saved plans of a change.
pub(super) struct StatusLines<'s> {
    /// Each plan, with the lines that are its own.
    pub(super) plans: Vec<(&'s StatusSummary, Vec<Line>)>,
    /// The lines that several plans all have.
    pub(super) common: Vec<Line>,
}

impl<'s> StatusLines<'s> {
    pub(super) fn new(statuses: &'s [PlanStatus], with_background: bool) -> Self {
        let mut plans: Vec<_> = statuses
            .iter()
            .map(|status| (&status.summary, status.lines(with_background)))
            .collect();
        let mut common = Vec::new();
        if let [(_, first), others @ ..] = plans.as_slice()
            && !others.is_empty()
        {
            common.clone_from(first);
            common.retain(|line| others.iter().all(|(_, lines)| lines.contains(line)));
        }
        for (_, lines) in &mut plans {
            lines.retain(|line| !common.contains(line));
        }
        Self { plans, common }
    }
}

fn target(plan: &PlanDocument) -> Line {
    let mut line = fact("Target ", format!("{}: ", plan.proposal.target));
    let parts = check::of(&plan.effect.target).describe(&plan.effect.target);
    line.extend(parts.into_iter().map(|part| match part {
        DescriptionPart::Text(text) => Span::text(text),
        DescriptionPart::Name(text) => Span::name(text),
    }));
    line
}

fn attribution(page: &Page<'_>) -> Line {
    let proposal = &page.plan.proposal;
    match &proposal.requested_by {
        Some(person) => fact("Author: ", format!("{person}.")),
        None if page.change.is_some() => fact("Stands for ", "the whole pull request.".to_owned()),
        None if proposal.planner.as_str() == countersign_plan::PLANNER_WITHOUT_KEY => {
            fact("Planned by ", "the check.".to_owned())
        }
        None => fact("Planner key: ", format!("{}.", proposal.planner)),
    }
}

fn background(page: &Page<'_>) -> Vec<Line> {
    let PlanDocument { proposal, effect, .. } = page.plan;
    let flags: std::collections::BTreeSet<_> =
        effect.changes.iter().flat_map(|change| &change.flags).collect();
    let mut lines: Vec<Line> = flags
        .into_iter()
        .map(|flag| vec![Span::text(format!("Flag {}.", labels::flag(*flag)))])
        .collect();
    if proposal.requested_by.is_some() && page.change.is_none() {
        lines.push(vec![Span::text(format!("Planner key: {}.", proposal.planner))]);
    }
    if let Some(verdict) = page.verdict {
        lines.extend([policy_summary::policies(verdict), policy_summary::policy_digest(verdict)]);
    }
    lines
}
