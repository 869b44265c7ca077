//! Finds all that a repository deploys: entry points of Flux and Argo CD, overlays, charts, plain
//! folders and root modules. `init` writes these targets down, and `diff` uses them once.

use std::collections::BTreeSet;

use countersign_core::document::ids::Label;
use countersign_project::config::{TargetPath, is_production};
use countersign_project::workflow_error::WorkflowError;
use countersign_render::discovery::may_have_applications;
use countersign_render::discovery::repository::RepositoryFiles;
use countersign_render::gitops::{Survey, UnbuiltEntryPoint};

use super::directory::init as folders;
use super::directory::init::{Folders, Search};
use super::directory::init_gitops::{self, Gitops};
use super::init::DiscoveredTarget as _;
use super::init::downloads::allow_lines;
use super::init::root_modules::{self, RootModule};

/// Follows the applications of Flux and Argo CD. Also gives the names of the protected branch.
pub(crate) type SurveyEntryPoints<'s> =
    &'s mut dyn FnMut() -> Result<(Survey, Vec<String>), WorkflowError>;

/// The targets of a repository.
pub struct Discovery {
    pub(crate) entry_points: Option<Gitops>,
    pub(crate) folders: Folders,
    /// The root modules of OpenTofu and Terraform.
    pub modules: Vec<RootModule>,
    /// Why the applications could not be followed. Their manifests count as any others then.
    pub survey_error: Option<WorkflowError>,
    unbuilt: Vec<UnbuiltEntryPoint>,
    notes: Vec<String>,
}

impl Discovery {
    /// Looks for every kind of target. A `changed` path, from the repository root, gets a target
    /// even if it does not seem to be deployed, unless the entry points tell what is.
    pub fn of_repository(
        files: &RepositoryFiles,
        changed: &[String],
        survey: SurveyEntryPoints<'_>,
    ) -> Result<Self, WorkflowError> {
        let (mut entry_points, mut survey_error, mut notes) = (None, None, Vec::new());
        let mut unbuilt = Vec::new();
        if may_have_applications(files) {
            match survey() {
                Ok((survey, _)) if survey.entry_points.is_empty() => unbuilt = survey.unbuilt,
                Ok((survey, branches)) => {
                    unbuilt = survey.unbuilt.clone();
                    let found = init_gitops::Gitops::new(survey, branches, files);
                    notes = found.notes();
                    entry_points = Some(found);
                }
                Err(error) => survey_error = Some(error),
            }
        }
        let modules = root_modules::find(files, files.prefix().trim_end_matches('/'));
        let search = Search {
            files,
            named: None,
            entry_points: entry_points.as_ref(),
            modules: &modules,
            changed,
        };
        let folders = folders::find(&search)?;
        Ok(Self { entry_points, folders, modules, survey_error, unbuilt, notes })
    }

    /// Looks only for the overlays, charts and manifests in one folder.
    pub(crate) fn of_folder(
        files: &RepositoryFiles,
        folder: TargetPath,
    ) -> Result<Self, WorkflowError> {
        let search =
            Search { files, named: Some(folder), entry_points: None, modules: &[], changed: &[] };
        let folders = folders::find(&search)?;
        Ok(Self {
            entry_points: None,
            folders,
            modules: Vec::new(),
            survey_error: None,
            unbuilt: Vec::new(),
            notes: Vec::new(),
        })
    }

    /// Whether nothing was found.
    pub(crate) fn is_empty(&self) -> bool {
        self.entry_points.is_none() && self.folders.is_empty() && self.modules.is_empty()
    }

    /// The environment of targets whose paths suggest none: `wanted`, or what the clusters call
    /// production.
    pub fn default_environment(&self, wanted: &Label) -> Label {
        let of_clusters = self.entry_points.iter().flat_map(Gitops::named_environments);
        let production = of_clusters.filter(|name| is_production(name) && is_production(wanted));
        production.min().unwrap_or_else(|| wanted.clone())
    }

    /// A file of a target that is worth editing, relative to the project.
    pub(crate) fn example(&self, files: &RepositoryFiles) -> Option<String> {
        let of_module = |module: &RootModule| {
            let paths = ["main.tf", "terragrunt.hcl"].map(|name| format!("{}/{name}", module.path));
            let mut paths = paths.iter().map(|path| path.trim_start_matches("./").to_owned());
            paths.find(|path| files.contains(&format!("{}{path}", files.prefix())))
        };
        let of_folder = self.folders.example().map(str::to_owned);
        of_folder.or_else(|| self.modules.iter().find_map(of_module))
    }

    /// The names that the targets of manifests have.
    pub fn names(&self) -> Vec<Label> {
        self.entry_points.iter().flat_map(Gitops::names).chain(self.folders.names()).collect()
    }

    /// Whether a target of manifests reads a file, given from the repository root.
    pub fn reaches(&self, path: &str, files: &RepositoryFiles) -> bool {
        self.entry_points.as_ref().is_some_and(|found| found.reaches(path))
            || self.folders.reaches(path, files)
    }

    /// Whether applications of Flux or Argo CD tell which files of this repository are deployed.
    pub fn has_applications_of_own_files(&self) -> bool {
        self.entry_points.as_ref().is_some_and(|found| found.survey.deploys_own_files)
    }

    /// What a search with consent would download, to see whether one entry point deploys another.
    pub fn withheld_downloads(&self) -> BTreeSet<String> {
        self.entry_points.iter().flat_map(|found| found.survey.sources_that_may_link()).collect()
    }

    /// The entry point that has a file and does not build, unless another one reads the file.
    pub fn unbuilt_entry_point_of(&self, path: &str) -> Option<&UnbuiltEntryPoint> {
        if self.entry_points.as_ref().is_some_and(|found| found.reaches(path)) {
            return None;
        }
        self.unbuilt.iter().find(|unbuilt| unbuilt.reads.reads(path))
    }

    /// The tables of countersign.toml. `modules` are those of the root modules.
    pub fn toml(&self, default: &Label, modules: String) -> String {
        let mut tables =
            Vec::from_iter(self.entry_points.as_ref().map(|found| found.target_tables(default)));
        tables.extend(self.folders.tables(default));
        tables.push(modules);
        let sources = self.sources();
        let mut settings =
            self.entry_points.as_ref().map(Gitops::repository_lines).unwrap_or_default();
        if self.entry_points.is_some() || !sources.is_empty() {
            settings.extend(allow_lines(&sources));
            tables.push(format!("[gitops]\n{}\n", settings.join("\n")));
        }
        tables.retain(|table| !table.is_empty());
        tables.join("\n")
    }

    /// Where the remote bases and charts of all targets come from.
    fn sources(&self) -> BTreeSet<String> {
        let of_applications =
            self.entry_points.iter().flat_map(|found| found.sources().iter().cloned());
        of_applications.chain(self.folders.sources()).collect()
    }

    /// Why these targets were chosen, and what they cannot show.
    pub(crate) fn notes(&self) -> Vec<String> {
        let mut notes = Vec::from_iter(
            self.entry_points.as_ref().map(|found| format!("Entry points: {}.", found.describe())),
        );
        notes.extend(self.notes.iter().cloned());
        notes.extend(self.folders.reasons().iter().map(|reason| format!("Targets: {reason}.")));
        if !self.sources().is_empty() {
            notes.push("The targets have remote bases or charts: read `allow` in countersign.toml, which lists where they may come from.".to_owned());
        }
        notes
    }
}
