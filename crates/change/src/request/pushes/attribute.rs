//! Decides whose the edits are that no earlier job has seen.
//!
//! They are those of whoever caused this job, unless the event shows that they were there before:
//! then the job of their push was skipped or cancelled, or their record is gone. The Git host's log
//! of pushes then takes the place of the missing jobs. Without a log, such edits stay unclaimed, and
//! anybody may be their author, until a person answers for them.

use countersign_project::config::Requests;
use countersign_project::git::{ObjectId, Repository};

use super::RequestId;
use super::record::{Edits, Head, Push, PushRecord};
use super::versions::Version;
use crate::request::{RequestError, WorkTree};

/// Who pushes with the token of a workflow.
const WORKFLOW_LOGINS: [&str; 3] = ["github-actions[bot]", "gitea-actions", "forgejo-actions"];

/// What a forge tells a job about a pull request.
#[derive(Clone, Debug)]
pub struct RequestEvent {
    /// The request.
    pub request: RequestId,
    /// The login of whoever opened it. GitLab names them only through its API.
    pub opener: Option<String>,
    /// The login of whoever caused the event.
    pub sender: String,
    /// What they did.
    pub trigger: Trigger,
    /// The commit that the request's branch is at.
    pub head: ObjectId,
    /// The tip of the protected branch.
    pub protected: ObjectId,
}

/// What caused a job.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Trigger {
    /// The request was opened or pushed to. GitLab reports every pipeline like this.
    Push {
        /// The commit that the branch was at. Only GitHub says so.
        before: Option<ObjectId>,
    },
    /// Something that moves no branch, such as a new title.
    Other,
}

/// A push to the branch of a request, as the Git host has logged it.
#[derive(Clone, Debug)]
pub struct LoggedPush {
    /// A login.
    pub pusher: String,
    /// The commit that the branch was at; `None` if the push has created the branch.
    pub before: Option<ObjectId>,
    /// The commit that was pushed.
    pub after: ObjectId,
}

impl PushRecord {
    /// This record with an event. `read_log` is asked only about edits that the event may not have brought.
    pub(super) fn with_event(
        mut self,
        tree: &WorkTree,
        event: &RequestEvent,
        read_log: &dyn Fn() -> Vec<LoggedPush>,
        settings: &Requests,
    ) -> Result<Self, RequestError> {
        let mut without_log = self.clone();
        without_log.add_event(tree, event, settings)?;
        let follows_checked_commit = matches!(&event.trigger, Trigger::Push { before: Some(before) }
            if self.heads.iter().any(|head| head.commit == before.as_str()));
        let is_certain = follows_checked_commit || without_log.pushes.len() == self.pushes.len();
        if is_certain && without_log.unclaimed_at(event.head.as_str()).next().is_none() {
            return Ok(without_log);
        }
        let mut log = read_log();
        // Later pushes have jobs of their own.
        if let Some(last) = log.iter().rposition(|push| push.after == event.head) {
            log.truncate(last + 1);
        }
        // Without the commit before a push, its pusher would answer for the edits of others.
        let has_all_commits = log
            .iter()
            .flat_map(|push| push.before.iter().chain([&push.after]))
            .all(|commit| obtain(tree.repository(), commit));
        if log.is_empty() || !has_all_commits {
            return Ok(without_log);
        }
        for LoggedPush { pusher, before, after } in log {
            let trigger = Trigger::Push { before };
            let missed = RequestEvent { sender: pusher, trigger, head: after, ..event.clone() };
            self.add_event(tree, &missed, settings)?;
        }
        self.add_event(tree, event, settings)?;
        Ok(self)
    }

