//! Gives `diff` the targets that `init` would write, where there is no project.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

use countersign_change::request::ReadState;
use countersign_commands::Session;
use countersign_commands::diff::{Checkout, Diff, Range, Rules};
use countersign_commands::targets::gitops::survey_tree;
use countersign_core::document::ids::Label;
use countersign_manifest::document::build_gap::BuildGap;
use countersign_manifest::document::effect::Renderer;
use countersign_manifest::kustomization::{commented_items, is_within, resolve, resources, split};
use countersign_manifest::object;
use countersign_project::config::{Config, Exclude, Target};
use countersign_project::environment_names::{environment_in, or_default};
use countersign_project::git::ObjectId;
use countersign_project::workflow_error::WorkflowError;
use countersign_render::discovery::builds::{directories_of_bases, included_overlays};
use countersign_render::discovery::names::unique_name;
use countersign_render::discovery::repository::{RepositoryFiles, ancestors_and_root};
use countersign_render::modules::is_documentation;
use countersign_setup::init::default_not_deployed;
use countersign_setup::targets::discovery::Discovery;
use countersign_setup::targets::init::root_modules::is_module_file;
use serde_json::json;

use super::followed_branches::{self, Edits};
use super::{installers, moved_targets, removed_targets, unused_targets};

/// The targets of one side of a change.
pub(super) struct Side {
    pub(super) files: RepositoryFiles,
    pub(super) discovery: Discovery,
    pub(super) config: Config,
}

/// The targets of a change.
pub(super) struct Discovered {
    files: RepositoryFiles,
    config: Config,
    /// Why applications of Flux or Argo CD could not be followed.
    failure: Option<WorkflowError>,
    /// Which charts are built with other values than their defaults.
    notes: Vec<String>,
    /// The changed paths of what seems to be an entry point and does not build, each with a note.
    unbuilt: BTreeMap<String, String>,
    /// What the search would download with consent.
    pub(super) withheld_downloads: BTreeSet<String>,
}

impl Discovered {
    /// Gives the values of its tests to each chart that `diff` shows cannot be built with its
    /// defaults. Returns whether there was one.
    pub(super) fn use_test_values(
        &mut self,
        diff: &Diff,
        rules: &mut Rules,
        session: &mut Session<'_>,
    ) -> Result<bool, WorkflowError> {
        let known = self.notes.len();
        for plan in diff.drafts.iter().map(|draft| draft.plan.document()) {
            let gap = BuildGap::of_target(&plan.effect.target);
            let environment = self.config.environments.get_mut(&plan.proposal.environment);
            if let Some(chart) = environment
                .and_then(|one| one.targets.get_mut(&plan.proposal.target)?.as_directory_mut())
                && chart.render == Some(Renderer::Helm)
                && chart.helm.values.is_empty()
                && gap.is_some_and(|gap| !gap.awaits_download())
                && let Some(values) = test_values(&self.files, &chart.path.prefix())
            {
                self.notes.push(format!(
                    "{}/ with its default values. The review uses {values}",
                    chart.path
                ));
                chart.helm.values.push(values.to_owned());
            }
        }
        let has_changed = self.notes.len() > known;
        if has_changed {
            rules.use_targets(self.config.clone(), session)?;
        }
        Ok(has_changed)
    }

