//! Tells how far approvals are enforced: by a comment, by a required check, or by a publisher.

use std::path::Path;

use countersign_change::request::{WorkTree, config_at};
use countersign_commands::publish::{self, requirements};
use countersign_core::document::exit_code::Code;
use countersign_project::files::git_work_tree_above;
use countersign_project::git::{ObjectId, RefName, Remote};
use countersign_project::workflow_error::WorkflowError;

use super::{Findings, State};
use crate::pipeline::{self, GITLAB_FILE, read_text};

/// How the checks end that decide the level.
const REQUIRES_CHECK: &str = " requires the check";
const IS_PUBLISHED: &str = "the published repository follows the protected branch";
const IS_GATED: &str = "everything is signed, and no manifest deploys from this repository";
const HAS_NO_ARTIFACTS: &str = "no manifest deploys an OCI artifact or a bucket that can change";

/// Examines the published repository, if the protected branch names one. A checkout could name any server.
pub(super) fn check_published(
    tree: &WorkTree,
    branch: &RefName,
    tip: &ObjectId,
    origin: &str,
    findings: &mut Findings,
) {
    let Ok(Some(config)) = config_at(tree, tip) else { return };
    let Some(address) = &config.published else { return };
    let is_met = origin.parse().map_err(WorkflowError::general);
    let is_met = is_met.and_then(|origin| requirements::ensure_met(tree, tip, &config, &origin));
    findings.attempt(IS_GATED, "the publisher would refuse this project", is_met);
    match publish::find_artifact_sources(tree, tip, &config) {
        Ok(paths) if paths.is_empty() => findings.add(State::Ok, HAS_NO_ARTIFACTS, ""),
        Ok(paths) => findings.fail(
            State::Unknown,
            HAS_NO_ARTIFACTS,
            format!(
                "whoever pushes an OCI artifact or fills a bucket gets past the publisher: see {}",
                Vec::from_iter(paths).join(", ")
            ),
            "deploy this project's files from the published repository, and pin other artifacts by digest",
        ),
        Err(error) => findings.fail(
            State::Unknown,
            HAS_NO_ARTIFACTS,
            "the manifests cannot be read",
            error.to_string(),
        ),
    }

    let waiting = count_waiting(tree, address, branch, tip);
    let otherwise = "the published repository cannot be read, or has another history";
    if let Some(waiting) = findings.attempt(IS_PUBLISHED, otherwise, waiting) {
        findings.advise(
            waiting == 0,
            format!("all of {} is published", branch.short()),
            format!("commits of {} that are not published: {waiting}", branch.short()),
            "if that lasts, see the publisher's log: it holds, or does not run",
        );
    }
}

fn count_waiting(
    tree: &WorkTree,
    address: &str,
    branch: &RefName,
    tip: &ObjectId,
) -> Result<usize, WorkflowError> {
    let (repository, remote): (_, Remote) =
        (tree.repository(), address.parse().map_err(WorkflowError::general)?);
    let unstarted = || {
        let message = format!("{remote} has no commit of {}", branch.short());
        WorkflowError::new(Code::Error, message)
            .hint("run `countersign publish --start COMMIT` there")
    };
    let published = repository.remote_ref(&remote, branch).map_err(WorkflowError::general)?;
    let published = published.ok_or_else(unstarted)?;
    repository.fetch_commits(&remote, &[&published]).map_err(WorkflowError::general)?;
    publish::count_waiting(repository, &published, tip)?.ok_or_else(|| {
        let message = format!("{remote} is at {published}, which has changes that {} lacks", branch.short());
        WorkflowError::new(Code::Error, message)
            .hint("run `git fetch`; if that does not help, somebody else has pushed there, or the branch was rewritten")
    })
}

/// Concludes from the other findings.
pub(super) fn report(directory: &Path, findings: &mut Findings) {
    let state_of =
        |end: &str| findings.0.iter().find(|one| one.check.ends_with(end)).map(|one| one.state);
    let is_enforced =
        [IS_GATED, HAS_NO_ARTIFACTS, IS_PUBLISHED].map(state_of) == [Some(State::Ok); 3];
    let top = git_work_tree_above(directory).ok().flatten().unwrap_or_default();
    let is_unasked = state_of(REQUIRES_CHECK).is_none() && pipeline::find_installed(&top).is_some();
    let (state, level) = match state_of(REQUIRES_CHECK) {
        _ if is_enforced => (
            State::Ok,
            "enforced, provided that only the publisher writes its repository, and the controller reads no other",
        ),
        Some(State::Ok) => (
            State::Ok,
            "required check, which administrators and edits of the workflow get past; docs/reference/enforcement.md has the next level",
        ),
        _ if is_unasked => (
            State::Advice,
            "unknown, because the check stops a merge only if the Git host requires it",
        ),
        _ if has_workflow(&top) => (State::Advice, "comment, which stops no merge"),
        _ => (State::Advice, "none, because no pipeline examines pull requests"),
    };
    let fix = if is_unasked {
        "to find out, let `doctor` ask the Git host, as said above"
    } else {
        "make the check a required one: see docs/guides/require-approvals.md"
    };
    findings.add(state, format!("level: {level}"), fix);
}

fn has_workflow(top: &Path) -> bool {
    let files = [".github", ".gitea", ".forgejo"]
        .map(|folder| format!("{folder}/workflows/countersign.yml"));
    let mut paths = files.iter().map(String::as_str).chain([GITLAB_FILE]);
    paths.any(|path| read_text(&top.join(path)).is_some_and(|text| pipeline::is_generated(&text)))
}
