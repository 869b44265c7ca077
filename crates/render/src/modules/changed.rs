//! Decides which changed paths are inputs of a root module, from Git alone.

use std::collections::BTreeSet;
use std::rc::Rc;

use countersign_manifest::kustomization::{is_within, resolve};
use countersign_project::config::{Limits, OpentofuTarget, Target};
use countersign_project::git::{Difference, GitError, ObjectId, Repository};

use super::listing::{Destination, Listing};

/// The part of a change that concerns one root module.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct ChangedInputs {
    /// The differences that may change what the module does.
    pub read: Vec<Difference>,
    /// The paths of `read` whose digests a plan of the module must have. The others are deleted, or
    /// count only because the module's code leaves open what it reads.
    pub bound: BTreeSet<String>,
    /// Why the module cannot be planned, if that is known.
    pub obstacle: Option<String>,
}

/// Whether a file makes its folder a module or a Terragrunt unit.
pub fn is_code(path: &str) -> bool {
    let path = path.trim_end_matches(".json");
    [".tf", ".tofu", "terragrunt.hcl"].iter().any(|end| path.ends_with(end))
}

/// Selects from `changed` what a target's root module could read. `before` and `after` are trees or
/// commits, and `prefix` is the project's folder in them. Reads no checkout and runs no module.
///
/// A module that cannot be read may read all of them. Other kinds of target read none.
///
/// # Errors
/// Git fails.
pub fn changed_inputs(
    repository: &Repository,
    prefix: &str,
    target: &Target,
    limits: &Limits,
    before: &ObjectId,
    after: &ObjectId,
    changed: &[Difference],
) -> Result<ChangedInputs, GitError> {
    let Some(target) = target.as_module() else { return Ok(ChangedInputs::default()) };
    let module = Module { repository, prefix, target, limits };
    let folder = resolve(prefix, target.path.as_str()).unwrap_or_default();
    let (before, after) = (Listing::of(repository, before)?, Listing::of(repository, after)?);
    if !is_deleted(&folder, &before, &after) {
        return module.inputs_among(changed, &before, &after);
    }
    // A symlink or a submodule can stand in place of the folder, or above it.
    let mut folders = vec![folder.clone()];
    if let Destination::Found(real) = before.follow(&folder, |_| {}) {
        folders.push(real);
    }
    let is_of_module = |difference: &&Difference| {
        let path = &difference.path;
        folders.iter().any(|folder| is_within(path, folder) || is_within(folder, path))
    };
    Ok(ChangedInputs {
        read: changed.iter().filter(is_of_module).cloned().collect(),
        bound: BTreeSet::new(),
        obstacle: Some("its module is deleted".to_owned()),
    })
}

/// Whether the module's folder is gone, or has no code any more.
fn is_deleted(folder: &str, before: &Listing, after: &Listing) -> bool {
    match after.follow(folder, |_| {}) {
        Destination::Found(real) => !after.names_in(&real).into_iter().any(is_code),
        Destination::Missing => true,
        // Nothing shows that code which leaves the tree still exists.
        Destination::Submodule | Destination::Outside => {
            matches!(before.follow(folder, |_| {}), Destination::Found(_))
        }
    }
}

/// A root module in a repository.
struct Module<'m> {
    repository: &'m Repository,
    prefix: &'m str,
    target: &'m OpentofuTarget,
    limits: &'m Limits,
}

impl Module<'_> {
    #[cfg(feature = "opentofu")]
    fn inputs_among(
        &self,
        changed: &[Difference],
        before: &Rc<Listing>,
        after: &Rc<Listing>,
    ) -> Result<ChangedInputs, GitError> {
        use super::cache::{ModuleSettings, with_sources};
        use super::error::SourceError;

        let settings = ModuleSettings {
            prefix: self.prefix.to_owned(),
            target: self.target.clone(),
            max_bytes: self.limits.max_read_bytes(),
        };
        // A deletion can leave no trace in the new tree, as when a symlink led to the file.
        let mut deleted: BTreeSet<&str> =
            changed.iter().filter(|difference| difference.after.is_none()).map(path_of).collect();
        if !deleted.is_empty() {
            match with_sources(self.repository, before, &settings, |sources| {
                deleted.retain(|path| sources.may_depend_on(path));
            }) {
                Ok(()) => {}
                Err(SourceError::Git(error)) => return Err(error),
                // The module is new or was broken, so it has read nothing.
                Err(_) => deleted.clear(),
            }
        }
        let inputs = with_sources(self.repository, after, &settings, |sources| {
            let mut read = changed.to_vec();
            read.retain(|difference| {
                deleted.contains(path_of(difference)) || sources.may_depend_on(path_of(difference))
            });
            let paths = read.iter().map(|difference| &difference.path);
            let bound = paths.filter(|path| sources.checkout.files.contains_key(*path)).cloned();
            ChangedInputs { bound: bound.collect(), read, obstacle: None }
        });
        match inputs {
            Ok(inputs) => Ok(inputs),
            Err(SourceError::Git(error)) => Err(error),
            Err(error) => {
                let cause = countersign_core::error_chain::to_line(&error);
                let obstacle = Some(format!("its module cannot be read: {cause}"));
                Ok(ChangedInputs { read: changed.to_vec(), bound: BTreeSet::new(), obstacle })
            }
        }
    }

    /// Without a parser for HCL, the module may read anything.
    #[cfg(not(feature = "opentofu"))]
    fn inputs_among(
        &self,
        changed: &[Difference],
        _before: &Rc<Listing>,
        _after: &Rc<Listing>,
    ) -> Result<ChangedInputs, GitError> {
        Ok(ChangedInputs { read: changed.to_vec(), ..ChangedInputs::default() })
    }
}

/// Whether a file is for people or for Git, and so an input only where code names it.
pub fn is_documentation(path: &str) -> bool {
    [".md", ".rst", ".adoc", "LICENSE", "CODEOWNERS"].iter().any(|end| path.ends_with(end))
        || path.split('/').any(|part| part.starts_with(".git"))
}

/// The path as a listing has it: without the mark of a name that is not UTF-8.
#[cfg(feature = "opentofu")]
fn path_of(difference: &Difference) -> &str {
    difference.path.trim_end_matches('\0')
}
