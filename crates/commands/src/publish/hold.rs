//! Says at which change the publisher holds, whose it is, and how to go on.

use std::collections::BTreeSet;

use countersign_change::request::{Authors, RULES_TARGET, WorkTree, editors, is_plan_record};
use countersign_core::document::exit_code::Code;
use countersign_core::instant::Instant;
use countersign_gate::Refusal;
use countersign_gate::request::{Admission, ExaminedPlan, Objection, PlanObjection, RequestCheck};
use countersign_project::config::join_names;
use countersign_project::git::{Difference, ObjectId};
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use serde::Serialize;

use super::Route;
use super::admitted::End;
use super::record::Record;
use super::step::Step;
use crate::PullRequestCheck;
use crate::check::refusal::{AUTHORS_DO_NOT_COUNT, has_uncounted_approval};

/// How many reasons a hold lists.
const MAX_REASONS: usize = 20;

/// The first change that is not published, and why. All its texts are untrusted.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Hold {
    /// Its commit.
    pub commit: ObjectId,
    /// Whom its commits name as their authors, and the forge as their pushers.
    pub authors: BTreeSet<String>,
    /// What stands against it.
    pub reasons: Vec<String>,
    /// The end of the freeze, if nothing else stands against it.
    pub until: Option<Instant>,
    /// The commit of an emergency that waits behind it.
    pub emergency: Option<ObjectId>,
    /// Each way on.
    pub hints: Vec<String>,
}

impl Hold {
    /// The protected branch has lost `kept`.
    pub(super) fn rewritten(tip: &ObjectId, kept: &ObjectId, route: &Route) -> Self {
        let branch = route.branch.short();
        Self {
            commit: tip.clone(),
            authors: BTreeSet::new(),
            until: None,
            emergency: None,
            reasons: vec![format!(
                "the history of {branch} was rewritten: it lacks {kept}, which has taken effect"
            )],
            hints: vec![format!(
                "bring that commit back: reset {branch} to it, or merge it into {branch} and have the difference approved"
            )],
        }
    }
}

/// Why a change is not admitted.
pub(super) enum Cause {
    /// The gate refuses it; `until` a time, if that is only for a freeze.
    Refused { reasons: Vec<String>, until: Option<Instant> },
    /// It is approved, and would let the controller read past the publisher.
    Requirement(WorkflowError),
    /// It could not be judged.
    Fault(WorkflowError),
}

impl Cause {
    pub(super) fn of_refusal(Admission { check, left_out, .. }: Admission) -> Self {
        let is_uncovered = matches!(check.judgement.mergeable(), Err(Objection::Uncovered));
        let until = end_of_freeze(&check).filter(|_| is_uncovered);
        let check = PullRequestCheck {
            request_with_ref: None,
            merged_with_ref: None,
            briefing: Default::default(),
            found: check,
            plans_folder: "plans".into(),
        };
        let mut reasons = Vec::new();
        if let Err(error) = check.verdict() {
            // That message only counts the files, which follow.
            reasons.extend(
                (!is_uncovered || error.code() == Code::Frozen).then(|| error.message().to_owned()),
            );
            reasons.extend(error.causes().iter().cloned());
        }
        if check.found.plans.iter().any(has_uncounted_approval) {
            reasons.push(AUTHORS_DO_NOT_COUNT.to_owned());
        }
        reasons.splice(0..0, left_out);
        let more = reasons.len().saturating_sub(MAX_REASONS);
        reasons.truncate(MAX_REASONS);
        reasons.extend((more > 0).then(|| format!("and {more} more")));
        Self::Refused { reasons, until }
    }
}

/// When the last freeze ends, if every file has a plan and only freezes stand against those.
fn end_of_freeze(check: &RequestCheck) -> Option<Instant> {
    let mut ends = Vec::new();
    for objection in check.plans.iter().flat_map(ExaminedPlan::objections) {
        let PlanObjection::Refused(Refusal::Frozen { until, .. }) = objection else { return None };
        ends.push(*until);
    }
    let is_planned = check.judgement.coverage().uncovered.iter().all(|file| file.planned);
    ends.into_iter().max().filter(|_| is_planned)
}

