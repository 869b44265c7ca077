//! Reads the plans of pull requests from the remote, and checks them under the rules of the protected
//! branch. Nothing is checked out, and nothing of a request is run.

mod find;
mod follow_ups;
mod list;

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use countersign_change::request::{
    ChangeSet, CheckNotes, Destination, Identity, LapsedRejection, RemoteBranches, RequestError,
    RequestId, WorkTree, push_commit,
};
use countersign_core::document::exit_code::Code;
use countersign_core::document::statement::Approval;
use countersign_gate::Submission;
use countersign_gate::approval::ApprovalError;
use countersign_gate::request::{Occasion, OfferedPlan, Request, Stage, find_kept_change, judge};
use countersign_plan::Plan;
use countersign_project::files::Scratch;
use countersign_project::git::{Edit, ObjectId, RefName};
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::shell_quote;

use super::key_recovery::foresee_key_recovery;
use super::rejections::RejectionCopies;
use crate::Session;
use crate::plan_files::folder::{self, PlanFolder};
use crate::rules::rule_history::rules_before;
use crate::session::checkout;
use crate::standing::request::RequestStanding;

pub use find::PullRequest;
pub use list::{RequestStatus, RequestSubject, describe, list, title};

const GIT_TIMEOUT: Duration = Duration::from_secs(120);

/// The remote, with the rules of its protected branch.
pub(crate) struct Origin {
    pub(crate) tree: WorkTree,
    pub(crate) tip: ObjectId,
    /// The pull requests that were asked for.
    pub(crate) requests: Vec<PullRequest>,
}

/// The plans that a request brings or signs, copied to a temporary folder.
pub(crate) struct RequestPlans {
    pub(crate) plans: Vec<RequestPlan>,
    /// Changed files of targets for which the request has no plan at all.
    pub(crate) unplanned: Vec<String>,
    pub(crate) standing: RequestStanding,
    /// The rejections in its ref, by their paths in the project.
    pub(crate) rejections: BTreeMap<String, Approval>,
    /// Those that no longer count.
    pub(crate) lapsed_rejections: Vec<LapsedRejection>,
    /// While it is open, a file of the configuration that it changes together with a target.
    pub(crate) file_to_split_off: Option<String>,
    /// What the check has noted in its ref. Anybody could have written it.
    pub(crate) notes: CheckNotes,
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
    /// Whether the request brings it back with its edits, after the protected branch had it.
    pub(crate) is_relanded: bool,
    /// Whether only the ref of an open pull request has it, so that no ledger need be asked.
    pub(crate) is_unmerged: bool,
}

