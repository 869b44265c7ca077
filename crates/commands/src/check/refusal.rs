//! Says why the gate does not let a pull request be merged, and what to do about it.

use std::collections::BTreeSet;

use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Label;
use countersign_core::document::statement::Approval;
use countersign_core::trust::quorum::QuorumStatus;
use countersign_gate::request::{
    AuthorDoubt, ExaminedPlan, Mergeable, Objection, PlanObjection, UncoveredFile,
};
use countersign_gate::standing::StandingError;
use countersign_gate::{Refusal, StaleCause};
use countersign_project::workflow_error::WorkflowError;
use countersign_review::{Untrusted, shell_quote};

use super::PullRequestCheck;
use crate::standing::manage;

const PLAN_THE_BRANCH: &str = "on the pull request's branch, run `countersign plan --base BRANCH` (BRANCH is what it merges into, such as main), and commit plans/";

/// The reason for [`has_uncounted_approval`].
pub(crate) const AUTHORS_DO_NOT_COUNT: &str =
    "approvals by the authors of the pull request or of its edits do not count";

/// Whether a plan misses its quorum, and has an approval of an author.
pub(crate) fn has_uncounted_approval(plan: &ExaminedPlan) -> bool {
    let Some(checks) = plan.checks() else { return false };
    plan.objections().iter().any(PlanObjection::is_below_quorum)
        && checks.quorum().is_some_and(|quorum| quorum.ignores_an_author)
}

/// Whether the people who could still approve are fewer than the approvals that are missing.
fn is_out_of_reach(quorum: &QuorumStatus) -> bool {
    quorum.missing.iter().any(|role| role.could.len() < role.count as usize)
}

