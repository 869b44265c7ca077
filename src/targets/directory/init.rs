//! Finds the manifest folders that become targets: one per Kustomize overlay, and one for the rest.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Label;
use countersign_plan::manifest::kustomization::is_within;
use countersign_plan::manifest::object;
use serde_json::{Value, json};

use crate::config::{Limits, TargetPath};
use crate::files::Folder;
use crate::review;
use crate::targets::directory::preview::{InventoryObject, ManifestInventory, scan_project};
use crate::targets::init::label;
use crate::targets::init::unique_name;
use crate::workflow_error::WorkflowError;

/// Conventional names of manifest folders.
const COMMON_FOLDERS: [&str; 5] = ["manifests", "k8s", "kubernetes", "deploy", "base"];

/// The maximum number of targets to display. The configuration has all of them.
const MAX_LISTED: usize = 3;

/// A file must share more objects than this with other files to count as a variant.
const VARIANT_THRESHOLD: usize = 3;

/// The default namespace of `kubectl`.
const DEFAULT_NAMESPACE: &str = "default";

/// The targets that a project begins with.
pub(crate) struct Folders {
    targets: Vec<DiscoveredFolder>,
    /// A manifest for the first plan.
    example: Option<String>,
    /// Explanations of the choices that were made.
    reasons: Vec<String>,
    /// Folders that Kustomize builds from others.
    overlays: BTreeSet<String>,
}

struct DiscoveredFolder {
    name: Label,
    path: TargetPath,
    namespace: Option<String>,
    /// Folders within it that are targets of their own.
    exclude: Vec<String>,
}

/// Uses the `--manifests` folder as the target, or else detects the targets.
pub(crate) fn find(
    manifests: Option<&str>,
    project: &Path,
    root: &Folder,
) -> Result<Folders, WorkflowError> {
    let named = manifests.map(|named| named.trim_end_matches('/').to_owned());
    if let Some(named) = &named {
        let path = target_path(named)?;
        root.folder(path.as_str()).map_err(|error| {
            WorkflowError::from_error(Code::Error, &error)
                .hint("--manifests names a folder inside the project")
        })?;
    }
    let found = scan_project(project, &Limits::default()).map_err(|error| {
        WorkflowError::from_error(Code::Error, &error)
            .hint("name the folder of manifests with --manifests PATH")
    })?;
    let mut because = Vec::new();
    let overlays = if named.is_some() { Vec::new() } else { top_level_overlays(&found) };
    let rest: Vec<&InventoryObject> = found
        .objects
        .iter()
        .filter(|one| !overlays.iter().any(|folder| is_below(&one.path, folder)))
        .collect();
    let base = match named {
        Some(named) => Some(named),
        None => common_folder(&rest, &mut because),
    };
    let mut targets = Vec::new();
    if let Some(base) = base {
        let inner = |folder: &&String| is_below(folder, &base);
        let relative = |folder: &String| match base.as_str() {
            "." => format!("/{folder}"),
            base => folder.get(base.len()..).unwrap_or_default().to_owned(),
        };
        targets.push(DiscoveredFolder {
            name: label("manifests").ok_or_else(invalid_name_error)?,
            namespace: default_namespace(&found, &base),
            exclude: overlays
                .iter()
                .chain(&variant_files(&rest, &base, &mut because))
                .filter(inner)
                .map(relative)
                .collect(),
            path: target_path(&base)?,
        });
    }
    for folder in &overlays {
        let taken = |name: &Label| targets.iter().any(|one: &DiscoveredFolder| one.name == *name);
        targets.push(DiscoveredFolder {
            name: unique_name(folder, taken).ok_or_else(invalid_name_error)?,
            namespace: default_namespace(&found, folder),
            exclude: Vec::new(),
            path: target_path(folder)?,
        });
    }
    if targets.is_empty() {
        return Err(WorkflowError::new(Code::Error, "no folder of manifests was found")
            .hint("name it with --manifests PATH"));
    }
    if !overlays.is_empty() {
        because.push("each overlay of Kustomize is a target of its own".to_owned());
    }
    let example = targets.iter().find_map(|target| example_manifest(&found, target));
    let overlays = found.builds.iter().filter(|one| one.is_overlay);
    let overlays = overlays.map(|one| one.folder.clone()).collect();
    Ok(Folders { targets, example, reasons: because, overlays })
}

fn is_below(path: &str, folder: &str) -> bool {
    folder == "." || is_within(path, folder)
}

fn invalid_name_error() -> WorkflowError {
    WorkflowError::new(Code::Error, "cannot derive target names from the folder names")
        .hint("name one folder with --manifests PATH")
}

fn target_path(text: &str) -> Result<TargetPath, WorkflowError> {
    TargetPath::try_from(text.to_owned())
        .map_err(|error| WorkflowError::from_error(Code::Error, &error))
}

