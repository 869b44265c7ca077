//! What jobs ask of a forge about pull requests, and tell it.
//!
//! Sources: GitHub's OpenAPI description; `lib/api/notes.rb` and `commits.rb` of GitLab;
//! `routers/api/v1/repo/commits.go` of Gitea.

use std::collections::BTreeSet;

use countersign_project::git::ObjectId;
use serde_json::{Value, json};

use super::http::Method;
use super::{Api, ApiError, at, items};
use crate::pipeline::Forge;

/// Begins our comment, so that the next run finds it.
pub const COMMENT_MARK: &str = "<!-- countersign -->";
/// The id of the user that the jobs of Gitea and Forgejo are.
const GITEA_ACTIONS_USER: i64 = -2;
/// How often and how many seconds apart a pull request is looked at that merges automatically.
const MERGE_POLLS: u32 = 60;
const MERGE_POLL_SECONDS: u64 = 10;

impl Api {
    /// Replaces our comment on a pull request, or adds the first. `text` begins with [`COMMENT_MARK`].
    ///
    /// # Errors
    /// [`ApiError`].
    pub fn post_comment(&self, number: u64, text: &str) -> Result<(), ApiError> {
        self.write_comment(number, text, self.find_own_comment(number, COMMENT_MARK)?)
    }

    /// Replaces the comment `earlier`, or adds one.
    pub(super) fn write_comment(
        &self,
        number: u64,
        text: &str,
        earlier: Option<u64>,
    ) -> Result<(), ApiError> {
        let list = self.comments_of(number);
        let body = match self.forge {
            Forge::Github | Forge::Gitea => json!({"body": text}),
            // GitLab would run a line that begins with a slash as a quick action.
            Forge::Gitlab => json!({"body": text.replace("\n/", "\n /")}),
        };
        match (earlier, self.forge) {
            (None, _) => self.write(Method::Post(&body), &list),
            (Some(id), Forge::Gitlab) => self.write(Method::Put(&body), &format!("{list}/{id}")),
            (Some(id), Forge::Github | Forge::Gitea) => {
                self.write(Method::Patch(&body), &format!("/issues/comments/{id}"))
            }
        }
    }

    /// The newest commit of a pull request, if the forge says.
    pub fn head_of_request(&self, number: u64) -> Option<String> {
        let (list, pointer) = match self.forge {
            Forge::Github | Forge::Gitea => ("pulls", "/head/sha"),
            Forge::Gitlab => ("merge_requests", "/sha"),
        };
        let request = self.get_existing(&format!("/{list}/{number}")).ok()?;
        at(&request, pointer).as_str().map(str::to_owned)
    }

    /// On GitLab, the login of whoever opened a merge request. A job's own token may read that.
    pub fn opener_of_request(&self, number: u64) -> Option<String> {
        let request = self.get_existing(&format!("/merge_requests/{number}")).ok()?;
        at(&request, "/author/username").as_str().map(str::to_owned)
    }

    fn comments_of(&self, number: u64) -> String {
        match self.forge {
            Forge::Github | Forge::Gitea => format!("/issues/{number}/comments"),
            Forge::Gitlab => format!("/merge_requests/{number}/notes"),
        }
    }

    /// Anybody can write the mark, and could edit the review later if it went into their comment.
    pub(super) fn find_own_comment(
        &self,
        number: u64,
        mark: &str,
    ) -> Result<Option<u64>, ApiError> {
        let (pointer, own_author) = match self.forge {
            Forge::Github => ("/user/type", json!("Bot")),
            Forge::Gitea if mark == COMMENT_MARK => ("/user/id", json!(GITEA_ACTIONS_USER)),
            // The applier's repository has the token of an account.
            Forge::Gitea => ("/user/id", at(&self.read_pages("user", 1)?, "/id").clone()),
            Forge::Gitlab => ("/author/id", at(&self.read_pages("user", 1)?, "/id").clone()),
        };
        let is_own = |comment: &&Value| {
            comment.pointer(pointer) == Some(&own_author)
                && at(comment, "/body").as_str().is_some_and(|body| body.starts_with(mark))
        };
        let comments = self.get_existing(&format!("{}?per_page=100", self.comments_of(number)))?;
        Ok(items(&comments).filter(is_own).filter_map(|comment| at(comment, "/id").as_u64()).max())
    }

    /// The numbers of the pull requests whose merge ends in this commit, if the forge says.
    pub fn requests_merged_as(&self, commit: &ObjectId) -> BTreeSet<u64> {
        if self.forge != Forge::Gitea {
            return self.merged_requests_of(commit).unwrap_or_default();
        }
        let request = self.get_existing(&format!("/commits/{commit}/pull")).unwrap_or_default();
        at(&request, "/number").as_u64().into_iter().collect()
    }

    /// The numbers of the merged pull requests that brought a commit, which tell what was rebased
    /// together; none for a direct push.
    ///
    /// # Errors
    /// [`ApiError`].
    pub fn merged_requests_of(&self, commit: &ObjectId) -> Result<BTreeSet<u64>, ApiError> {
        let (list, number) = match self.forge {
            Forge::Github => ("pulls", "/number"),
            Forge::Gitlab => ("merge_requests", "/iid"),
            // The set-up allows only merges that make one commit.
            Forge::Gitea => return Ok(BTreeSet::new()),
        };
        let commits = if self.forge == Forge::Gitlab { "/repository/commits" } else { "/commits" };
        let requests = self.get_existing(&format!("{commits}/{commit}/{list}"))?;
        let merged = items(&requests).filter(|request| {
            at(request, "/state") == "merged" || !at(request, "/merged_at").is_null()
        });
        Ok(merged.filter_map(|request| at(request, number).as_u64()).collect())
    }

    /// On GitHub, waits up to ten minutes for an automatic merge. Returns whether a workflow's token has
    /// merged the pull request, which starts no other workflow.
    ///
    /// # Errors
    /// [`ApiError`].
    pub fn wait_for_merge_by_workflow(&self, number: u64) -> Result<bool, ApiError> {
        for _ in 0..MERGE_POLLS {
            let request = self.get_existing(&format!("/pulls/{number}"))?;
            if at(&request, "/merged") == true || at(&request, "/auto_merge").is_null() {
                return Ok(at(&request, "/merged_by/login") == "github-actions[bot]");
            }
            self.client.wait(MERGE_POLL_SECONDS)?;
        }
        Ok(false)
    }

    /// On GitHub, starts the workflow that applies the merges into `branch`.
    ///
    /// # Errors
    /// [`ApiError`].
    pub fn start_applier(&self, branch: &str) -> Result<(), ApiError> {
        let path = "/actions/workflows/countersign-merged.yml/dispatches";
        self.write(Method::Post(&json!({"ref": branch})), path)
    }
}
