//! Finds the changed files that root modules could read. Runs no module.

use std::collections::BTreeSet;
use std::path::Path;

use countersign_core::document::effect::SourceScope;
use countersign_core::document::exit_code::Code;
use countersign_core::document::root_module;
use countersign_core::error_chain;
use countersign_plan::manifest::kustomization::{resolve, split};
use regex::bytes::Regex;

use super::plan::modules::{self, NamedTarget};
use super::project_files::GIT_TIMEOUT;
use super::{PlanRequest, Session, WorkflowError, checkout, connect};
use crate::config::{Config, Target, TargetPath};
use crate::files;
use crate::gate::Trusted;
use crate::git::{Difference, ObjectId};
use crate::observe::{ObserveError, Preview};
use crate::request::{ModuleChange, PullRequestChanges, RequestError, TextChange, WorkTree};

/// Adds each root module whose inputs a pull request changes.
pub(crate) fn add_pull_request_changes(
    request: &mut PullRequestChanges,
    (tree, base, merged): (&WorkTree, &ObjectId, &ObjectId),
    trusted: &Trusted,
    session: &mut Session<'_>,
) -> Result<(), WorkflowError> {
    let targets = modules::targets(&PlanRequest::default(), &trusted.config);
    if targets.is_empty() {
        return Ok(());
    }
    // Modules are read from the checkout, which is evidence only where it equals the merge.
    let checkout = super::rendered::work_tree(tree, session)?;
    let mut outdated = tree.repository().differences(merged, &checkout)?;
    let changed: BTreeSet<&String> = request.differences.iter().map(|one| &one.path).collect();
    outdated.retain(|one| one.before.is_some() || changed.contains(&one.path));
    for named in targets {
        let (mut read, mut obstacle) =
            changed_inputs(named, tree, &request.differences, trusted, session)?;
        if !changed_inputs(named, tree, &outdated, trusted, session)?.0.is_empty() {
            read = sources(tree, &request.differences, &trusted.config);
            obstacle = Some(
                "its files differ between this checkout and the merge: merge the base branch first"
                    .to_owned(),
            );
        }
        request.exempt.extend(
            read.extract_if(.., |one| tree.is_exempt(&one.path, &trusted.config))
                .map(|one| one.path),
        );
        if !read.is_empty() {
            let text = text_change(named, tree, base, &read, &trusted.config)?;
            request.modules.push(ModuleChange { text, obstacle });
        }
    }
    Ok(())
}

/// Refuses a module that may have code of an agent, because it is not as it was committed.
pub(super) fn ensure_committed(
    named: NamedTarget<'_>,
    trusted: &Trusted,
    session: &mut Session<'_>,
) -> Result<(), WorkflowError> {
    let refuse = |why: String| {
        Err(WorkflowError::new(Code::NotApplyable, format!("running the module of target {} could run an agent's code with its credentials", named.1))
            .because(why)
            .hint("start `countersign mcp` with `--sandbox`, or have a person read the code and commit it or run `countersign plan`"))
    };
    if files::git_work_tree_above(&session.project()?).is_ok_and(|top| top.is_none()) {
        return refuse("without Git, it is not known what was edited".to_owned());
    }
    let tree = checkout::open(GIT_TIMEOUT, session)?;
    let (repository, now) = (tree.repository(), super::rendered::work_tree(&tree, session)?);
    let head = tree.base(None)?;
    let mut edited = repository.differences(&head, &now)?;
    let ignored = repository.ignored_paths()?;
    let code = ignored.into_iter().filter(|path| is_code(path));
    edited.extend(code.map(|path| Difference { path, before: None, after: None }));
    match changed_inputs(named, &tree, &edited, trusted, session)?.0.first() {
        Some(file) => refuse(format!("{} is not as it was committed", file.path)),
        None => Ok(()),
    }
}

fn sources(tree: &WorkTree, differences: &[Difference], config: &Config) -> Vec<Difference> {
    differences.iter().filter(|one| tree.is_source(&one.path, config)).cloned().collect()
}

