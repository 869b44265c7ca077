//! Reads the plans of pull requests from the remote, and checks them under the rules of the protected
//! branch. Nothing is checked out, and nothing of a request is run.

use std::path::Path;
use std::time::Duration;

use countersign_change::request::{
    Authors, ChangeSet, Destination, Identity, RemoteBranches, RequestBranch, RequestError,
    WorkTree, editors, export_path, merge_result, push_commit,
};
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::{Digest, Label};
use countersign_gate::approval::ApprovalError;
use countersign_gate::request::{Occasion, OfferedPlan, judge};
use countersign_gate::{OfflineChecks, Submission};
use countersign_plan::Plan;
use countersign_project::config::GitLedger;
use countersign_project::files::Scratch;
use countersign_project::git::{Edit, ObjectId};
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::{Untrusted, shell_quote};

use super::ledger::selection::LedgerSelection;
use super::plan_folder::{self, PlanFolder};
use super::rule_history::rules_before;
use super::status::{PlanState, derive_state};
use super::{Session, checkout};

const GIT_TIMEOUT: Duration = Duration::from_secs(120);

/// The remote, with the rules of its protected branch.
pub(crate) struct Origin {
    pub(crate) tree: WorkTree,
    branches: RemoteBranches,
    tip: ObjectId,
    /// The fetched branches that may be requests.
    pub(crate) requests: Vec<RequestBranch>,
}

/// The plans that a request brings or signs, copied to a temporary folder.
pub(crate) struct RequestPlans {
    pub(crate) plans: Vec<RequestPlan>,
    /// Changed files of targets for which the request has no plan at all.
    pub(crate) unplanned: Vec<String>,
    pub(crate) files: Scratch,
}

/// One of those plans.
pub(crate) struct RequestPlan {
    /// Its paths are those in the project.
    pub(crate) folder: PlanFolder,
    /// The rules under which it is signed.
    pub(crate) trusted: Trusted,
    /// Has the people who made its edits.
    pub(crate) submission: Submission,
    /// Why it is not the change that the request makes.
    pub(crate) stale: Option<WorkflowError>,
}

impl Origin {
    /// Fetches the protected branch, and the named request or else every branch that changes plans.
    pub(crate) fn fetch(
        named: Option<&str>,
        session: &mut Session<'_>,
    ) -> Result<Self, WorkflowError> {
        session.progress("asking the remote for requests");
        let tree = checkout::open(GIT_TIMEOUT, session)?;
        let branches = RemoteBranches::list(&tree)?;
        let protected = branches.protected()?;
        let ledger = GitLedger::default().branch;
        let mut requests = match named {
            Some(name) => vec![branches.find(name)?],
            None => branches.all().filter(|one| one.branch.short() != ledger).collect(),
        };
        requests.retain(|one| one.head != protected.head);
        if let (Some(name), true) = (named, requests.is_empty()) {
            let message = format!("{} is where the protected branch is", Untrusted::value(name));
            return Err(WorkflowError::new(Code::Error, message).hint(
                "to approve a merged plan, name its folder: `countersign approve plans/NAME`",
            ));
        }
        let (repository, tip) = (tree.repository(), protected.head);
        let commits: Vec<_> = requests.iter().map(|one| &one.head).chain([&tip]).collect();
        repository.fetch_commits(&branches.remote, &commits)?;
        let plans = format!("{}plans", tree.prefix());
        requests.retain(|one| {
            named.is_some() || repository.adds_changes(&tip, &one.head, &plans).unwrap_or(true)
        });
        if !requests.is_empty() {
            super::authors::fetch_push_records(&tree, session);
        }
        Ok(Self { tree, branches, tip, requests })
    }

