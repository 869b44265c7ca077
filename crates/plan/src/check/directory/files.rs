//! Which files and objects a folder's plan can have.

use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::operation::ResourceRef;
use countersign_manifest::object::{self, ObjectError};
use countersign_manifest::secret_values::SecretError;
use serde_json::Value;
use thiserror::Error;

/// Why a file's new contents cannot be derived.
#[derive(Debug, Error)]
pub enum FilesError {
    /// An object in the files does not match the plan.
    #[error("{} in the files does not match `before` or `after`", object::display_id(.id))]
    Before {
        /// The object.
        id: Box<ResourceId>,
    },
    /// A file that no change touches, or that is missing.
    #[error("{path}: no change of this plan belongs there, or its text before is missing")]
    Stray {
        /// Path beneath the target's folder.
        path: String,
    },
    /// A document that different tools would interpret differently.
    #[error("{path}, line {line}, is not a valid manifest")]
    Object {
        /// Path beneath the target's folder.
        path: String,
        /// Line of the document.
        line: u32,
        /// What is wrong with it.
        source: ObjectError,
    },
    /// The edit refers to secret values that the file does not have at that position.
    #[error("{path}: {source}")]
    Secrets {
        /// Path beneath the target's folder.
        path: String,
        /// What is wrong with them.
        source: SecretError,
    },
    /// A file that cannot be edited.
    #[error("{path} cannot be changed")]
    Edit {
        /// Path beneath the target's folder.
        path: String,
        /// Why.
        source: Box<dyn std::error::Error + Send + Sync>,
    },
}

/// Whether a manifest could have been read from this path under the target's folder.
pub fn is_manifest_path(path: &str) -> bool {
    is_plain(path) && path.rsplit('/').next().is_some_and(object::is_manifest_name)
}

/// Whether no part of a path is empty or hidden.
pub fn is_plain(path: &str) -> bool {
    let plain = |part: &str| !part.is_empty() && !part.starts_with('.') && !part.contains('\0');
    path.split('/').all(plain)
}

/// Whether a file is a Kustomization.
pub fn is_kustomization_path(path: &str) -> bool {
    path.rsplit('/').next().is_some_and(object::is_kustomization_name)
}

/// Collects a document's objects with their references as written. Skips non-objects, and rejects
/// documents that other tools would read as different objects.
pub fn collect_objects<'d>(
    value: &'d Value,
    path: &str,
    line: u32,
    objects: &mut Vec<(ResourceRef, &'d Value)>,
) -> Result<(), FilesError> {
    if let Some(items) = object::list_items(value) {
        return items.iter().try_for_each(|item| collect_objects(item, path, line, objects));
    }
    if object::is_inert(value) {
        return Ok(());
    }
    if object::holds_secret_values(value) {
        return Err(FilesError::Stray { path: path.to_owned() });
    }
    match object::identity(value) {
        Ok(named) => objects.push((named, value)),
        Err(ObjectError::NoNamespace { .. }) => {
            objects.extend(ResourceRef::from_object(value).map(|named| (named, value)));
        }
        Err(
            ObjectError::Missing(_) | ObjectError::Name { .. } | ObjectError::Namespaced { .. },
        ) => {}
        Err(
            source @ (ObjectError::List(_) | ObjectError::Items(_) | ObjectError::Spelling { .. }),
        ) => return Err(FilesError::Object { path: path.to_owned(), line, source }),
    }
    Ok(())
}