impl Origin {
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
                .because("this is the configuration on the protected branch of origin")
        })?;
        work(&trusted, &mut session.with_rules(rules.path()))
    }

    /// Reads the plans of a request as its merge would have them.
    pub(crate) fn plans(
        &self,
        request: &PullRequest,
        trusted: &Trusted,
        session: &mut Session<'_>,
    ) -> Result<RequestPlans, WorkflowError> {
        let (tree, config) = (&self.tree, &trusted.config);
        let (base, stage) = match &request.merged_onto {
            Some(base) => (base, Stage::Merged),
            None => (&self.tip, Stage::Open),
        };
        let records =
            request.beside.as_ref().map(|beside| beside.records.clone()).unwrap_or_default();
        // Nothing is built, because that would run programs. The check does it.
        let mut read = Request::read(tree, base, &request.head, stage, &records, trusted)?;
        if stage == Stage::Open {
            foresee_key_recovery(&mut read, &records, tree, trusted)?;
        }
        let changes = &read.changes;
        let files = checkout::temp_folder("base", session)?;
        let (mut plans, mut opened) = (Vec::new(), Vec::new());
        for name in changes.plans.union(&changes.signed) {
            let place = format!("plans/{name}");
            changes.records.export(name, &files)?;
            let folder =
                folder::open(&files.path().join(&place), config.limits.max_plan_bytes, session)?;
            let folder =
                PlanFolder { display_path: shell_quote(&place), raw_path: place, ..folder };
            let paths = changes.paths_of_plan(&folder.bytes, config);
            let mut editors = read.editors_of(&folder.bytes, trusted);
            let trusted = rules_before(&folder.bytes, trusted).into_owned();
            // A plan of rules may be for ones that are merged already.
            let is_offered = |plan: &Plan| {
                changes.plans.contains(name)
                    && request.merged_onto.is_none()
                    && !plan.document().effect.target.is_rules()
            };
            if let Some(plan) = folder.plan().ok().filter(is_offered) {
                let offered = OfferedPlan::unchecked(name, &plan);
                match find_kept_change(offered, changes, tree, &trusted, None)? {
                    Some(kept) => editors = kept.editors,
                    None => opened.push((name, plan)),
                }
            }
            let is_unmerged =
                request.merged_onto.is_none() && records.documents().contains_key(name.as_str());
            let is_relanded = changes.plans.contains(name)
                && request.merged_onto.is_none()
                && changes.differences.iter().any(|one| paths.contains(&one.path))
                && self.had_plan_before(request, name)?;
            let submission = Submission::Merged { editors };
            plans.push(RequestPlan {
                folder,
                trusted,
                submission,
                stale: None,
                is_relanded,
                is_unmerged,
            });
        }
        let offered: Vec<_> =
            opened.iter().map(|(name, plan)| OfferedPlan::unchecked(name, plan)).collect();
        let judgement = judge(changes, &offered, trusted, Occasion::Report);
        let mut unplanned = Vec::new();
        for file in judgement.coverage().uncovered.iter().filter(|file| !file.planned).cloned() {
            let place = file.plan.map(|name| format!("plans/{name}"));
            match plans.iter_mut().find(|one| Some(&one.folder.raw_path) == place.as_ref()) {
                Some(plan) => {
                    let message = format!(
                        "{} does not match what the pull request changes",
                        plan.folder.display_path
                    );
                    plan.stale = Some(
                        WorkflowError::new(Code::PlanStale, message)
                            .because(format!("{}: {}", file.path, file.because))
                            .hint("wait until CI has planned the newest commit"),
                    );
                }
                None if request.merged_onto.is_none() && is_edit_to_plan(&file.path, changes) => {
                    unplanned.push(file.path)
                }
                None => {}
            }
        }
        follow_ups::replace_followed_plans(&mut plans, request, self, &files, session)?;
        let standing = RequestStanding::read(changes, tree, &files, trusted, session.now())?;
        // Without a build, only its plan shows that a rendered target changes.
        let changes_target = judgement.coverage().changes_target
            || opened.iter().any(|(_, plan)| {
                let document = plan.document();
                document.effect.target.source_scope().is_none()
                    && !document.proposal.sources.is_empty()
            });
        Ok(RequestPlans {
            file_to_split_off: changes
                .rules
                .first()
                .filter(|_| stage == Stage::Open && changes_target)
                .cloned(),
            notes: request.beside.as_ref().map(|beside| beside.notes(tree)).unwrap_or_default(),
            plans,
            unplanned,
            standing,
            rejections: read.rejections,
            lapsed_rejections: read.lapsed_rejections,
            files,
        })
    }

    /// Whether the protected branch had a plan of this name before the request left it.
    fn had_plan_before(&self, request: &PullRequest, name: &str) -> Result<bool, RequestError> {
        let repository = self.tree.repository();
        let Some(left_at) = repository.merge_base(&self.tip, &request.head)? else {
            return Ok(false);
        };
        Ok(!repository.commits_changing(&left_at, &self.tree.document_paths(name))?.is_empty())
    }

    /// The copies of a request's rejections.
    pub(crate) fn rejections(
        &self,
        request: &PullRequest,
    ) -> Result<RejectionCopies<'_>, WorkflowError> {
        let branch = request.branch.as_str();
        let id = RequestId::new(request.number, Some(branch));
        let id = id.ok_or_else(|| RequestError::NoRequest(branch.to_owned()))?;
        RejectionCopies::fetch(&self.tree, &id)
    }

    /// Pushes a commit on top of a request. Returns its branch, and the commit.
    pub(crate) fn push(
        &self,
        request: &PullRequest,
        edits: Vec<Edit>,
        subject: &str,
        identity: Identity,
    ) -> Result<(RefName, ObjectId), RequestError> {
        let remote = self.tree.repository().default_remote()?;
        // The name in a ref's summary is unsigned.
        let branch = match request.number.filter(|_| request.beside.is_some()) {
            Some(number) => RemoteBranches::list(&self.tree)?.find(&number.to_string())?.branch,
            None => RefName::branch(&request.branch)?,
        };
        let to = Destination { remote, branch, parent: request.head.clone() };
        let pushed = push_commit(self.tree.repository(), &to, edits, (subject, identity))?;
        Ok((to.branch, pushed.commit))
    }
}

