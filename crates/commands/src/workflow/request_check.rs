//! Checks whether a pull request may be merged. All rules come from the trusted checkout; the pull
//! request's checkout is only inspected.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use countersign_core::document::basis::{Basis, StandingUse};
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::{Digest, Label};
use countersign_core::document::statement::{Decision, Outcome};
use countersign_core::trust::root::TrustRoot;
use countersign_plan::Plan;

use super::ledger::selection::LedgerSelection;
use super::{
    checkout, drift, emergencies, module_changes, plan_folder, release, rendered, standing,
    unapplied,
};
use crate::files::line_endings::crlf_to_lf;
use crate::gate::{Author, OfflineChecks, Refusal, Route, Trusted};
use crate::git::{GitError, ObjectId};
use crate::policy::check::check_changed_policies;
use crate::request::{
    CompareWith, Coverage, OfferedPlan, PullRequestChanges, UncoveredFile, WorkTree, account,
    editors,
};
use crate::review::Untrusted;
use crate::workflow::{Session, WorkflowError};

/// The timeout for comparing a pull request with its base.
const GIT_TIMEOUT: Duration = Duration::from_secs(120);

/// A plan included in the pull request.
pub struct PullRequestPlan {
    /// Name of its folder.
    pub name: String,
    /// `None` if the bytes are not a valid plan.
    pub examined: Option<OfflineChecks>,
    /// The reasons to refuse the plan, most important first.
    pub errors: Vec<WorkflowError>,
    /// How its apply ended, if the ledger has a finished one.
    pub outcome: Option<Outcome>,
    /// Whether its ledger is there. Only a rule change can do without.
    pub has_ledger: bool,
    /// The people who made its edits.
    pub editors: BTreeSet<Label>,
}

impl PullRequestPlan {
    /// The standing approval that covers it. The request has no folder of such a plan.
    pub fn standing(&self) -> Option<&StandingUse> {
        match self.examined.as_ref()?.basis()? {
            Basis::Standing(used) => Some(used),
            Basis::Emergency(_) => None,
        }
    }
}

/// The result of checking a pull request.
pub struct PullRequestCheck {
    /// What the request changes.
    pub request: PullRequestChanges,
    /// Its plans, each with its checks.
    pub plans: Vec<PullRequestPlan>,
    /// Which of its changes the plans cover.
    pub coverage: Coverage,
    /// Whether the rules change, and the trusted side wants no approval for that.
    pub unguarded_rules: bool,
    /// Why the standing approvals do not cover its edits.
    pub not_standing: Vec<String>,
    /// Why a standing approval that it brings would not be in force.
    standing_error: Option<WorkflowError>,
    /// Whether rules and targets may both change: a push can have several requests.
    may_mix: bool,
    /// Why the pull request's new rules are invalid, if they are.
    rules_error: Option<WorkflowError>,
}

