//! Checks that the configuration fits the files: what is built is planned as built, and nothing is
//! deployed unsigned.

use countersign_commands::Session;
use countersign_commands::targets::gitops::undeclared_entry_points;
use countersign_core::document::ids::Label;
use countersign_manifest::kustomization::is_within;
use countersign_project::config::{Config, Target, TargetPath};
use countersign_project::environment_names::environment_in;
use countersign_render::discovery::builds::{Build, find_builds, render_lines, target_lines};
use countersign_render::discovery::names::{MANIFESTS, unique_name};
use countersign_render::discovery::repository::RepositoryFiles;

use super::{Findings, State};
use crate::init::{list_files, missing_renderers, propose_not_deployed};
use crate::targets::directory::init::name_targets;

/// A target whose manifests are planned as they are written.
struct PlainTarget<'c> {
    environment: &'c Label,
    name: &'c Label,
    folder: &'c TargetPath,
    target: &'c Target,
}

impl PlainTarget<'_> {
    /// Whether the build's folder is the target's, or is in it and not excluded.
    fn contains(&self, build: &Build) -> bool {
        build.path.relative_to(self.folder).is_some_and(|below| {
            below.is_empty()
                || self.target.as_directory().is_none_or(|folder| folder.includes(&below, true))
        })
    }

    /// Whether the target's folder is in the build's, or has a base of it.
    fn feeds(&self, build: &Build, files: &RepositoryFiles) -> bool {
        let folder = format!("{}{}", files.prefix(), self.folder.prefix());
        // A build in the folder that the target does not contain was excluded on purpose.
        !is_within(&build.path.prefix(), self.folder.prefix().trim_end_matches('/'))
            && build.reads_within(folder.trim_end_matches('/'))
    }
}

pub(super) fn check(config: &Config, findings: &mut Findings, session: &mut Session<'_>) {
    for program in missing_renderers(config, session) {
        let fix = "install it on this machine, if you plan or apply here";
        findings.add(State::Advice, format!("{program} is not on the PATH"), fix);
    }
    check_saved_plans(config, findings);
    check_entry_points(config, findings, session);
    let files = session.project().and_then(|project| list_files(&project, session));
    match files {
        Ok(files) => {
            check_render(config, &files, findings);
            check_signed_sources(config, &files, findings);
        }
        Err(error) => findings.fail(
            State::Unknown,
            "the targets fit the files",
            "the files cannot be listed, so the targets were not compared with them",
            error.message(),
        ),
    }
}

/// Names each cluster, overlay and chart that no target declares.
fn check_entry_points(config: &Config, findings: &mut Findings, session: &mut Session<'_>) {
    let targets = match undeclared_entry_points(config, session) {
        Ok(targets) => targets,
        Err(error) => {
            let check = "every entry point has a target";
            let found = "the entry points of Flux and Argo CD cannot be followed";
            return findings.fail(State::Unknown, check, found, error.message());
        }
    };
    let mut taken: Vec<Label> = config.all_targets().map(|(_, name, _)| name.clone()).collect();
    for target in targets {
        let suggested = environment_in(target.path.as_str());
        let environment = suggested.filter(|name| config.environments.contains_key(name));
        let environment = environment.or_else(|| config.environments.keys().next().cloned());
        let folder = if target.path.is_project() { MANIFESTS } else { target.path.as_str() };
        let name = unique_name(folder, |name| taken.contains(name));
        let (Some(environment), Some(name), Some(renderer)) = (environment, name, target.render)
        else {
            continue;
        };
        findings.add_with_lines(
            State::Advice,
            format!("{} renders {}, and no target plans the result", renderer.name(), target.path),
            "if it is not deployed, list it in `not-deployed`; else check the environment, and add this to countersign.toml:",
            target_lines(&target, &environment, &name),
        );
        taken.push(name);
    }
}

