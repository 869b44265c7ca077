//! Finds the folders that become targets: each overlay and chart, and the other manifests as they
//! are written.

mod plain;
mod plain_folders;

use std::collections::BTreeSet;

use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Label;
use countersign_manifest::kustomization::split;
use countersign_manifest::object;
use countersign_project::config::TargetPath;
use countersign_project::environment_names::or_default;
use countersign_project::files::Folder;
use countersign_project::workflow_error::WorkflowError;
use countersign_render::discovery::builds::{Build, BuildSearch, target_lines};
use countersign_render::discovery::names::{MANIFESTS, unique_name};
use countersign_render::discovery::repository::{RepositoryFiles, ancestors, is_retired};

use super::init_gitops::Gitops;
use crate::targets::init::root_modules::RootModule;
use plain::PlainFolder;

/// Where to look for folders, and what is known already.
pub(crate) struct Search<'s> {
    pub(crate) files: &'s RepositoryFiles,
    /// The folder of `--manifests`.
    pub(crate) named: Option<TargetPath>,
    /// What they deploy needs no other target.
    pub(crate) entry_points: Option<&'s Gitops>,
    pub(crate) modules: &'s [RootModule],
    /// Paths, from the repository root, that should have a target even if they seem not to be deployed.
    pub(crate) changed: &'s [String],
}

/// The targets of overlays, charts and plain manifests.
pub(crate) struct Folders {
    plain: Vec<(Label, PlainFolder)>,
    built: Vec<(Label, Build)>,
    /// Whether the user has named the only one, and so its environment too.
    is_named: bool,
    /// A file for the first edit.
    example: Option<String>,
    /// Explanations of the choices that were made.
    reasons: Vec<String>,
}

impl Search<'_> {
    fn scope(&self) -> TargetPath {
        self.named.clone().unwrap_or_else(TargetPath::project)
    }

    /// Whether an entry point reads a file, given from the repository root.
    fn is_reached(&self, path: &str) -> bool {
        self.entry_points.is_some_and(|found| found.reaches(path))
    }

    /// Whether a folder of the project is apart from what the entry points deploy.
    fn is_apart(&self, folder: &str) -> bool {
        self.entry_points.is_none_or(|found| found.survey.is_apart(folder, self.files.prefix()))
    }

    /// Whether an application that nobody could follow may deploy a build that no entry point reaches.
    fn may_be_deployed_unseen(&self, build: &Build) -> bool {
        let Some(Gitops { survey, .. }) = self.entry_points else { return true };
        let folder = format!("{}{}", self.files.prefix(), build.path);
        let is_left_out = ancestors(&folder).skip(1).any(|above| {
            object::KUSTOMIZATION_NAMES
                .iter()
                .any(|name| self.is_reached(&format!("{above}/{name}")))
        });
        // The empty path stands for all that an application might read.
        let has_unseen =
            survey.reached.contains("") || !survey.unbuilt.is_empty() || !survey.deploys_own_files;
        // Applications that deploy its parts leave nothing for another one to deploy as a whole.
        has_unseen && !is_left_out && !survey.reaches_within(&folder)
    }

    /// Whether a folder of the project belongs to a test suite, and the user has not named one.
    fn is_in_test_suite(&self, folder: &str) -> bool {
        self.named.is_none()
            && self.files.is_in_test_suite(&format!("{}{folder}", self.files.prefix()))
    }

    fn builds(&self) -> Vec<Build> {
        // Only a build shows what an edit of a list takes away, or that a list names a deleted file.
        let builds_lists = self.changed.iter().any(|path| {
            object::is_kustomization_name(split(path).1)
                || (object::is_manifest_name(path) && !self.files.contains(path))
        });
        let search = BuildSearch { builds_lists, includes_samples: false };
        let mut builds = search.find(self.files, &self.scope());
        builds.retain(|build| self.is_apart(build.path.as_str()));

        let is_left = |path: &&String| {
            !self.is_reached(path) && !builds.iter().any(|build| build.reads(path))
        };
        let left: Vec<&String> = self.changed.iter().filter(is_left).collect();
        if !left.is_empty() {
            let includes_samples = self.entry_points.is_none();
            let mut spare =
                BuildSearch { includes_samples, ..search }.find(self.files, &self.scope());
            spare.retain(|build| left.iter().any(|path| build.reads(path)));
            spare.retain(|build| self.may_be_deployed_unseen(build));
            builds.append(&mut spare);
        }
        builds
    }
}

