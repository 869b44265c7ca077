//! Finds the folders that become targets: each overlay and chart, and the other manifests as they
//! are written.

pub(crate) mod builds;
mod charts;
mod plain;

use std::collections::BTreeSet;
use std::path::Path;

use countersign_core::document::effect::Renderer;
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Label;
use countersign_directory::preview::{InventoryObject, ManifestInventory, scan_project};
use countersign_plan::manifest::kustomization::{is_within, split};
use countersign_project::config::{Limits, TargetPath};
use countersign_project::files::Folder;
use countersign_project::workflow_error::WorkflowError;
use serde_json::{Value, json};

use crate::targets::init::downloads::allow_lines;
use crate::targets::init::repository::{RepositoryFiles, ancestors};
use crate::targets::init::unique_name;
use crate::targets::init::unreached::Unreached;
use builds::{Build, find_builds, is_sample};
use plain::PlainFolder;

/// The name of a project's only folder.
const MANIFESTS: &str = "manifests";

/// The maximum number of targets to display. The configuration has all of them.
const MAX_LISTED: usize = 3;

/// The default namespace of `kubectl`.
const DEFAULT_NAMESPACE: &str = "default";

/// The targets that a project begins with.
pub(crate) struct Folders {
    plain: Vec<(Label, PlainFolder)>,
    built: Vec<(Label, Build)>,
    /// A manifest for the first plan.
    example: Option<String>,
    /// Explanations of the choices that were made.
    reasons: Vec<String>,
    unreached: Unreached,
}

/// Detects the targets, in the `--manifests` folder if one is named.
pub(crate) fn find(
    manifests: Option<&str>,
    project: &Path,
    root: &Folder,
    files: &RepositoryFiles,
) -> Result<Folders, WorkflowError> {
    let named = manifests.map(|named| existing_folder(named, root)).transpose()?;
    let inventory = scan_project(project, &Limits::default()).map_err(|error| {
        WorkflowError::from_error(Code::Error, &error)
            .hint("name the folder of manifests with --manifests PATH")
    })?;
    let scope = named.clone().unwrap_or_else(TargetPath::project);
    let builds = find_builds(files, &scope);
    let mut reasons = Vec::new();
    let folders = match &named {
        _ if !builds.is_empty() => {
            folders_beside_builds(&inventory, &scope, &builds, files, &mut reasons)
        }
        Some(named) => vec![named.to_string()],
        None => {
            Vec::from_iter(plain::common_folder(&Vec::from_iter(&inventory.objects), &mut reasons))
        }
    };
    if folders.is_empty() && builds.is_empty() {
        return Err(nothing_found_error(files));
    }

    let is_single = folders.len() == 1 || (named.is_some() && folders.len() + builds.len() == 1);
    let mut wanted = folders.clone();
    wanted.extend(builds.iter().map(Build::full_name));
    if let Some(first) = wanted.first_mut().filter(|_| is_single) {
        MANIFESTS.clone_into(first);
    }
    let mut names = name_targets(&wanted, Vec::new())?.into_iter();
    let mut plain = Vec::new();
    for (folder, name) in folders.iter().zip(&mut names) {
        plain.push((name, PlainFolder::new(target_path(folder)?, &inventory, &mut reasons)));
    }

    let example = plain.iter().find_map(|(_, folder)| plain::example_manifest(&inventory, folder));
    let unreached = Unreached::find(files, |file| {
        let is_plain = |inner| plain.iter().any(|(_, folder)| folder.includes(inner));
        files.in_project(file).is_some_and(is_plain) || builds.iter().any(|build| build.reads(file))
    });
    if inventory.objects.iter().any(is_application) {
        reasons.push(
            "there are applications of Flux or Argo CD; `countersign init --gitops` prints targets that follow those, to use in place of these"
                .to_owned(),
        );
    }
    Ok(Folders { plain, built: names.zip(builds).collect(), example, reasons, unreached })
}

fn existing_folder(typed: &str, root: &Folder) -> Result<TargetPath, WorkflowError> {
    let path = target_path(typed.trim_start_matches("./").trim_end_matches('/'))?;
    root.folder(path.as_str()).map_err(|error| {
        WorkflowError::from_error(Code::Error, &error)
            .hint("--manifests names a folder inside the project")
    })?;
    Ok(path)
}

