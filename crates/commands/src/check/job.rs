//! The job of a pull request: plans its edits, stores the plans, and checks the result of merging it.

use countersign_change::request::{CheckNotes, RemoteBranches, RequestError, TargetName, WorkTree};
use countersign_core::document::exit_code::Code;
use countersign_core::instant::Instant;
use countersign_gate::Author;
use countersign_gate::request::{
    CheckInputs, ExaminedPlan, NotStanding, Objection, RecordPlace, Stage,
};
use countersign_project::git::ObjectId;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::Untrusted;

use super::frozen::FrozenEdits;
use super::record_store::RecordStore;
use super::{PullRequestCheck, check, queue};
use crate::Session;
use crate::approve::briefing::{Briefing, RequestFacts};
use crate::plan::{self, PullRequestOptions, PullRequestOutcome};
use crate::session::keys;

const PLANNER_KEY: &str = "COUNTERSIGN_PLANNER_KEY";

/// What has started a job.
#[derive(Clone, Copy, Debug)]
pub enum JobSource<'a> {
    /// A branch of the repository.
    Branch,
    /// A branch of another repository. The job gets no secrets, and cannot push.
    Fork,
    /// An entry of a merge queue.
    Queue {
        /// The entry ahead of it, if the Git host names one.
        ahead: Option<&'a str>,
    },
}

/// The job of one pull request, or of one entry of a merge queue.
#[derive(Debug)]
pub struct RequestJob<'a> {
    /// The checkout.
    pub tree: &'a WorkTree,
    /// The commit of the protected branch.
    pub base: &'a ObjectId,
    /// The rules of that commit.
    pub trusted: &'a Trusted,
    /// Who opened the pull request, if that is known.
    pub author: Option<&'a Author>,
    /// What has started it.
    pub source: JobSource<'a>,
    /// The number of the pull request.
    pub number: Option<u64>,
    /// Its branch. By default that is the one which is checked out.
    pub branch: Option<&'a str>,
    /// The commit that the event of a pull request names; `None` for other events, which use HEAD.
    pub head: Option<&'a str>,
    /// The commit whose code a maintainer allows to run.
    pub allow: Option<&'a str>,
    /// The commit with the plans, once the job has pushed it to the branch.
    pub pushed: Option<String>,
}

