//! Says what the gate would have done with each of the latest commits.

use std::collections::BTreeSet;

use countersign_change::request::ReadState;
use countersign_gate::standing::Terms;
use countersign_manifest::document::effect::{Class, Flag};
use countersign_project::config::Exclude;
use countersign_project::custody::masked::Masker;
use countersign_project::git::{BranchStep, ObjectId};
use countersign_project::workflow_error::WorkflowError;
use countersign_review::{ChangeContext, ChangeReview, Lead, further_definitions};

use super::range::short_id;
use super::{Checkout, Diff, Draft, Range, Rules, TreeComparer, image_tags};
use crate::Session;
use crate::session::masker;

/// After this many commits, their builds leave the memory.
const COMMITS_PER_BATCH: usize = 25;
/// Progress is reported once for this many commits, because each report is a line in a log.
const COMMITS_PER_REPORT: usize = 10;

/// Gives rules the targets that are found for one change, where no project declares any.
type Rediscover = fn(&Checkout, &Range, &Rules, &mut Session<'_>) -> Option<Rules>;

/// The verdicts on the latest commits of a branch.
#[derive(Debug, Default)]
pub struct History {
    /// How many commits were looked at.
    pub examined: usize,
    /// Those that change something that is deployed, newest first.
    pub commits: Vec<CommitVerdict>,
    /// The others that change a file which may have been deployed, and which no target reads.
    pub not_understood: Vec<ObjectId>,
    /// Whether the clone is shallow, and ends before as many commits as were asked for.
    pub is_cut_short: bool,
    /// Whether a signal has ended the walk early.
    pub is_interrupted: bool,
    /// Where the charts and bases come from that were needed and not downloaded.
    pub missing_downloads: BTreeSet<String>,
    /// All that a consent would download from, also for the applications that do not change.
    pub withheld_downloads: BTreeSet<String>,
}

/// What the gate would have done with one commit.
#[derive(Debug)]
pub struct CommitVerdict {
    /// The commit.
    pub step: BranchStep,
    /// The worst that it does, or why it has no review.
    pub lead: Lead,
    /// The worst class of its changes.
    pub class: Class,
    /// How many objects it changes.
    pub changes: usize,
    /// Whether it changes nothing but Countersign's configuration.
    pub changes_only_rules: bool,
    /// Whether a policy denies it, or `plan` refuses it.
    pub is_denied: bool,
    /// Whether its approvers must acknowledge a loss of data, an outage or an unknown effect.
    pub needs_acknowledgement: bool,
    /// Whether a part of it could not be built, read or run.
    pub has_unknown_effect: bool,
    /// Whether a standing approval for image tags covers all of it.
    pub is_image_update: bool,
    /// Why a part of it has no review, if that is a fault. Untrusted text.
    pub failure: Option<String>,
}

impl CommitVerdict {
    fn new(step: BranchStep, diff: &Diff, terms: &Terms, rules: &Rules, masker: &Masker) -> Self {
        let pages: Vec<_> = diff.drafts.iter().map(Draft::page).collect();
        let gap_summary = diff.gap_summary();
        let context = ChangeContext {
            gap_summary: gap_summary.as_deref(),
            environments_are_guessed: !rules.is_project(),
            masker: Some(masker),
            ..ChangeContext::default()
        };
        let is_unknown = |draft: &Draft| draft.plan.document().effect.has_flag(Flag::EffectUnknown);
        let has_second_definition =
            |draft: &Draft| !further_definitions(&draft.plan.document().effect).is_empty();
        let is_complete = !diff.drafts.iter().any(has_second_definition)
            && diff.modules.is_empty()
            && diff.stacks.is_empty()
            && diff.failures.is_empty()
            && diff.not_understood().is_empty();
        let is_covered = |draft: &Draft| {
            !draft.is_denied()
                && draft.verdict.require_approval.is_empty()
                && terms.cover(&draft.plan, rules.config()).is_ok()
        };
        let class = diff.class().unwrap_or(Class::None);
        let lead = if pages.is_empty() {
            Lead { is_dangerous: false, sentence: gap_summary.unwrap_or_default() }
        } else {
            ChangeReview::new(&pages, context).lead()
        };
        Self {
            step,
            lead,
            class,
            changes: diff
                .drafts
                .iter()
                .map(|draft| draft.plan.document().effect.changes.len())
                .sum(),
            changes_only_rules: is_complete
                && diff.drafts.iter().all(|draft| draft.plan.document().effect.target.is_rules()),
            is_denied: diff.is_denied(),
            needs_acknowledgement: class >= Class::Outage || diff.drafts.iter().any(is_unknown),
            has_unknown_effect: !is_complete || diff.drafts.iter().any(is_unknown),
            is_image_update: is_complete && diff.drafts.iter().all(is_covered),
            failure: diff
                .failures
                .first()
                .map(|error| [&[error.message().to_owned()], error.causes()].concat().join(": ")),
        }
    }

    /// Whether its first line begins with an alarm, such as `OUTAGE`.
    pub fn is_dangerous(&self) -> bool {
        self.lead.is_dangerous
    }

    /// Whether it is dangerous or denied.
    pub fn is_alarm(&self) -> bool {
        self.is_denied || self.is_dangerous()
    }

    /// The first digits of its id.
    pub fn short_id(&self) -> &str {
        short_id(&self.step.id)
    }
}

impl History {
    /// The first digits of the newest commit that was not understood.
    pub fn latest_not_understood(&self) -> Option<&str> {
        self.not_understood.first().map(short_id)
    }

    /// The commits, the riskiest first, and of equals the newest.
    pub fn riskiest(&self, count: usize) -> Vec<&CommitVerdict> {
        let mut commits = Vec::from_iter(&self.commits);
        commits.sort_by_key(|commit| {
            let loses_data = commit.class == Class::DataLoss;
            std::cmp::Reverse((
                loses_data,
                commit.is_dangerous(),
                commit.is_denied,
                commit.class,
                commit.changes,
            ))
        });
        commits.truncate(count);
        commits
    }
}

/// Judges `tip` and its first parents, `count` commits in all, each against its first parent.
///
/// # Errors
/// Git cannot list the commits. One that cannot be judged has a failure in its verdict.
pub fn judge_history(
    checkout: &Checkout,
    tip: &ObjectId,
    count: usize,
    rules: &Rules,
    not_deployed: &Exclude,
    rediscover: Rediscover,
    session: &mut Session<'_>,
) -> Result<History, WorkflowError> {
    let steps = checkout.tree().repository().branch_steps(tip, count)?;
    let terms = image_tags::terms(rules, session)?;
    let masker = masker::for_context(session);
    // A line for each build of each commit would hide the progress.
    let mut silent = Session::silent(&session.shared_context());
    let mut comparer = TreeComparer::new(checkout.tree(), rules, &silent)?;
    let judge = |step, range: &Range, comparer: &mut TreeComparer<'_>, silent: &mut Session<'_>| {
        let diff = compare(comparer, range, not_deployed, silent);
        let verdict = CommitVerdict::new(step, &diff, &terms, rules, &masker);
        // The targets of the tip may not fit an old commit. A search for each would be too slow.
        let is_doubtful = verdict.is_alarm() || (diff.is_empty() && diff.has_unknown_effect());
        if is_doubtful
            && !rules.is_project()
            && let Some(own) = rediscover(checkout, range, rules, silent)
            && own.config().environments != rules.config().environments
        {
            let mut comparer = TreeComparer::new(checkout.tree(), &own, silent)?;
            let diff = compare(&mut comparer, range, not_deployed, silent);
            return Ok((CommitVerdict::new(verdict.step, &diff, &terms, &own, &masker), diff));
        }
        Ok::<_, WorkflowError>((verdict, diff))
    };
    let (total, mut history) = (steps.len(), History::default());
    for (done, step) in steps.into_iter().enumerate() {
        if done % COMMITS_PER_REPORT == 0 {
            session.progress(&format!("judging commit {} of {total}", done + 1));
        }
        if done > 0 && done % COMMITS_PER_BATCH == 0 {
            comparer.forget_builds(&silent)?;
        }
        let judged = checkout.range_of(&step).and_then(|range| {
            range.map(|range| judge(step, &range, &mut comparer, &mut silent)).transpose()
        });
        // A renderer that the signal has ended would pass for a broken build.
        if session.is_interrupted() {
            history.is_interrupted = true;
            break;
        }
        let Some((verdict, mut diff)) = judged? else {
            history.is_cut_short = true;
            break;
        };
        history.examined += 1;
        history.missing_downloads.append(&mut diff.missing_downloads);
        history.withheld_downloads.append(&mut diff.withheld_downloads);
        if !diff.is_empty() {
            history.commits.push(verdict);
        } else if diff.has_unknown_effect() {
            history.not_understood.push(verdict.step.id);
        }
    }
    Ok(history)
}

/// A partial clone may lack a file of one commit, which is no reason to skip the earlier ones.
fn compare(
    comparer: &mut TreeComparer<'_>,
    range: &Range,
    not_deployed: &Exclude,
    session: &mut Session<'_>,
) -> Diff {
    let mut diff = comparer.compare(range, session).unwrap_or_else(|error| {
        comparer.forget_untouched();
        Diff { failures: vec![error], ..Diff::default() }
    });
    diff.paths.retain(|path, state| {
        *state != ReadState::NotUnderstood || !not_deployed.matches(path, false)
    });
    diff
}
