//! Chooses the commit that a job compares with. Its rules are the ones that count.

use countersign_change::request::{RequestError, WorkTree, config_at, merge_result};
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Digest;
use countersign_core::trust::root::TrustRoot;
use countersign_project::git::{Depth, ObjectId, RefName, Refspec};
use countersign_project::workflow_error::WorkflowError;

/// What a job is told about the protected branch, from the most to the least binding.
#[derive(Clone, Copy, Debug)]
pub struct NamedBase<'a> {
    /// The revision on its command line.
    pub option: Option<&'a str>,
    /// The head of the pull request, which the job may have checked out merged into the branch.
    pub request_head: Option<&'a str>,
    /// The name of the branch, if the event has no reliable commit.
    pub branch: Option<&'a str>,
    /// The commit in the event.
    pub commit: Option<&'a str>,
}

/// The commit of the protected branch.
///
/// # Errors
/// Nothing names one, this clone lacks it, or the pull request is not checked out.
pub fn choose_base(tree: &WorkTree, named: NamedBase<'_>) -> Result<ObjectId, WorkflowError> {
    let NamedBase { option, request_head, branch, commit } = named;
    let branch = branch.filter(|_| option.is_none());
    let fetched = branch.map(|branch| fetch_branch_tip(tree, branch)).transpose()?;
    let merged = request_head.map(|head| merge_first_parent(tree, head)).transpose()?.flatten();
    let named = option.or(merged.as_deref()).or(fetched.as_deref()).or(commit).ok_or_else(|| {
        WorkflowError::new(Code::Usage, "cannot determine the commit of the protected branch")
            .hint("pass `--base origin/main`; GitHub Actions and GitLab CI provide it for pull requests and pushes")
    })?;
    let base = tree.repository().resolve_revision(named)?.ok_or(missing_commit_error(named))?;
    if let Some(head) = request_head {
        ensure_checked_out(tree, head)?;
    }
    Ok(base)
}

/// The base for the job of a pull request. A job that runs again gets its old event and its old checkout,
/// and keys may have been revoked since. So this checks out the merge with the newest commit instead,
/// if the project keeps records in refs.
///
/// # Errors
/// The `branch` cannot be fetched, or `head` cannot be merged into it.
pub fn follow_protected_branch(
    tree: &WorkTree,
    branch: &str,
    head: &str,
    base: ObjectId,
) -> Result<ObjectId, WorkflowError> {
    let repository = tree.repository();
    // The project may have switched since the event.
    let fetched = repository.resolve_revision(&repository.tracking_ref(branch)?)?;
    let mut uses_refs = false;
    for commit in fetched.iter().chain([&base]) {
        uses_refs |= config_at(tree, commit)?.is_some_and(|config| config.keeps_records_in_refs());
    }
    if !uses_refs {
        return Ok(base);
    }
    let named = NamedBase { option: None, request_head: None, branch: Some(branch), commit: None };
    let tip = choose_base(tree, named)?;
    if !repository.is_ancestor(&tip, &repository.head()?.ok_or(RequestError::Unborn)?)? {
        let head: ObjectId = head.parse()?;
        let merged = merge_result(repository, &tip, head.clone())?;
        let date = repository.committed_at(&tip)?.max(repository.committed_at(&head)?);
        repository.switch_to(&repository.commit_of_tree(
            &merged,
            &[&tip, &head],
            "Merge",
            date,
        )?)?;
    }
    Ok(tip)
}

/// A request that only repairs broken rules is judged by its own, because there is no quorum to ask.
/// So it must leave the trust root alone. `old` is that of the protected branch, if it can be read, and
/// `seen` the newest that an apply has seen.
///
/// # Errors
/// The repair has an older trust root, or else `broken` if it has another.
pub fn ensure_repair_keeps_trust(
    repaired: &TrustRoot,
    old: Option<&TrustRoot>,
    seen: Option<(u64, Digest)>,
    broken: WorkflowError,
) -> Result<(), WorkflowError> {
    let mut known = old.map(|root| (root.version(), root.digest())).into_iter().chain(seen);
    if let Some(older) = known.find_map(|known| trust_rollback_error(repaired, known)) {
        return Err(older);
    }
    if old.is_some_and(|root| root.digest() != repaired.digest()) {
        return Err(broken
            .hint("repair the configuration in a pull request that leaves trust.json as it is"));
    }
    Ok(())
}

/// Returns an error if the trust root changed without a higher version. Machines that have seen
/// the current one would refuse it.
pub fn trust_rollback_error(
    new: &TrustRoot,
    (version, digest): (u64, Digest),
) -> Option<WorkflowError> {
    if new.digest() == digest || new.version() > version {
        return None;
    }
    let new = new.version();
    let message = format!("trust.json has version {new}, and another one had version {version}");
    Some(
        WorkflowError::new(Code::TrustInvalid, message)
            .hint(format!("run `countersign trust renew` until its version is above {version}"))
            .hint("if this only reverts a push that nobody approved, leave the version as it is, and have an administrator merge it past the check"),
    )
}

/// Fails unless the checkout contains the pull request's head commit.
fn ensure_checked_out(tree: &WorkTree, request: &str) -> Result<(), WorkflowError> {
    let repository = tree.repository();
    let request = repository.resolve_revision(request)?.ok_or(missing_commit_error(request))?;
    let head = repository.head()?.ok_or(RequestError::Unborn)?;
    match repository.is_ancestor(&request, &head)? {
        true => Ok(()),
        false => Err(WorkflowError::new(Code::NotApplyable, "the pull request is not checked out")
            .hint("run this for the event `pull_request`, with GitHub's default checkout")),
    }
}

/// The error for a commit id or revision name that is not in this clone.
fn missing_commit_error(named: &str) -> RequestError {
    match named.len() >= 40 && named.bytes().all(|letter| letter.is_ascii_hexdigit()) {
        true => RequestError::NoBase(named.to_owned()),
        false => RequestError::UnknownRevision(named.to_owned()),
    }
}

/// Returns the tip of a remote branch, fetching it if necessary.
fn fetch_branch_tip(tree: &WorkTree, branch: &str) -> Result<String, RequestError> {
    let repository = tree.repository();
    let remote = repository.default_remote()?;
    let from = RefName::branch(branch)?;
    let found = repository.remote_ref(&remote, &from)?;
    let found = found.ok_or_else(|| RequestError::UnknownRevision(branch.to_owned()))?;
    if !repository.contains(&found)? {
        let to = format!("refs/countersign/{branch}").parse()?;
        repository.fetch(&remote, &[Refspec { from, to }], Depth::Full)?;
    }
    Ok(found.as_str().to_owned())
}

/// Returns the first parent if HEAD is the CI service's merge of the pull request. That tip of the
/// protected branch can be newer than the one in the event.
fn merge_first_parent(tree: &WorkTree, head: &str) -> Result<Option<String>, RequestError> {
    let repository = tree.repository();
    let second = repository.resolve_revision("HEAD^2")?;
    let is_merge = second.is_some_and(|second| second.as_str() == head);
    let first = if is_merge { repository.resolve_revision("HEAD^1")? } else { None };
    Ok(first.map(|first| first.as_str().to_owned()))
}