impl PullRequestCheck {
    /// The gate's verdict.
    ///
    /// # Errors
    /// Why the pull request may not be merged.
    pub fn verdict(&self) -> Result<Mergeable<'_>, WorkflowError> {
        self.found.judgement.mergeable().map_err(|objection| self.explain(objection))
    }

    /// The path of what is uncovered, from the top of the repository. `None` if it is not a changed
    /// file, but for example a rendered object.
    pub fn changed_file(&self, uncovered: &UncoveredFile) -> Option<String> {
        let path = format!("{}{}", self.found.changes.prefix, uncovered.path);
        // Files outside the project's folder are named from the top already.
        let states = &self.found.judgement.coverage().states;
        [path, uncovered.path.clone()].into_iter().find(|path| states.contains_key(path))
    }

    /// The reasons to refuse one plan, most important first.
    pub fn errors_of(&self, plan: &ExaminedPlan) -> Vec<WorkflowError> {
        let shown = shell_quote(&self.plans_folder.join(plan.name()).display().to_string());
        let proposal = plan.plan().map(|plan| &plan.document().proposal);
        let is_of_edits = proposal.is_some_and(|proposal| proposal.edit().is_some());
        let saved = proposal.filter(|proposal| proposal.is_saved_plan());
        let explain = |objection| {
            match objection {
            PlanObjection::Refused(refusal @ Refusal::BelowQuorum(quorum))
                if is_out_of_reach(quorum) =>
            {
                let error = WorkflowError::from_error(refusal.code(), refusal);
                error.because(format!("too few approvers are left, because {AUTHORS_DO_NOT_COUNT}")).hint(
                    "let one person open a new pull request with all of the edits as their own, so that the others count again; or add another approver with `countersign trust add`",
                )
            }
            PlanObjection::Refused(refusal) if refusal.is_freeze() && plan.made_from().is_some() => {
                refusal.to_error(&shown).without_hints().hint(
                    "try again after the freeze. If it cannot wait, merge an approved change of `freezes` in countersign.toml; or, if trust.json has a role for emergencies, commit a plan of it (`countersign plan --base BRANCH`), and approve that with `--emergency`",
                )
            }
            PlanObjection::Refused(refusal) if let Some(request) = self.request_to_name(refusal) => {
                let error = explain_for_ref(refusal, &shell_quote(request), &shown);
                if has_uncounted_approval(plan) {
                    error.because(AUTHORS_DO_NOT_COUNT)
                } else {
                    error
                }
            }
            PlanObjection::Refused(refusal @ Refusal::BelowQuorum(_))
                if has_uncounted_approval(plan) =>
            {
                refusal.to_error(&shown).hint(format!("{AUTHORS_DO_NOT_COUNT}: ask somebody else"))
            }
            PlanObjection::Refused(refusal @ Refusal::Stale { cause: StaleCause::Changed, .. }) => {
                match saved {
                    Some(saved) => explain_stale_saved_plan(&refusal.to_error(&shown), &saved.name),
                    None if is_of_edits => explain_stale_edits(refusal, &shown),
                    None => refusal.to_error(&shown),
                }
            }
            PlanObjection::Refused(refusal) => refusal.to_error(&shown),
            PlanObjection::Doubt(doubt) => explain_doubt(doubt),
        }
        };
        plan.objections().into_iter().map(explain).collect()
    }

    fn explain(&self, objection: &Objection) -> WorkflowError {
        match objection {
            Objection::BrokenRules(broken) => {
                let message = "the pull request has an invalid configuration that would break all later checks";
                let error = WorkflowError::new(broken.code(), message)
                    .because(broken.message())
                    .because_all(broken.causes());
                broken.hints().iter().cloned().fold(error, WorkflowError::hint)
            }
            Objection::Rejected(rejections) => {
                explain_rejections(rejections, &self.approve_command())
            }
            Objection::RulesAndTargets => {
                let message = "the pull request changes both the configuration and a target";
                let rules = self.found.changes.rules.iter();
                WorkflowError::new(Code::NotApplyable, message)
                    .because_all(rules.map(|path| format!("it changes {path}")))
                    .hint("split it into two pull requests, and merge the one with these files first: a new configuration counts only once it is merged")
            }
            Objection::Uncovered => self.explain_uncovered(),
            Objection::RefusedPlan => self.explain_refused_plans(),
            Objection::IdleStanding { name, error } => {
                let name = shell_quote(name);
                let message = format!("auto-approval rule {name} is not in force: {error}");
                let is_of_other_policy = matches!(error, StandingError::OtherPolicy);
                let cause = "the configuration of the protected branch counts, so merge a change of it first";
                WorkflowError::new(Code::ApprovalRequired, message)
                    .because_all(is_of_other_policy.then_some(cause))
                    .hint(manage::hint(error, &name))
            }
            Objection::Unverifiable(files) => self.explain_unverifiable(files),
            Objection::Undecided => unfinished(),
        }
    }

    /// What `--pr` takes, if the next step is about the pull request. A merged one can only be signed.
    fn request_to_name(&self, refusal: &Refusal) -> Option<&str> {
        let merged = self.merged_with_ref.as_deref().filter(|_| refusal.awaits_approvals());
        self.request_with_ref.as_deref().or(merged)
    }

    /// With a placeholder, unless the job knows its pull request.
    fn approve_command(&self) -> String {
        let request = self.request_with_ref.as_deref().unwrap_or("NUMBER");
        format!("`countersign approve --pr {}`", shell_quote(request))
    }

    fn explain_unverifiable(&self, rejections: &BTreeSet<String>) -> WorkflowError {
        // The pattern includes the second file of an SSH signature.
        let patterns = rejections
            .iter()
            .map(|file| shell_quote(&format!("{}*", self.plans_folder.join(file).display())));
        let message = "`countersign-verify` would refuse this merge, because it has a rejection";
        WorkflowError::new(Code::ApprovalInvalid, message)
            .hint(format!(
                "if the pull request revokes the key of that rejection, run `git rm {}` on its branch, commit and push; the approvals stay",
                Vec::from_iter(patterns).join(" ")
            ))
            .hint(format!("otherwise its signer withdraws it: {}", self.approve_command()))
    }

    /// Each reason to refuse a plan, with that plan.
    fn plan_errors(&self) -> Vec<(&ExaminedPlan, WorkflowError)> {
        let with_plan = |plan| self.errors_of(plan).into_iter().map(move |error| (plan, error));
        self.found.plans.iter().flat_map(with_plan).collect()
    }

    /// The first refusal of a plan, with the others as its causes.
    fn explain_refused_plans(&self) -> WorkflowError {
        let mut errors = self.plan_errors().into_iter();
        let Some((_, first)) = errors.next() else { return unfinished() };
        first.because_all(errors.map(|(plan, other)| format!("also {}", summary(plan, &other))))
    }

    fn explain_uncovered(&self) -> WorkflowError {
        let (coverage, plan_errors) = (self.found.judgement.coverage(), self.plan_errors());
        let are_files = coverage.uncovered.iter().all(|one| self.changed_file(one).is_some());
        let noun = if are_files { "changed file" } else { "change" };
        // A file is listed once for each environment that has to approve it.
        let paths: BTreeSet<&str> = coverage.uncovered.iter().map(|one| &*one.path).collect();
        let files = match paths.len() {
            1 => format!("1 {noun} is"),
            count => format!("{count} {noun}s are"),
        };
        let unplanned = coverage.uncovered.iter().find(|file| !file.planned);
        let is_frozen = plan_errors.first().is_some_and(|(_, error)| error.code() == Code::Frozen);
        if is_frozen && unplanned.is_none() {
            return self.explain_refused_plans();
        }
        let code = match unplanned {
            Some(UncoveredFile { plan: Some(_), .. }) => Code::PlanStale,
            Some(_) => Code::ApprovalRequired,
            None => plan_errors.first().map_or(Code::ApprovalRequired, |(_, error)| error.code()),
        };
        let causes =
            coverage.uncovered.iter().map(|file| format!("{}: {}", file.path, file.because));
        let mut error =
            WorkflowError::new(code, format!("{files} not covered by an approved plan"))
                .because_all(causes)
                .because_all(&self.found.not_standing.reasons);
        if unplanned.is_some() {
            error = error.hint(PLAN_THE_BRANCH);
        }
        if !coverage.unplanned.is_empty() {
            error = error
                .hint("planning a root module runs its code: a maintainer allows that by starting the pipeline's job `modules`, or with `countersign ci request --allow COMMIT`")
                .hint("if it cannot be planned, ask for approval of its source diff: `countersign plan --base BRANCH --source-only REASON`");
        }
        for (plan, refusal) in &plan_errors {
            // The files of a folder have their own lines above.
            let has_files = plan.plan().is_some_and(|plan| {
                plan.document().effect.target.folder().is_some() && plan.understated().is_empty()
            });
            let causes =
                refusal.causes().iter().filter(|_| !has_files || refusal.code() != Code::PlanStale);
            error = error
                .because(summary(plan, refusal))
                .because_all(causes.take(5).map(|cause| format!("  {cause}")));
            // Nobody can approve a stale plan, and the hint of a denial says whether anybody can.
            let has_other_obstacle = plan_errors.iter().any(|(other, error)| {
                other.name() == plan.name()
                    && matches!(error.code(), Code::PlanStale | Code::PolicyDenied)
            });
            if !has_other_obstacle || refusal.code() != Code::ApprovalRequired {
                error = refusal.hints().iter().cloned().fold(error, WorkflowError::hint);
            }
        }
        error
    }
}