    /// Adds what the search has to say.
    pub(super) fn report_to(self, diff: &mut Diff) {
        let (mut lone_charts, mut lone_overlays) = (BTreeSet::new(), BTreeSet::new());
        let bases = LazyCell::new(|| directories_of_bases(&self.files));
        let included = LazyCell::new(|| included_overlays(&self.files));
        let is_target = |path: &str| {
            self.config.all_targets().any(|(.., target)| overlay_path(target) == Some(path))
        };
        for plan in diff.drafts.iter().map(|draft| draft.plan.document()) {
            let proposal = &plan.proposal;
            if let Ok(target) = self.config.target(&proposal.environment, &proposal.target)
                && let Some(directory) = target.as_directory()
            {
                diff.assumptions.extend(installers::assumptions(
                    directory,
                    &plan.effect,
                    &self.files,
                ));
                let entry_points = removed_targets::entry_points(&self.config);
                diff.assumptions.extend(installers::about_included_cluster(
                    directory,
                    entry_points.map(|path| path.as_str()),
                    &self.files,
                ));
                if directory.render == Some(Renderer::Helm) {
                    lone_charts.insert(directory.path.prefix());
                } else if directory.render == Some(Renderer::Kustomize) {
                    let as_base = installers::about_unused_base(directory, &bases);
                    lone_overlays.extend(as_base.is_none().then(|| directory.path.prefix()));
                    diff.assumptions.extend(as_base);
                    diff.assumptions.extend(installers::about_included_overlays(
                        directory, &included, is_target,
                    ));
                }
            }
        }
        diff.assumptions.extend(moved_targets::assumptions(&self.config));
        let has_entry_points = removed_targets::entry_points(&self.config).next().is_some();
        if has_entry_points && !lone_overlays.is_empty() {
            diff.assumptions.insert(format!(
                "these overlays are deployed, although no rendered application names them: {}",
                Vec::from_iter(lone_overlays).join(", ")
            ));
        }
        if has_entry_points && !lone_charts.is_empty() {
            diff.assumptions.insert(format!(
                "these charts are installed, although no rendered application deploys them: {}. They may be turned off, or get another namespace and other values",
                Vec::from_iter(lone_charts).join(", ")
            ));
        }
        for chart in self.config.all_targets().filter_map(|(.., target)| target.as_directory()) {
            // The build does not show what they do to that other chart.
            if chart
                .helm
                .values
                .iter()
                .any(|path| diff.paths.get(path) == Some(&ReadState::Rendered))
                && let Some(path) = installers::doubtful_values(chart, &self.files)
            {
                diff.paths.insert(path.clone(), ReadState::PartlyRead);
                diff.assumptions.extend(installers::about_values(chart, &self.files));
            }
        }
        let unlisted = diff.not_understood().into_iter().filter_map(|path| {
            unlisted_manifest(&path, &self.files)
                .or_else(|| turned_off(&path, &self.files))
                .or_else(|| unlisted_directory(&path, &self.files))
        });
        diff.build_notes.extend(unlisted);
        diff.failures.extend(self.failure);
        diff.build_notes.extend(self.notes);
        let unfollowed = releases_without_chart(diff);
        diff.build_notes.extend(unfollowed);
        for (path, note) in self.unbuilt {
            // It is broken instead if the entry point was built before the change.
            if let Some(state) = diff.paths.get_mut(&path)
                && *state != ReadState::Broken
            {
                *state = ReadState::NotUnderstood;
                diff.build_notes.insert(note);
            }
        }
    }
}

/// Says so if the kustomization beside a manifest leaves it out, which is a common mistake.
fn unlisted_manifest(path: &str, files: &RepositoryFiles) -> Option<String> {
    let (directory, name) = split(path);
    if !object::is_manifest_name(name) || object::is_kustomization_name(name) {
        return None;
    }
    let beside = kustomization_in(directory, files)?;
    // One further up may have it as a patch.
    let above =
        ancestors_and_root(directory).skip(1).filter_map(|above| kustomization_in(above, files));
    let kustomizations = Vec::from_iter(above.chain([beside])).join("\n");
    (files.text(path)?.contains("apiVersion") && !has_word(&kustomizations, name))
        .then(|| format!("{path}, which the kustomization beside it does not list"))
}

/// The same for the kustomization of a directory, and the one above it.
fn unlisted_directory(path: &str, files: &RepositoryFiles) -> Option<String> {
    let (directory, file) = split(path);
    let (parent, name) = split(directory);
    let above = kustomization_in(parent, files).filter(|_| object::is_kustomization_name(file))?;
    (!name.is_empty() && files.contains(path) && !has_word(&above, name))
        .then(|| format!("{directory}/, which the kustomization above it does not list"))
}

/// Whether a kustomization has the name of a file or directory outside its comments.
fn has_word(kustomization: &str, name: &str) -> bool {
    let code = kustomization.lines().filter_map(|line| line.split('#').next());
    let mut words =
        code.flat_map(|line| line.split(|c: char| !c.is_alphanumeric() && !"._-".contains(c)));
    words.any(|word| word == name)
}

