//! How a change affects root modules. Runs none of them.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::Digest;
use countersign_manifest::document::edited_file;
use countersign_manifest::document::effect::SourceScope;
use countersign_manifest::document::operation::Action;
use countersign_manifest::document::plan::PlanDocument;
use countersign_manifest::document::root_module::{self, RootModule};
use countersign_manifest::kustomization::{resolve, split};
use countersign_plan::check::source::file_digest;
use countersign_project::config::{Config, Target, TargetPath};
use countersign_project::files::Scratch;
use countersign_project::git::{Difference, ObjectId};
use countersign_render::modules::{self, ChangedInputs, LOCK_FILE, is_code};
use regex::bytes::Regex;

use super::{ChangeSet, RequestError, TextChange, WorkTree, stack_change};

/// The changed inputs of a root module, or of a stack with a `source`.
#[derive(Clone, Debug)]
pub struct ModuleChange {
    /// The same change as source text, for a module that cannot be planned.
    pub text: TextChange,
    /// Why no plan of the module itself can be compared with the change, if so.
    pub obstacle: Option<String>,
    /// The changed paths whose digests every plan of the module has.
    bound: BTreeSet<String>,
    /// For a stack, what its files ask for afterwards.
    stack: Option<Action>,
}

impl ModuleChange {
    /// Whether a plan is of this target, and for a stack also deploys exactly its files.
    pub fn is_planned_by(&self, plan: &PlanDocument) -> bool {
        let proposal = &plan.proposal;
        let has_operation = match &self.stack {
            Some(asked) => {
                matches!(proposal.operations.as_slice(), [only] if only.action == *asked)
            }
            None => plan.effect.module().is_some(),
        };
        has_operation
            && proposal.environment == self.text.environment
            && proposal.target == self.text.target
    }

    /// Whether a plan of the module was made from the changed inputs as they are afterwards.
    pub fn is_bound_by(&self, planned: &RootModule) -> bool {
        let digests: BTreeMap<String, Option<Digest>> = (self.text.changes.iter())
            .filter_map(|(id, (_, _, after))| Some((edited_file::path_of(id)?, file_digest(after))))
            .collect_map();
        digests.iter().all(|(path, digest)| match planned.files.get(path) {
            Some(planned) => Some(planned) == digest.as_ref(),
            None => !self.bound.contains(path),
        })
    }
}

impl ChangeSet {
    /// Whether a plan is of a root module, and was made from other inputs than this change leaves.
    pub fn outdates_module_of(&self, plan: &PlanDocument) -> bool {
        let target = (plan.proposal.environment.clone(), plan.proposal.target.clone());
        let mut own = self.modules.iter().filter(|module| module.text.name() == target);
        plan.effect.module().is_some_and(|planned| own.any(|module| !module.is_bound_by(planned)))
    }

    pub(super) fn find_modules(
        &mut self,
        tree: &WorkTree,
        config: &Config,
    ) -> Result<(), RequestError> {
        let sources: Vec<Difference> = self.source_differences(tree, config).cloned().collect();
        for (environment, name, target) in config.all_targets() {
            let ChangedInputs { mut read, bound, mut obstacle } =
                inputs_among(&sources, target, tree, &self.before, &self.after, config)?;
            let exempt = read.extract_if(.., |input| tree.is_exempt(&input.path, config));
            self.exempt.extend(exempt.map(|input| input.path));
            if read.is_empty() {
                continue;
            }
            let name = (environment.clone(), name.clone());
            let mut text = TextChange::new(tree, name, SourceScope::Unbuilt, &read, config)?;
            let mut stack = None;
            match target.stack_source() {
                Some(files) => match stack_change::operation_at(&self.after, files, tree, config) {
                    Ok(operation) => stack = Some(operation.action),
                    Err(why) => obstacle = Some(why),
                },
                None => add_resources_as_deleted(&mut text, target, tree, &self.before, config)?,
            }
            self.modules.push(ModuleChange { text, obstacle, bound, stack });
        }
        Ok(())
    }

    /// The check compares plans of modules with the checkout, which has ignored files too. That is
    /// evidence only for modules that the checkout of `head` has as they are after the change.
    ///
    /// # Errors
    /// [`RequestError`].
    pub fn require_modules_checked_out(
        &mut self,
        head: &ObjectId,
        tree: &WorkTree,
        scratch: &Scratch,
        config: &Config,
    ) -> Result<(), RequestError> {
        let repository = tree.repository();
        let changed: BTreeSet<&String> = self.differences.iter().map(|one| &one.path).collect();
        let mut edits = repository.work_tree_changes(head, None)?;
        // A runner's checkout has a plan file with secrets, which must not be stored in Git, and a lock
        // file that `init` has rewritten.
        edits.retain(|edit| edit.before.is_some() || changed.contains(&edit.path));
        edits.retain(|edit| split(&edit.path).1 != LOCK_FILE);
        let edited: Vec<String> = edits.into_iter().map(|edit| edit.path).collect();
        let checkout = &repository.snapshot_paths(head, &edited, scratch)?;
        let mut outdated = repository.differences(checkout, &self.after)?;
        outdated.retain(|one| tree.is_source(&one.path, config));
        for module in &mut self.modules {
            let TextChange { environment, target, .. } = &module.text;
            let Ok(target) = config.target(environment, target) else { continue };
            let inputs = inputs_among(&outdated, target, tree, checkout, &self.after, config)?;
            if !inputs.read.is_empty() {
                module.obstacle = Some(
                    "its files differ between this checkout and the merge: merge the base branch first"
                        .to_owned(),
                );
            }
        }
        Ok(())
    }
}

fn inputs_among(
    changed: &[Difference],
    target: &Target,
    tree: &WorkTree,
    before: &ObjectId,
    after: &ObjectId,
    config: &Config,
) -> Result<ChangedInputs, RequestError> {
    if changed.is_empty() {
        return Ok(ChangedInputs::default());
    }
    if let Some(stack) = target.stack_source() {
        return Ok(stack_change::inputs_among(changed, stack, tree));
    }
    let (repository, prefix, limits) = (tree.repository(), tree.prefix(), &config.limits);
    Ok(modules::changed_inputs(repository, prefix, target, limits, before, after, changed)?)
}

/// In source text, nothing shows that the resources of the base survive the change, so they count as
/// deleted. A called module stands for all that it contains.
fn add_resources_as_deleted(
    text: &mut TextChange,
    target: &Target,
    tree: &WorkTree,
    base: &ObjectId,
    config: &Config,
) -> Result<(), RequestError> {
    let folder = target.source_folder().map_or(".", TargetPath::as_str);
    let root = resolve(tree.prefix(), folder).unwrap_or_default();
    let mut files =
        tree.repository().tree(base, Some(root.as_str()).filter(|root| !root.is_empty()))?;
    files.retain(|file| split(&file.path).0 == root && is_code(&file.path));
    let ids: Vec<ObjectId> = files.iter().map(|file| file.id.clone()).collect();
    let limit = config.limits.max_read_bytes();
    let blobs = tree.repository().blobs(&ids, limit)?;
    // A pattern also reads a base that does not parse.
    let block = Regex::new(r#"(?m-u)^\s*(?:resource\s*"?([\w-]+)"?|module)\s*"?([\w-]+)"?\s*\{"#);
    for (file, bytes) in files.iter().zip(blobs) {
        let (Ok(block), Some(bytes), true) =
            (&block, bytes, file.path.ends_with(".tf") || file.path.ends_with(".tofu"))
        else {
            text.add_deletion(root_module::resource("module", &format!("module.{}", text.target)));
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
    Ok(())
}