fn target_path(text: &str) -> Result<TargetPath, WorkflowError> {
    TargetPath::try_from(if text.is_empty() { "." } else { text }.to_owned())
        .map_err(|error| WorkflowError::from_error(Code::Error, &error))
}

fn nothing_found_error(files: &RepositoryFiles) -> WorkflowError {
    let error = WorkflowError::new(Code::Error, "no folder of manifests was found")
        .hint("name it with --manifests PATH");
    match files.project_paths().find(|path| is_module_file(path)) {
        Some(_) => error.hint("for root modules of OpenTofu or Terraform, use --opentofu DIR"),
        None => error,
    }
}

fn is_module_file(path: &str) -> bool {
    path.ends_with(".tf") || path.ends_with(".tofu")
}

fn is_application(object: &InventoryObject) -> bool {
    matches!(
        (object.resource.group(), object.resource.kind.as_str()),
        ("argoproj.io", "Application" | "ApplicationSet")
            | ("kustomize.toolkit.fluxcd.io", "Kustomization")
    )
}

/// The largest folders with manifests in which nothing is built. A plain target also gets the edits of
/// what it excludes, so it must not contain the sources of a build.
fn folders_beside_builds(
    inventory: &ManifestInventory,
    scope: &TargetPath,
    builds: &[Build],
    files: &RepositoryFiles,
    reasons: &mut Vec<String>,
) -> Vec<String> {
    let modules: Vec<&str> = files.project_paths().filter(|path| is_module_file(path)).collect();
    let is_free = |folder: &&str| {
        let from_root = format!("{}{folder}", files.prefix());
        folder.starts_with(&scope.prefix())
            && !builds.iter().any(|build| build.reads_within(&from_root))
    };
    // What lies unlisted beside a kustomization is not deployed, and neither is an unused base.
    let is_left_out = |folder: &str| {
        let below = folder.strip_prefix(&scope.prefix()).unwrap_or(folder);
        below.split('/').any(|part| matches!(part, "base" | "bases"))
            || inventory
                .builds
                .iter()
                .any(|own| !own.folder.is_empty() && is_within(folder, &own.folder))
    };
    // Manifests among the files of a root module are that module's to deploy.
    let has_module = |folder: &str| {
        modules.iter().filter_map(|file| files.in_project(file)).any(|file| is_within(file, folder))
    };
    let folders: BTreeSet<&str> = inventory.objects.iter().map(|one| split(&one.path).0).collect();
    let largest: BTreeSet<&str> = folders
        .into_iter()
        .filter(|folder| {
            !folder.is_empty() && !is_sample(folder.get(scope.prefix().len()..).unwrap_or_default())
        })
        .filter_map(|folder| ancestors(folder).take_while(is_free).last())
        .filter(|folder| !is_left_out(split(folder).0) && !has_module(folder))
        .collect();
    let objects = Vec::from_iter(&inventory.objects);
    largest
        .into_iter()
        .map(|folder| plain::choose_variant(folder.to_owned(), &objects, reasons))
        .collect()
}

/// Names each target after the last part of its path, or after the whole path if others end alike.
pub(crate) fn name_targets(
    paths: &[String],
    mut taken: Vec<Label>,
) -> Result<Vec<Label>, WorkflowError> {
    let first_new = taken.len();
    for path in paths {
        let namesakes = paths.iter().filter(|other| split(other).1 == split(path).1).count();
        let wanted = match namesakes {
            1 => path.clone(),
            _ => path.split('/').filter(|part| *part != "overlays").collect::<Vec<_>>().join("-"),
        };
        // Plans of rule changes have `rules` in place of a target.
        let is_taken = |name: &Label| taken.contains(name) || name.as_str() == "rules";
        let name = unique_name(&wanted, is_taken).or_else(|| unique_name(MANIFESTS, is_taken));
        taken.push(name.ok_or_else(|| {
            WorkflowError::new(Code::Error, "cannot derive target names from the folder names")
                .hint("name one folder with --manifests PATH")
        })?);
    }
    Ok(taken.split_off(first_new))
}

