//! Makes the publisher's record. The first commit is the only one that no quorum has to approve, so a
//! person names it and confirms its keys.

use std::collections::{BTreeMap, BTreeSet};

use countersign_change::request::{WorkTree, is_plan_record};
use countersign_core::document::exit_code::Code;
use countersign_core::document::statement::ApprovalId;
use countersign_core::instant::Instant;
use countersign_core::trust::root::TrustRoot;
use countersign_gate::approval::read_for_audit;
use countersign_manifest::source_url::is_same_repository;
use countersign_project::attestations::Attestations;
use countersign_project::git::{Commit, ObjectId};
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;

use super::record::{Position, Record, RecordStore, UsedApprovals};
use super::repositories::Repositories;
use super::{Route, own_commits, requirements};
use crate::Session;
use crate::history::{History, MAX_COMMITS};

/// The most that is read of all approvals in a history.
const MAX_APPROVAL_BYTES: u64 = 1 << 30;

/// Where to start.
#[derive(Clone, Copy, Debug)]
pub struct StartRequest<'a> {
    /// A commit of the protected branch, or the one that is published.
    pub commit: &'a ObjectId,
    /// The project's folder in the repository; empty for its root.
    pub project: &'a str,
}

/// Has a person confirm a trust root, or fails.
pub type Confirmation<'a> =
    &'a mut dyn FnMut(&TrustRoot, &mut Session<'_>) -> Result<(), WorkflowError>;

/// Publishes a commit as it is, and records it as the start. An earlier record keeps its used approvals.
///
/// # Errors
/// The commit is not on the branch, is behind what is published, does not meet the requirements, or is
/// not confirmed.
pub fn start(
    route: &Route,
    StartRequest { commit, project }: StartRequest<'_>,
    confirm: Confirmation<'_>,
    session: &mut Session<'_>,
) -> Result<(), WorkflowError> {
    let from = &route.from;
    if is_same_repository(&from.to_string(), &route.to.to_string()) {
        return Err(WorkflowError::new(Code::Usage, "--from and --to name the same repository")
            .hint("create a second one, which only the publisher can write"));
    }
    let store = RecordStore::lock(route, session)?;
    let earlier = store.read()?;
    let (_folder, repositories) =
        Repositories::open_for_start(route, store.folder(), project, session)?;
    let tip = repositories.fetch_first_history()?;
    let found = repositories.published_tip()?;
    if let Some(published) = &found {
        repositories.ensure_has_published(published)?;
    }
    let recorded = earlier.as_ref().map(|record| &record.position);
    let position = find_position(commit, &tip, found.as_ref(), recorded, &repositories, session)?;
    let rules = repositories.rules(commit).map_err(|error| {
        error.hint("if the project is not at the root of the repository, add `--project DIR`")
    })?;
    requirements::ensure_met(&repositories.tree, commit, &rules.config, from)?;
    for path in super::find_artifact_sources(&repositories.tree, commit, &rules.config)? {
        session.warn(&format!(
            "{path} deploys an OCI artifact or a bucket. Whoever pushes there gets past the publisher."
        ));
    }
    if let Some(path) = own_commits::find_refusing_manifest(&repositories, commit)? {
        session.warn(&format!(
            "{path} lets the controller take only signed commits, so no emergency can pass a hold until you {}.",
            own_commits::HOW_TO_SIGN
        ));
    }
    confirm(&rules.root, session)?;

    let mut approvals = approvals_in_history(&repositories.tree, commit, &rules.root)?;
    repositories.fetch_beside(&rules)?;
    approvals.extend(approvals_beside(&repositories.tree, commit, &rules, session.now())?);
    approvals.extend(earlier.map(|record| record.approvals).unwrap_or_default());
    let published = position.published.clone();
    repositories.hand_over(&published, store.folder(), session)?;
    store.write(&Record::starting_at(position, project.to_owned(), approvals))?;
    repositories.push(found, &published)
}

