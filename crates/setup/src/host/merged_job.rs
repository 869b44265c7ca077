//! Starts the job `merged` of a merge again, and posts its outcome.
//!
//! Sources: GitHub, "Create a workflow dispatch event"; `lib/api/ci/pipelines.rb`, `lib/api/ci/jobs.rb`,
//! `app/policies/ci/build_policy.rb` and `app/models/concerns/ci/deployable.rb` of GitLab.

use std::sync::Arc;

use countersign_change::request::{WorkTree, config_at, protected_name};
use countersign_commands::Context;
use countersign_commands::approve::RequestToCheck;
use countersign_commands::pull_requests::web_address::web_address;
use countersign_project::git::{ObjectId, RefUpdate, UpdateError};
use countersign_project::workflow_error::WorkflowError;
use countersign_review::{Untrusted, shell_quote};
use serde_json::json;

use super::http::Method;
use super::login::NamedBy;
use super::rerun::is_known_host;
use super::{Api, ApiError, at, encode, items};
use crate::pipeline::{Forge, GITLAB_FILE, RETRY_REFS, find_committed};

/// Begins the comment with the outcome of a merge, so that the next run finds it.
pub const OUTCOME_MARK: &str = "<!-- countersign merged -->";
/// The name of the job on GitLab.
const GITLAB_JOB: &str = "countersign merged";
/// What to do on GitLab once a ref asks for the retry.
const RETRY_NEWEST: &str = "The next job `merged` applies the change. To have that now, somebody who may merge into the protected branch runs that job in a new pipeline of the branch.";

/// Starts the job of a merged pull request with the user's login, and returns a sentence that says so,
/// or how to do that by hand. `address` is the repository's web address, if the user gave it.
///
/// # Errors
/// Git fails.
pub fn start_merged_job(
    RequestToCheck { tree, tip, request, .. }: &RequestToCheck,
    address: Option<String>,
    context: Arc<Context>,
) -> Result<String, WorkflowError> {
    let repository = tree.repository();
    let forge = find_committed(repository, tip);
    let by_hand = how_to_retry(forge, &request.head);
    let Some(forge) = forge else { return Ok(by_hand) };
    let is_asked_by_ref = takes_retry_refs(forge, tree, tip)?;
    if is_asked_by_ref {
        let name = format!("{RETRY_REFS}/{}", request.head).parse()?;
        let update = RefUpdate { name, expected: None, new: request.head.clone() };
        match repository.update_remote_ref(&repository.default_remote()?, update) {
            // A ref that is there already asks for the same job.
            Ok(()) | Err(UpdateError::Moved) => {}
            Err(UpdateError::Contended(why) | UpdateError::Failed(why)) => {
                let why = Untrusted::value(why);
                return Ok(format!("{by_hand} It could not be started from here: {why}."));
            }
        }
    }
    if forge == Forge::Gitea {
        let soon = "The job `merged` starts within five minutes.";
        return Ok(if is_asked_by_ref { soon.to_owned() } else { by_hand });
    }
    // On GitLab a merge may have no job, or one that a later deployment has outdated.
    let (commit, by_hand) =
        if is_asked_by_ref { (tip, RETRY_NEWEST.to_owned()) } else { (&request.head, by_hand) };

    let is_known = address.as_ref().is_none_or(|typed| is_known_host(typed, repository, &context));
    let remote = repository.address(&repository.default_remote()?)?;
    let address = address.or_else(|| context.variable("COUNTERSIGN_FORGE_URL"));
    let Some(address) = address.or_else(|| web_address(&remote, repository)) else {
        return Ok(by_hand);
    };
    let named_by = if is_known { NamedBy::User } else { NamedBy::Link };
    let context = Arc::new(context.with_empty_cache().in_folder(repository.folder().to_owned()));
    let published = config_at(tree, tip)?.and_then(|config| config.pipeline.apply_in);
    let branch = protected_name(tree)?;
    let started = Api::at_address(forge, &address, named_by, context).and_then(|api| {
        let applier = published.map(|path| api.of_repository(&path)).unwrap_or(api);
        applier.start_job_of(commit, &branch)
    });
    Ok(match started {
        Ok(()) => "The job `merged` is running again.".to_owned(),
        Err(error) => format!("{by_hand} It could not be started from here: {error}."),
    })
}

