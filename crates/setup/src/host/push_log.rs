//! Asks GitHub who has pushed to a branch. The other Git hosts tell a job no such log.
//!
//! Source: GitHub's OpenAPI description, "List repository activities".

use countersign_change::request::LoggedPush;
use serde_json::Value;

use super::{Api, at, encode, items};
use crate::pipeline::Forge;

/// Who pushes with the token of a workflow.
const WORKFLOW_LOGIN: &str = "github-actions[bot]";

impl Api {
    /// The newest pushes to the branch of a pull request since the branch was created, oldest first.
    /// Empty if they are not known.
    pub fn pushes_to(&self, branch: &str, opener: Option<&str>) -> Vec<LoggedPush> {
        if self.forge != Forge::Github {
            return Vec::new();
        }
        let name = encode(&format!("refs/heads/{branch}"));
        let log = self.get_newest(&format!("/activity?ref={name}&direction=desc&per_page=100"));
        let mut pushes = log.ok().and_then(|log| read_log(&log)).unwrap_or_default();
        // Anybody can let a workflow push their edit to the pull request of somebody else.
        if opener != Some(WORKFLOW_LOGIN) {
            pushes.retain(|push| push.pusher != WORKFLOW_LOGIN);
        }
        pushes
    }
}

/// Reads a log that has the newest entry first. `None` if an entry names nobody, as for a deploy key.
fn read_log(log: &Value) -> Option<Vec<LoggedPush>> {
    let mut pushes = Vec::new();
    let mut entries = items(log).peekable();
    while let Some(entry) = entries.next() {
        let is_creation = at(entry, "/activity_type") == "branch_creation";
        // Whoever restores a deleted branch has not pushed its edits.
        let is_restored = |deletion: &&Value| at(deletion, "/before") == at(entry, "/after");
        if is_creation && entries.next_if(is_restored).is_some() {
            continue;
        }
        let commit = |member: &str| at(entry, member).as_str()?.parse().ok();
        pushes.push(LoggedPush {
            pusher: at(entry, "/actor/login").as_str()?.to_owned(),
            before: if is_creation { None } else { Some(commit("/before")?) },
            after: commit("/after")?,
        });
        // What is older belongs to another branch of this name.
        if is_creation {
            break;
        }
    }
    pushes.reverse();
    Some(pushes)
}