/// Whether a path of the project is one for which the absence of a plan is known without a build.
fn is_edit_to_plan(path: &str, changes: &ChangeSet) -> bool {
    changes.files.iter().any(|file| file.path == path)
        || (changes.not_built.is_empty()
            && changes.sources.contains_key(&format!("{}{path}", changes.prefix)))
}

/// Ends the passed check of each pull request that lacks approvals because one has expired, and returns
/// their branches. With records in refs `fail_check` does that, and says whether the check had passed.
/// Otherwise an empty commit does. Needs no ledger.
///
/// # Errors
/// A push failed. The other requests have got theirs.
pub fn expire(
    fail_check: impl Fn(&PullRequest) -> Result<bool, WorkflowError>,
    session: &mut Session<'_>,
) -> Result<Vec<String>, WorkflowError> {
    let origin = Origin::fetch(None, session)?;
    origin.with_rules(session, |trusted, session| {
        session.warn_of_expiry(&trusted.root);
        let (mut branches, mut failure) = (Vec::new(), None);
        for request in origin.requests.iter().filter(|request| request.merged_onto.is_none()) {
            let checked = match request.beside {
                Some(_) => i64::MIN,
                None => origin.tree.repository().committed_at(&request.head)?,
            };
            // What cannot be read has not passed the check, or cannot be merged any more.
            let Ok(copy) = origin.plans(request, trusted, session) else { continue };
            if !copy.plans.iter().any(|plan| has_expired_since(plan, checked, session)) {
                continue;
            }
            if request.beside.is_some() {
                match fail_check(request) {
                    Ok(true) => branches.push(request.branch.clone()),
                    Ok(false) => {}
                    Err(error) => failure = Some(error),
                }
                continue;
            }
            match origin.push(request, Vec::new(), "An approval has expired", Identity::Countersign)
            {
                Ok(_) => branches.push(request.branch.clone()),
                Err(RequestError::Moved(_)) => {}
                Err(error) => failure = Some(error.into()),
            }
        }
        failure.map_or(Ok(branches), Err)
    })
}

fn has_expired_since(plan: &RequestPlan, seconds: i64, session: &mut Session<'_>) -> bool {
    let Ok(papers) = plan.folder.attestations(&[], &plan.trusted.root, session) else {
        return false;
    };
    plan.folder.check_offline(&papers, &plan.trusted, &plan.submission, None, session).is_ok_and(|examined| {
        let mut errors = examined.approvals().iter().filter_map(|one| one.result.as_ref().err());
        !examined.refusals().is_empty()
            && errors.any(|error| matches!(error, ApprovalError::Expired { at } if at.unix_seconds() > seconds))
    })
}

/// Whether the project is in a clone that has a default remote.
pub fn has_origin(project: &Path, session: &mut Session<'_>) -> bool {
    countersign_project::files::git_work_tree_above(project).is_ok_and(|found| found.is_some())
        && checkout::open(GIT_TIMEOUT, session)
            .is_ok_and(|tree| tree.repository().default_remote_url().is_ok_and(|url| url.is_some()))
}