/// How a person runs the job of this merge again.
fn how_to_retry(forge: Option<Forge>, merge: &ObjectId) -> String {
    let step = format!("To apply the change, run the job `merged` of {merge} again.");
    if forge != Some(Forge::Gitlab) {
        return step;
    }
    format!(
        "{step} That takes somebody who may merge into its branch, and after a later merge it may need the setting “Prevent outdated deployment jobs” turned off."
    )
}

/// Whether the workflows of `tip` look for refs that ask for a retry. Those of earlier releases do not,
/// and neither does the job of a published project. On GitLab, a variable of the job names those refs.
fn takes_retry_refs(forge: Forge, tree: &WorkTree, tip: &ObjectId) -> Result<bool, WorkflowError> {
    let paths: &[&str] = match forge {
        Forge::Github => &[],
        Forge::Gitlab => &[GITLAB_FILE],
        Forge::Gitea => {
            &[".gitea/countersign/applier/watch.yml", ".forgejo/countersign/applier/watch.yml"]
        }
    };
    for path in paths {
        if let Some(workflow) = tree.repository().file(tip, path, 1 << 20)? {
            return Ok(String::from_utf8_lossy(&workflow).contains(RETRY_REFS));
        }
    }
    Ok(false)
}

impl Api {
    /// The API of the repository that has the pull requests, in a job that may run in another one.
    pub fn of_applier_job(context: Arc<Context>) -> Option<Self> {
        let project = context.environment("COUNTERSIGN_PROJECT");
        let api = Self::of_job(context)?;
        Some(project.map(|path| api.of_repository(&path)).unwrap_or(api))
    }

    /// Replaces the comment with the outcome of a merge. Adds the first only if it `is_news`. `text`
    /// begins with [`OUTCOME_MARK`].
    ///
    /// # Errors
    /// [`ApiError`].
    pub fn post_outcome(&self, number: u64, text: &str, is_news: bool) -> Result<(), ApiError> {
        let earlier = self.find_own_comment(number, OUTCOME_MARK)?;
        if earlier.is_none() && !is_news {
            return Ok(());
        }
        self.write_comment(number, text, earlier)
    }

    /// The web address of a pull request.
    pub fn url_of_request(&self, number: u64) -> Option<String> {
        let list = match self.forge {
            Forge::Github => "pull",
            Forge::Gitea => "pulls",
            Forge::Gitlab => "-/merge_requests",
        };
        Some(format!("{}/{list}/{number}", self.url_of_repository()?))
    }

    /// What a person does to try a merge again. Repeating a run that looks for new merges would not do.
    pub fn how_to_start_merged_job(&self, commit: &ObjectId) -> String {
        match (self.forge, self.url_of_repository()) {
            (Forge::Github, Some(address)) => format!(
                "run `gh workflow run countersign-merged.yml -R {} -f commit={commit}`",
                shell_quote(&address)
            ),
            (Forge::Gitea, Some(address)) => format!(
                "start `{address}-applier/actions?workflow=merged.yml` with the commit `{commit}`"
            ),
            (Forge::Gitlab, _) | (_, None) => {
                format!("retry it in the pipeline of `{commit}`, or approve the pull request again")
            }
        }
    }

    fn url_of_repository(&self) -> Option<String> {
        let (_, path) = self.repository.split_once('/')?;
        Some(format!("{}/{}", self.server.trim_end_matches('/'), path.replace("%2F", "/")))
    }

    fn start_job_of(&self, commit: &ObjectId, branch: &str) -> Result<(), ApiError> {
        if self.forge != Forge::Gitlab {
            let run = json!({"ref": branch, "inputs": {"commit": commit.as_str()}});
            let path = "/actions/workflows/countersign-merged.yml/dispatches";
            return self.write(Method::Post(&run), path);
        }
        let missing = || ApiError::NoAnswer(format!("{commit} has no pipeline with that job"));
        let query = format!("/pipelines?sha={commit}&ref={}&source=push", encode(branch));
        let pipeline = at(&self.get_newest(&query)?, "/0/id").as_u64().ok_or_else(missing)?;
        let jobs = self.get_existing(&format!("/pipelines/{pipeline}/jobs?per_page=100"))?;
        let job = items(&jobs).find(|job| at(job, "/name") == GITLAB_JOB);
        let job = job.and_then(|job| at(job, "/id").as_u64()).ok_or_else(missing)?;
        self.write(Method::Post(&json!({})), &format!("/jobs/{job}/retry"))
    }
}
