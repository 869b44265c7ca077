//! Reads the pull request or push that triggered a CI job. Sources: GitHub Actions, "Default
//! environment variables" and "Webhook events and payloads"; GitLab CI/CD, "Predefined variables".

use std::path::PathBuf;

use countersign_change::request::Trigger;
use countersign_core::document::exit_code::Code;
use countersign_project::files;
use countersign_project::workflow_error::WorkflowError;
use countersign_setup::host::{Api, JOB_TOKEN};
use countersign_terminal::session::Session;
use serde_json::Value;

/// The size limit for an event file.
const MAX_EVENT_BYTES: u64 = 32 << 20;

/// The event that triggered the job. Fields that the CI service does not provide are `None`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct CiEvent {
    /// Whether this runs in a job at all.
    pub(super) is_job: bool,
    /// The repository's default branch.
    pub(super) default_branch: Option<String>,
    /// Whether somebody has started the job to try the newest merge again. GitLab cannot ask which.
    pub(super) retries_newest: bool,
    /// The commit that the protected branch is, or was, at.
    pub(super) base: Option<String>,
    /// The name of the protected branch, if its commit is not provided.
    pub(super) target: Option<String>,
    /// The branch that the pull request is to be merged into.
    pub(super) merges_into: Option<String>,
    /// The pull request's web address.
    pub(super) url: Option<String>,
    /// The pull request's number, if it belongs to the job's repository.
    pub(super) number: Option<u64>,
    /// The pull request's branch.
    pub(super) branch: Option<String>,
    /// The commit that this branch is at.
    pub(super) head: Option<String>,
    /// The login of the pull request's author.
    pub(super) author: Option<String>,
    /// The login of whoever started the pull request's pipeline, on GitLab.
    pub(super) pusher: Option<String>,
    /// The login of whoever caused the pull request's event, and what they did.
    pub(super) sender: Option<(String, Trigger)>,
    /// The pull request's target project, if the job runs in a different one.
    pub(super) upstream_project: Option<String>,
    /// Whether this is a merge queue group, whose branch belongs to the CI service.
    pub(super) is_queue: bool,
    /// Whether the branch is in another repository, which this job cannot push to.
    pub(super) is_fork: bool,
    /// Whether the branch has moved on since this event, or is gone.
    pub(super) is_late: bool,
    /// File that the service shows as the summary of the job.
    pub(super) summary: Option<PathBuf>,
    /// What the comment has to say besides the result of the check.
    pub(super) warnings: Vec<String>,
    /// Whether lines like `::error file=…::` become annotations.
    pub(super) annotates: bool,
}

impl CiEvent {
    /// Reads the environment, and the event file that it names.
    pub(super) fn read(session: &Session<'_, '_>) -> Result<Self, WorkflowError> {
        let variable = |name: &str| session.environment(name);
        if let Some(path) = variable("GITHUB_EVENT_PATH") {
            let bytes = files::read_path(&session.path(&PathBuf::from(path)), MAX_EVENT_BYTES)?;
            let event: Value = serde_json::from_slice(&bytes).map_err(|error| {
                WorkflowError::from_error(Code::Error, &error)
                    .because("GITHUB_EVENT_PATH is not a JSON file")
            })?;
            let summary = variable("GITHUB_STEP_SUMMARY").map(PathBuf::from);
            return Ok(Self {
                is_job: true,
                summary,
                annotates: true,
                ..Self::from_github(&event)
            });
        }
        if variable("GITLAB_CI").is_some() {
            return Ok(Self {
                is_job: true,
                default_branch: variable("CI_DEFAULT_BRANCH"),
                retries_newest: variable("CI_PIPELINE_SOURCE")
                    .is_some_and(|source| source == "web"),
                ..Self::from_gitlab(&variable)
            });
        }
        Ok(Self::default())
    }

