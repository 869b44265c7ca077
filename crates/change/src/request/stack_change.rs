//! What the files of a stack with a `source` ask for. A change set can run macros, so such a stack is
//! planned and covered like a root module.

use std::collections::BTreeMap;

use countersign_manifest::document::operation::{Consent, Operation};
use countersign_project::config::{Config, StackSource, TargetPath};
use countersign_project::git::{Difference, ObjectId};
use countersign_render::modules::ChangedInputs;

use super::WorkTree;
use crate::proposal::{self, Defaults, Source, StackOptions};

/// The operation that deploys a stack from its files, which `read` gets by their paths in the project.
///
/// # Errors
/// Why they cannot be planned, as a sentence with untrusted text.
pub fn stack_operation(
    stack: StackSource<'_>,
    config: &Config,
    read: &dyn Fn(&TargetPath) -> Option<Vec<u8>>,
) -> Result<Operation, String> {
    let source = |path: &TargetPath| match read(path) {
        Some(bytes) => Ok(Source { name: path.to_string(), bytes }),
        None => Err(format!("{path} is missing")),
    };
    let options = StackOptions {
        name: stack.name.to_owned(),
        parameters: stack.parameters.map(source).transpose()?,
        tags: BTreeMap::new(),
        capabilities: stack.capabilities.to_vec(),
        replace: Consent::Refused,
    };
    // Only the operation is used, so any name will do.
    let name = &config.name;
    let defaults = Defaults {
        project: name.clone(),
        planner: name.clone(),
        name: Some(name.clone()),
        environment: Some(name.clone()),
        target: Some(name.clone()),
        only_target: None,
        requested_by: None,
        stack: Some(options),
        has_default_namespace: false,
        wait: None,
        namespace: None,
        not_secret: config.not_secret(),
    };
    let intake = proposal::read(&[source(stack.template)?], &defaults, &config.limits);
    let mut operations = intake.map_err(|error| error.to_string())?.proposal.operations;
    operations.pop().ok_or_else(|| format!("{} has no template", stack.template))
}

/// The same for the files of a commit or tree.
pub(super) fn operation_at(
    files: &ObjectId,
    stack: StackSource<'_>,
    tree: &WorkTree,
    config: &Config,
) -> Result<Operation, String> {
    stack_operation(stack, config, &|path| {
        let path = format!("{}{path}", tree.prefix());
        tree.repository().file(files, &path, config.limits.max_read_bytes()).ok()?
    })
}

/// The template and the file of parameters, as far as they are among the `changed` paths.
pub(super) fn inputs_among(
    changed: &[Difference],
    stack: StackSource<'_>,
    tree: &WorkTree,
) -> ChangedInputs {
    let mut read = Vec::new();
    for path in [stack.template].into_iter().chain(stack.parameters) {
        let path = format!("{}{path}", tree.prefix());
        read.extend(changed.iter().find(|difference| difference.path == path).cloned());
    }
    ChangedInputs { read, ..ChangedInputs::default() }
}