/// The overlays that are not nested in another overlay.
fn top_level_overlays(found: &ManifestInventory) -> Vec<String> {
    let mut all: Vec<String> = Vec::new();
    for build in found.builds.iter().filter(|build| build.is_overlay) {
        if !all.iter().any(|above| is_within(&build.folder, above)) {
            all.push(build.folder.clone());
        }
    }
    all
}

/// Finds a folder that contains the objects without duplicates; `None` if there are no objects.
fn common_folder(objects: &[&InventoryObject], because: &mut Vec<String>) -> Option<String> {
    let top =
        |one: &&InventoryObject| one.path.split_once('/').map_or(".", |(top, _)| top).to_owned();
    let tops: BTreeSet<String> = objects.iter().map(top).collect();
    let usual =
        COMMON_FOLDERS.iter().find(|name| tops.contains(**name)).map(|name| (*name).to_owned());
    let mut folder = match (usual, tops.len()) {
        (_, 0) => return None,
        (Some(usual), _) => {
            let others: Vec<&str> = tops
                .iter()
                .map(String::as_str)
                .filter(|top| *top != usual && *top != ".")
                .collect();
            if !others.is_empty() {
                let others = others.join(", ");
                because.push(format!("manifests in {others} are left out; add a target for them"));
            }
            usual
        }
        (None, 1) => tops.into_iter().next()?,
        (None, _) => ".".to_owned(),
    };
    // Where folders are variants of each other, a plan could not tell which of them is meant.
    loop {
        let (mut ids, mut children) = (BTreeMap::new(), BTreeMap::<String, BTreeSet<_>>::new());
        for one in objects.iter().filter(|one| is_below(&one.path, &folder)) {
            let id = one.resource.id();
            *ids.entry(id.clone()).or_insert(0_usize) += 1;
            let start = if folder == "." { 0 } else { folder.len() + 1 };
            let rest = one.path.get(start..).unwrap_or_default();
            if let Some((child, _)) = rest.split_once('/') {
                let child = one.path.get(..start + child.len()).unwrap_or_default();
                children.entry(child.to_owned()).or_default().insert(id);
            }
        }
        let several = ids.values().filter(|count| **count > 1).count();
        if several * 2 <= ids.len() {
            return Some(folder);
        }
        let most = children.iter().max_by_key(|(name, ids)| (ids.len(), std::cmp::Reverse(*name)));
        // The variants may be files instead.
        let Some((most, _)) = most.filter(|(_, most)| most.len() * 2 > ids.len()) else {
            return Some(folder);
        };
        if children.len() > 1 {
            because.push(format!(
                "the folders in {folder} have the same objects, and {most} has the most; name another with --manifests PATH"
            ));
        }
        folder.clone_from(most);
    }
}

/// Finds files whose objects mostly duplicate those of files with shorter paths.
fn variant_files(
    objects: &[&InventoryObject],
    folder: &str,
    because: &mut Vec<String>,
) -> Vec<String> {
    let mut files = BTreeMap::<&str, BTreeSet<_>>::new();
    for one in objects.iter().filter(|one| is_below(&one.path, folder)) {
        files.entry(&one.path).or_default().insert(one.resource.id());
    }
    let mut files: Vec<_> = files.into_iter().collect();
    files.sort_by_key(|(path, _)| (path.len(), *path));
    let mut seen = BTreeSet::new();
    let mut found = Vec::new();
    for (path, ids) in files {
        let again = ids.iter().filter(|id| seen.contains(*id)).count();
        if again > VARIANT_THRESHOLD && again * 2 > ids.len() {
            because.push(format!("{path} is left out: its objects are in another file, too"));
            found.push(path.to_owned());
        } else {
            seen.extend(ids);
        }
    }
    found
}

/// The default namespace for a folder, if it needs one.
fn default_namespace(found: &ManifestInventory, folder: &str) -> Option<String> {
    let named_nowhere = |one: &&InventoryObject| {
        let (group, kind) = (one.resource.group(), one.resource.kind.as_str());
        one.resource.namespace.is_empty() && object::is_cluster_scoped(group, kind) == Some(false)
    };
    let beneath = |path: &str| is_below(path, folder);
    let mut builds = found.builds.iter().filter(|build| !build.namespace.is_empty());
    let own = builds.clone().find(|build| build.folder == folder);
    if own.is_none() && !found.objects.iter().filter(named_nowhere).any(|one| beneath(&one.path)) {
        return None;
    }
    let all: BTreeSet<&str> = builds.by_ref().map(|build| build.namespace.as_str()).collect();
    let only = all.first().filter(|_| all.len() == 1).copied();
    Some(own.map(|build| build.namespace.as_str()).or(only).unwrap_or(DEFAULT_NAMESPACE).to_owned())
}

