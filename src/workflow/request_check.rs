//! Checks whether a pull request may be merged. All rules come from the trusted checkout; the pull
//! request's checkout is only inspected.

use std::path::{Path, PathBuf};
use std::time::Duration;

use super::ledger::selection::LedgerSelection;
use super::{checkout, drift, plan_folder, rendered};
use crate::document::exit_code::Code;
use crate::document::ids::Digest;
use crate::gate::{Author, OfflineChecks, Trusted};
use crate::git::ObjectId;
use crate::plan::Plan;
use crate::request::{CompareWith, Coverage, PullRequestChanges, UncoveredFile, WorkTree};
use crate::review::Untrusted;
use crate::trust::root::TrustRoot;
use crate::workflow::WorkflowError;
use crate::workflow::plan::modules;
use crate::workflow::{Session, trusted_error};

/// The timeout for comparing a pull request with its base.
const GIT_TIMEOUT: Duration = Duration::from_secs(120);

/// A plan included in the pull request.
pub struct PullRequestPlan {
    /// Name of its folder.
    pub(crate) name: String,
    /// `None` if the bytes are not a valid plan.
    pub(crate) examined: Option<OfflineChecks>,
    /// The reasons to refuse the plan, most important first.
    pub(crate) errors: Vec<WorkflowError>,
}

/// The result of checking a pull request.
pub struct PullRequestCheck {
    pub(crate) request: PullRequestChanges,
    pub(crate) plans: Vec<PullRequestPlan>,
    pub(crate) coverage: Coverage,
    /// Affected module targets (`environment/name`) without a plan, as planning was not allowed.
    pub(crate) unplanned: Vec<String>,
    /// Why the pull request's new rules are invalid, if they are.
    rules_error: Option<WorkflowError>,
}

/// Checks the checked-out pull request, with its committed plans and the newly `planned` ones.
///
/// # Errors
/// The comparison fails, or a ledger is unreadable so that spent approvals are unknown.
pub(crate) fn check(
    trusted: &Trusted,
    (tree, base, with): (&WorkTree, &ObjectId, CompareWith),
    planned: &[String],
    session: &mut Session<'_>,
) -> Result<PullRequestCheck, WorkflowError> {
    let project = session.project()?;
    session.progress("comparing the request with its base");
    let request = PullRequestChanges::find(tree, (base, with), &trusted.config);
    let mut request = request.map_err(|error| checkout::request_error(&error))?;
    request.plans.extend(planned.iter().cloned());
    if let Some(merged) = &request.merged {
        request.built =
            rendered::pull_request_changes((tree, base, merged), &trusted.config, session)?;
    }
    let mut plans = Vec::new();
    for name in &request.plans {
        plans.push(check_plan(name, &project.join("plans").join(name), trusted, session)?);
    }
    let known: Vec<(String, &Plan, bool)> = plans
        .iter()
        .filter_map(|one| {
            let plan = one.examined.as_ref()?.plan();
            Some((one.name.clone(), plan, one.errors.is_empty()))
        })
        .collect();
    let coverage = Coverage::compute(&request, &trusted.config, &known);
    let broken = match &request.merged {
        Some(merged) if !request.rules.is_empty() => {
            let files = checkout::extract_rules(tree, merged, session)?;
            match Trusted::load(files.path()) {
                Err(error) => Some(trusted_error(&error)),
                Ok(brought) => trust_rollback_error(
                    &brought.root,
                    (trusted.root.version(), trusted.root.digest()),
                ),
            }
        }
        Some(_) | None => None,
    };
    let mut unplanned = match &request.merged {
        Some(merged) => affected_modules((tree, base, merged), trusted, session)?,
        None => Vec::new(),
    };
    let planned = known.iter().map(|(_, plan, _)| &plan.document().proposal);
    let planned: Vec<String> =
        planned.map(|one| format!("{}/{}", one.environment, one.target)).collect();
    unplanned.retain(|name| !planned.contains(name));
    Ok(PullRequestCheck { request, plans, coverage, unplanned, rules_error: broken })
}

/// Lists the affected module targets. Planning them runs code from the pull request, which a
/// maintainer has to allow first.
fn affected_modules(
    (tree, base, merged): (&WorkTree, &ObjectId, &ObjectId),
    trusted: &Trusted,
    session: &mut Session<'_>,
) -> Result<Vec<String>, WorkflowError> {
    let mut targets = trusted.config.environments.values().flat_map(|one| one.targets.values());
    if targets.all(|target| target.default_operation().is_none()) {
        return Ok(Vec::new());
    }
    let found = tree.repository().differences(base, merged);
    let found = found.map_err(|error| checkout::request_error(&error.into()))?;
    modules::affected_targets(&found.into_iter().map(|one| one.path).collect(), trusted, session)
}