pub(super) fn kustomization_in(directory: &str, files: &RepositoryFiles) -> Option<String> {
    files.text(&files.kustomization(directory)?)
}

/// Names the HelmReleases that change in a folder which is built without following them.
fn releases_without_chart(diff: &Diff) -> Option<String> {
    let effects = diff.drafts.iter().map(|draft| &draft.plan.document().effect);
    let changes =
        effects.filter(|effect| !effect.target.is_entry_point()).flat_map(|effect| &effect.changes);
    let names: BTreeSet<&str> = changes
        .filter(|change| {
            change.id.group == "helm.toolkit.fluxcd.io" && change.before != change.after
        })
        .map(|change| change.id.name.as_str())
        .collect();
    let names = Vec::from_iter(names).join(", ");
    (!names.is_empty()).then(|| {
        format!("the chart of HelmRelease {names}, which no Flux entry point was found for")
    })
}

/// The first values in a chart's folder `ci`, where chart-testing expects them.
fn test_values<'f>(files: &'f RepositoryFiles, chart_prefix: &str) -> Option<&'f str> {
    let folder = format!("{chart_prefix}ci");
    let mut paths = files.project_paths().filter_map(|path| files.in_project(path));
    paths.find(|path| split(path).0 == folder && path.ends_with("values.yaml"))
}

/// Takes the targets after the change, and those that it removes.
pub(super) fn discover_for_change(
    checkout: &Checkout,
    range: &Range,
    rules: &mut Rules,
    session: &mut Session<'_>,
) -> Result<Discovered, WorkflowError> {
    let differences = checkout.tree().repository().differences(&range.before, &range.after)?;
    let changed: Vec<String> =
        differences.iter().map(|difference| difference.path.clone()).collect();
    let edits = Edits { paths: &changed, other_side: Some(&range.before) };
    let mut after = Side::discover(checkout, &range.after, edits, rules, session)?;
    let orphans = removed_targets::find_orphans(&after, &differences);
    if !orphans.is_empty() {
        let edits = Edits { other_side: Some(&range.after), ..edits };
        let before = Side::discover(checkout, &range.before, edits, rules, session)?;
        removed_targets::add(&mut after, before, orphans, &differences);
    }

    let Side { files, discovery, mut config } = after;
    removed_targets::drop_retired_entry_points(&mut config, &files, &differences);
    let mut unbuilt = BTreeMap::new();
    for path in &changed {
        if let Some(found) = discovery.unbuilt_entry_point_of(path) {
            unbuilt.insert(path.clone(), format!("{}/: {}", found.entry.path, found.reason));
        }
    }
    if removed_targets::entry_points(&config).next().is_some() {
        let new_files = differences.iter().filter(|difference| difference.before.is_none());
        let incomplete =
            new_files.filter_map(|new| Some((&new.path, missing_resource(&new.path, &files)?)));
        for (path, missing) in incomplete {
            let directory = split(path).0;
            if config.all_targets().any(|(.., target)| overlay_path(target) == Some(directory)) {
                retain_targets(&mut config, |target| overlay_path(target) != Some(directory));
                let note =
                    format!("{directory}/, which no application deploys: {missing} does not exist");
                unbuilt.insert(path.clone(), note);
            }
        }
    }
    drop_untouched_modules(&mut config, &changed, &files);
    rules.use_targets(config.clone(), session)?;
    let withheld_downloads = discovery.withheld_downloads();
    let failure = discovery
        .survey_error
        .map(|error| error.because("it is needed to follow the applications of Flux or Argo CD"));
    Ok(Discovered { files, config, failure, notes: Vec::new(), unbuilt, withheld_downloads })
}

/// A manifest that a kustomization lists and Git lacks. Beside Flux or Argo CD, a script may well write it.
fn missing_resource(path: &str, files: &RepositoryFiles) -> Option<String> {
    let (directory, _) =
        Some(split(path)).filter(|(_, name)| object::is_kustomization_name(name))?;
    let document = files.document(path);
    let mut listed = resources(&document).filter_map(|entry| resolve(directory, entry));
    listed.find(|file| object::is_manifest_name(file) && !files.contains(file))
}

