//! Chooses the folders whose manifests are deployed as they are written.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::document::exit_code::Code;
use countersign_directory::preview::{
    InventoryObject, ManifestInventory, is_input_file, scan_files,
};
use countersign_manifest::kustomization::{is_within, split};
use countersign_manifest::object;
use countersign_project::config::{DirectoryTarget, Limits, TargetPath, is_production};
use countersign_project::environment_names::environment_of_folder;
use countersign_project::workflow_error::WorkflowError;
use countersign_render::discovery::builds::{Build, is_sample};
use countersign_render::discovery::repository::ancestors;

use super::{Search, plain};
use crate::targets::init::root_modules::is_module_file;

/// API groups of files that look like manifests, and configure a tool outside any cluster.
const TOOL_GROUPS: [&str; 5] = ["backstage.io", "eksctl.io", "k3d.io", "kind.x-k8s.io", "skaffold"];

/// Reads the manifests that nothing builds.
pub(super) fn scan(
    search: &Search<'_>,
    builds: &[Build],
) -> Result<ManifestInventory, WorkflowError> {
    let (files, project) = (search.files, DirectoryTarget::new(TargetPath::project()));
    let is_built =
        |path: &str| search.is_reached(path) || builds.iter().any(|build| build.reads(path));
    let is_kustomization = |path: &str| object::is_kustomization_name(split(path).1);
    let wanted: Vec<(&str, &str)> = files
        .project_paths()
        .filter_map(|path| Some((path, files.in_project(path)?)))
        .filter(|(path, inner)| {
            is_input_file(&project, inner) && (is_kustomization(path) || !is_built(path))
        })
        .collect();
    files.read_ahead(wanted.iter().map(|(path, _)| *path));
    let mut texts = BTreeMap::new();
    for (path, inner) in wanted {
        let text =
            files.text(path).filter(|text| is_kustomization(path) || text.contains("apiVersion"));
        texts.extend(text.map(|text| (inner.to_owned(), text)));
    }
    let mut inventory = scan_files(&texts, &Limits::default()).map_err(|error| {
        WorkflowError::from_error(Code::Error, &error)
            .hint("name the directory of manifests with --manifests PATH")
    })?;
    inventory.objects.retain(|object| !TOOL_GROUPS.contains(&object.resource.group()));
    Ok(inventory)
}

/// The folders, relative to the project. Adds the reason for each choice to `reasons`.
pub(super) fn find(
    search: &Search<'_>,
    inventory: &ManifestInventory,
    builds: &[Build],
    reasons: &mut Vec<String>,
) -> Vec<String> {
    let is_alone = builds.is_empty() && search.entry_points.is_none() && search.modules.is_empty();
    let objects = Vec::from_iter(&inventory.objects);
    let outermost = match &search.named {
        Some(named) if is_alone => return vec![named.to_string()],
        None if is_alone => Vec::from_iter(plain::common_folder(&objects)),
        Some(_) | None => beside_other_targets(search, inventory, builds),
    };
    let mut folders = Vec::new();
    for folder in outermost {
        match split_by_environment(&folder, &objects) {
            Some(parts) => folders.extend(parts),
            None => folders.push(plain::choose_variant(folder, &objects, reasons)),
        }
    }
    // Where something lists what is deployed, a manifest that it does not list may be a sample.
    if builds.is_empty() && search.entry_points.is_none() {
        add_changed_folders(search, inventory, &mut folders);
    }
    folders
}

/// Whether nothing in a folder of the project is built. A plain target also gets the edits of what
/// it excludes, so it must not contain the sources of a build.
fn has_no_build(folder: &str, search: &Search<'_>, builds: &[Build]) -> bool {
    let from_root = format!("{}{folder}", search.files.prefix());
    !builds.iter().any(|build| build.reads_within(&from_root))
        && search.entry_points.is_none_or(|found| !found.survey.reaches_within(&from_root))
}

/// The largest folders with manifests that no other target has a part in.
fn beside_other_targets(
    search: &Search<'_>,
    inventory: &ManifestInventory,
    builds: &[Build],
) -> Vec<String> {
    let (files, scope) = (search.files, search.scope().prefix());
    let is_free =
        |folder: &&str| folder.starts_with(&scope) && has_no_build(folder, search, builds);
    // What lies unlisted beside a kustomization is not deployed, and neither is an unused base.
    let is_left_out = |folder: &str| {
        let below = folder.strip_prefix(&scope).unwrap_or(folder);
        below.split('/').any(|part| matches!(part, "base" | "bases"))
            || inventory
                .builds
                .iter()
                .any(|own| !own.folder.is_empty() && is_within(folder, &own.folder))
    };
    // Manifests among the files of a root module are that module's to deploy.
    let code = files.project_paths().filter(|path| is_module_file(path));
    let modules: BTreeSet<&str> =
        code.filter_map(|path| Some(split(files.in_project(path)?).0)).collect();
    let has_no_module = |folder: &&str| !modules.iter().any(|module| is_within(module, folder));
    let is_in_module = |folder: &str| ancestors(folder).any(|above| modules.contains(above));

    let folders: BTreeSet<&str> = inventory.objects.iter().map(|one| split(&one.path).0).collect();
    let largest: BTreeSet<&str> = folders
        .into_iter()
        .filter(|folder| {
            let below = folder.get(scope.len()..).unwrap_or_default();
            // Kubebuilder keeps loose manifests there. An overlay of that name is still built.
            let is_of_samples = below.split('/').any(|name| name == "samples");
            !folder.is_empty() && !is_sample(below) && !is_of_samples
        })
        .filter(|folder| search.is_apart(folder) && !is_in_module(folder))
        .filter(|folder| !search.is_in_test_suite(folder))
        .filter_map(|folder| ancestors(folder).take_while(is_free).take_while(has_no_module).last())
        .filter(|folder| !is_left_out(split(folder).0))
        .collect();
    largest.into_iter().map(str::to_owned).collect()
}

/// The subfolders that are named after environments, and the folder itself if it has other objects.
/// `None` if all of it is production.
fn split_by_environment(folder: &str, objects: &[&InventoryObject]) -> Option<Vec<String>> {
    let mut parts = BTreeSet::new();
    for object in objects.iter().filter(|object| plain::is_below(&object.path, folder)) {
        let inner = ancestors(split(&object.path).0).take_while(|above| *above != folder);
        let outermost = inner.filter(|above| environment_of_folder(above).is_some()).last();
        parts.insert(outermost.unwrap_or(folder));
    }
    let is_other = |part: &&str| {
        *part != folder && environment_of_folder(part).is_some_and(|name| !is_production(&name))
    };
    parts.iter().any(is_other).then(|| parts.into_iter().map(str::to_owned).collect())
}

/// Adds the folder of each changed manifest that has no target yet, so that its review knows the
/// objects around it.
fn add_changed_folders(
    search: &Search<'_>,
    inventory: &ManifestInventory,
    folders: &mut Vec<String>,
) {
    let manifests: BTreeSet<&str> = inventory.objects.iter().map(|one| one.path.as_str()).collect();
    let changed = search.changed.iter().filter_map(|path| search.files.in_project(path));
    for path in changed.filter(|path| manifests.contains(path)) {
        let folder = split(path).0;
        if !folder.is_empty() && !folders.iter().any(|known| plain::is_below(path, known)) {
            folders.push(folder.to_owned());
        }
    }
}
