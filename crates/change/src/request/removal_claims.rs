//! Lets only one open request remove each applied plan.
//!
//! Plans resemble each other, so Git takes a removed plan and a new one for a rename. If two requests
//! removed the same plan, the second would have a conflict. So a job first claims a plan for its branch,
//! in a ref that it updates only if nobody else has. The claims are not signed: a false one only keeps a
//! plan in the tree.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::document::ids::Label;
use countersign_project::git::{
    CommitAuthor, Edit, NewCommit, ObjectId, RefName, RefUpdate, Repository, UpdateError,
};

use super::{Destination, RemoteBranches, RequestError, WorkTree, is_plan_record, split_plan_path};

/// Each project has one ref below this.
const REFS: &str = "refs/countersign-removals";
const FILE: &str = "claims.json";
const MAX_BYTES: u64 = 16 << 20;
/// A bot opens many requests at once.
const MAX_TRIES: usize = 3;
/// More would bury the edits of a request in its diff.
const MAX_PLANS: usize = 25;

/// The branch that removes each plan, by the plan's name.
type Claims = BTreeMap<String, String>;

/// The blob of each file of each plan, by the plan's name and the file's path.
type PlanFiles = BTreeMap<String, BTreeMap<String, ObjectId>>;

/// Claims some of the `applied` plans for a branch, and returns the names of those that it may remove.
///
/// # Errors
/// Git fails, or the remote refuses the ref.
pub fn claim_removals(
    tree: &WorkTree,
    project: &Label,
    applied: &BTreeSet<String>,
    to: &Destination,
) -> Result<Vec<String>, RequestError> {
    let repository = tree.repository();
    let name: RefName = format!("{REFS}/{project}").parse()?;
    let in_request = plan_files(tree, &to.parent)?;
    for _ in 0..MAX_TRIES {
        // The claims are read first, so that the branches are at least as new as they are.
        let expected = repository.remote_ref(&to.remote, &name)?;
        let stored = read_claims(repository, expected.as_ref(), to)?;
        let branches = RemoteBranches::list(tree)?;
        let protected = branches.protected()?.head;
        fetch_if_missing(repository, &protected, to)?;
        let merged = plan_files(tree, &protected)?;

        let open: BTreeSet<String> =
            branches.all().map(|one| one.branch.short().to_owned()).collect();
        let mut claims = stored.clone();
        claims.retain(|plan, branch| merged.contains_key(plan) && open.contains(branch));
        let is_removable = |plan: &&String| {
            let files = merged.get(*plan).filter(|files| in_request.get(*plan) == Some(files));
            files.is_some_and(|files| files.keys().all(|path| is_plan_record("", path)))
                && claims.get(*plan).is_none_or(|branch| branch == to.branch.short())
        };
        let own: Vec<String> =
            applied.iter().filter(is_removable).take(MAX_PLANS).cloned().collect();
        claims.extend(own.iter().map(|plan| (plan.clone(), to.branch.short().to_owned())));
        if own.is_empty() || claims == stored {
            return Ok(own);
        }
        let update =
            RefUpdate { name: name.clone(), expected, new: commit_claims(repository, &claims)? };
        match repository.update_remote_ref(&to.remote, update) {
            Ok(()) => return Ok(own),
            Err(UpdateError::Failed(why)) => {
                return Err(RequestError::NotPushed(name.to_string(), why));
            }
            Err(UpdateError::Moved | UpdateError::Contended(_)) => {}
        }
    }
    Ok(Vec::new())
}

fn plan_files(tree: &WorkTree, commit: &ObjectId) -> Result<PlanFiles, RequestError> {
    let mut plans = PlanFiles::new();
    for entry in tree.repository().tree(commit, Some(&format!("{}plans", tree.prefix())))? {
        let path = entry.path.strip_prefix(tree.prefix()).unwrap_or_default();
        if let Some((name, _)) = split_plan_path(path) {
            plans.entry(name.to_owned()).or_default().insert(path.to_owned(), entry.id);
        }
    }
    Ok(plans)
}

/// Claims that cannot be parsed count as none, so that the next job replaces them.
fn read_claims(
    repository: &Repository,
    commit: Option<&ObjectId>,
    to: &Destination,
) -> Result<Claims, RequestError> {
    let Some(commit) = commit else { return Ok(Claims::new()) };
    fetch_if_missing(repository, commit, to)?;
    let bytes = repository.file(commit, FILE, MAX_BYTES)?.unwrap_or_default();
    Ok(serde_json::from_slice(&bytes).unwrap_or_default())
}

fn fetch_if_missing(
    repository: &Repository,
    commit: &ObjectId,
    to: &Destination,
) -> Result<(), RequestError> {
    if !repository.contains(commit)? {
        repository.fetch_commits(&to.remote, &[commit])?;
    }
    Ok(())
}

fn commit_claims(repository: &Repository, claims: &Claims) -> Result<ObjectId, RequestError> {
    let bytes = format!("{:#}\n", serde_json::json!(claims)).into_bytes();
    let new = NewCommit {
        parent: None,
        edits: vec![Edit::Put { path: FILE.to_owned(), bytes, executable: false }],
        author: CommitAuthor::countersign(),
        message: "Record which branch removes each applied plan".to_owned(),
    };
    Ok(repository.commit(&new)?.commit)
}