/// Checks the checked-out pull request, with its committed plans and the newly `planned` ones.
///
/// # Errors
/// The comparison fails, or a ledger is unreadable so that spent approvals are unknown.
pub fn check(
    trusted: &Trusted,
    (tree, base, with): (&WorkTree, &ObjectId, CompareWith),
    planned: &[String],
    session: &mut Session<'_>,
) -> Result<PullRequestCheck, WorkflowError> {
    session.progress("comparing the request with its base");
    let mut request = PullRequestChanges::find(tree, (base, with), trusted)?;
    request.plans.extend(planned.iter().cloned());
    if let Some(merged) = &request.merged {
        let commits = (tree, base, &merged.clone());
        rendered::add_pull_request_changes(&mut request, commits, &trusted.config, session)?;
        module_changes::add_pull_request_changes(&mut request, commits, trusted, session)?;
    }
    let head = tree.repository().head()?;
    let commits = tree.repository().authored_commits(base, head.as_ref().unwrap_or(base))?;
    let mut plans = Vec::new();
    for name in &request.plans {
        let authors = |plan: &[u8]| {
            let paths = request.paths_of_plan(plan, &trusted.config);
            editors(&commits, |path| paths.contains(path), trusted)
        };
        let mut plan = check_plan(name, &authors, trusted, session)?;
        let opened = plan.examined.as_ref().map(OfflineChecks::plan);
        // It approves rules that are merged already. `ci merged` checks that under the earlier ones.
        if request.rules.is_empty()
            && opened.is_some_and(|plan| plan.document().effect.target.is_rules())
        {
            continue;
        }
        // It is here for the review of its emergency, and covers nothing.
        if let Some(opened) = opened.filter(|_| plan.outcome.is_some())
            && request.paths_of_plan(opened.bytes(), &trusted.config).is_empty()
            && emergencies::was_applied_in_one(opened, trusted, session)?
        {
            continue;
        }
        if let (Some(opened), CompareWith::Checkout, Some(Outcome::Applied)) =
            (opened, with, plan.outcome)
            && is_first_merge(name, opened, tree, base)?
        {
            // An earlier run for the same push applied it.
            plan.errors.clear();
        } else {
            plan.outcome = None;
        }
        plans.push(plan);
    }
    let not_standing = standing::cover(&request, (base, with), &mut plans, trusted, session)?;
    let standing_error = match with {
        CompareWith::Merge => standing::check_new(&request, tree, trusted, session)?,
        CompareWith::Checkout => None,
    };
    let offered: Vec<OfferedPlan<'_>> = plans
        .iter()
        .filter_map(|one| {
            Some(OfferedPlan {
                name: &one.name,
                plan: one.examined.as_ref()?.plan(),
                approved: one.errors.is_empty(),
            })
        })
        .collect();
    if let Some(merged) = request.merged.clone() {
        for OfferedPlan { plan, .. } in &offered {
            if release::is_current(
                &plan.document().proposal,
                (tree, base, &merged),
                &trusted.config,
                session,
            )? {
                request.current_releases.insert(plan.digest());
            }
        }
    }
    let coverage = account(&request, &trusted.config, &offered);
    let broken = match &request.merged {
        Some(merged) if !request.rules.is_empty() => {
            let files = checkout::extract_rules(tree, merged, session)?;
            match Trusted::load(files.path()) {
                Err(error) => Some(error.into()),
                Ok(brought) => trust_rollback_error(
                    &brought.root,
                    (trusted.root.version(), trusted.root.digest()),
                )
                .or_else(|| {
                    let checked =
                        check_changed_policies(&session.program, &trusted.bundle, &brought.bundle);
                    checked.err().map(WorkflowError::from)
                }),
            }
        }
        Some(_) | None => None,
    };
    let unguarded_rules = !request.rules.is_empty() && !trusted.config.approve_rule_changes;
    let may_mix = with == CompareWith::Checkout && !unguarded_rules;
    Ok(PullRequestCheck {
        request,
        plans,
        coverage,
        unguarded_rules,
        not_standing,
        standing_error,
        may_mix,
        rules_error: broken,
    })
}

/// Whether the branch never had this plan up to `base`. An old one must not cover its edit twice.
fn is_first_merge(
    name: &str,
    plan: &Plan,
    tree: &WorkTree,
    base: &ObjectId,
) -> Result<bool, GitError> {
    let path = format!("{}plans/{name}/plan.json", tree.prefix());
    for commit in tree.repository().commits_changing(base, std::slice::from_ref(&path))? {
        if tree.repository().file(&commit, &path, 1 << 30)?.map(crlf_to_lf).as_deref()
            == Some(plan.bytes())
        {
            return Ok(false);
        }
    }
    Ok(plan.document().proposal.name.as_str() == name)
}

/// Checks one plan of the checkout. `authors` finds the people who made its edits, from its bytes.
///
/// # Errors
/// Its folder or its ledger cannot be read.
pub fn check_plan(
    name: &str,
    authors: &dyn Fn(&[u8]) -> BTreeSet<Label>,
    trusted: &Trusted,
    session: &mut Session<'_>,
) -> Result<PullRequestPlan, WorkflowError> {
    let path = session.project()?.join("plans").join(name);
    let typed = path.strip_prefix(&session.directory).unwrap_or(&path);
    let folder = plan_folder::open(typed, trusted.config.limits.max_plan_bytes, session)?;
    let papers = folder.attestations(&[], session)?;
    let ledger = match LedgerSelection::for_plan(&folder.bytes).open(trusted, session) {
        // The change may be the one that names a usable ledger.
        Err(_) if folder.plan().is_ok_and(|plan| plan.document().effect.target.is_rules()) => None,
        ledger => Some(ledger?),
    };
    let mut trusted = trusted.clone();
    trusted.editors = Some(authors(&folder.bytes));
    let refuse = |refusal: &Refusal| refusal.to_error(&folder.display_path);
    let outcome =
        ledger.as_ref().and_then(|ledger| unapplied::outcome(ledger, Digest::of(&folder.bytes)));
    let (examined, errors) = match folder.check_offline(
        &papers,
        &trusted,
        ledger.as_deref(),
        session,
    ) {
        Err(refusal) => (None, vec![refuse(&refusal)]),
        Ok(examined) => {
            let has_uncounted = examined
                .quorum()
                .is_some_and(|quorum| quorum.counted.len() < examined.approvals().len());
            let explain = |refusal: &Refusal| {
                match has_uncounted && matches!(refusal, Refusal::BelowQuorum(_)) {
    true => refuse(refusal).hint("approvals by the authors of the request or of its edits do not count: ask somebody else"),
    false => refuse(refusal),
   }
            };
            let mut errors: Vec<WorkflowError> = examined.refusals().iter().map(explain).collect();
            errors.extend(possible_self_approval(&examined, &trusted));
            errors.extend(
                drift::check_files(&examined, false, &trusted, session).as_ref().map(refuse),
            );
            (Some(examined), errors)
        }
    };
    Ok(PullRequestPlan {
        name: name.to_owned(),
        examined,
        errors,
        outcome,
        has_ledger: ledger.is_some(),
        editors: trusted.editors.unwrap_or_default(),
    })
}

