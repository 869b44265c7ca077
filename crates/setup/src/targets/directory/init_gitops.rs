//! Proposes a target for each cluster that Flux or Argo CD deploys to from this repository.

use std::collections::BTreeSet;
use std::path::Path;

use countersign_commands::Session;
use countersign_commands::targets::gitops;
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Label;
use countersign_manifest::kustomization::split;
use countersign_project::environment_names::{
    environment_in, environment_of_variant, is_variant_folder,
};
use countersign_project::workflow_error::WorkflowError;
use countersign_render::discovery::names::unique_name;
use countersign_render::discovery::repository::{RepositoryFiles, ancestors};
use countersign_render::gitops::{EntryPoint, ProposedEntryPoint, Survey, UNKNOWN};
use countersign_review::sanitize::sanitize_prose;
use serde_json::{Value, json};

use super::init as folders;
use super::init::{Folders, Search};
use crate::targets::init::DiscoveredTarget;
use crate::targets::init::downloads::allow_lines;
use crate::targets::init::unreached::Unreached;

/// The maximum number of lines of one kind to display.
const MAX_LISTED: usize = 5;

/// What Argo CD and Flux deploy from this repository.
pub(crate) struct Gitops {
    pub(crate) survey: Survey,
    branches: Vec<String>,
    unreached: Unreached,
    /// Targets for what the applications in an unread repository may deploy.
    stand_ins: Option<Folders>,
    /// The folders that only look like environments.
    categories: BTreeSet<String>,
}

struct ProposedTarget<'s> {
    /// `None` if the layout suggests none.
    environment: Option<Label>,
    name: Label,
    entry: &'s EntryPoint,
    destination: Option<&'s String>,
}

/// Finds the entry points. Also returns notes on what is not reached or cannot be built.
pub(crate) fn find(
    project: &Path,
    files: &RepositoryFiles,
    session: &mut Session<'_>,
) -> Result<(Gitops, Vec<String>), WorkflowError> {
    let (survey, branches) = gitops::survey(project, session)?;
    let mut found = Gitops::new(survey, branches, files);
    if found.survey.entry_points.is_empty() {
        let message = "no manifest of Argo CD or Flux deploys a directory of this project";
        let none = WorkflowError::new(Code::Error, message);
        let none = found.rejected().into_iter().fold(none, WorkflowError::because);
        return Err(none.hint("without `--gitops`, init looks for the manifests themselves"));
    }
    let mut notes = Vec::new();
    if found.may_be_deployed_from_elsewhere() {
        match gitops::survey_with_other_repositories(&found.survey, project, session) {
            Ok(survey) => found = Gitops::new(survey, found.branches, files),
            Err(error) => notes.push(sanitize_prose(&format!("Not followed: {}", error.message()))),
        }
    }
    notes.extend(found.notes());
    if found.may_be_deployed_from_elsewhere() {
        notes.extend(found.add_stand_ins(files)?);
    }
    notes.extend(found.unreached.describe("entry point"));
    Ok((found, notes))
}

fn shorten(lines: Vec<String>) -> Vec<String> {
    let more = lines.len().checked_sub(MAX_LISTED).filter(|more| *more > 0);
    let some = lines.iter().take(MAX_LISTED).map(|line| sanitize_prose(line));
    some.chain(more.map(|more| format!("and {more} more"))).collect()
}

/// The path of an entry point, followed by the name of its values.
fn full_name(entry: &EntryPoint) -> String {
    let values = entry.helm.values.first().and_then(|file| file.rsplit_once("values-"));
    match values.and_then(|(_, rest)| rest.split('.').next()) {
        Some(variant) => format!("{}/{variant}", entry.path),
        None if entry.path.is_project() => "cluster".to_owned(),
        None => without_file_ending(entry.path.as_str()).to_owned(),
    }
}

/// `apps-prod` for `apps-prod.yaml`, and `web` for `web/app.yaml`.
fn without_file_ending(path: &str) -> &str {
    match path.strip_suffix(".yaml").or(path.strip_suffix(".yml")) {
        Some(stem) => {
            stem.strip_suffix("/app").or(stem.strip_suffix("/application")).unwrap_or(stem)
        }
        None => path,
    }
}

/// Whether a folder like `development` only groups applications, as `games` and `media` beside it do.
fn is_category(folder: &str, files: &RepositoryFiles) -> bool {
    const MIN_NEIGHBORS: usize = 3;
    let (above, name) = split(folder);
    if !matches!(name, "development" | "integration" | "testing")
        || is_variant_folder(split(above).1)
    {
        return false;
    }
    let prefix = if above.is_empty() { String::new() } else { format!("{above}/") };
    let below =
        files.project_paths().filter_map(|path| files.in_project(path)?.strip_prefix(&prefix));
    let neighbors: BTreeSet<&str> = below
        .filter_map(|path| Some(path.split_once('/')?.0))
        .filter(|other| *other != name)
        .collect();
    neighbors.len() >= MIN_NEIGHBORS
        && neighbors.iter().all(|other| environment_in(other).is_none())
}