    /// GitLab's variables do not say who opened a merge request, so this asks its API.
    pub(super) fn find_opener(&mut self, session: &mut Session<'_, '_>) {
        if self.pusher.is_some()
            && let Some(number) = self.number
            && let Some(api) = Api::of_job(session.context())
        {
            self.author = api.opener_of_request(number);
            if self.author.is_none() {
                let warning = format!(
                    "GitLab did not say who opened this merge request, so that person's approval may count. Check {JOB_TOKEN}, and run the job again."
                );
                session.warn(&warning);
                self.warnings.push(warning);
            }
        }
    }

    /// GitLab tells a retried job who has retried it. That is an approver, so this asks who has pushed.
    /// Without an answer, the record of pushes shows that the edits are older than the retry.
    pub(super) fn forget_who_retried(&mut self, session: &Session<'_, '_>) {
        if self.pusher.is_some()
            && let Some(pipeline) = session.environment("CI_PIPELINE_ID")
            && let Some(api) = Api::of_job(session.context())
            && let Some(login) = api.starter_of_pipeline(&pipeline)
        {
            self.sender = Some((login.clone(), Trigger::Push { before: None }));
            self.pusher = Some(login);
        }
    }

    /// The payload of `pull_request`, `merge_group` or `push`.
    fn from_github(event: &Value) -> Self {
        let text = |pointer: &str| {
            let text = event.pointer(pointer).and_then(Value::as_str);
            text.filter(|text| !is_empty_or_zero(text)).map(str::to_owned)
        };
        let of_request = event.get("pull_request").is_some();
        let repositories = ["/pull_request/head/repo/full_name", "/repository/full_name"].map(text);
        // The `base_sha` of a group is the entry ahead in the queue, which may not be approved.
        let target = text("/merge_group/base_ref");
        // Gitea and Forgejo say `synchronized`, and do not say where the branch was.
        let trigger = match event.get("action").and_then(Value::as_str) {
            Some("opened" | "synchronize" | "synchronized") => {
                Trigger::Push { before: text("/before").and_then(|id| id.parse().ok()) }
            }
            Some(_) | None => Trigger::Other,
        };
        Self {
            default_branch: text("/repository/default_branch"),
            number: event.get("number").and_then(Value::as_u64),
            sender: text("/sender/login").filter(|_| of_request).map(|login| (login, trigger)),
            base: text("/pull_request/base/sha")
                .or_else(|| text("/merge_group/base_sha"))
                .or_else(|| text("/before")),
            target: target.map(|name| name.strip_prefix("refs/heads/").unwrap_or(&name).to_owned()),
            merges_into: text("/pull_request/base/ref"),
            url: text("/pull_request/html_url"),
            branch: text("/pull_request/head/ref"),
            head: text("/pull_request/head/sha"),
            author: text("/pull_request/user/login"),
            is_queue: event.get("merge_group").is_some(),
            is_fork: of_request && repositories[0] != repositories[1],
            ..Self::default()
        }
    }