/// Returns an error if the trust root changed without a higher version. Machines that have seen
/// the current one would refuse it.
pub fn trust_rollback_error(
    new: &TrustRoot,
    (version, digest): (u64, Digest),
) -> Option<WorkflowError> {
    if new.digest() == digest || new.version() > version {
        return None;
    }
    let new = new.version();
    let message = format!("trust.json has version {new}, and another one had version {version}");
    Some(
        WorkflowError::new(Code::TrustInvalid, message).hint("`countersign trust renew` raises it"),
    )
}

/// Returns an error if an approver has no configured login and could be the unidentified author.
fn possible_self_approval(examined: &OfflineChecks, trusted: &Trusted) -> Option<WorkflowError> {
    if examined.basis().is_some() {
        return approval_beside_emergency(examined, trusted);
    }
    let Some(Author::Login(login)) = &trusted.author else { return None };
    if trusted.config.requests.is_bot(login) {
        return None;
    }
    let logins = &trusted.config.requests.logins;
    let counted = examined.quorum().map(|standing| standing.counted.as_slice());
    let mut people = counted.unwrap_or_default().iter().map(|counted| &counted.principal);
    let person = people.find(|person| !logins.contains_key(*person))?;
    let message =
        format!("{person} approved it, and may be {}, the author", Untrusted::value(login));
    Some(WorkflowError::new(Code::ApprovalRequired, message).hint(format!(
        "say which login {person} has, on the protected branch: `logins.{person} = \"LOGIN\"` under `[requests]` in countersign.toml; or, if the author is a bot, list it in `bots` there"
    )))
}

/// Returns an error if an emergency's plan has an ordinary approval that may be the author's. `ci merged`
/// is not told the author, and would count it in place of the emergency, or as its review.
fn approval_beside_emergency(examined: &OfflineChecks, trusted: &Trusted) -> Option<WorkflowError> {
    let (author, requests) = (trusted.author.as_ref()?, &trusted.config.requests);
    let requester = examined.plan().document().proposal.requested_by.as_ref();
    let may_be_author = |person: &Label| match author {
        Author::Person(author) => author == person,
        Author::Login(login) => !requests.is_bot(login) && !requests.logins.contains_key(person),
    };
    let (file, person) = examined.approvals().iter().find_map(|one| {
        let person = &one.statement().filter(|said| said.decision == Decision::Approve)?.principal;
        let is_known = requester == Some(person) || examined.is_emergency_signer(person);
        (may_be_author(person) && !is_known).then_some((&one.name, person))
    })?;
    let message = format!("{person} approved it beside an emergency, and may be the author");
    Some(WorkflowError::new(Code::ApprovalRequired, message).hint(format!(
        "delete {} from the plan's approvals: the emergency approval is enough",
        Untrusted::value(file)
    )))
}