/// The refusal of a pull request that people have rejected as a whole.
pub(crate) fn explain_rejections(rejections: &[Approval], approve_command: &str) -> WorkflowError {
    let people: BTreeSet<&str> = rejections.iter().map(|one| one.principal.as_str()).collect();
    let message = format!("{} rejected the pull request", Vec::from_iter(people).join(" and "));
    let reasons = rejections
        .iter()
        .map(|one| format!("{}: {}", one.principal, Untrusted::value(&one.reason)));
    WorkflowError::new(Code::ApprovalInvalid, message)
        .because_all(reasons)
        .hint(format!("close it, or the same person withdraws the rejection: {approve_command}"))
}

/// Nobody has a checkout with the plans of a ref, so the next step is about the pull request.
fn explain_for_ref(refusal: &Refusal, request: &str, folder: &str) -> WorkflowError {
    let error = WorkflowError::from_error(refusal.code(), refusal).because_all(refusal.details());
    if matches!(refusal, Refusal::BelowQuorum(_)) {
        error.hint(format!("an approver runs `countersign approve --pr {request}`"))
    } else if matches!(refusal, Refusal::Stale { cause: StaleCause::Changed, .. }) {
        error.hint("have it planned again: run this check again, or for a root module the job `modules`")
            .hint(format!("if the branch has committed the plan, run `countersign plan --again {folder}`"))
    } else if refusal.awaits_approvals() || refusal.is_freeze() {
        refusal.to_error(&format!("--pr {request}"))
    } else {
        refusal.to_error(folder)
    }
}

/// A plan of edits is made anew from the branch, and not from its proposal.
fn explain_stale_edits(stale: &Refusal, folder: &str) -> WorkflowError {
    WorkflowError::from_error(stale.code(), stale).because_all(stale.details()).hint(PLAN_THE_BRANCH).hint(format!(
        "ask for approvals of the new plan: the old ones do not carry over. If it has another name, delete {folder}"
    ))
}

fn summary(plan: &ExaminedPlan, error: &WorkflowError) -> String {
    format!("plans/{}: {} [{}]", plan.name(), error.message(), error.code())
}

fn unfinished() -> WorkflowError {
    WorkflowError::new(Code::Error, "the check did not finish").hint("run it again")
}

fn explain_doubt(doubt: &AuthorDoubt) -> WorkflowError {
    match doubt {
        AuthorDoubt::UnknownLogin { person, login } => {
            let login = Untrusted::value(login);
            let message = format!(
                "{person} approved it, and may be {login}, the author, whose approval would not count"
            );
            WorkflowError::new(Code::ApprovalRequired, message).hint(format!(
                "say which login {person} has, on the protected branch: `logins.{person} = \"LOGIN\"` under `[requests]` in countersign.toml; or, if the author is a bot, list it in `bots` there"
            )).hint(
                "somebody whose login is known opens that pull request; if there is nobody, a colleague approves it and an administrator of the Git host merges it past this check",
            )
        }
        AuthorDoubt::BesideEmergency { person, file } => {
            let message =
                format!("{person} approved it beside an emergency, and may be the author");
            WorkflowError::new(Code::ApprovalRequired, message).hint(format!(
                "delete {} from the plan's approvals: the emergency approval is enough",
                Untrusted::value(file)
            ))
        }
    }
}

/// The usual way on for a stale plan is `plan --again`, which cannot make the runner's plan file.
pub(crate) fn explain_stale_saved_plan(stale: &WorkflowError, name: &Label) -> WorkflowError {
    WorkflowError::new(stale.code(), stale.message()).because_all(stale.causes()).hint(format!(
        "save a new plan file, run `countersign plan --saved-plan FILE --name {name}`, and ask for new approvals"
    ))
}
