//! Looks at the files of a root module in the work tree. Runs no module.

use std::collections::BTreeSet;
use std::path::Path;

use countersign_core::document::exit_code::Code;
use countersign_project::config::{Target, TargetPath};
use countersign_project::files;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_render::modules::is_code;

use super::project_files::GIT_TIMEOUT;
use crate::Session;
use crate::plan::modules::{self, NamedTarget};
use crate::session::checkout;
use crate::targets::connect;

/// Refuses a module that may have code of an agent, because it is not as it was committed.
pub(crate) fn ensure_committed(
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
    let (repository, now) = (tree.repository(), checkout::snapshot(&tree, session)?);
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

/// Whether a module's folder in the work tree is gone, or has no code any more.
pub fn is_deleted(target: &Target, project: &Path) -> bool {
    if let Some(stack) = target.stack_source() {
        return !project.join(stack.template.as_str()).exists();
    }
    match std::fs::read_dir(project.join(target.source_folder().map_or(".", TargetPath::as_str))) {
        Ok(mut entries) => entries
            .all(|entry| entry.is_ok_and(|entry| !is_code(&entry.file_name().to_string_lossy()))),
        Err(error) => error.kind() == std::io::ErrorKind::NotFound,
    }
}