fn check_plan(
    name: &str,
    path: &Path,
    trusted: &Trusted,
    session: &mut Session<'_>,
) -> Result<PullRequestPlan, WorkflowError> {
    let typed = path.strip_prefix(&session.directory).map_or(path.to_owned(), PathBuf::from);
    let folder = plan_folder::open(&typed, trusted.config.limits.max_plan_bytes, session)?;
    let papers = folder.attestations(&[], session)?;
    let ledger = LedgerSelection::for_plan(&folder.bytes).open(trusted, session)?;
    let examined = match folder.check_offline(&papers, trusted, Some(&ledger), session) {
        Ok(examined) => examined,
        Err(refusal) => {
            let faults = vec![WorkflowError::from_refusal(&refusal, &folder.display_path)];
            return Ok(PullRequestPlan { name: name.to_owned(), examined: None, errors: faults });
        }
    };
    let refusals = examined.refusals().iter();
    let mut faults: Vec<WorkflowError> = refusals
        .map(|refusal| WorkflowError::from_refusal(refusal, &folder.display_path))
        .collect();
    faults.extend(possible_self_approval(&examined, trusted));
    if let Some(stale) = drift::check_files(&examined, false, trusted, session) {
        faults.push(WorkflowError::from_refusal(&stale, &folder.display_path));
    }
    Ok(PullRequestPlan { name: name.to_owned(), examined: Some(examined), errors: faults })
}

/// Returns an error if the trust root changed without a higher version. Machines that have seen
/// the current one would refuse it.
pub(crate) fn trust_rollback_error(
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
    let Some(Author::Login(login)) = &trusted.author else { return None };
    let logins = &trusted.config.requests.logins;
    let counted = examined.quorum().map(|standing| standing.counted.as_slice());
    let mut people = counted.unwrap_or_default().iter().map(|counted| &counted.principal);
    let person = people.find(|person| !logins.contains_key(*person))?;
    let message =
        format!("{person} approved it, and may be {}, the author", Untrusted::value(login));
    Some(WorkflowError::new(Code::ApprovalRequired, message).hint(format!(
        "say which login {person} has, on the protected branch: `logins.{person} = \"LOGIN\"` under `[requests]` in countersign.toml"
    )))
}

impl PullRequestCheck {
    /// Why the pull request may not be merged; `None` if it may.
    pub fn error(&self) -> Option<WorkflowError> {
        let Self { request, plans, coverage, rules_error: broken, .. } = self;
        if let Some(broken) = broken {
            let message = "the pull request has invalid rules that would break all later checks";
            let fault = WorkflowError::new(broken.code(), message).because(broken.message());
            let fault = broken.causes().iter().cloned().fold(fault, WorkflowError::because);
            return Some(broken.hints().iter().cloned().fold(fault, WorkflowError::hint));
        }
        let needs_plan =
            !coverage.uncovered.is_empty() || coverage.covered.iter().any(|one| one.plan.is_some());
        if !request.rules.is_empty() && needs_plan {
            let message = "the pull request changes both the rules and a target";
            let fault = WorkflowError::new(Code::NotApplyable, message);
            let rules = request.rules.iter().map(|path| format!("it changes {path}"));
            return Some(
                rules
                    .fold(fault, WorkflowError::because)
                    .hint("make it two requests: new rules take effect only after they are merged"),
            );
        }
        let refused = plans.iter().find_map(|one| one.errors.first());
        if coverage.uncovered.is_empty() {
            return refused.cloned().map(|first| self.with_remaining_errors(first));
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
        let unplanned = coverage.uncovered.iter().any(|one| !one.planned);
        if unplanned {
            fault = fault.hint(
                "plan the request's edits, and commit the plan: `countersign plan --base BRANCH`",
            );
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
            other.hints().iter().fold(error.because(told), |error, hint| error.hint(hint.clone()))
        })
    }
}

/// Checks the checked-out pull request against the trusted checkout of the protected branch.
///
/// # Errors
/// It cannot be compared, or a ledger cannot be read.
pub fn check_request(session: &mut Session<'_>) -> Result<PullRequestCheck, WorkflowError> {
    let trusted = session.trusted(true)?;
    let fault = |error| checkout::request_error(&error);
    let (base, project) = (session.trusted_folder(true)?, session.project()?);
    let whole = |path: &Path| path.canonicalize().unwrap_or_else(|_| path.to_owned());
    if whole(&base) == whole(&project) {
        return Err(WorkflowError::new(Code::Usage, "--trusted names the checkout of the request itself")
            .hint("check the protected branch out beside it: `git worktree add --detach ../trusted origin/main`"));
    }
    let tree = checkout::open(GIT_TIMEOUT, session)?;
    let base = PullRequestChanges::base(&tree, &base).map_err(fault)?;
    check(&trusted, (&tree, &base, CompareWith::Merge), &[], session)
}