impl Gitops {
    /// The part of a path that may name its environment.
    fn above_category<'p>(&self, path: &'p str) -> &'p str {
        let category = ancestors(path).find(|folder| self.categories.contains(*folder));
        category.map_or(path, |category| split(category).0)
    }

    pub(crate) fn new(survey: Survey, branches: Vec<String>, files: &RepositoryFiles) -> Self {
        let above = survey.entry_points.iter().flat_map(|one| ancestors(one.entry.path.as_str()));
        let above = BTreeSet::from_iter(above).into_iter();
        let categories =
            above.filter(|folder| is_category(folder, files)).map(str::to_owned).collect();
        let found =
            Self { survey, branches, unreached: Unreached::default(), stand_ins: None, categories };
        Self { unreached: Unreached::find(files, |file| found.reaches(file)), ..found }
    }

    /// Whether there are manifests that no entry point reaches, and applications that were not read.
    fn may_be_deployed_from_elsewhere(&self) -> bool {
        !self.unreached.paths().is_empty() && !self.survey.unread_repositories.is_empty()
    }

    /// Gives the unreached folders targets of their own, and says so.
    fn add_stand_ins(&mut self, files: &RepositoryFiles) -> Result<Option<String>, WorkflowError> {
        let search =
            Search { files, named: None, entry_points: Some(self), modules: &[], changed: &[] };
        let folders = folders::find(&search)?;
        if folders.is_empty() {
            return Ok(None);
        }
        let unread = shorten(Vec::from_iter(self.survey.unread_repositories.iter().cloned()));
        let note = format!(
            "The applications in {} were not read, so the directories that they may deploy have targets of their own: {}. Delete those that are not deployed.",
            unread.join(", "),
            shorten(folders.names().map(|name| name.to_string()).collect()).join(", "),
        );
        self.unreached =
            Unreached::find(files, |file| self.reaches(file) || folders.reaches(file, files));
        self.survey.sources.extend(folders.sources());
        self.stand_ins = Some(folders);
        Ok(Some(note))
    }

    /// Whether an entry point reads a file, given from the repository root.
    pub(crate) fn reaches(&self, file: &str) -> bool {
        ancestors(file).any(|path| self.survey.reached.contains(path))
    }

    /// What was not taken as an entry point, and what cannot be built.
    pub(crate) fn notes(&self) -> Vec<String> {
        let mut notes = Vec::new();
        for (title, lines) in [("Not taken", self.rejected()), ("Effect unknown", self.failed())] {
            notes.extend(shorten(lines).iter().map(|line| format!("{title}: {line}")));
        }
        notes
    }

    pub(crate) fn names(&self) -> Vec<Label> {
        self.targets().into_iter().map(|target| target.name).collect()
    }

    /// The environments that the layout suggests.
    pub(crate) fn named_environments(&self) -> Vec<Label> {
        self.targets().into_iter().filter_map(|target| target.environment).collect()
    }

    /// Where the remote bases and charts come from.
    pub(crate) fn sources(&self) -> &BTreeSet<String> {
        &self.survey.sources
    }

    /// The targets, as tables of countersign.toml.
    pub(crate) fn target_tables(&self, default: &Label) -> String {
        let mut lines = Vec::new();
        for ProposedTarget { environment, name, entry, destination } in self.targets() {
            lines.push(format!(
                "[environments.{}.targets.{name}]",
                environment.as_ref().unwrap_or(default)
            ));
            lines.push(format!("kind = \"directory\"\npath = {}", json!(entry.path)));
            lines.push(format!("render = {}", json!(entry.controller)));
            lines.extend(destination.map(|one| format!("destination = {}", json!(one))));
            if !entry.helm.values.is_empty() {
                lines.push(format!("helm.values = {}", json!(entry.helm.values)));
            }
            lines.push(String::new());
        }
        lines.join("\n")
    }

    /// The lines of `[gitops]` that say how manifests name this repository, and what builds them.
    pub(crate) fn repository_lines(&self) -> Vec<String> {
        let list = |items: &[String]| toml::Value::from(items.to_vec());
        let mut lines = vec![
            format!("repositories = {}   # this repository", list(&self.survey.repositories)),
            format!("branches = {}", list(&self.branches)),
        ];
        let others = Vec::from_iter(self.survey.application_repositories.iter().cloned());
        if !others.is_empty() {
            lines.push(format!(
                "applications = {}   # they deploy directories of this one",
                list(&others)
            ));
        }
        if self.survey.uses_helm_secrets {
            lines.push("helm-secrets = true   # encrypted values get placeholders".to_owned());
        }
        lines.extend(self.survey.kustomize_plugins.iter().map(|name| {
            format!(
                "plugins.{} = {{ kustomize = {{}} }}   # it only runs `kustomize build`",
                json!(name)
            )
        }));
        lines
    }

    fn rejected(&self) -> Vec<String> {
        self.survey.rejected.iter().map(|(folder, reason)| format!("{folder}: {reason}")).collect()
    }

    fn failed(&self) -> Vec<String> {
        let all = self.survey.entry_points.iter().flat_map(|one| one.failed.iter().cloned());
        Vec::from_iter(all.collect::<BTreeSet<_>>())
    }

    fn count(&self, of: fn(&ProposedEntryPoint) -> usize) -> usize {
        self.survey.entry_points.iter().map(of).sum()
    }

    /// `main` for `main/flux` beside `storage/flux`: a last name that another entry point has too tells nothing.
    fn without_shared_ending(&self, path: &str) -> String {
        let (above, last) = split(path);
        let all = self.survey.entry_points.iter().map(|other| full_name(&other.entry));
        let others = Vec::from_iter(all.filter(|other| other != path));
        let is_shared = others.iter().any(|other| split(other).1 == last);
        if !is_shared || above.is_empty() || is_variant_folder(split(above).1) {
            path.to_owned()
        } else if others.iter().any(|other| split(other).0 == above) {
            // The entry points of one directory need both parts.
            format!("{above}-{last}")
        } else {
            above.to_owned()
        }
    }

    fn targets(&self) -> Vec<ProposedTarget<'_>> {
        let mut all: Vec<ProposedTarget<'_>> = Vec::new();
        for ProposedEntryPoint { entry, destinations, .. } in &self.survey.entry_points {
            let mut path = full_name(entry);
            let has_variant = !entry.helm.values.is_empty();
            let of_values = environment_of_variant(split(&path).1).filter(|_| has_variant);
            let mut environment = of_values.or_else(|| environment_in(self.above_category(&path)));
            // In `clusters/GROUP/NAME`, the group is an environment, whatever it is called.
            if let ["clusters", group, name] = path.split('/').collect::<Vec<_>>().as_slice()
                && !is_variant_folder(group)
            {
                environment = environment.or_else(|| group.parse().ok());
                path = format!("{group}-{name}");
            } else if environment.is_none() {
                path = self.without_shared_ending(&path);
            }
            for destination in [None].into_iter().chain(destinations.iter().map(Some)) {
                // A cluster whose name is not in Git goes by that of its Secret.
                let cluster = destination.map(|name| {
                    let name = name.trim_start_matches("https://").replace(UNKNOWN, "");
                    name.replace('/', "-").replace(['$', '{', '}'], "")
                });
                let environment = environment.clone().or_else(|| environment_in(cluster.as_ref()?));
                let wanted = match cluster {
                    None => path.clone(),
                    // The root has taken that name for its own objects.
                    Some(cluster) if split(&path).1 == cluster => format!("{path}-apps"),
                    Some(cluster) => format!("{path}-{cluster}"),
                };
                let name = unique_name(&wanted, |name| all.iter().any(|one| one.name == *name));
                all.extend(name.map(|name| ProposedTarget {
                    environment,
                    name,
                    entry,
                    destination,
                }));
            }
        }
        all
    }
}