/// The differences that a module could read, and why it cannot be planned, if that is known.
pub(crate) fn changed_inputs(
    named: NamedTarget<'_>,
    tree: &WorkTree,
    differences: &[Difference],
    trusted: &Trusted,
    session: &mut Session<'_>,
) -> Result<(Vec<Difference>, Option<String>), WorkflowError> {
    let (project, mut all) = (session.project()?, sources(tree, differences, &trusted.config));
    if is_deleted(named.2, &project) {
        let folder = folder(tree, named.2);
        // A submodule or a symlink can stand in place of the folder, or above it.
        all.retain(|one| {
            one.path.starts_with(&folder) || folder.starts_with(&format!("{}/", one.path))
        });
        return Ok((all, Some("its module is deleted".to_owned())));
    }
    let proposal = modules::base_proposal(&trusted.config, named)?;
    let target = connect::open_files(&proposal, (&project, trusted), session)?;
    Ok(match used(&*target, &all) {
        Ok(read) => (read, None),
        Err(error) => {
            (all, Some(format!("its module cannot be read: {}", error_chain::to_line(&error))))
        }
    })
}

/// Finds the used files by bisection, since most modules use none of them.
fn used(target: &dyn Preview, files: &[Difference]) -> Result<Vec<Difference>, ObserveError> {
    if files.is_empty()
        || !target.uses_any_file(&files.iter().map(|one| one.path.clone()).collect())?
    {
        return Ok(Vec::new());
    }
    match files.split_at(files.len() / 2) {
        ([], one) => Ok(one.to_vec()),
        (first, second) => Ok([used(target, first)?, used(target, second)?].concat()),
    }
}

pub(super) fn folder(tree: &WorkTree, target: &Target) -> String {
    format!(
        "{}{}",
        tree.prefix(),
        target.source_folder().map(TargetPath::prefix).unwrap_or_default()
    )
}

pub(super) fn is_code(path: &str) -> bool {
    [".tf", ".tofu", "terragrunt.hcl"]
        .iter()
        .any(|end| path.trim_end_matches(".json").ends_with(end))
}

/// Whether a module's folder is gone, or has no code any more.
pub(crate) fn is_deleted(target: &Target, project: &Path) -> bool {
    match std::fs::read_dir(project.join(target.source_folder().map_or(".", TargetPath::as_str))) {
        Ok(mut entries) => entries
            .all(|entry| entry.is_ok_and(|entry| !is_code(&entry.file_name().to_string_lossy()))),
        Err(error) => error.kind() == std::io::ErrorKind::NotFound,
    }
}

/// The change as source text. Nothing shows that the resources of the base survive it, so they count
/// as deleted. A called module stands for all that it contains.
pub(crate) fn text_change(
    (environment, name, target): NamedTarget<'_>,
    tree: &WorkTree,
    base: &ObjectId,
    read: &[Difference],
    config: &Config,
) -> Result<TextChange, RequestError> {
    let mut text = TextChange::new(
        tree,
        (environment.clone(), name.clone()),
        SourceScope::Unbuilt,
        read,
        config,
    )?;
    let root = resolve("", &folder(tree, target)).unwrap_or_default();
    let mut files =
        tree.repository().tree(base, Some(root.as_str()).filter(|root| !root.is_empty()))?;
    files.retain(|one| split(&one.path).0 == root && is_code(&one.path));
    let ids: Vec<ObjectId> = files.iter().map(|one| one.id.clone()).collect();
    let blobs = tree
        .repository()
        .blobs(&ids, u64::try_from(config.limits.max_tree_bytes).unwrap_or(u64::MAX))?;
    // A pattern also reads a base that does not parse.
    let block = Regex::new(r#"(?m-u)^\s*(?:resource\s*"?([\w-]+)"?|module)\s*"?([\w-]+)"?\s*\{"#);
    for (file, bytes) in files.iter().zip(blobs) {
        let (Ok(block), Some(bytes), true) =
            (&block, bytes, file.path.ends_with(".tf") || file.path.ends_with(".tofu"))
        else {
            text.add_deletion(root_module::resource("module", &format!("module.{name}")));
            continue;
        };
        for found in block.captures_iter(&bytes) {
            let part = |at| {
                found
                    .get(at)
                    .map_or("module".into(), |part| String::from_utf8_lossy(part.as_bytes()))
            };
            text.add_deletion(root_module::resource(&part(1), &format!("{}.{}", part(1), part(2))));
        }
    }
    Ok(text)
}
