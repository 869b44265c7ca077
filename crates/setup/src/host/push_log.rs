//! Asks GitHub or Gitea who has pushed to a pull request. GitLab is not asked: a job's own token cannot
//! read its events.
//!
//! Sources: GitHub's OpenAPI description, "List repository activities"; `services/pull/comment.go` and
//! `pull.go` of Gitea 1.25. Gitea's activity feed would not do: a job's token sees none of a private
//! repository, and people can hide theirs.

use countersign_change::request::LoggedPush;
use serde_json::Value;

use super::{Api, at, encode, items};
use crate::pipeline::Forge;

const MAX_TIMELINE_PAGES: usize = 40;
/// Gitea takes the comments on code out of each page, so a long review leaves a page empty.
const EMPTY_PAGES_AT_END: usize = 4;

impl Api {
    /// The pushes to the branch of a pull request, oldest first, as far as the Git host knows them.
    pub fn pushes_to(&self, number: u64, branch: &str) -> Vec<LoggedPush> {
        let pushes = match self.forge {
            Forge::Github => {
                let name = encode(&format!("refs/heads/{branch}"));
                let query = format!("/activity?ref={name}&direction=desc&per_page=100");
                self.get_newest(&query).ok().and_then(|log| read_activity(&log))
            }
            Forge::Gitea => self.timeline(number).and_then(|timeline| read_timeline(&timeline)),
            Forge::Gitlab => None,
        };
        pushes.unwrap_or_default()
    }

    fn timeline(&self, number: u64) -> Option<Value> {
        join_pages(|page| {
            self.get_newest(&format!("/issues/{number}/timeline?limit=50&page={page}")).ok()
        })
    }
}

/// Reads the pages of a timeline, which do not link to each other. `None` unless all were read.
fn join_pages(read_page: impl Fn(usize) -> Option<Value>) -> Option<Value> {
    let mut entries = Vec::new();
    let mut last_filled = 0;
    for number in 1..=MAX_TIMELINE_PAGES {
        let page = read_page(number)?;
        if items(&page).next().is_some() {
            entries.extend(items(&page).cloned());
            last_filled = number;
        } else if number - last_filled == EMPTY_PAGES_AT_END {
            return Some(Value::Array(entries));
        }
    }
    None
}

/// Reads GitHub's log, which has the newest entry first. `None` if an entry names nobody.
fn read_activity(log: &Value) -> Option<Vec<LoggedPush>> {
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

/// Reads Gitea's timeline, which has the oldest entry first. Its first push is that of whoever opened
/// the pull request. `None` if pushes may be gone from it.
fn read_timeline(timeline: &Value) -> Option<Vec<LoggedPush>> {
    let mut pushes: Vec<LoggedPush> = Vec::new();
    let mut was_closed = false;
    for entry in items(timeline) {
        match at(entry, "/type").as_str() {
            // Gitea deletes all pushes then, and lists their commits under whoever has changed the base.
            Some("change_target_branch") => return None,
            Some("close") => was_closed = true,
            Some("pull_push") => {
                let push: Value = serde_json::from_str(at(entry, "/body").as_str()?).ok()?;
                // A force push deletes the earlier pushes too.
                if at(&push, "/is_force_push").as_bool()? {
                    return None;
                }
                // Nobody is listed for a push to a closed pull request. The next pusher would get its edits.
                if was_closed {
                    continue;
                }
                pushes.push(LoggedPush {
                    pusher: at(entry, "/user/login").as_str()?.to_owned(),
                    before: pushes.last().map(|previous| previous.after.clone()),
                    after: items(at(&push, "/commit_ids")).last()?.as_str()?.parse().ok()?,
                });
            }
            Some(_) | None => {}
        }
    }
    Some(pushes)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn push(login: &str, is_forced: bool) -> Value {
        let body = json!({"is_force_push": is_forced, "commit_ids": ["1".repeat(40)]});
        json!({"type": "pull_push", "user": {"login": login}, "body": body.to_string()})
    }

    fn pushers(timeline: Value) -> Vec<String> {
        read_timeline(&timeline).into_iter().flatten().map(|push| push.pusher).collect()
    }

    #[test]
    fn an_empty_page_does_not_end_a_timeline() {
        let joined = join_pages(|page| match page {
            1 | 3 => Some(json!([page])),
            _ => Some(Value::Null),
        });
        assert_eq!(joined, Some(json!([1, 3])));
        assert_eq!(join_pages(|page| Some(json!([page]))), None);
    }

    #[test]
    fn a_timeline_counts_only_as_far_as_no_push_can_be_missing() {
        let (alice, bob) = (push("alice", false), push("bob", false));
        assert_eq!(pushers(json!([alice, {"type": "comment"}, bob])), ["alice", "bob"]);
        assert_eq!(pushers(json!([alice, {"type": "close"}, {"type": "reopen"}, bob])), ["alice"]);
        assert!(pushers(json!([{"type": "change_target_branch"}, bob])).is_empty());
        assert!(pushers(json!([bob, push("bob", true)])).is_empty());
    }
}
