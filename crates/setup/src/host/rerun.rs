//! Runs the check of a pull request again. A push to a ref that is no branch starts no job.
//!
//! Sources: GitHub, "Re-running workflows and jobs" and "REST API endpoints for workflow runs";
//! `lib/api/ci/jobs.rb` of GitLab.

use std::sync::Arc;

use countersign_commands::Context;
use countersign_commands::approve::RequestToCheck;
use countersign_commands::pull_requests::web_address::web_address;
use countersign_core::document::exit_code::Code;
use countersign_project::git::{ObjectId, Repository};
use countersign_project::workflow_error::WorkflowError;
use serde_json::{Value, json};
use url::Url;

use super::http::Method;
use super::login::NamedBy;
use super::{Api, ApiError, at, items};
use crate::pipeline::{Forge, GITEA_CHECK, find_committed};

/// The name of the job on GitHub and GitLab.
const JOB: &str = "countersign";
/// The hidden line that is added to a description, or removed from it.
const EDIT_MARK: &str = "\n\n<!-- countersign: check again -->";
/// How often and how many seconds apart a running job of GitLab is looked at.
const POLLS: u32 = 60;
const POLL_SECONDS: u64 = 5;

/// What has become of the wish for a new run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rerun {
    /// The Git host has taken it.
    Started,
    /// The remote is a local path, so no Git host shows a check.
    NoHost,
}

/// Runs a check again with the user's login. `address` is the repository's web address, if the user gave it.
///
/// # Errors
/// The check does not run. The hint has the link to click.
pub fn rerun_check(
    RequestToCheck { tree, tip, request }: &RequestToCheck,
    address: Option<String>,
    context: Arc<Context>,
) -> Result<Rerun, WorkflowError> {
    let repository = tree.repository();
    let is_known = address.as_ref().is_none_or(|typed| is_known_host(typed, repository, &context));
    let remote = repository.address(&repository.default_remote()?)?;
    let address = address.or_else(|| context.variable("COUNTERSIGN_FORGE_URL"));
    let Some(address) = address.or_else(|| web_address(&remote, repository)) else {
        return Ok(Rerun::NoHost);
    };
    let failure = WorkflowError::new(Code::Error, "the check could not be started");
    let (Some(forge), Some(number)) = (find_committed(repository, tip), request.number) else {
        return Err(failure.hint(format!("run it again in your pipeline at {address}")));
    };
    let named_by = if is_known { NamedBy::User } else { NamedBy::Link };
    // Git's settings for the address are those of this clone.
    let context = Arc::new(context.with_empty_cache().in_folder(repository.folder().to_owned()));
    let api = Api::at_address(forge, &address, named_by, context);
    let started = api.and_then(|api| api.rerun(number, &request.head));
    let Err(error) = started else { return Ok(Rerun::Started) };
    let address = address.trim_end_matches('/');
    let failure = failure.hint(match forge {
        Forge::Github => format!("click “Re-run all jobs” at {address}/pull/{number}/checks"),
        Forge::Gitlab => {
            format!("retry the job `{JOB}` at {address}/-/merge_requests/{number}/pipelines")
        }
        Forge::Gitea => {
            format!("re-run the check, or edit the description, at {address}/pulls/{number}")
        }
    });
    Err(if !is_known && matches!(error, ApiError::NoToken) {
        failure.hint(format!(
            "or, to send your token to that host, set COUNTERSIGN_FORGE_URL={address}"
        ))
    } else if matches!(error, ApiError::NoToken) {
        failure.hint(
            "or sign in to `gh` or `glab`, or set COUNTERSIGN_FORGE_TOKEN, and run this again",
        )
    } else {
        failure.hint(format!("or run this again: {error}"))
    })
}

/// A link in a comment can name any host, and a token in a variable names none. So such a token goes only to a
/// host that the user has named, or for which Git has a login or SSH a known key.
pub(super) fn is_known_host(address: &str, repository: &Repository, context: &Context) -> bool {
    let origin = |text: &str| Url::parse(text).ok().map(|url| url.origin());
    let remote = repository.default_remote_url().ok().flatten().unwrap_or_default();
    context.variable("COUNTERSIGN_FORGE_URL").is_some_and(|named| origin(&named) == origin(address))
        || !remote.starts_with("http")
        || repository.knows_url(&remote).unwrap_or_default()
}

impl Api {
    fn rerun(&self, number: u64, head: &ObjectId) -> Result<(), ApiError> {
        match self.forge {
            // GitHub refuses a run that is not finished, or older than 30 days.
            Forge::Github => {
                let rerun = self.newest_run(number, head).and_then(|run| self.rerun_workflow(&run));
                rerun.or_else(|_| self.edit_description(number))
            }
            // Gitea 1.25 has no API for it.
            Forge::Gitea => self.edit_description(number),
            // Retrying the pipeline would leave a job alone that has passed.
            Forge::Gitlab => self.retry_when_finished(number),
        }
    }

