//! Commits plan folders with their signatures and pushes them to their branch. The rest of the work
//! tree and the index is left untouched.

use std::collections::BTreeSet;

use countersign_project::attestations::changes_in;
use countersign_project::files;
use countersign_project::git::{
    CommitAuthor, CreatedCommit, Edit, NewCommit, ObjectId, RefName, RefUpdate, Remote, Repository,
    UpdateError,
};

use super::WorkTree;
use super::error::RequestError;
use super::protected::is_protected;

/// Maximum size of a file in a plan's folder, in bytes.
const MAX_FILE_SIZE: u64 = 1 << 30;

/// Whose address a commit has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Identity {
    /// The one that Git is configured with.
    User,
    /// One that bots ignore: see [`Repository::commit_ignored_by_bots`].
    Countersign,
    /// The one that Git is configured with, and no mark for bots. They leave a branch with such a
    /// commit alone, so that their next update does not drop a rejection.
    Rejecter,
}

/// Where plan folders are pushed.
#[derive(Clone, Debug)]
pub struct Destination {
    /// The remote.
    pub remote: Remote,
    /// Its branch.
    pub branch: RefName,
    /// The parent of the new commit.
    pub parent: ObjectId,
}

/// A commit that was pushed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PublishedCommit {
    /// Its full id.
    pub commit: String,
    /// The branch's short name.
    pub branch: String,
}

impl Destination {
    /// Where the checked-out branch is pushed to.
    ///
    /// # Errors
    /// [`RequestError`], also if no branch is checked out.
    pub fn from_checkout(tree: &WorkTree) -> Result<Self, RequestError> {
        let repository = tree.repository();
        let branch = repository.head_branch()?.ok_or(RequestError::Detached)?;
        let parent = repository.head()?.ok_or(RequestError::Unborn)?;
        const PUSH_DEFAULT: &str = "remote.pushdefault";
        let of = |member: &str| format!("branch.{}.{member}", branch.short());
        let [remote, merge, push] = ["remote", "merge", "pushremote"].map(of);
        let mut settings = repository.config_values(&[&remote, &merge, &push, PUSH_DEFAULT])?;
        let upstream = settings.remove(&remote).filter(|name| name != ".");
        let elsewhere = settings.remove(&push).or_else(|| settings.remove(PUSH_DEFAULT));
        let elsewhere = elsewhere.filter(|name| Some(name) != upstream.as_ref());
        // The upstream branch may have a different name. A branch created from the protected branch
        // has that as its upstream, but must not be pushed to it.
        let merge: Option<RefName> =
            settings.remove(&merge).map(|name| name.parse()).transpose()?;
        let default = repository.default_remote()?.to_string();
        let to = match (merge, &upstream, &elsewhere) {
            (Some(name), Some(remote), None)
                if *remote != default || name == branch || !is_protected(tree, &name)? =>
            {
                name
            }
            (Some(_) | None, _, _) => branch,
        };
        let remote = elsewhere.or(upstream).unwrap_or(default);
        Ok(Self { remote: remote.parse()?, branch: to, parent })
    }
}

/// Commits the `plans/NAME` folders and their change from the work tree, and pushes the commit. Returns `None` if
/// they are already committed.
///
/// # Errors
/// [`RequestError`]. The branch is unchanged, unless the push succeeded and its response was lost.
pub fn publish(
    tree: &WorkTree,
    names: &[String],
    to: &Destination,
    description: (&str, Identity),
) -> Result<Option<PublishedCommit>, RequestError> {
    let repository = tree.repository();
    let top = files::open_folder(tree.top())?;
    let mut edits = Vec::new();
    for name in with_their_changes(tree, names)? {
        let folder = format!("{}plans/{name}", tree.prefix());
        for difference in repository.work_tree_changes(&to.parent, Some(&folder))? {
            let path = difference.path;
            edits.push(match top.read_below(&path, MAX_FILE_SIZE)? {
                Some(bytes) => Edit::Put { path, bytes, executable: false },
                None => Edit::Remove { path },
            });
        }
    }
    if edits.is_empty() {
        return Ok(None);
    }
    let CreatedCommit { commit, blobs } = push_commit(repository, to, edits.clone(), description)?;
    if repository.head()?.as_ref() == Some(&to.parent) {
        let branch = repository.head_branch()?;
        repository.move_head(branch.as_ref(), &to.parent, &commit, "countersign: push plans")?;
        repository.stage(&edits, &blobs)?;
    }
    Ok(Some(PublishedCommit {
        commit: commit.as_str().to_owned(),
        branch: to.branch.short().to_owned(),
    }))
}

/// The names of plans in the work tree, and those of the changes that list them.
///
/// # Errors
/// The work tree cannot be read.
pub fn with_their_changes(
    tree: &WorkTree,
    plans: &[String],
) -> Result<BTreeSet<String>, RequestError> {
    let mut names = BTreeSet::from_iter(plans.iter().cloned());
    let directory = files::open_folder(tree.top())?.folder(&format!("{}plans", tree.prefix()));
    for (_, change) in directory.iter().flat_map(changes_in) {
        let content = change.content();
        if content.plans.keys().any(|plan| names.contains(plan.as_str())) {
            names.insert(content.name.to_string());
        }
    }
    Ok(names)
}

/// Pushes one commit with these edits. Changes no ref, index or file of the clone.
///
/// # Errors
/// [`RequestError`]. The branch is unchanged, unless the push succeeded and its response was lost.
pub fn push_commit(
    repository: &Repository,
    to: &Destination,
    edits: Vec<Edit>,
    (subject, identity): (&str, Identity),
) -> Result<CreatedCommit, RequestError> {
    // Without this mark, Dependabot stops updating a branch that has commits of others.
    let is_dependabot =
        to.branch.short().starts_with("dependabot") && identity != Identity::Rejecter;
    let message = format!("{subject}{}", if is_dependabot { "\n\n[dependabot skip]" } else { "" });
    let author = CommitAuthor::countersign();
    let new = NewCommit { parent: Some(&to.parent), edits, author, message };
    let made = match identity {
        Identity::Countersign => repository.commit_ignored_by_bots(&new)?,
        Identity::User | Identity::Rejecter => repository.commit(&new)?,
    };
    let expected = repository.remote_ref(&to.remote, &to.branch)?;
    // Do not overwrite remote commits that the checkout lacks.
    if let Some(there) = &expected
        && !(repository.contains(there)? && repository.is_ancestor(there, &to.parent)?)
    {
        return Err(RequestError::Moved(to.branch.short().to_owned()));
    }
    let update = RefUpdate { name: to.branch.clone(), expected, new: made.commit.clone() };
    let branch = to.branch.short().to_owned();
    match repository.update_remote_ref(&to.remote, update) {
        Ok(()) => Ok(made),
        Err(UpdateError::Moved) => Err(RequestError::Moved(branch)),
        Err(UpdateError::Contended(why) | UpdateError::Failed(why)) => {
            Err(RequestError::NotPushed(branch, why))
        }
    }
}
