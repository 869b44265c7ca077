//! Looks for the entry points that no configuration has yet.

use std::path::Path;
use std::time::Duration;

use countersign_change::request::WorkTree;
use countersign_core::document::exit_code::Code;
use countersign_project::config::{Config, DirectoryTarget, DownloadConsent, Gitops};
use countersign_project::files;
use countersign_project::git::{ObjectId, Repository, redact_urls};
use countersign_project::workflow_error::WorkflowError;
use countersign_render::gitops::{Depth, Survey};

use crate::Session;
use crate::ledger::open::git_environment;
use crate::session::{builds, checkout};

const GIT_TIMEOUT: Duration = Duration::from_secs(120);

/// Finds the entry points in a project's files, without downloading anything. Also returns the
/// branches that count as the protected one.
pub fn survey(
    project: &Path,
    session: &mut Session<'_>,
) -> Result<(Survey, Vec<String>), WorkflowError> {
    survey_project(Gitops::default(), project, session)
}

/// Surveys again with the Git repositories that `first` could not read, since their applications may
/// deploy folders of this one. Downloads nothing else.
pub fn survey_with_other_repositories(
    first: &Survey,
    project: &Path,
    session: &mut Session<'_>,
) -> Result<Survey, WorkflowError> {
    let allow = Vec::from_iter(first.unread_repositories.iter().cloned());
    let (mut survey, _) = survey_project(Gitops { allow, ..Gitops::default() }, project, session)?;
    survey.sources.extend(first.sources.iter().cloned());
    // No prefix is proposed for a repository on this machine.
    let local = survey.application_repositories.iter().filter(|url| url.starts_with("file://"));
    survey.sources.extend(local.cloned());
    Ok(survey)
}

fn survey_project(
    settings: Gitops,
    project: &Path,
    session: &mut Session<'_>,
) -> Result<(Survey, Vec<String>), WorkflowError> {
    let ProjectFiles { repository, checkout, files, _scratch } =
        ProjectFiles::of(project, session)?;
    match checkout {
        Some(tree) => survey_checkout(settings, &tree, &files, Depth::Full, session),
        None => survey_with(settings, repository, "", &files, Depth::Full, session),
    }
}

/// The current files of a project, as a tree in Git.
struct ProjectFiles {
    repository: Repository,
    /// `None` for a project outside Git, whose files are in a temporary repository.
    checkout: Option<WorkTree>,
    files: ObjectId,
    _scratch: files::Scratch,
}

impl ProjectFiles {
    fn of(project: &Path, session: &mut Session<'_>) -> Result<Self, WorkflowError> {
        let environment = git_environment(GIT_TIMEOUT, session);
        let scratch = checkout::temp_folder("render", session)?;
        if files::git_work_tree_above(project).is_ok_and(|top| top.is_none()) {
            let repository = Repository::create_bare(scratch.path(), environment)?;
            let files = repository.import_folder(project)?;
            return Ok(Self { repository, checkout: None, files, _scratch: scratch });
        }
        let tree = WorkTree::discover(project, &environment)?;
        let repository = tree.repository().clone();
        let files = repository.snapshot_work_tree(&scratch)?;
        Ok(Self { repository, checkout: Some(tree), files, _scratch: scratch })
    }
}

/// The entry points among the project's files that no target declares.
pub fn undeclared_entry_points(
    config: &Config,
    session: &mut Session<'_>,
) -> Result<Vec<DirectoryTarget>, WorkflowError> {
    let ProjectFiles { repository, checkout, files, _scratch } =
        ProjectFiles::of(&session.project()?, session)?;
    let prefix = checkout.map(|tree| tree.prefix().to_owned()).unwrap_or_default();
    let builds = builds::start(repository, prefix, session)?;
    Ok(builds.undeclared_entry_points(config, &files).map_err(WorkflowError::general)?.targets)
}

/// Like [`survey`], in the files of a commit or tree, and only as deep as needed to find the entry
/// points. Applications that name the checked-out branch, or one of `branches`, mean these files too.
pub fn survey_tree(
    tree: &WorkTree,
    files: &ObjectId,
    branches: &[String],
    consent: DownloadConsent,
    session: &mut Session<'_>,
) -> Result<(Survey, Vec<String>), WorkflowError> {
    let mut settings = Gitops::default();
    for branch in branches.iter().cloned().chain(tree.branch().ok().flatten()) {
        add_branch(&mut settings, Some(branch));
    }
    let (first, branches) =
        survey_checkout(settings.clone(), tree, files, Depth::Outline, session)?;
    let allow = Vec::from_iter(first.sources_that_may_link());
    if consent == DownloadConsent::Withheld || allow.is_empty() {
        return Ok((first, branches));
    }
    let settings = Gitops { allow, consent, ..settings };
    let (mut survey, branches) = survey_checkout(settings, tree, files, Depth::Outline, session)?;
    survey.sources.extend(first.sources);
    Ok((survey, branches))
}

fn add_branch(settings: &mut Gitops, branch: Option<String>) {
    let new = branch.filter(|name| !settings.branches.contains(name));
    settings.branches.extend(new);
}

fn survey_checkout(
    mut settings: Gitops,
    tree: &WorkTree,
    files: &ObjectId,
    depth: Depth,
    session: &mut Session<'_>,
) -> Result<(Survey, Vec<String>), WorkflowError> {
    let repository = tree.repository().clone();
    settings.repositories.extend(own_url(&repository));
    let default = repository.default_branch()?;
    add_branch(&mut settings, default.or(tree.branch().ok().flatten()));
    survey_with(settings, repository, tree.prefix(), files, depth, session)
}

/// The address by which manifests probably name this repository. A clone of a folder on this machine
/// has the address of that folder's repository.
fn own_url(repository: &Repository) -> Option<String> {
    remote_url(repository).or_else(|| {
        let path = repository.default_remote_url().ok()??;
        let folder = Some(Path::new(&path)).filter(|folder| folder.is_absolute())?;
        remote_url(&Repository::open(folder, repository.environment().clone()).ok()?)
    })
}

/// Git's `insteadOf` may lead to a mirror, so it counts only for an abbreviation such as `gh:team/shop`.
fn remote_url(repository: &Repository) -> Option<String> {
    let configured = repository.default_remote_url().ok()??;
    if configured.contains("://") || configured.contains('@') {
        return Some(redact_urls(&configured));
    }
    let rewritten = repository.address(&repository.default_remote().ok()?).ok()?;
    rewritten.contains(':').then_some(rewritten)
}

fn survey_with(
    settings: Gitops,
    repository: Repository,
    prefix: &str,
    files: &ObjectId,
    depth: Depth,
    session: &mut Session<'_>,
) -> Result<(Survey, Vec<String>), WorkflowError> {
    session.progress("looking for entry points");
    let survey =
        builds::start(repository, prefix.to_owned(), session)?.survey(&settings, files, depth);
    let survey = survey
        .map_err(|error| WorkflowError::from_error(Code::Error, &error).hint(error.hint()))?;
    Ok((survey, settings.branches))
}