impl Folders {
    /// The lines of the configuration.
    pub(crate) fn toml(&self, environment: &Label) -> String {
        let plain = self.plain.iter().map(|(name, folder)| folder.target_lines(environment, name));
        let built = self.built.iter().map(|(name, build)| build.target_lines(environment, name));
        let mut tables: Vec<Vec<String>> = plain.chain(built).collect();
        let sources = self.sources();
        if !sources.is_empty() {
            tables.push([vec!["[gitops]".to_owned()], allow_lines(&sources)].concat());
        }
        tables.iter().map(|lines| lines.join("\n") + "\n").collect::<Vec<_>>().join("\n")
    }

    /// Where the remote bases and charts of all targets come from.
    fn sources(&self) -> BTreeSet<String> {
        self.built.iter().flat_map(|(_, build)| build.sources.iter().cloned()).collect()
    }

    /// The name, folder and renderer of each target.
    fn targets(&self) -> Vec<(&Label, &TargetPath, Option<Renderer>)> {
        let plain = self.plain.iter().map(|(name, folder)| (name, &folder.path, None));
        let built =
            self.built.iter().map(|(name, build)| (name, &build.path, Some(build.renderer)));
        plain.chain(built).collect()
    }

    /// Describes the targets for display.
    pub(crate) fn describe(&self) -> String {
        let targets = self.targets();
        let describe =
            |(name, path, renderer): &(&Label, &TargetPath, Option<Renderer>)| match renderer {
                Some(renderer) => format!("{name}: {path}/ ({})", renderer.name()),
                None => format!("{name}: {path}/"),
            };
        let some: Vec<String> = targets.iter().take(MAX_LISTED).map(describe).collect();
        let word = if targets.len() == 1 { "target" } else { "targets" };
        let more = match targets.len().saturating_sub(MAX_LISTED) {
            0 => String::new(),
            more => format!(" and {more} more"),
        };
        format!("{word} {}{more}", some.join(", "))
    }

    /// Why these targets were chosen, and what they cannot show.
    pub(crate) fn notes(&self) -> Vec<String> {
        let mut notes: Vec<String> =
            self.reasons.iter().map(|reason| format!("Targets: {reason}.")).collect();
        if !self.sources().is_empty() {
            notes.push("The targets have remote bases or charts: read `allow` in countersign.toml, which lists where they may come from.".to_owned());
        }
        notes.extend(self.unreached.describe("target"));
        notes
    }

    /// The manifests that no target reads.
    pub(crate) fn unreached(&self) -> &[String] {
        self.unreached.paths()
    }

    /// Describes the targets as JSON.
    pub(crate) fn json(&self) -> Value {
        let each = |(name, path, renderer)| json!({"name": name, "path": path, "render": renderer});
        self.targets().into_iter().map(each).collect()
    }

    /// Path of the first target.
    pub(crate) fn first_path(&self) -> &str {
        self.targets().first().map_or(".", |(_, path, _)| path.as_str())
    }

    /// A manifest for the first plan.
    pub(crate) fn example(&self) -> &str {
        self.example.as_deref().unwrap_or("proposal.yaml")
    }

    /// The instructions that precede the plan command.
    pub(crate) fn instructions(&self) -> String {
        if !self.built.is_empty() {
            return "commit these files, edit a manifest, a patch or a value, and plan it:\n"
                .to_owned();
        }
        let copy = self.copy_name();
        let Some(example) = &self.example else {
            return format!("write a manifest of what is to change into {copy}, and plan it:\n");
        };
        let copy = if example.ends_with(&format!("/{copy}")) { "." } else { &copy };
        let example = countersign_review::shell_quote(example);
        format!("copy a manifest, change the copy, and plan it:\n  cp {example} {copy}\n")
    }

    /// The file name for the copy of the example. If the project root is a target, a leading dot
    /// keeps the copy out of it.
    pub(crate) fn copy_name(&self) -> String {
        let name = self.example().rsplit('/').next().unwrap_or_default();
        let dot =
            if self.plain.iter().any(|(_, folder)| folder.path.is_project()) { "." } else { "" };
        format!("{dot}{name}")
    }

    /// The command that plans the copy, or the edit.
    pub(crate) fn plan_command(&self) -> String {
        if !self.built.is_empty() {
            return "countersign plan".to_owned();
        }
        format!("countersign plan -f {} --name first-plan", self.copy_name())
    }
}
