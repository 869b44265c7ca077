//! Finds the rules of the protected branch for a checkout that is behind them. The check uses those,
//! so an approval under the checkout's own policies would never count.

use std::time::Duration;

use countersign_change::request::{
    RemoteBranches, RequestError, WorkTree, is_git_or_ci_config, is_protected,
    protected_remote_tip, protected_tip,
};
use countersign_project::files::Scratch;
use countersign_project::git::ObjectId;
use countersign_project::trusted::{Trusted, read_settings};

use crate::Session;
use crate::session::checkout;

const GIT_TIMEOUT: Duration = Duration::from_secs(60);

/// The rules of the protected branch, if it has changed them since the checked-out branch left it.
/// With `fetches`, the remote is asked first. Whatever fails leaves the checkout's rules in use.
pub fn newer(fetches: bool, session: &mut Session<'_>) -> Option<Scratch> {
    if session.trusted.is_some() {
        return None;
    }
    let tree = checkout::open(GIT_TIMEOUT, session).ok()?;
    let repository = tree.repository();
    let known = protected_remote_tip(&tree).ok()??;
    if repository.head_branch().ok()?.is_some_and(|own| is_protected(&tree, &own).unwrap_or(true)) {
        return None;
    }
    let tip = fetches.then(|| fetch_tip(&tree).ok()).flatten().unwrap_or(known);
    let left = repository.merge_base(&repository.head().ok()??, &tip).ok()??;
    let (config, _) = read_settings(&session.project().ok()?).ok()?;
    let rules =
        tree.changed_rules(&repository.differences(&left, &tip).ok()?, &tip, &config).ok()?;
    rules.iter().find(|one| !is_git_or_ci_config(&one.path))?;
    let files = checkout::extract_rules(&tree, &tip, session).ok()?;
    Trusted::load(files.path()).ok()?;
    session.note("The protected branch has a newer configuration, which is used; `--trusted .` uses the configuration of this branch.");
    Some(files)
}

/// The rules of the protected branch as this clone knows it. `None` if `--trusted` names the rules, or
/// if no such branch has any.
pub fn current(session: &mut Session<'_>) -> Option<Trusted> {
    if session.trusted.is_some() {
        return None;
    }
    let tree = checkout::open(GIT_TIMEOUT, session).ok()?;
    let tip = protected_tip(&tree).ok()??;
    Trusted::load(checkout::extract_rules(&tree, &tip, session).ok()?.path()).ok()
}

pub(crate) fn fetch_tip(tree: &WorkTree) -> Result<ObjectId, RequestError> {
    let branches = RemoteBranches::list(tree)?;
    let tip = branches.protected()?.head;
    tree.repository().fetch_commits(&branches.remote, &[&tip])?;
    Ok(tip)
}