/// The position of a start at `commit`, which is what is published or a commit up to `tip`. It must not be
/// behind what is `found` in the published repository, or was `recorded`.
fn find_position(
    commit: &ObjectId,
    tip: &ObjectId,
    found: Option<&ObjectId>,
    recorded: Option<&Position>,
    repositories: &Repositories<'_>,
    session: &mut Session<'_>,
) -> Result<Position, WorkflowError> {
    let (repository, route) = (repositories.repository(), repositories.route);
    let branch = route.branch.short();
    let mut position = if found == Some(commit) {
        own_commits::read_position(repository, commit, tip)?
    } else {
        let (source, published) = (commit.clone(), commit.clone());
        let is_on_branch = repositories.is_ancestor(commit, tip)?;
        is_on_branch.then(|| Position { source, emergencies: BTreeSet::new(), published })
    }
    .ok_or_else(|| {
        WorkflowError::new(
            Code::Usage,
            format!("{branch} of {} has no commit {commit}", route.from),
        )
        .hint(format!(
            "in a clone that you have checked, `git rev-parse origin/{branch}` prints one"
        ))
    })?;

    let behind = |published: &ObjectId| {
        let message =
            format!("{published} is published already, and {commit} does not descend from it");
        WorkflowError::new(Code::NotApplyable, message).hint(format!(
            "start from the published commit, or from a later one; if {branch} lacks it, merge it first"
        ))
    };
    if let Some(published) = found.filter(|published| *published != commit) {
        let unchecked = own_commits::count_waiting(repository, published, commit)?;
        let unchecked = unchecked.ok_or_else(|| behind(published))?;
        if unchecked > 0 {
            session.warn(&format!(
                "{published} is published. Later commits that go out without a check: {unchecked}."
            ));
        }
        position.published =
            own_commits::commit_for(repositories, commit, published, session.now())?;
    }
    if let Some(Position { source, emergencies, published }) = recorded {
        // Its own commits may be lost with the published repository, so this asks for their sources.
        for needed in emergencies.iter().chain([source]) {
            if !position.emergencies.contains(needed)
                && !repositories.is_ancestor(needed, &position.source)?
            {
                return Err(behind(published));
            }
        }
    }
    Ok(position)
}

/// The approvals that were merged up to the start. They have had their turn, and may still be valid.
fn approvals_in_history(
    tree: &WorkTree,
    commit: &ObjectId,
    root: &TrustRoot,
) -> Result<UsedApprovals, WorkflowError> {
    // Files of plans change without an approval, so every version counts.
    let (repository, prefix) = (tree.repository(), tree.prefix());
    let mut found = repository.all_contents(commit, &format!("{prefix}plans/*/approvals/*"))?;
    found.retain(|(path, _)| is_plan_record(prefix, path));
    let (paths, ids): (Vec<String>, Vec<ObjectId>) = found.into_iter().unzip();
    let mut versions: BTreeMap<String, Vec<Vec<u8>>> = BTreeMap::new();
    for (path, bytes) in paths.into_iter().zip(repository.blobs(&ids, MAX_APPROVAL_BYTES)?) {
        versions.entry(path).or_default().extend(bytes);
    }
    let mut approvals = UsedApprovals::new();
    for (path, statements) in versions.iter().filter(|(path, _)| path.ends_with(".json")) {
        let signatures = versions.get(&format!("{path}.sig"));
        for statement in statements {
            // An envelope has its signature inside.
            let mut candidates = signatures.into_iter().flatten().map(Some).chain([None]);
            let id = candidates.find_map(|signature| approval_id(path, statement, signature, root));
            approvals.extend(id.map(|id| (id, commit.clone())));
        }
    }
    Ok(approvals)
}

/// The same for the approvals beside the branch. Only the newest merges may not be recorded yet.
fn approvals_beside(
    tree: &WorkTree,
    commit: &ObjectId,
    rules: &Trusted,
    now: Instant,
) -> Result<UsedApprovals, WorkflowError> {
    let all = tree.repository().commits(commit)?;
    let line = Commit::first_parents(&all, commit);
    let history = History::of(tree, line.rchunks(MAX_COMMITS).next().unwrap_or_default(), now)?;
    let mut merged = history.newest_records(rules).concat();
    for merge in history.records.recorded.all() {
        if merge.entry.last.parse().is_ok_and(|last: ObjectId| all.contains_key(&last)) {
            merged.push(merge.records.clone());
        }
    }
    let mut approvals = UsedApprovals::new();
    for records in merged {
        for file in records.decisions(tree)? {
            if let Ok(statement) = read_for_audit(&file, &rules.root) {
                approvals.insert(statement.predicate.approval_id, commit.clone());
            }
        }
    }
    Ok(approvals)
}

/// The id of an approval, if it is authentic.
fn approval_id(
    path: &str,
    statement: &[u8],
    signature: Option<&Vec<u8>>,
    root: &TrustRoot,
) -> Option<ApprovalId> {
    let name = format!("approvals/{path}");
    let mut files = BTreeMap::from([(name.clone(), statement.to_vec())]);
    files.extend(signature.map(|bytes| (format!("{name}.sig"), bytes.clone())));
    let file = Attestations::from_files(&files).approvals.pop()?;
    Some(read_for_audit(&file, root).ok()?.predicate.approval_id)
}
