//! Starts the job `merged` of a merge again, and posts its outcome.
//!
//! Sources: GitHub, "Create a workflow dispatch event"; `lib/api/ci/pipelines.rb` and `jobs.rb` of GitLab.

use std::sync::Arc;

use countersign_change::request::{WorkTree, config_at, protected_name};
use countersign_commands::Context;
use countersign_commands::approve::RequestToCheck;
use countersign_commands::pull_requests::web_address::web_address;
use countersign_project::git::{ObjectId, RefUpdate, UpdateError};
use countersign_project::workflow_error::WorkflowError;
use countersign_review::Untrusted;
use serde_json::json;

use super::http::Method;
use super::login::NamedBy;
use super::rerun::is_known_host;
use super::{Api, ApiError, at, encode, items};
use crate::pipeline::{Forge, RETRY_REFS, find_committed};

/// Begins the comment with the outcome of a merge, so that the next run finds it.
pub const OUTCOME_MARK: &str = "<!-- countersign merged -->";
/// The name of the job on GitLab.
const GITLAB_JOB: &str = "countersign merged";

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
    let by_hand = format!("To apply the change, run the job `merged` of {} again.", request.head);
    let Some(forge) = find_committed(repository, tip) else { return Ok(by_hand) };
    if forge == Forge::Gitea {
        if !is_watched(tree, tip)? {
            return Ok(by_hand);
        }
        let name = format!("{RETRY_REFS}/{}", request.head).parse()?;
        let update = RefUpdate { name, expected: None, new: request.head.clone() };
        return Ok(match repository.update_remote_ref(&repository.default_remote()?, update) {
            // A ref that is there already asks for the same job.
            Ok(()) | Err(UpdateError::Moved) => {
                "The job `merged` starts within five minutes.".to_owned()
            }
            Err(UpdateError::Contended(why) | UpdateError::Failed(why)) => {
                format!("{by_hand} It could not be started from here: {}.", Untrusted::value(why))
            }
        });
    }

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
        applier.start_job_of(&request.head, &branch)
    });
    Ok(match started {
        Ok(()) => "The job `merged` is running again.".to_owned(),
        Err(error) => format!("{by_hand} It could not be started from here: {error}."),
    })
}

/// Whether the workflows of `tip` look for refs that ask for a retry. Those of earlier releases do not.
fn is_watched(tree: &WorkTree, tip: &ObjectId) -> Result<bool, WorkflowError> {
    for directory in [".gitea", ".forgejo"] {
        let path = format!("{directory}/countersign/applier/watch.yml");
        if let Some(workflow) = tree.repository().file(tip, &path, 1 << 20)? {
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
        let (_, path) = self.repository.split_once('/')?;
        let path = path.replace("%2F", "/");
        let list = match self.forge {
            Forge::Github => "pull",
            Forge::Gitea => "pulls",
            Forge::Gitlab => "-/merge_requests",
        };
        Some(format!("{}/{path}/{list}/{number}", self.server.trim_end_matches('/')))
    }

    fn start_job_of(&self, merge: &ObjectId, branch: &str) -> Result<(), ApiError> {
        if self.forge != Forge::Gitlab {
            let run = json!({"ref": branch, "inputs": {"commit": merge.as_str()}});
            let path = "/actions/workflows/countersign-merged.yml/dispatches";
            return self.write(Method::Post(&run), path);
        }
        let missing = || ApiError::NoAnswer("its merge has no pipeline with that job".to_owned());
        let query = format!("/pipelines?sha={merge}&ref={}&source=push", encode(branch));
        let pipeline = at(&self.get_newest(&query)?, "/0/id").as_u64().ok_or_else(missing)?;
        let jobs = self.get_existing(&format!("/pipelines/{pipeline}/jobs?per_page=100"))?;
        let job = items(&jobs).find(|job| at(job, "/name") == GITLAB_JOB);
        let job = job.and_then(|job| at(job, "/id").as_u64()).ok_or_else(missing)?;
        self.write(Method::Post(&json!({})), &format!("/jobs/{job}/retry"))
    }
}
