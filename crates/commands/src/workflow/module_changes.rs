//! Finds the changed files that root modules could read. Runs no module.

use std::collections::BTreeSet;
use std::path::Path;

use countersign_core::document::effect::SourceScope;
use countersign_core::document::exit_code::Code;
use countersign_core::document::root_module;
use countersign_plan::manifest::kustomization::{resolve, split};
use regex::bytes::Regex;

use super::plan::modules::{self, NamedTarget};
use super::project_files::GIT_TIMEOUT;
use super::{PlanRequest, Session, WorkflowError, checkout, connect};
use crate::config::{Config, Target, TargetPath};
use crate::files;
use crate::gate::Trusted;
use crate::git::{Difference, GitError, ObjectId};
use crate::modules::{ChangedInputs, is_code};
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
    // Plans are compared with the checkout, which is evidence only where it equals the merge.
    let checkout = super::rendered::work_tree(tree, session)?;
    let mut outdated = tree.repository().differences(&checkout, merged)?;
    let changed: BTreeSet<&String> = request.differences.iter().map(|one| &one.path).collect();
    outdated.retain(|one| one.after.is_some() || changed.contains(&one.path));
    let config = &trusted.config;
    for named in targets {
        let ChangedInputs { mut read, mut obstacle, .. } =
            changed_inputs(named.2, tree, base, merged, &request.differences, config)?;
        if !read.is_empty()
            && !changed_inputs(named.2, tree, &checkout, merged, &outdated, config)?.read.is_empty()
        {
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
    let differences = repository.differences(&head, &now)?;
    let mut edited: Vec<String> = differences.into_iter().map(|one| one.path).collect();
    edited.extend(repository.ignored_paths()?.into_iter().filter(|path| is_code(path)));
    edited.retain(|path| tree.is_source(path, &trusted.config));
    // What would run is in the work tree, where ignored code counts too.
    let (project, proposal) = (session.project()?, modules::base_proposal(&trusted.config, named)?);
    let module = connect::open_files(&proposal, (&project, trusted), session)?;
    let may_be_read =
        |path: &&String| module.uses_any_file(&BTreeSet::from([(*path).clone()])).unwrap_or(true);
    match edited.iter().find(may_be_read) {
        Some(path) => refuse(format!("{path} is not as it was committed")),
        None => Ok(()),
    }
}

/// The differences that a module could read, leaving out rules and plans.
pub(crate) fn changed_inputs(
    target: &Target,
    tree: &WorkTree,
    before: &ObjectId,
    after: &ObjectId,
    differences: &[Difference],
    config: &Config,
) -> Result<ChangedInputs, GitError> {
    let mut sources = differences.to_vec();
    sources.retain(|one| tree.is_source(&one.path, config));
    let (repository, prefix, limits) = (tree.repository(), tree.prefix(), &config.limits);
    crate::modules::changed_inputs(repository, prefix, target, limits, before, after, &sources)
}

pub(super) fn folder(tree: &WorkTree, target: &Target) -> String {
    format!(
        "{}{}",
        tree.prefix(),
        target.source_folder().map(TargetPath::prefix).unwrap_or_default()
    )
}

/// Whether a module's folder in the work tree is gone, or has no code any more.
pub fn is_deleted(target: &Target, project: &Path) -> bool {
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
