//! Finds pull requests by the refs of the remote, and fetches them.

use countersign_change::request::{
    NumberedRequest, RecordedMerges, RemoteBranches, RequestBranch, RequestError, RequestRef,
    WorkTree, config_at, fetch_beside, protected_config, request_number,
};
use countersign_core::document::exit_code::Code;
use countersign_gate::standing::FOLDER;
use countersign_project::config::{Config, GitLedger};
use countersign_project::git::ObjectId;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::Untrusted;
use countersign_verify::beside::RECORDS_BRANCH;

use super::{GIT_TIMEOUT, Origin};
use crate::Session;
use crate::pull_requests::authors::fetch_push_records;
use crate::session::checkout;

/// A pull request whose commits are fetched.
#[derive(Clone, Debug)]
pub struct PullRequest {
    /// The name of its branch, or `#NUMBER` if that is not known.
    pub branch: String,
    /// `None` if the Git host has no refs for pull requests.
    pub number: Option<u64>,
    /// Its newest commit, or the last commit of its merge.
    pub head: ObjectId,
    /// Its ref, if the project keeps records there.
    pub beside: Option<RequestRef>,
    /// If it is merged and recorded, the commit that the protected branch was at before.
    pub merged_onto: Option<ObjectId>,
}

impl Origin {
    /// Fetches the protected branch, and the named pull request or else all that have something to sign.
    pub(crate) fn fetch(
        named: Option<&str>,
        session: &mut Session<'_>,
    ) -> Result<Self, WorkflowError> {
        session.progress("asking the remote for pull requests");
        let tree = checkout::open(GIT_TIMEOUT, session)?;
        if let Some(number) = named.and_then(request_number)
            && let Some(origin) = Self::fetch_numbered(&tree, number, session)?
        {
            return Ok(origin);
        }
        let branches = RemoteBranches::list(&tree)?;
        let tip = branches.protected()?.head;
        let mut found = match named {
            Some(name) => Vec::from_iter(branches.find(name).ok()),
            None => branches.all().collect(),
        };
        let own_branches = [&GitLedger::default().branch, RECORDS_BRANCH];
        found.retain(|found| found.head != tip && !own_branches.contains(&found.branch.short()));
        let commits: Vec<_> = found.iter().map(|found| &found.head).chain([&tip]).collect();
        tree.repository().fetch_commits(&branches.remote, &commits)?;
        if named.is_none() {
            found.retain(|found| commits_records(&tree, &tip, &found.head));
        }

        let requests = if uses_refs(config_at(&tree, &tip)?) {
            fetch_beside(tree.repository())?;
            find_with_refs(&tree, &branches, named, &found)?
        } else {
            found.into_iter().map(|found| PullRequest::of_branch(found, &branches)).collect()
        };
        if !requests.is_empty() {
            fetch_push_records(&tree, session);
        } else if let Some(name) = named {
            branches.find(name)?;
            let message = format!("{} is where the protected branch is", Untrusted::value(name));
            return Err(WorkflowError::new(Code::Error, message).hint(
                "to approve a merged plan, name its directory: `countersign approve plans/NAME`",
            ));
        }
        Ok(Self { tree, tip, requests })
    }

    /// The short way, with one connection; `None` if it takes the names of branches.
    fn fetch_numbered(
        tree: &WorkTree,
        number: u64,
        session: &Session<'_>,
    ) -> Result<Option<Self>, RequestError> {
        let NumberedRequest { tip, head } =
            match session.with_cache(|known| known.fetched_request.take()) {
                Some(fetched) => fetched,
                None if uses_refs(protected_config(tree)?) => {
                    NumberedRequest::fetch(tree.repository(), number)?
                }
                None => return Ok(None),
            };
        if !uses_refs(config_at(tree, &tip)?) {
            return Ok(None);
        }
        let beside = RequestRef::read(tree, number.into())?;
        let request = PullRequest::of_ref(beside, head, &RecordedMerges::read(tree)?, tree);
        Ok(request.map(|request| Self { tree: tree.clone(), tip, requests: vec![request] }))
    }
}

fn uses_refs(config: Option<Config>) -> bool {
    config.is_some_and(|config| config.keeps_records_in_refs())
}

/// Whether a branch has commits with plans or standing approvals.
fn commits_records(tree: &WorkTree, tip: &ObjectId, head: &ObjectId) -> bool {
    let directories = ["plans", FOLDER].map(|directory| format!("{}{directory}", tree.prefix()));
    directories.iter().any(|path| tree.repository().adds_changes(tip, head, path).unwrap_or(true))
}

/// The pull requests of the `found` branches, and those that only their refs lead to.
fn find_with_refs(
    tree: &WorkTree,
    branches: &RemoteBranches,
    named: Option<&str>,
    found: &[RequestBranch],
) -> Result<Vec<PullRequest>, RequestError> {
    let recorded = RecordedMerges::read(tree)?;
    let mut requests = Vec::new();
    let mut refs = RequestRef::all(tree)?;
    if let Some(number) = named.and_then(request_number) {
        refs = vec![RequestRef::read(tree, number.into())?];
    } else {
        for RequestBranch { branch, head } in found {
            let beside = branches.ref_of(tree, branch.short())?;
            refs.retain(|other| other.id != beside.id);
            let request = PullRequest::of_ref(beside, Some(head.clone()), &recorded, tree);
            requests.extend(
                request.map(|request| PullRequest { branch: branch.short().to_owned(), ..request }),
            );
        }
    }
    // Bots use a branch again, and only its newest pull request is open.
    refs.sort_by_key(|beside| std::cmp::Reverse(beside.id.number()));
    for beside in refs {
        // Anybody can write a summary, so the Git host's word comes first.
        let of_host = beside.id.number().and_then(|number| branches.head_of(number));
        let head = match beside.summary(tree) {
            _ if branches.all().any(|branch| Some(&branch.head) == of_host) => of_host.cloned(),
            Some(seen) if requests.iter().any(|newer| newer.branch == seen.branch) => None,
            Some(seen) => branches.branch(&seen.branch).map(|branch| branch.head),
            None => of_host.cloned(),
        };
        requests.extend(PullRequest::of_ref(beside, head, &recorded, tree));
    }
    if let Some(branch) = named.filter(|name| request_number(name).is_none()) {
        requests.retain(|request| request.branch == branch);
        requests.truncate(1);
    }
    for request in &requests {
        if !tree.repository().contains(&request.head)? {
            tree.repository().fetch_commits(&branches.remote, &[&request.head])?;
        }
    }
    requests.sort_by_key(|request| request.number);
    Ok(requests)
}

impl PullRequest {
    fn of_branch(RequestBranch { branch, head }: RequestBranch, branches: &RemoteBranches) -> Self {
        let number = branches.number_of(&head);
        Self { branch: branch.short().to_owned(), number, head, beside: None, merged_onto: None }
    }

    /// `None` if it is not merged, and has no `head` either.
    fn of_ref(
        mut beside: RequestRef,
        mut head: Option<ObjectId>,
        recorded: &RecordedMerges,
        tree: &WorkTree,
    ) -> Option<Self> {
        let mut merged_onto = None;
        if let Some(merge) = recorded.of_request(&beside) {
            head = merge.entry.last.parse().ok();
            merged_onto = Some(merge.entry.base.parse().ok()?);
            if beside.commit.is_none() {
                beside.records = merge.records.clone();
            }
        }
        let number = beside.id.number();
        let branch = beside
            .summary(tree)
            .map_or_else(|| format!("#{}", beside.id.as_str()), |seen| seen.branch);
        Some(Self { branch, number, head: head?, beside: Some(beside), merged_onto })
    }
}