/// Some paths of a commit that were tried by themselves.
struct RefusedPart {
    commit: ObjectId,
    previous: ObjectId,
    paths: BTreeSet<String>,
    cause: Cause,
}

/// Why an approved emergency cannot go ahead of what waits.
pub(super) enum EmergencyObstacle {
    /// It was planned on top of a change that is not published.
    WaitingChange,
    /// It would let the controller read past the publisher.
    Requirement(WorkflowError),
    /// The publisher cannot make a commit that the controller would take.
    NoCommit(WorkflowError),
}

struct WaitingEmergency {
    commit: ObjectId,
    plans: BTreeSet<String>,
    obstacle: EmergencyObstacle,
}

impl WaitingEmergency {
    /// Adds it to the hold that it waits behind. `source` is the last commit that is wholly published.
    fn explain(self, hold: &mut Hold, source: &ObjectId) {
        let urgent = self.commit;
        let waits = format!("the emergency of {urgent} waits too");
        // It is urgent, so its next step comes first.
        match self.obstacle {
            EmergencyObstacle::WaitingChange => {
                hold.reasons.push(format!("{waits}: it builds on a change that is not published"));
                hold.hints.insert(0, format!(
                    "for the emergency: on a new branch, revert the other changes that wait, run `countersign plan --base {source}`, approve that with --emergency, and merge it"
                ));
            }
            EmergencyObstacle::Requirement(unmet) => {
                hold.reasons.push(format!("{waits}: {}", unmet.message()));
                hold.reasons.extend(unmet.causes().iter().cloned());
                let again = format!("revert {urgent}, and merge an emergency without that fault");
                hold.hints.insert(0, again);
            }
            EmergencyObstacle::NoCommit(error) => {
                hold.reasons.push(format!("{waits}: {}", error.message()));
                hold.reasons.extend(error.causes().iter().cloned());
                hold.hints.splice(0..0, error.hints().iter().cloned());
            }
        }
        hold.emergency = Some(urgent);
    }
}

/// What was refused since the last commit that can be published.
#[derive(Default)]
pub(super) struct Refusals {
    parts: Vec<RefusedPart>,
    /// The first commit that was refused as a whole, and the cause for the last.
    whole: Option<(ObjectId, Cause)>,
    /// The last emergency that cannot go ahead.
    emergency: Option<WaitingEmergency>,
}

impl Refusals {
    pub(super) fn add_part(&mut self, step: &Step<'_>, part: &[Difference], cause: Cause) {
        let (commit, previous) = (step.waiting.commit.clone(), step.previous.clone());
        let paths = part.iter().map(|difference| difference.path.clone()).collect();
        self.parts.push(RefusedPart { commit, previous, paths, cause });
    }

    pub(super) fn add_whole(&mut self, commit: &ObjectId, cause: Cause) {
        let first = self.whole.take().map_or_else(|| commit.clone(), |(first, _)| first);
        self.whole = Some((first, cause));
    }

    pub(super) fn add_emergency(
        &mut self,
        commit: &ObjectId,
        plans: &BTreeSet<String>,
        obstacle: EmergencyObstacle,
    ) {
        let (commit, plans) = (commit.clone(), plans.clone());
        self.emergency = Some(WaitingEmergency { commit, plans, obstacle });
    }

    /// A commit that changes the plan of an emergency has reverted it, or has it tried again.
    pub(super) fn forget_emergency_among(&mut self, changed_plans: &BTreeSet<String>) {
        self.emergency.take_if(|waiting| !waiting.plans.is_disjoint(changed_plans));
    }

    pub(super) fn has_part_of(&self, commit: &ObjectId) -> bool {
        self.parts.last().is_some_and(|part| part.commit == *commit)
    }