impl RequestJob<'_> {
    /// Brings the plans up to date if the job has the planner's key, and checks the pull request.
    ///
    /// # Errors
    /// It cannot be planned or checked. A refusal is part of the result.
    pub fn run(&mut self, session: &mut Session<'_>) -> Result<PullRequestCheck, WorkflowError> {
        // The check builds the pull request's files, so a commit that was not allowed must stop here.
        let is_allowed = self.is_allowed()?;
        let has_key = self.can_plan(session)?;
        if !is_allowed {
            self.ensure_fork_builds_nothing()?;
        }
        let mut store = RecordStore::open(self)?;
        let mut checked = if has_key && store.takes_plans() {
            self.plan_and_check(&mut store, is_allowed, session)?
        } else {
            store.check(self, &PullRequestOutcome::default(), session)?
        };
        // A merge train names no entry ahead. Only a merge commit tells where that ends.
        if let JobSource::Queue { ahead } = self.source
            && checked.verdict().is_ok()
            && (ahead.is_some() || self.tree.repository().resolve_revision("HEAD^2")?.is_some())
        {
            let inputs = self.inputs(RecordPlace::COMMITTED);
            queue::ensure_passes_alone(ahead.unwrap_or("HEAD^"), inputs, session)?;
        }
        let facts = self.facts(&checked, &store, session.now());
        checked.briefing = Briefing::new(&facts, &store.earlier_decisions(self));
        Ok(checked)
    }

    fn facts<'f>(
        &'f self,
        checked: &'f PullRequestCheck,
        store: &RecordStore,
        now: Instant,
    ) -> RequestFacts<'f> {
        let found = &checked.found;
        let open = found.plans.iter().filter(|plan| !plan.is_applied() && !is_stale(plan, checked));
        let mut rejections = Vec::new();
        if let Err(Objection::Rejected(all)) = found.judgement.mergeable() {
            rejections.extend(all);
        }
        let must_be_split = matches!(found.judgement.mergeable(), Err(Objection::RulesAndTargets));
        RequestFacts {
            plans: open.filter_map(ExaminedPlan::checks).collect(),
            proposed: &found.proposed_standing,
            rejections,
            lapsed_rejections: &found.lapsed_rejections,
            file_to_split_off: found.changes.rules.first().filter(|_| must_be_split),
            notes: store.notes(self.tree),
            trusted: self.trusted,
            now,
        }
    }

    /// Whether the branch has moved on since the job's event, or is gone. Its newest commit then has a job
    /// of its own, whose plans and comment must stay. The answer is not kept: minutes of checking can lie
    /// between the push of the plans and the comment.
    ///
    /// # Errors
    /// The remote cannot be asked.
    pub fn is_late(&self) -> Result<bool, WorkflowError> {
        if self.head.is_none() || !matches!(self.source, JobSource::Branch) {
            return Ok(false);
        }
        let newest = RemoteBranches::list(self.tree)?.branch(&self.required_branch()?);
        let Some(newest) = newest.map(|branch| branch.head) else { return Ok(true) };
        Ok(newest != self.head_commit()? && Some(newest.as_str()) != self.pushed.as_deref())
    }

    fn plan_and_check(
        &mut self,
        store: &mut RecordStore,
        is_allowed: bool,
        session: &mut Session<'_>,
    ) -> Result<PullRequestCheck, WorkflowError> {
        let config = &self.trusted.config;
        let mut covered = Vec::new();
        let mut frozen = FrozenEdits::default();
        let mut reasons = NotStanding::default();
        // What passes without signatures gets no plan. Errors show in the last check.
        if (!self.trusted.standing.is_empty() || config.passes_unsigned_changes())
            && !store.has_lapsed_rejection(self)?
            && let Ok(unplanned) = check(self.inputs(RecordPlace::COMMITTED), session)
        {
            let has_own_plans = unplanned.found.plans.iter().any(|plan| plan.made_from().is_none());
            if unplanned.verdict().is_ok() && !has_own_plans && !is_allowed {
                return store.pass_without_plans(self, unplanned, session);
            }
            covered = covered_targets(&unplanned);
            if config.keeps_records_in_refs() {
                frozen = FrozenEdits::take_from(&mut covered, &unplanned, self, session);
            }
            reasons = unplanned.found.not_standing;
        }

        let in_ref = store.unpack_plans(self.tree)?;
        let options = PullRequestOptions {
            base: self.base.as_str(),
            branch: &store.name_for_plans(self.required_branch()?),
            // Nothing is planned for a fork, so this is a branch of the repository.
            may_run: is_allowed || config.pipeline.plan_modules,
            covered: &covered,
            in_ref: &in_ref,
        };
        let mut outcome = plan::plan_pull_request(options, self.author, session)?;
        let notes = CheckNotes {
            obstacle: reasons.obstacle.clone(),
            only_for_emergency: frozen.plans_among(&outcome),
        };
        self.pushed = store.push_plans(self, &outcome, &in_ref, notes, session)?;
        if let Some(error) = outcome.error.take() {
            return Err(error);
        }

        let mut checked = store.check(self, &outcome, session)?;
        if checked.found.not_standing.reasons.is_empty() && checked.verdict().is_err() {
            checked.found.not_standing = reasons;
        }
        Ok(checked)
    }

    pub(super) fn inputs<'i>(&'i self, place: RecordPlace<'i>) -> CheckInputs<'i> {
        let Self { tree, base, trusted, author, .. } = *self;
        let stage = match self.source {
            JobSource::Branch | JobSource::Fork => Stage::Open,
            JobSource::Queue { .. } => Stage::Queued,
        };
        CheckInputs { tree, base, trusted, stage, author, place }
    }

    /// The branch of the pull request, if that is known.
    pub(super) fn branch(&self) -> Result<Option<String>, RequestError> {
        self.branch.map_or_else(|| self.tree.branch(), |branch| Ok(Some(branch.to_owned())))
    }

    pub(super) fn required_branch(&self) -> Result<String, WorkflowError> {
        self.branch()?.ok_or_else(|| {
            WorkflowError::new(Code::Usage, "cannot determine the branch of the pull request")
                .hint("name it with --branch")
        })
    }

    /// The commit that the pull request's branch was at when the job began.
    pub(super) fn head_commit(&self) -> Result<ObjectId, RequestError> {
        let head = self.tree.repository().resolve_revision(self.head.unwrap_or("HEAD"))?;
        head.ok_or(RequestError::Unborn)
    }

    /// Whether this job can plan, which needs a planner key.
    fn can_plan(&self, session: &mut Session<'_>) -> Result<bool, WorkflowError> {
        let why = match self.source {
            JobSource::Fork => "it comes from a fork",
            JobSource::Queue { .. } => "its pull requests have their plans",
            JobSource::Branch => {
                match keys::load_machine("planner", PLANNER_KEY, self.trusted, session) {
                    Ok(_) => return Ok(true),
                    // CI services pass an undefined secret as an empty variable.
                    Err(error) if session.environment(PLANNER_KEY).is_some() => return Err(error),
                    Err(_) => "there is no planner's key",
                }
            }
        };
        session
            .note(&format!("Nothing is planned here ({why}): the pull request's own plans count."));
        Ok(false)
    }

    /// Refuses to run Kustomize or Helm on a fork's files.
    fn ensure_fork_builds_nothing(&self) -> Result<(), WorkflowError> {
        let mut targets = self.trusted.config.all_targets();
        if !matches!(self.source, JobSource::Fork)
            || targets.all(|(.., target)| target.render_settings().is_none())
        {
            return Ok(());
        }
        let head = Untrusted::value(self.head.unwrap_or_default());
        let message = "manifests are rendered from this pull request, which comes from a fork";
        Err(WorkflowError::new(Code::NotApplyable, message)
            .because(format!("nobody has allowed that for commit {head}"))
            .hint("read what the commit changes, then run this job again with `--allow COMMIT`"))
    }

    /// Whether `--allow` names the pull request's head commit.
    ///
    /// # Errors
    /// The allowed commit is not the head, or a different, unreviewed commit is checked out.
    fn is_allowed(&self) -> Result<bool, WorkflowError> {
        let Some(allowed) = self.allow else { return Ok(false) };
        let repository = self.tree.repository();
        let here = repository.head()?.ok_or(RequestError::Unborn)?;
        let head = self.head.unwrap_or(here.as_str());
        // CI services check out a merge commit whose second parent is the head.
        let is_here = here.as_str() == head
            || repository.resolve_revision("HEAD^2")?.is_some_and(|second| second.as_str() == head);
        if allowed.len() >= 12 && head.starts_with(&allowed.to_ascii_lowercase()) && is_here {
            return Ok(true);
        }
        let newest = if is_here { head } else { here.as_str() };
        let message =
            format!("--allow names {}, and {newest} is checked out", Untrusted::value(allowed));
        Err(WorkflowError::new(Code::NotApplyable, message)
            .hint("read what that commit changes, then allow it by at least 12 digits"))
    }
}

/// The targets that have a standing approval, and no plan of the request that needs to be made again.
fn covered_targets(checked: &PullRequestCheck) -> Vec<TargetName> {
    let plans = &checked.found.plans;
    let stale: Vec<TargetName> =
        plans.iter().filter(|plan| is_stale(plan, checked)).filter_map(target_of).collect();
    let covered = plans
        .iter()
        .filter(|examined| examined.made_from().is_some() && !examined.is_unsigned())
        .filter_map(target_of);
    covered.filter(|name| !stale.contains(name)).collect()
}

pub(super) fn target_of(examined: &ExaminedPlan) -> Option<TargetName> {
    let proposal = &examined.plan()?.document().proposal;
    Some((proposal.environment.clone(), proposal.target.clone()))
}

pub(super) fn is_stale(examined: &ExaminedPlan, checked: &PullRequestCheck) -> bool {
    checked.errors_of(examined).iter().any(|error| error.code() == Code::PlanStale)
}