    /// Makes a check that has passed run again or fail, with a job's token. Returns whether it had passed.
    /// An edit by such a token starts no workflow.
    ///
    /// # Errors
    /// [`ApiError`].
    pub fn end_passed_check(&self, number: u64, head: &ObjectId) -> Result<bool, ApiError> {
        const REASON: &str = "An approval has expired";
        match self.forge {
            Forge::Github => {
                let run = self.newest_run(number, head)?;
                if at(&run, "/conclusion") != "success" {
                    return Ok(false);
                }
                let output = json!({"title": REASON, "summary": "Approve the pull request again."});
                let failed = json!({"name": JOB, "head_sha": head.as_str(), "conclusion": "failure", "output": output});
                self.rerun_workflow(&run)
                    .or_else(|_| self.write(Method::Post(&failed), "/check-runs"))?;
            }
            Forge::Gitlab => {
                let job = self.newest_job(number)?;
                if at(&job, "/status") != "success" {
                    return Ok(false);
                }
                self.retry_job(&job)?;
            }
            Forge::Gitea => {
                let combined = self.get_existing(&format!("/commits/{head}/status"))?;
                let check = items(at(&combined, "/statuses"))
                    .find(|status| at(status, "/context") == GITEA_CHECK);
                if check.is_none_or(|check| at(check, "/status") != "success") {
                    return Ok(false);
                }
                let failed =
                    json!({"context": GITEA_CHECK, "state": "failure", "description": REASON});
                self.write(Method::Post(&failed), &format!("/statuses/{head}"))?;
            }
        }
        Ok(true)
    }

    /// On GitLab, the login of whoever caused a pipeline.
    pub fn starter_of_pipeline(&self, id: &str) -> Option<String> {
        let pipeline =
            self.get_existing(&format!("/pipelines/{}", id.parse::<u64>().ok()?)).ok()?;
        at(&pipeline, "/user/username").as_str().map(str::to_owned)
    }

    /// Null if the commit has none.
    fn newest_run(&self, number: u64, head: &ObjectId) -> Result<Value, ApiError> {
        let runs =
            format!("/actions/workflows/countersign.yml/runs?event=pull_request&head_sha={head}");
        let runs = self.get_newest(&runs)?;
        // Two pull requests can be at one commit. The runs of a fork name none.
        let run = items(at(&runs, "/workflow_runs")).find(|run| {
            let mut requests = items(at(run, "/pull_requests")).peekable();
            requests.peek().is_none() || requests.any(|request| at(request, "/number") == number)
        });
        Ok(run.cloned().unwrap_or_default())
    }

    fn rerun_workflow(&self, run: &Value) -> Result<(), ApiError> {
        self.write(Method::Post(&json!({})), &format!("/actions/runs/{}/rerun", id_of(run)?))
    }

    /// The workflow also runs for the event `edited`, whose sender is never taken for an author.
    fn edit_description(&self, number: u64) -> Result<(), ApiError> {
        let path = format!("/pulls/{number}");
        let request = self.get_existing(&path)?;
        let old = at(&request, "/body").as_str().unwrap_or_default();
        let new =
            old.strip_suffix(EDIT_MARK).map_or_else(|| format!("{old}{EDIT_MARK}"), str::to_owned);
        self.write(Method::Patch(&json!({"body": new})), &path)
    }

    /// Null if the merge request's newest pipeline lacks the check.
    fn newest_job(&self, number: u64) -> Result<Value, ApiError> {
        let request = self.get_existing(&format!("/merge_requests/{number}"))?;
        let pipeline = id_of(at(&request, "/head_pipeline"))?;
        let jobs = self.get_existing(&format!("/pipelines/{pipeline}/jobs?per_page=100"))?;
        Ok(items(&jobs).find(|job| at(job, "/name") == JOB).cloned().unwrap_or_default())
    }

    fn retry_when_finished(&self, number: u64) -> Result<(), ApiError> {
        for _ in 0..POLLS {
            let job = self.newest_job(number)?;
            match at(&job, "/status").as_str() {
                // It has not read the records yet.
                Some("created" | "pending" | "preparing" | "waiting_for_resource") => return Ok(()),
                Some("running" | "canceling") => self.client.wait(POLL_SECONDS)?,
                _ => return self.retry_job(&job),
            }
        }
        Err(ApiError::NoAnswer("the previous run has not finished".to_owned()))
    }

    fn retry_job(&self, job: &Value) -> Result<(), ApiError> {
        self.write(Method::Post(&json!({})), &format!("/jobs/{}/retry", id_of(job)?))
    }
}

fn id_of(run: &Value) -> Result<u64, ApiError> {
    at(run, "/id")
        .as_u64()
        .ok_or_else(|| ApiError::NoAnswer("the check has not run for the newest commit".to_owned()))
}