    /// `outstanding` is what the tip has beyond the admitted changes. What was reverted is not in it.
    /// `altered` are those paths in it that a published emergency has changed.
    pub(super) fn into_end(
        self,
        outstanding: &[Difference],
        altered: &BTreeSet<String>,
        record: &Record,
        tree: &WorkTree,
        rules: &Trusted,
    ) -> Result<End, WorkflowError> {
        let Self { mut parts, whole, emergency } = self;
        let mut paths: BTreeSet<String> = outstanding.iter().map(|one| one.path.clone()).collect();
        paths.retain(|path| !is_plan_record(tree.prefix(), path));
        let source = &record.position.source;
        let (mut previous, mut found) = (source.clone(), whole);
        if let Some(first) = parts.iter().find(|part| !part.paths.is_disjoint(&paths)) {
            let commit = first.commit.clone();
            previous = first.previous.clone();
            paths.retain(|path| first.paths.contains(path));
            // The plan of a rebased request comes after its edit, and says more.
            parts.retain(|part| !part.paths.is_disjoint(&paths));
            found = parts.pop().map(|last| (commit, last.cause));
        }
        let unfinished = || WorkflowError::new(Code::Error, "the waiting commits were not judged");
        let (commit, cause) = found.ok_or_else(unfinished)?;
        let revert = format!(
            "revert {commit:.12} (`git revert -m 1 {commit:.12}`)",
            commit = commit.as_str()
        );
        let until = if let Cause::Refused { until, .. } = &cause { *until } else { None };
        let (reasons, hints) = match cause {
            Cause::Fault(error) => {
                let error = error.because(format!("so commit {commit} cannot be judged"));
                return Ok(End::Fault(error.hint(format!("if the commit is at fault, {revert}"))));
            }
            Cause::Requirement(unmet) => {
                ([&[unmet.message().to_owned()], unmet.causes()].concat(), unmet.hints().to_vec())
            }
            Cause::Refused { reasons, until: Some(until) } => {
                let wait = format!("it is published at {until}, and needs no new approval");
                let lift =
                    "if it cannot wait, merge an approved change of `freezes` in countersign.toml";
                let others = format!(
                    "later changes of other environments wait too: to let them pass, {revert}; the check refuses that in a freeze, so an administrator merges it"
                );
                (reasons, vec![wait, lift.to_owned(), others])
            }
            Cause::Refused { reasons, until: None } => {
                let mut hints = vec![revert, advise_difference(&paths, source, tree, rules)];
                if !altered.is_empty() {
                    let files = join_names(altered.iter());
                    let urgent = join_names(record.position.emergencies.iter());
                    hints.push(format!(
                        "before that plan, restore {files} as the published emergency of {urgent} left it"
                    ));
                }
                (reasons, hints)
            }
        };
        let authors = find_authors(&previous, &commit, &paths, tree, rules)?;
        let mut hold = Hold { commit, authors, reasons, until, emergency: None, hints };
        if let Some(emergency) = emergency.filter(|urgent| urgent.commit != hold.commit) {
            emergency.explain(&mut hold, source);
        }
        Ok(End::Hold(hold))
    }
}

/// Says how to get `paths` approved as they are. Rules have a plan of their own.
fn advise_difference(
    paths: &BTreeSet<String>,
    source: &ObjectId,
    tree: &WorkTree,
    rules: &Trusted,
) -> String {
    let rule_count = paths.iter().filter(|path| tree.is_rule(path, &rules.config)).count();
    let plan = format!("countersign plan --base {source}");
    let steps = if rule_count == 0 {
        format!("`{plan}`, and merge that plan with its approvals")
    } else if rule_count == paths.len() {
        format!("`{plan} --target {RULES_TARGET}`, and merge that plan with its approvals")
    } else {
        format!(
            "`{plan}` and `{plan} --target {RULES_TARGET}`, and merge the plans with their approvals"
        )
    };
    format!("or have the quorum approve the difference: on a new branch, run {steps}")
}

/// Who edited `paths` in a step, or else anything in it.
fn find_authors(
    previous: &ObjectId,
    commit: &ObjectId,
    paths: &BTreeSet<String>,
    tree: &WorkTree,
    rules: &Trusted,
) -> Result<BTreeSet<String>, WorkflowError> {
    let matters = |path: &str| paths.is_empty() || paths.contains(path);
    let mut commits = tree.repository().authored_commits(previous, commit)?;
    commits.retain(|one| one.files.iter().any(|path| matters(path)));
    let named = commits.iter().map(|one| format!("{} <{}>", one.commit.name, one.commit.address));
    let authors = Authors::of_merge(tree.repository(), previous, commit, rules)?;
    let pushers = editors(&authors, matters).pushers.into_iter();
    Ok(named.chain(pushers.map(|person| person.to_string())).collect())
}