pub(super) fn overlay_path(target: &Target) -> Option<&str> {
    let overlay = target.as_directory().filter(|own| own.render == Some(Renderer::Kustomize));
    overlay.map(|overlay| overlay.path.as_str())
}

/// The rules by which `diff` reviews one change of a history; `None` if its targets cannot be found.
pub(super) fn rules_for_change(
    checkout: &Checkout,
    range: &Range,
    rules: &Rules,
    session: &mut Session<'_>,
) -> Option<Rules> {
    let mut own = rules.clone();
    let discovered = discover_for_change(checkout, range, &mut own, session).ok()?;
    discovered.failure.is_none().then_some(own)
}

/// Takes the files that `init` would list as not deployed out of those that were not understood.
pub(super) fn excuse_not_deployed(
    diff: &mut Diff,
    checkout: &Checkout,
    range: &Range,
    rules: &Rules,
) -> Result<(), WorkflowError> {
    let mut undecided = diff.not_understood();
    // A deleted file is judged among the files before the change.
    for side in [&range.after, &range.before] {
        if undecided.is_empty() {
            break;
        }
        let files = RepositoryFiles::of_tree(checkout.tree().repository(), side, "")?;
        let not_deployed = default_not_deployed(rules.config(), &files)?;
        let present = undecided.extract_if(.., |path| files.contains(path));
        let listed = present.filter(|path| not_deployed.matches(path, false));
        diff.paths.extend(listed.map(|path| (path, ReadState::NotDeployed)));
    }
    Ok(())
}

/// The files that are not deployed, by the project's list or else by the one that `init` would write.
pub(super) fn not_deployed_at(
    checkout: &Checkout,
    commit: &ObjectId,
    rules: &Rules,
) -> Result<Exclude, WorkflowError> {
    if rules.lists_not_deployed() {
        return Ok(rules.config().not_deployed.clone());
    }
    let files = RepositoryFiles::of_tree(checkout.tree().repository(), commit, "")?;
    default_not_deployed(rules.config(), &files)
}

/// Takes the targets of one commit. Returns what the search would download with consent.
pub(super) fn discover_at(
    checkout: &Checkout,
    commit: &ObjectId,
    rules: &mut Rules,
    session: &mut Session<'_>,
) -> Result<BTreeSet<String>, WorkflowError> {
    let Side { discovery, config, .. } =
        Side::discover(checkout, commit, Edits::default(), rules, session)?;
    let withheld_downloads = discovery.withheld_downloads();
    discovery.survey_error.map_or_else(|| rules.use_targets(config, session), Err)?;
    Ok(withheld_downloads)
}

impl Side {
    fn discover(
        checkout: &Checkout,
        tree: &ObjectId,
        edits: Edits<'_>,
        rules: &Rules,
        session: &mut Session<'_>,
    ) -> Result<Self, WorkflowError> {
        session.progress("looking for what is deployed");
        let repository = checkout.tree().repository();
        let files = RepositoryFiles::of_tree(repository, tree, "")?;
        // With `--render`, only the root modules are of interest.
        let mut survey = || match rules.has_typed_command() {
            true => Ok(Default::default()),
            false => {
                let branches = followed_branches::reached_by(tree, edits, &files, repository);
                survey_tree(
                    checkout.tree(),
                    tree,
                    &branches,
                    rules.config().gitops.consent,
                    session,
                )
            }
        };
        let discovery = Discovery::of_repository(&files, edits.paths, &mut survey)?;
        let default =
            discovery.default_environment(&"prod".parse().map_err(WorkflowError::general)?);
        let tables = discovery.toml(&default, module_tables(&discovery, &default));
        let mut config =
            Config::parse(&format!("name = \"diff\"\n{tables}")).map_err(WorkflowError::general)?;
        if discovery.has_applications_of_own_files() {
            // A manifest that they do not list may be a sample or a dump, so it is shown as text.
            retain_targets(&mut config, |target| {
                target.as_directory().is_none_or(|directory| directory.render.is_some())
            });
        }
        unused_targets::drop_from(&mut config, &files);
        Ok(Self { files, discovery, config })
    }
}