impl DiscoveredTarget for Gitops {
    fn name(&self) -> Option<Label> {
        None
    }

    fn toml(&self, default: &Label, _: &Label) -> String {
        let settings = [self.repository_lines(), allow_lines(self.sources())].concat();
        let mut tables = vec![self.target_tables(default)];
        tables.extend(self.stand_ins.iter().flat_map(|folders| folders.tables(default)));
        format!("{}\n[gitops]\n{}\n", tables.join("\n"), settings.join("\n"))
    }

    fn describe(&self) -> String {
        let line = |one: &ProposedEntryPoint| {
            format!("{} ({})", full_name(&one.entry), one.entry.controller.name())
        };
        format!(
            "{}; applications: {} rendered, {} to download, {} unknown",
            shorten(self.survey.entry_points.iter().map(line).collect()).join(", "),
            self.count(|one| one.built),
            self.count(|one| one.remote),
            self.count(|one| one.failed.len()),
        )
    }

    fn describe_with_name(&self, _: &str) -> String {
        format!("entry points: {}", self.describe())
    }

    fn describe_with_environment(&self, _: &Label) -> String {
        self.describe_with_name("")
    }

    fn json(&self) -> Value {
        let target = |ProposedTarget { name, entry, destination, .. }| {
            json!({
                "name": name, "path": entry.path, "render": entry.controller,
                "values": entry.helm.values, "destination": destination,
            })
        };
        json!({
            "targets": self.targets().into_iter().map(target).collect::<Vec<_>>(),
            "notTaken": self.rejected(),
            "built": self.count(|one| one.built),
            "toDownload": self.count(|one| one.remote),
            "unknown": self.failed(),
            "unreached": self.unreached.paths(),
        })
    }

    fn next_command(&self) -> String {
        "countersign plan".to_owned()
    }

    fn instructions(&self) -> &'static str {
        "check the environments and `allow`, commit these files, edit an application, and plan it"
    }
}