/// Picks a manifest for the first plan. It must have no Secrets and no duplicated objects.
fn example_manifest(found: &ManifestInventory, target: &DiscoveredFolder) -> Option<String> {
    let inner = |path: &str| {
        let start = target.path.prefix().len();
        let beneath = path.starts_with(&target.path.prefix());
        let rest = path.get(start..).unwrap_or_default();
        let left_out = |folder: &String| is_within(rest, folder.trim_start_matches('/'));
        beneath && !target.exclude.iter().any(left_out)
    };
    let objects: Vec<&InventoryObject> =
        found.objects.iter().filter(|one| inner(&one.path)).collect();
    let mut counts = BTreeMap::new();
    for one in &objects {
        *counts.entry(one.resource.id()).or_insert(0_usize) += 1;
    }
    let mut files = BTreeMap::<&str, bool>::new();
    for one in &objects {
        let good = counts.get(&one.resource.id()) == Some(&1) && !one.resource.is_secret();
        *files.entry(&one.path).or_insert(true) &= good;
    }
    // Sort folders like `_cluster` last, because a first change rarely belongs there.
    let last = |path: &str| path.split('/').any(|part| part.starts_with('_'));
    let mut good: Vec<&str> =
        files.into_iter().filter_map(|(path, ok)| ok.then_some(path)).collect();
    good.sort_by_key(|path| (last(path), path.matches('/').count(), *path));
    good.first().map(|path| (*path).to_owned())
}

impl Folders {
    /// The lines of the configuration.
    pub(crate) fn toml(&self, environment: &Label) -> String {
        let mut lines = String::new();
        for DiscoveredFolder { name, path, namespace, exclude } in &self.targets {
            if !lines.is_empty() {
                lines.push('\n');
            }
            lines.push_str(&format!(
                "[environments.{environment}.targets.{name}]\nkind = \"directory\"\npath = {}\n",
                json!(path.as_str())
            ));
            if let Some(namespace) = namespace {
                lines.push_str(&format!(
                    "namespace = {}   # for manifests without a namespace\n",
                    json!(namespace)
                ));
            }
            if self.overlays.contains(path.as_str()) {
                lines.push_str(
                    "# render = \"kustomize\"   # plan what is built, also from other folders\n",
                );
            }
            if !exclude.is_empty() {
                lines.push_str(&format!(
                    "exclude = {}   # variants, and targets of their own\n",
                    json!(exclude)
                ));
            }
        }
        lines
    }

    /// Describes the targets for display.
    pub(crate) fn describe(&self) -> String {
        let each = |one: &DiscoveredFolder| format!("{}: {}/", one.name, one.path);
        let some: Vec<String> = self.targets.iter().take(MAX_LISTED).map(each).collect();
        let word = if self.targets.len() == 1 { "target" } else { "targets" };
        let more = match self.targets.len().saturating_sub(MAX_LISTED) {
            0 => String::new(),
            more => format!(" and {more} more"),
        };
        format!("{word} {}{more}", some.join(", "))
    }

    /// Why these targets were chosen, one line per reason.
    pub(crate) fn reasons(&self) -> &[String] {
        &self.reasons
    }

    /// Describes the targets as JSON.
    pub(crate) fn json(&self) -> Value {
        let each = |one: &DiscoveredFolder| json!({"name": one.name, "path": one.path.as_str()});
        self.targets.iter().map(each).collect()
    }

    /// Path of the first target.
    pub(crate) fn first_path(&self) -> &str {
        self.targets.first().map_or(".", |one| one.path.as_str())
    }

    /// A manifest for the first plan.
    pub(crate) fn example(&self) -> &str {
        self.example.as_deref().unwrap_or("proposal.yaml")
    }

    /// The instructions that precede the plan command.
    pub(crate) fn instructions(&self) -> String {
        let copy = self.copy_name();
        let Some(example) = &self.example else {
            return format!("write a manifest of what is to change into {copy}, and plan it:\n");
        };
        let copy = if example.ends_with(&format!("/{copy}")) { "." } else { &copy };
        let example = review::shell_quote(example);
        format!("copy a manifest, change the copy, and plan it:\n  cp {example} {copy}\n")
    }

    /// The file name for the copy of the example. If the project root is a target, a leading dot
    /// keeps the copy out of it.
    pub(crate) fn copy_name(&self) -> String {
        let name = self.example().rsplit('/').next().unwrap_or_default();
        let dot = if self.targets.iter().any(|one| one.path.as_str() == ".") { "." } else { "" };
        format!("{dot}{name}")
    }

    /// The command that plans the copy.
    pub(crate) fn plan_command(&self) -> String {
        format!("countersign plan -f {} --name first-plan", self.copy_name())
    }
}