/// No module is run, so a table needs only what tells which files it reads.
fn module_tables(discovery: &Discovery, default: &Label) -> String {
    let (mut tables, mut taken) = (String::new(), discovery.names());
    for module in &discovery.modules {
        let Some(name) =
            unique_name(&format!("{}-module", module.path), |name| taken.contains(name))
        else {
            continue;
        };
        tables.push_str(&format!(
            "[environments.{}.targets.{name}]\nkind = \"opentofu\"\npath = {}\nterragrunt = {}\n",
            or_default(environment_in(&module.path), default),
            json!(module.path),
            module.is_terragrunt_unit,
        ));
        taken.push(name);
    }
    tables
}

/// Says so if a kustomization above a file has its directory, or a manifest in that, only as a comment.
fn turned_off(path: &str, files: &RepositoryFiles) -> Option<String> {
    ancestors_and_root(split(path).0).find_map(|above| {
        let text = kustomization_in(above, files)?;
        let is_above_path = |item: &&str| {
            let Some(entry) = resolve(above, item).filter(|entry| !entry.is_empty()) else {
                return false;
            };
            let directory = if object::is_manifest_name(&entry) { split(&entry).0 } else { &entry };
            directory != above && is_within(directory, above) && is_within(path, directory)
        };
        let mut active = text.lines().filter_map(|line| line.trim().strip_prefix("- "));
        let item = commented_items(&text).find(is_above_path)?;
        (!active.any(|other| is_above_path(&other)))
            .then(|| format!("{path}: the kustomization in {above}/ has {item} only as a comment"))
    })
}

/// Whether a changed file is code of a module or in the root, or code may name it or a directory above it.
fn concerns_modules(changed: &[String], files: &RepositoryFiles) -> bool {
    let names = BTreeSet::from_iter(changed.iter().flat_map(|path| path.split('/')));
    changed.iter().any(|path| is_hcl_code(path) || !path.contains('/'))
        || code_may_name(&names, files)
}

fn is_hcl_code(path: &str) -> bool {
    is_module_file(path) || path.ends_with(".hcl")
}

fn code_may_name(names: &BTreeSet<&str>, files: &RepositoryFiles) -> bool {
    let has_name = |code: String| {
        code.contains("fileset(") || code.split(['"', '/']).any(|word| names.contains(word))
    };
    files.paths().filter(|path| is_hcl_code(path)).filter_map(|path| files.text(path)).any(has_name)
}

/// Finding the inputs of modules means parsing all their code, which a change of manifests and manuals
/// should not wait for.
fn drop_untouched_modules(config: &mut Config, changed: &[String], files: &RepositoryFiles) {
    // A module in the root has every file below it, which is no sign that it reads them.
    let is_root_module =
        |target: &Target| target.as_module().is_some_and(|module| module.path.is_project());
    let has_root_module = config.all_targets().any(|(.., target)| is_root_module(target));
    if has_root_module && !concerns_modules(changed, files) {
        retain_targets(config, |target| !is_root_module(target));
    }
    if config.all_targets().all(|(.., target)| target.as_module().is_none()) {
        return;
    }
    let is_in_module = |path: &String| {
        let mut modules = config.all_targets().filter_map(|(.., target)| target.as_module());
        modules.any(|module| path.starts_with(&module.path.prefix()))
    };
    let (manuals, others): (Vec<_>, Vec<_>) =
        changed.iter().partition(|path| is_documentation(path));
    let manuals =
        BTreeSet::from_iter(manuals.into_iter().flat_map(|path| path.rsplit('/').take(2)));
    let is_manifest = |path: &&String| object::is_manifest_name(path) && !is_module_file(path);
    if others.iter().all(is_manifest)
        && !changed.iter().any(is_in_module)
        && (manuals.is_empty() || !(others.is_empty() || code_may_name(&manuals, files)))
    {
        retain_targets(config, |target| target.as_module().is_none());
    }
}

pub(super) fn retain_targets(config: &mut Config, is_kept: impl Fn(&Target) -> bool) {
    for environment in config.environments.values_mut() {
        environment.targets.retain(|_, target| is_kept(target));
    }
}