/// Detects the targets.
pub(crate) fn find(search: &Search<'_>) -> Result<Folders, WorkflowError> {
    let mut builds = search.builds();
    let inventory = plain_folders::scan(search, &builds)?;
    let mut reasons = Vec::new();
    let mut folders = plain_folders::find(search, &inventory, &builds, &mut reasons);
    if search.named.is_none() {
        builds.retain(|build| !is_retired(build.path.as_str()));
        folders.retain(|folder| !is_retired(folder) && !search.is_in_test_suite(folder));
    }

    let is_named = search.named.is_some() && folders.len() + builds.len() == 1;
    let mut wanted = folders.clone();
    wanted.extend(builds.iter().map(Build::full_name));
    if let Some(first) = wanted.first_mut().filter(|_| folders.len() == 1 || is_named) {
        MANIFESTS.clone_into(first);
    }
    let taken = search.entry_points.map(Gitops::names).unwrap_or_default();
    let mut names = name_targets(&wanted, taken)?.into_iter();
    let mut plain = Vec::new();
    for (folder, name) in folders.iter().zip(&mut names) {
        let folder = PlainFolder::new(target_path(folder)?, &folders, &inventory, &mut reasons);
        plain.push((name, folder));
    }

    let example = plain.iter().find_map(|(_, folder)| plain::example_manifest(&inventory, folder));
    let example = example.or_else(|| builds.iter().find_map(|build| build.example(search.files)));
    Ok(Folders { plain, built: names.zip(builds).collect(), is_named, example, reasons })
}

/// The folder that `--manifests` names.
pub(crate) fn existing_folder(typed: &str, root: &Folder) -> Result<TargetPath, WorkflowError> {
    let path = target_path(typed.trim_start_matches("./").trim_end_matches('/'))?;
    root.folder(path.as_str()).map_err(|error| {
        WorkflowError::from_error(Code::Error, &error)
            .hint("--manifests names a directory inside the project")
    })?;
    Ok(path)
}

fn target_path(text: &str) -> Result<TargetPath, WorkflowError> {
    TargetPath::try_from(if text.is_empty() { "." } else { text }.to_owned())
        .map_err(|error| WorkflowError::from_error(Code::Error, &error))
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
            WorkflowError::new(Code::Error, "cannot derive target names from the directory names")
                .hint("name one directory with --manifests PATH")
        })?);
    }
    Ok(taken.split_off(first_new))
}

impl Folders {
    pub(crate) fn is_empty(&self) -> bool {
        self.plain.is_empty() && self.built.is_empty()
    }

    /// A table of the configuration for each target.
    pub(crate) fn tables(&self, default: &Label) -> Vec<String> {
        let environment =
            |suggested: Option<Label>| or_default(suggested.filter(|_| !self.is_named), default);
        let plain = self
            .plain
            .iter()
            .map(|(name, folder)| folder.target_lines(&environment(folder.environment()), name));
        let built = self.built.iter().map(|(name, build)| {
            target_lines(&build.target(), &environment(build.environment()), name)
        });
        plain.chain(built).map(|lines| lines.join("\n") + "\n").collect()
    }

    pub(crate) fn names(&self) -> impl Iterator<Item = Label> {
        self.plain
            .iter()
            .map(|(name, _)| name)
            .chain(self.built.iter().map(|(name, _)| name))
            .cloned()
    }

    /// Where the remote bases and charts of all targets come from.
    pub(crate) fn sources(&self) -> BTreeSet<String> {
        self.built.iter().flat_map(|(_, build)| build.sources.iter().cloned()).collect()
    }

    /// Whether a target reads a file, given from the repository root.
    pub(crate) fn reaches(&self, path: &str, files: &RepositoryFiles) -> bool {
        let is_plain = |inner| self.plain.iter().any(|(_, folder)| folder.includes(inner));
        files.in_project(path).is_some_and(is_plain)
            || self.built.iter().any(|(_, build)| build.reads(path))
    }

    /// Why these targets were chosen.
    pub(crate) fn reasons(&self) -> &[String] {
        &self.reasons
    }

    /// Path of the first target.
    pub(crate) fn first_path(&self) -> &str {
        let plain = self.plain.iter().map(|(_, folder)| &folder.path);
        plain
            .chain(self.built.iter().map(|(_, build)| &build.path))
            .next()
            .map_or(".", TargetPath::as_str)
    }

    /// A file for the first edit, relative to the project.
    pub(crate) fn example(&self) -> Option<&str> {
        self.example.as_deref()
    }
}