impl PullRequestCheck {
    /// Why the pull request may not be merged; `None` if it may.
    pub fn error(&self) -> Option<WorkflowError> {
        let Self { request, plans, coverage, rules_error: broken, .. } = self;
        if let Some(broken) = broken {
            let message = "the pull request has invalid rules that would break all later checks";
            let fault = WorkflowError::new(broken.code(), message).because(broken.message());
            let fault = fault.because_all(broken.causes());
            return Some(broken.hints().iter().cloned().fold(fault, WorkflowError::hint));
        }
        if !request.rules.is_empty() && coverage.changes_target && !self.may_mix {
            let message = "the pull request changes both the rules and a target";
            let rules = request.rules.iter().map(|path| format!("it changes {path}"));
            return Some(
                WorkflowError::new(Code::NotApplyable, message)
                    .because_all(rules)
                    .hint("make it two requests: new rules take effect only after they are merged"),
            );
        }
        let refused = plans.iter().find_map(|one| one.errors.first());
        if coverage.uncovered.is_empty() {
            let refused = refused.cloned().map(|first| self.with_remaining_errors(first));
            return refused.or_else(|| self.standing_error.clone());
        }
        let count = coverage.uncovered.len();
        let files = match count {
            1 => "1 file of the request is".to_owned(),
            _ => format!("{count} files of the request are"),
        };
        let code = match coverage.uncovered.iter().find(|one| !one.planned) {
            Some(UncoveredFile { plan: Some(_), .. }) => Code::PlanStale,
            Some(_) => Code::ApprovalRequired,
            None => refused.map_or(Code::ApprovalRequired, WorkflowError::code),
        };
        let mut fault =
            WorkflowError::new(code, format!("{files} not covered by an approved plan"));
        for UncoveredFile { path, because, .. } in &coverage.uncovered {
            fault = fault.because(format!("{path}: {because}"));
        }
        fault = fault.because_all(&self.not_standing);
        let unplanned = coverage.uncovered.iter().any(|one| !one.planned);
        if unplanned {
            fault = fault.hint(
                "plan the request's edits, and commit the plan: `countersign plan --base BRANCH`",
            );
        }
        if !coverage.unplanned.is_empty() {
            fault = fault.hint("planning a root module runs its code: a maintainer allows that with `countersign ci request --allow COMMIT`")
.hint("if it cannot be planned, bind its text: `countersign plan --base BRANCH --source-only REASON`");
        }
        Some(match refused {
            Some(_) => self.with_plan_errors(fault),
            None => fault,
        })
    }

    /// Adds the remaining plan errors as causes of the first.
    fn with_remaining_errors(&self, first: WorkflowError) -> WorkflowError {
        let others = self.plans.iter().flat_map(|one| one.errors.iter().map(move |f| (one, f)));
        others.skip(1).fold(first, |fault, (one, other)| {
            fault.because(format!(
                "also plans/{}: {} [{}]",
                one.name,
                other.message(),
                other.code().name()
            ))
        })
    }

    fn with_plan_errors(&self, error: WorkflowError) -> WorkflowError {
        let faults = self.plans.iter().flat_map(|one| one.errors.iter().map(move |f| (one, f)));
        faults.fold(error, |error, (one, other)| {
            let told = format!("plans/{}: {} [{}]", one.name, other.message(), other.code().name());
            // The files of a folder have their own lines above.
            let has_files = one.examined.as_ref().is_some_and(|found| {
                found.plan().document().effect.target.folder().is_some()
                    && found.plan().understated().is_empty()
            });
            let causes =
                other.causes().iter().filter(|_| !has_files || other.code() != Code::PlanStale);
            let error =
                error.because(told).because_all(causes.take(5).map(|cause| format!("  {cause}")));
            other.hints().iter().fold(error, |error, hint| error.hint(hint.clone()))
        })
    }
}

/// Checks the checked-out pull request against the trusted checkout of the protected branch.
///
/// # Errors
/// It cannot be compared, or a ledger cannot be read.
pub fn check_request(session: &mut Session<'_>) -> Result<PullRequestCheck, WorkflowError> {
    let mut trusted = session.trusted(true)?;
    trusted.route = Route::UnnamedAuthor;
    let (base, project) = (session.trusted_folder(true)?, session.project()?);
    let whole = |path: &Path| path.canonicalize().unwrap_or_else(|_| path.to_owned());
    if whole(&base) == whole(&project) {
        return Err(WorkflowError::new(Code::Usage, "--trusted names the checkout of the request itself")
            .hint("check the protected branch out beside it: `git worktree add --detach ../trusted origin/main`"));
    }
    let tree = checkout::open(GIT_TIMEOUT, session)?;
    let base = PullRequestChanges::base(&tree, &base)?;
    check(&trusted, (&tree, &base, CompareWith::Merge), &[], session)
}
