//! The comment that tells a merged pull request what has become of each of its targets.

use std::collections::BTreeSet;

use countersign_commands::outstanding::{MergeOutcome, TargetOutcome, TargetState};
use countersign_commands::session::masker;
use countersign_project::config::Requests;
use countersign_project::custody::masked::Masker;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::comment::{sentence, table_head, table_row};
use countersign_review::escape::code_span;
use countersign_review::sanitize::{TextKind, sanitize};
use countersign_review::shell_quote;
use countersign_setup::host::{Api, JOB_TOKEN, OUTCOME_MARK};
use countersign_terminal::session::Session;

use super::signers::{MAX_MENTIONS, mention};

/// How many targets the table has. Those with something left to do come first.
const MAX_TARGETS: usize = 30;
/// How many lines explain one target, and how long each may be.
const MAX_LINES: usize = 4;
const MAX_LINE_LENGTH: usize = 400;

pub(super) struct OutcomeComment<'a> {
    pub(super) outcome: &'a MergeOutcome,
    /// What the job fails with.
    pub(super) error: Option<&'a WorkflowError>,
    pub(super) requests: &'a Requests,
}

impl OutcomeComment<'_> {
    /// Posts it on the pull requests with these numbers, or else on those that the Git host names. The
    /// result of the job does not depend on that: the token of an older workflow may not comment.
    pub(super) fn post(&self, mut numbers: BTreeSet<u64>, session: &mut Session<'_, '_>) {
        let api =
            session.environment(JOB_TOKEN).and_then(|_| Api::of_applier_job(session.context()));
        let Some(api) = api else { return };
        if numbers.is_empty()
            && self.is_news()
            && let Ok(commit) = self.outcome.commit.parse()
        {
            numbers = api.requests_merged_as(&commit);
        }
        let masker = masker::for_context(session);
        for number in numbers {
            let address = api.url_of_request(number);
            let address = address.map_or_else(|| format!("--pr {number}"), |url| shell_quote(&url));
            let mut text = self.render(&address, &masker);
            if self.can_be_retried()
                && let Ok(commit) = self.outcome.commit.parse()
            {
                let step = api.how_to_start_merged_job(&commit);
                text.push_str(&prose(&format!("To run the job again, {step}."), &masker));
            }
            let text = masker.mask_rendered(&text);
            if let Err(error) = api.post_outcome(number, text.as_str(), self.is_news()) {
                session.note(&format!("Pull request {number} does not show this outcome: {error}"));
            }
        }
    }

    /// A merge that only gets its receipts needs no comment.
    fn is_news(&self) -> bool {
        self.error.is_some()
            || self.outcome.targets.iter().any(|target| target.state != TargetState::Recorded)
    }

    fn can_be_retried(&self) -> bool {
        self.outcome.targets.iter().any(|target| target.can_be_retried)
            || self.error.is_some_and(|error| !self.has_row_for(error))
    }

    /// `address` names the pull request for `approve`.
    fn render(&self, address: &str, masker: &Masker) -> String {
        let targets = &self.outcome.targets;
        let commit = code_span(&format!("{:.12}", self.outcome.commit));
        let mut text = format!("{OUTCOME_MARK}\n**{}** Merge {commit}\n\n", self.heading());
        let signers = BTreeSet::from_iter(targets.iter().flat_map(|target| &target.signers));
        if !signers.is_empty() {
            let names = signers
                .iter()
                .take(MAX_MENTIONS)
                .map(|person| mention(person, self.requests).unwrap_or_else(|| person.to_string()));
            text.push_str(&format!(
                "Who can sign: {}. To read the follow-up plan, approve it and start the job: {}\n\n",
                Vec::from_iter(names).join(", "),
                code_span(&format!("countersign approve {address}")),
            ));
        }

        let mut shown = Vec::from_iter(targets);
        if shown.len() > MAX_TARGETS {
            shown.sort_by_key(|target| !target.is_open());
            shown.truncate(MAX_TARGETS);
        }
        if !shown.is_empty() {
            text.push_str(&table_head(&["Environment", "Target", "Outcome"]));
            text.extend(shown.iter().map(|target| row(target, masker)));
            if let more @ 1.. = targets.len() - shown.len() {
                text.push_str(&table_row(&[
                    format!("and {more} more"),
                    String::new(),
                    String::new(),
                ]));
            }
            text.push('\n');
        }
        for target in shown.iter().filter(|target| target.is_open()) {
            text.push_str(&explanation(&target.target, &target.causes, &target.next, masker));
        }
        if let Some(error) = self.error.filter(|error| !self.has_row_for(error)) {
            let causes = [&[error.message().to_owned()], error.causes()].concat();
            text.push_str(&explanation("The job has failed", &causes, error.hints(), masker));
        }
        text
    }

    fn heading(&self) -> &'static str {
        let has = |state| self.outcome.targets.iter().any(|target| target.state == state);
        if has(TargetState::Failed) || self.error.is_some_and(|error| !self.has_row_for(error)) {
            "Not everything is applied."
        } else if has(TargetState::Waiting) {
            "Something still waits."
        } else if has(TargetState::Applied) && !has(TargetState::Superseded) {
            "Applied."
        } else {
            "Nothing is left to apply."
        }
    }

    fn has_row_for(&self, error: &WorkflowError) -> bool {
        let mut causes = self.outcome.targets.iter().flat_map(|target| &target.causes);
        causes.any(|cause| cause == error.message())
    }
}

fn row(outcome: &TargetOutcome, masker: &Masker) -> String {
    let (environment, target) = outcome.target.split_once('/').unwrap_or_default();
    let state = match outcome.state {
        TargetState::Applied => "applied",
        TargetState::Unchanged => "nothing to change",
        TargetState::Recorded => "recorded; this job deploys nothing there",
        TargetState::Superseded => "superseded by a later merge",
        TargetState::Waiting => "**waiting**",
        TargetState::Failed => "**failed**",
    };
    table_row(&[prose(environment, masker), prose(target, masker), state.to_owned()])
}

fn explanation(subject: &str, causes: &[String], next: &[String], masker: &Masker) -> String {
    let mut text = format!("{}:\n\n", prose(subject, masker));
    for cause in causes.iter().take(MAX_LINES) {
        text.push_str(&format!("- {}\n", prose(cause, masker)));
    }
    for step in next.iter().take(MAX_LINES) {
        text.push_str(&format!("- Next: {}\n", prose(step, masker)));
    }
    text + "\n"
}

/// Untrusted text that could mention somebody or be a link becomes code.
fn prose(text: &str, masker: &Masker) -> String {
    sentence(&sanitize(masker.mask_message(text.trim()).as_str(), TextKind::Prose, MAX_LINE_LENGTH))
}