/// Nothing here can see how the user's own runner keeps its secrets, so this is always said.
fn check_saved_plans(config: &Config, findings: &mut Findings) {
    for (environment, name, target) in config.all_targets() {
        if target.as_module().is_some_and(|module| module.allows_saved_plan()) {
            findings.add(
                State::Advice,
                format!("{environment}/{name} allows saved plans: where planning shares credentials or keys with applying, that stops mistakes and not a hostile author"),
                "give the job that plans only read credentials and the planner's key, and keep the applier's key from code that is not approved; see docs/reference/opentofu.md#saved-plans",
            );
        }
    }
}

fn check_signed_sources(config: &Config, files: &RepositoryFiles, findings: &mut Findings) {
    if config.sign_sources {
        return findings.add(
            State::Ok,
            "every changed file needs an approval, except those in `not-deployed`",
            "",
        );
    }
    findings.add_with_lines(
        State::Advice,
        "a changed file can be merged unsigned if no target reads it, or if it changes no rendered object",
        "check that nothing in this list is deployed, and add it at the top of countersign.toml:",
        [vec!["sign-sources = true".to_owned()], propose_not_deployed(config, files).toml_lines()].concat(),
    );
}

/// Reports each overlay and chart that a target without `render` holds.
fn check_render(config: &Config, files: &RepositoryFiles, findings: &mut Findings) {
    let plain: Vec<PlainTarget<'_>> = config
        .all_targets()
        .filter_map(|(environment, name, target)| {
            Some(PlainTarget { environment, name, folder: target.folder()?, target })
        })
        .collect();
    if plain.is_empty() {
        return;
    }
    let mut builds = find_builds(files, &TargetPath::project());
    // `init --manifests FOLDER` also finds what is left out above: an example, or a base.
    for target in &plain {
        let is_known = |build: &Build| target.contains(build) || target.feeds(build, files);
        if !builds.iter().any(is_known) {
            builds.extend(find_builds(files, target.folder));
        }
    }
    builds.retain(|build| !is_rendered(build, config));
    let taken: Vec<Label> = config.all_targets().map(|(_, name, _)| name.clone()).collect();
    let paths: Vec<String> = builds.iter().map(Build::full_name).collect();
    let names = name_targets(&paths, taken).unwrap_or_default();
    let count_before = findings.0.len();
    let mut reported = Vec::new();
    for (name, build) in names.into_iter().zip(&builds) {
        let (tool, path) = (build.renderer.name(), &build.path);
        let own = plain.iter().find(|target| target.folder == path && !reported.contains(&path));
        if let Some(PlainTarget { environment, name, target, .. }) = own {
            reported.push(path);
            let mut lines = render_lines(&build.target());
            // A cluster takes the release as it is; which values it has is for its owner to say.
            lines.truncate(if target.as_cluster().is_some() { 1 } else { lines.len() });
            findings.add_with_lines(
                State::Problem,
                format!("{environment}/{name} has no `render`, so policies and reviews miss what {tool} renders from {path}"),
                format!("add this under `[environments.{environment}.targets.{name}]` in countersign.toml:"),
                lines,
            );
        } else if let Some(holder) = plain.iter().find(|target| target.contains(build)) {
            findings.add_with_lines(
                State::Problem,
                format!("{}/{} has no `render`, so policies and reviews miss what {tool} renders from {path}", holder.environment, holder.name),
                "add this to countersign.toml, or `exclude` the directory if it is not deployed:",
                target_lines(&build.target(), holder.environment, &name),
            );
        }
    }
    if findings.0.len() == count_before {
        findings.add(State::Ok, "no Kustomize overlay or Helm chart lacks `render`", "");
    }
}

/// Whether a target builds the folder. Flux and Argo CD may reach any folder from their entry point.
fn is_rendered(build: &Build, config: &Config) -> bool {
    config
        .all_targets()
        .filter_map(|(.., target)| target.render_settings())
        .any(|settings| *settings.folder == build.path || settings.renderer.is_controller())
}