    /// Calls `work` with the rules of the protected branch, unless `--trusted` names others.
    pub(crate) fn with_rules<T>(
        &self,
        session: &mut Session<'_>,
        work: impl FnOnce(&Trusted, &mut Session<'_>) -> Result<T, WorkflowError>,
    ) -> Result<T, WorkflowError> {
        if session.trusted.is_some() {
            return work(&session.trusted(false)?, session);
        }
        let rules = checkout::extract_rules(&self.tree, &self.tip, session)?;
        let trusted = Trusted::load(rules.path()).map_err(|error| {
            WorkflowError::from(error)
                .because("these are the rules on the protected branch of origin")
        })?;
        work(&trusted, &mut session.with_rules(rules.path()))
    }

    /// Reads the plans of a request as its merge would have them.
    pub(crate) fn plans(
        &self,
        request: &RequestBranch,
        trusted: &Trusted,
        session: &Session<'_>,
    ) -> Result<RequestPlans, WorkflowError> {
        let (tree, config) = (&self.tree, &trusted.config);
        let merged = merge_result(tree.repository(), &self.tip, request.head.clone())?;
        // Nothing is built, because that would run programs. The check does it.
        let changes = ChangeSet::between(tree, &self.tip, &merged, trusted)?;
        let authors = Authors::of_request(tree.repository(), &self.tip, &request.head, trusted)?;
        let files = checkout::temp_folder("base", session)?;
        let (mut plans, mut opened) = (Vec::new(), Vec::new());
        for name in changes.plans.union(&changes.signed) {
            let place = format!("plans/{name}");
            export_path(tree, &merged, &format!("{}{place}", tree.prefix()), &files)?;
            let folder = plan_folder::open(
                &files.path().join(&place),
                config.limits.max_plan_bytes,
                session,
            )?;
            let folder =
                PlanFolder { display_path: shell_quote(&place), raw_path: place, ..folder };
            let paths = changes.paths_of_plan(&folder.bytes, config);
            let trusted = rules_before(&folder.bytes, trusted).into_owned();
            let editors = editors(&authors, |path| paths.contains(path));
            // A plan of rules may be for ones that are merged already.
            let is_offered = |plan: &Plan| {
                changes.plans.contains(name) && !plan.document().effect.target.is_rules()
            };
            opened.extend(folder.plan().ok().filter(is_offered).map(|plan| (name, plan)));
            let submission = Submission::Merged { editors };
            plans.push(RequestPlan { folder, trusted, submission, stale: None });
        }
        let offered: Vec<_> =
            opened.iter().map(|(name, plan)| OfferedPlan::unchecked(name, plan)).collect();
        let judgement = judge(&changes, &offered, trusted, Occasion::Report);
        let mut unplanned = Vec::new();
        for file in judgement.coverage().uncovered.iter().filter(|file| !file.planned).cloned() {
            let place = file.plan.map(|name| format!("plans/{name}"));
            match plans.iter_mut().find(|one| Some(&one.folder.raw_path) == place.as_ref()) {
                Some(plan) => {
                    let message =
                        format!("{} is not what the request changes", plan.folder.display_path);
                    plan.stale = Some(
                        WorkflowError::new(Code::PlanStale, message)
                            .because(format!("{}: {}", file.path, file.because))
                            .hint("wait until the check has planned the newest commit"),
                    );
                }
                None if is_edit_to_plan(&file.path, &changes) => unplanned.push(file.path),
                None => {}
            }
        }
        Ok(RequestPlans { plans, unplanned, files })
    }

    /// Pushes a commit on top of a request.
    pub(crate) fn push(
        &self,
        request: &RequestBranch,
        edits: Vec<Edit>,
        subject: &str,
    ) -> Result<ObjectId, RequestError> {
        let RequestBranch { branch, head } = request.clone();
        let to = Destination { remote: self.branches.remote.clone(), branch, parent: head };
        Ok(push_commit(self.tree.repository(), &to, edits, (subject, Identity::Countersign))?
            .commit)
    }
}

/// Whether a path of the project is one for which the absence of a plan is known without a build.
fn is_edit_to_plan(path: &str, changes: &ChangeSet) -> bool {
    changes.files.iter().any(|file| file.path == path)
        || (changes.not_built.is_empty()
            && changes.sources.contains_key(&format!("{}{path}", changes.prefix)))
}

/// A plan of an open request.
pub struct RequestStatus {
    /// The request's number, if the forge has a ref for it.
    pub number: Option<u64>,
    /// The request's branch.
    pub branch: String,
    /// Its folder in the request.
    pub plan: String,
    /// How far the plan has come.
    pub state: PlanState,
    /// The checks that need no target.
    pub examined: OfflineChecks,
}

impl RequestStatus {
    /// The people whose approval would bring it closer to its quorum.
    pub fn waits_for(&self) -> std::collections::BTreeSet<&Label> {
        let quorum = self.examined.quorum().filter(|_| self.state == PlanState::Waiting);
        quorum.into_iter().flat_map(|quorum| &quorum.missing).flat_map(|role| &role.could).collect()
    }
}

/// The plans of all open requests, and who this user is. A request that cannot be read is skipped
/// with a note, so that it does not hide the others.
pub fn list(
    session: &mut Session<'_>,
) -> Result<(Vec<RequestStatus>, Option<Label>), WorkflowError> {
    let origin = Origin::fetch(None, session)?;
    if origin.requests.is_empty() {
        return Ok((Vec::new(), None));
    }
    origin.with_rules(session, |trusted, session| {
        let mut found = Vec::new();
        for request in &origin.requests {
            match examine(&origin, request, trusted, session) {
                Ok(plans) => found.extend(plans),
                Err(error) => session.note(&format!(
                    "Branch {} is left out: {}",
                    request.branch.short(),
                    error.message()
                )),
            }
        }
        Ok((found, super::keys::identify(trusted, session)))
    })
}

fn examine(
    origin: &Origin,
    request: &RequestBranch,
    trusted: &Trusted,
    session: &mut Session<'_>,
) -> Result<Vec<RequestStatus>, WorkflowError> {
    let (copy, mut found) = (origin.plans(request, trusted, session)?, Vec::new());
    for RequestPlan { folder, trusted, submission, stale } in &copy.plans {
        let ledger =
            LedgerSelection::for_plan(&folder.bytes).open_if_available(trusted, session)?;
        // A branch outlives a squash merge.
        if ledger.as_ref().and_then(|ledger| ledger.outcome(Digest::of(&folder.bytes))).is_some() {
            continue;
        }
        let examined = folder
            .check_offline(
                &folder.attestations(&[], session)?,
                trusted,
                submission,
                ledger.as_deref(),
                session,
            )
            .map_err(|refusal| refusal.to_error(&folder.display_path))?;
        found.push(RequestStatus {
            number: origin.branches.number_of(&request.head),
            branch: request.branch.short().to_owned(),
            plan: folder.raw_path.clone(),
            state: if stale.is_some() {
                PlanState::Stale
            } else {
                derive_state(&examined, false, None)
            },
            examined,
        });
    }
    Ok(found)
}

/// Pushes an empty commit to each request that lacks approvals because one expired after its newest
/// commit, and returns their branches. Needs no ledger, and so no credentials but those of Git.
///
/// # Errors
/// A push failed. The other requests have got theirs.
pub fn expire(session: &mut Session<'_>) -> Result<Vec<String>, WorkflowError> {
    let origin = Origin::fetch(None, session)?;
    origin.with_rules(session, |trusted, session| {
        session.warn_of_expiry(&trusted.root);
        let (mut branches, mut failure) = (Vec::new(), None);
        for request in &origin.requests {
            let checked = origin.tree.repository().committed_at(&request.head)?;
            // What cannot be read has not passed the check, or cannot be merged any more.
            let Ok(copy) = origin.plans(request, trusted, session) else { continue };
            if !copy.plans.iter().any(|plan| has_expired_since(plan, checked, session)) {
                continue;
            }
            match origin.push(request, Vec::new(), "An approval has expired") {
                Ok(_) => branches.push(request.branch.short().to_owned()),
                Err(RequestError::Moved(_)) => {}
                Err(error) => failure = Some(error.into()),
            }
        }
        failure.map_or(Ok(branches), Err)
    })
}

fn has_expired_since(plan: &RequestPlan, seconds: i64, session: &mut Session<'_>) -> bool {
    let Ok(papers) = plan.folder.attestations(&[], session) else { return false };
    plan.folder.check_offline(&papers, &plan.trusted, &plan.submission, None, session).is_ok_and(|examined| {
        let mut errors = examined.approvals().iter().filter_map(|one| one.result.as_ref().err());
        !examined.refusals().is_empty()
            && errors.any(|error| matches!(error, ApprovalError::Expired { at } if at.unix_seconds() > seconds))
    })
}

/// Whether the project is in a clone that has the remote `origin`.
pub fn has_origin(project: &Path, session: &mut Session<'_>) -> bool {
    countersign_project::files::git_work_tree_above(project).is_ok_and(|found| found.is_some())
        && checkout::open(GIT_TIMEOUT, session).is_ok_and(|tree| {
            "origin".parse().is_ok_and(|remote| tree.repository().address(&remote).is_ok())
        })
}