    fn from_gitlab(variable: &dyn Fn(&str) -> Option<String>) -> Self {
        let first = |names: &[&str]| {
            let mut found = names.iter().filter_map(|name| variable(name));
            found.find(|text| !is_empty_or_zero(text))
        };
        // A train is a merge queue. With squash, it does not even contain the request's commits.
        if variable("CI_MERGE_REQUEST_EVENT_TYPE").is_some_and(|kind| kind == "merge_train") {
            let target = variable("CI_MERGE_REQUEST_TARGET_BRANCH_NAME");
            return Self { target, is_queue: true, ..Self::default() };
        }
        let source = variable("CI_MERGE_REQUEST_SOURCE_PROJECT_PATH");
        let of_request = variable("CI_MERGE_REQUEST_IID").is_some();
        let base = match of_request {
            // Set only in merged results pipelines.
            true => first(&["CI_MERGE_REQUEST_TARGET_BRANCH_SHA"]),
            false => first(&["CI_COMMIT_BEFORE_SHA"]),
        };
        let target = variable("CI_MERGE_REQUEST_TARGET_BRANCH_NAME").filter(|_| base.is_none());
        let pusher = variable("GITLAB_USER_LOGIN").filter(|_| of_request);
        let upstream_project = variable("CI_MERGE_REQUEST_PROJECT_PATH")
            .filter(|project| Some(project) != variable("CI_PROJECT_PATH").as_ref());
        // In a fork, the same number is that of another merge request.
        let number = variable("CI_MERGE_REQUEST_IID").filter(|_| upstream_project.is_none());
        Self {
            number: number.and_then(|number| number.parse().ok()),
            // `CI_COMMIT_BEFORE_SHA` is always zero in the pipeline of a merge request.
            sender: pusher.clone().map(|login| (login, Trigger::Push { before: None })),
            base,
            target,
            merges_into: variable("CI_MERGE_REQUEST_TARGET_BRANCH_NAME"),
            url: variable("CI_MERGE_REQUEST_PROJECT_URL")
                .zip(variable("CI_MERGE_REQUEST_IID"))
                .map(|(project, number)| format!("{project}/-/merge_requests/{number}")),
            branch: variable("CI_MERGE_REQUEST_SOURCE_BRANCH_NAME"),
            head: first(&["CI_MERGE_REQUEST_SOURCE_BRANCH_SHA", "CI_COMMIT_SHA"]),
            pusher,
            upstream_project,
            is_fork: of_request && source != variable("CI_PROJECT_PATH"),
            ..Self::default()
        }
    }
}

/// Whether `text` is empty or the all-zero commit id.
fn is_empty_or_zero(text: &str) -> bool {
    text.bytes().all(|letter| letter == b'0')
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn reads_base_branch_and_author_from_github() {
        let event = json!({
            "repository": {"full_name": "shop/web"},
            "pull_request": {
                "base": {"sha": "b", "ref": "main"}, "user": {"login": "Bob"},
                "head": {"sha": "h", "ref": "more", "repo": {"full_name": "shop/web"}},
            },
        });
        let found = CiEvent::from_github(&event);
        let text = |text: &str| Some(text.to_owned());
        assert_eq!((found.base, found.branch), (text("b"), text("more")));
        assert_eq!((found.head, found.author, found.is_fork), (text("h"), text("Bob"), false));
        let mut fork = event;
        fork["pull_request"]["head"]["repo"]["full_name"] = json!("mallory/web");
        assert!(CiEvent::from_github(&fork).is_fork);
        // The repository of a fork may be gone.
        fork["pull_request"]["head"]["repo"] = Value::Null;
        assert!(CiEvent::from_github(&fork).is_fork);
        let push = CiEvent::from_github(&json!({"before": "b", "after": "a"}));
        assert_eq!((push.base, push.is_fork), (text("b"), false));
        let queue =
            CiEvent::from_github(&json!({"merge_group": {"base_sha": "b", "head_sha": "h"}}));
        assert_eq!((queue.base, queue.branch, queue.is_queue), (text("b"), None, true));
    }

    #[test]
    fn reads_gitlab_variables() {
        let all = |more: &'static [(&str, &str)]| {
            move |name: &str| {
                let found = more.iter().find(|(known, _)| *known == name);
                found.map(|(_, value)| (*value).to_owned())
            }
        };
        let found = CiEvent::from_gitlab(&all(&[
            ("CI_MERGE_REQUEST_IID", "1"),
            ("CI_MERGE_REQUEST_TARGET_BRANCH_NAME", "main"),
            ("CI_MERGE_REQUEST_SOURCE_BRANCH_NAME", "more"),
            ("CI_MERGE_REQUEST_SOURCE_PROJECT_PATH", "mallory/web"),
            ("CI_PROJECT_PATH", "shop/web"),
            ("CI_COMMIT_SHA", "h"),
        ]));
        assert_eq!((found.base.as_deref(), found.head.as_deref()), (None, Some("h")));
        assert!(found.is_fork && found.target.as_deref() == Some("main"));
        let push = CiEvent::from_gitlab(&all(&[("CI_COMMIT_BEFORE_SHA", "b")]));
        assert_eq!((push.base.as_deref(), push.is_fork), (Some("b"), false));
    }
}
