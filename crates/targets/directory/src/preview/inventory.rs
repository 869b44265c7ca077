//! Finds a project's manifests, so that targets can be proposed for them.

use std::collections::BTreeMap;

use countersign_manifest::document::operation::ResourceRef;
use countersign_manifest::kustomization;
use countersign_project::config::{DirectoryTarget, Limits, TargetPath};

use super::ObserveError;
use super::tree::{ManifestFile, Tree};

/// The manifests of a project.
#[derive(Clone, Debug, Default)]
pub struct ManifestInventory {
    /// Objects in file order, without Kustomize patches.
    pub objects: Vec<InventoryObject>,
    /// Folders that Kustomize builds, in the order of their paths.
    pub builds: Vec<KustomizeFolder>,
}

/// An object and its file.
#[derive(Clone, Debug)]
pub struct InventoryObject {
    /// Path beneath the project.
    pub path: String,
    /// The object, as its file names it.
    pub resource: ResourceRef,
}

/// A folder with a Kustomization.
#[derive(Clone, Debug)]
pub struct KustomizeFolder {
    /// Path beneath the project; empty for the project itself.
    pub folder: String,
    /// The namespace that it sets on all objects; empty if none.
    pub namespace: String,
}

/// Reads manifests and kustomizations, given by their paths in the project.
///
/// # Errors
/// [`ObserveError`] if the project exceeds the limits.
pub fn scan_files(
    files: &BTreeMap<String, String>,
    limits: &Limits,
) -> Result<ManifestInventory, ObserveError> {
    let mut tree =
        Tree::from_built(files, &DirectoryTarget::new(TargetPath::project()), limits, &[])?;
    tree.parse(|_| true);
    let standing = |(file, object): (&ManifestFile, &super::content::ManifestObject)| {
        let whole = file.patch_of.is_none();
        whole.then(|| InventoryObject { path: file.path.clone(), resource: object.named.clone() })
    };
    let objects = tree.objects().filter_map(standing).collect();
    let build = |(path, bytes): (&String, &Vec<u8>)| {
        let (folder, _) = kustomization::split(path);
        let value = kustomization::first_document(bytes).ok()??;
        let namespace = value.get("namespace").and_then(|name| name.as_str()).unwrap_or_default();
        Some(KustomizeFolder { folder: folder.to_owned(), namespace: namespace.to_owned() })
    };
    let builds = tree.kustomizations.iter().filter_map(build).collect();
    Ok(ManifestInventory { objects, builds })
}