    /// Adds what is new in the request. An event that was added before changes nothing.
    fn add_event(
        &mut self,
        tree: &WorkTree,
        event: &RequestEvent,
        settings: &Requests,
    ) -> Result<(), RequestError> {
        if event.opener.is_some() {
            self.opener.clone_from(&event.opener);
        }
        let version = Version::at(tree, &event.protected, &event.head)?;
        let unexplained = self.unexplained(&version, tree)?;
        let has_new_edits = !unexplained.is_empty();
        let mut claimed = unexplained.clone();
        if has_new_edits {
            self.keep_those_of_sender(&mut claimed, &version, tree, event, settings)?;
        }
        let unclaimed =
            unexplained.into_keys().filter(|path| !claimed.contains_key(path)).collect();
        let base = version.base.to_string();
        if !claimed.is_empty() {
            self.pushes.push(Push {
                pusher: event.sender.clone(),
                base: base.clone(),
                edits: claimed,
            });
        }
        let head = Head {
            commit: event.head.to_string(),
            tree: tree.repository().tree_of(&event.head)?.to_string(),
            base,
            has_new_edits,
            known_pushes: self.pushes.len(),
            unclaimed,
        };
        match self.heads.iter_mut().find(|known| known.commit == head.commit) {
            Some(known) => *known = Head { has_new_edits: known.has_new_edits, ..head },
            None => self.heads.push(head),
        }
        Ok(())
    }

    /// The edits of a version that no recorded push has brought.
    fn unexplained(&self, version: &Version, tree: &WorkTree) -> Result<Edits, RequestError> {
        let mut open = version.unexplained(tree, &self.pushes)?;
        // When the request below a stacked one is merged, the same commits make a smaller edit.
        for head in self.heads.iter().filter(|head| head.base != version.base.as_str()) {
            let mut seen = open.clone();
            seen.retain(|path, edit| {
                let pushes = self.pushes.iter().take(head.known_pushes);
                let mut pushed = pushes.filter_map(|push| push.edits.get(path));
                !head.unclaimed.contains(path) && pushed.any(|pushed| pushed.after == edit.after)
            });
            if !seen.is_empty() {
                let earlier = version.edits_up_to(tree, &head.commit.parse()?)?;
                open.retain(|path, edit| {
                    !seen.contains_key(path) || earlier.get(path) != Some(edit)
                });
            }
        }
        Ok(open)
    }

    /// Removes those of the new edits for which the sender of the event does not answer.
    fn keep_those_of_sender(
        &self,
        edits: &mut Edits,
        version: &Version,
        tree: &WorkTree,
        event: &RequestEvent,
        settings: &Requests,
    ) -> Result<(), RequestError> {
        let (repository, is_person) = (tree.repository(), !settings.is_bot(&event.sender));
        if is_person && self.is_opener(&event.sender) {
            return Ok(());
        }
        // Anybody can let a workflow push their edit to the pull request of somebody else.
        if WORKFLOW_LOGINS.contains(&event.sender.as_str()) && !self.is_opener(&event.sender) {
            edits.clear();
            return Ok(());
        }
        let before = match &event.trigger {
            Trigger::Push { before: Some(before) } if obtain(repository, before) => before,
            Trigger::Push { .. } => return Ok(()),
            Trigger::Other => {
                edits.clear();
                return Ok(());
            }
        };
        // An empty commit is how a person says that the edits are theirs.
        if is_person && repository.tree_of(before)? == repository.tree_of(&event.head)? {
            return Ok(());
        }
        let earlier = Version::at(tree, &event.protected, before)?;
        let missed = self.unexplained(&earlier, tree)?;
        let pushed_now = version.unexplained(tree, &[earlier.into_push()])?;
        // A person who edits a file answers for all of it. A bot reads nothing.
        edits.retain(|path, _| {
            !missed.contains_key(path) || (is_person && pushed_now.contains_key(path))
        });
        Ok(())
    }
}

impl Version {
    fn into_push(self) -> Push {
        Push { pusher: String::new(), base: self.base.to_string(), edits: self.edits }
    }
}

/// Whether the clone has a commit, or can get it. No branch has it after a force push.
fn obtain(repository: &Repository, commit: &ObjectId) -> bool {
    let fetch = || repository.fetch_commits(&repository.default_remote()?, &[commit]);
    repository.contains(commit).unwrap_or(false) || fetch().is_ok()
}
