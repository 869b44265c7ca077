//! Finds the entry points that no target of a project declares, such as a cluster or an overlay that
//! was added after `init`.

use countersign_manifest::document::effect::Renderer;
use countersign_manifest::kustomization::{is_within, split};
use countersign_manifest::object;
use countersign_project::config::{Config, DirectoryTarget, DownloadConsent, Target, TargetPath};
use countersign_project::git::ObjectId;

use super::builds::{Build, BuildSearch};
use super::may_have_applications;
use super::repository::{RepositoryFiles, ancestors};
use crate::gitops::{Depth, EntryPoint, Survey, UnbuiltEntryPoint};
use crate::{BuildDiff, BuildFailure, Builds, RenderError};

/// The entry points that no target declares.
#[derive(Debug, Default)]
pub struct Undeclared {
    /// A target for each.
    pub targets: Vec<DirectoryTarget>,
    /// Those that only seem to be entry points and do not build, each with its files and its failure.
    pub unbuilt: Vec<(DirectoryTarget, BuildDiff)>,
}

impl Builds {
    /// A target for each entry point of Flux or Argo CD, overlay and chart in a commit or tree that the
    /// configuration neither declares nor lists in `not-deployed`. Downloads nothing.
    ///
    /// # Errors
    /// A fault of this machine, such as a missing program.
    pub fn undeclared_entry_points(
        &self,
        config: &Config,
        tree: &ObjectId,
    ) -> Result<Undeclared, RenderError> {
        let files = RepositoryFiles::of_tree(self.repository(), tree, &self.setup.prefix)?;
        let mut survey = Survey::default();
        if may_have_applications(&files) {
            let mut settings = config.gitops.clone();
            settings.consent = DownloadConsent::Withheld;
            survey = self.survey(&settings, tree, Depth::Outline)?;
        }
        let mut builds = BuildSearch::default().find(&files, &TargetPath::project());
        builds.retain(|build| survey.is_apart(build.path.as_str(), files.prefix()));

        let mut targets: Vec<DirectoryTarget> =
            survey.entry_points.iter().map(|found| target_of(&found.entry)).collect();
        for mut target in builds.iter().map(Build::target) {
            // Many charts come with example values. The chart's defaults take the place of a listed
            // file, so that adding one cannot hide the chart.
            let is_listed = |file: &str| config.not_deployed.matches(file, false);
            target.helm.values.retain(|file| !is_listed(&format!("{}{file}", files.prefix())));
            if targets.last() != Some(&target) {
                targets.push(target);
            }
        }
        let is_undeclared = |found: &DirectoryTarget| {
            let folder = format!("{}{}", files.prefix(), found.path.prefix());
            let is_listed = config.not_deployed.matches(folder.trim_end_matches('/'), true);
            !is_listed && !config.all_targets().any(|(.., declared)| covers(declared, found))
        };
        targets.retain(is_undeclared);
        let mut unbuilt: Vec<_> = survey.unbuilt.into_iter().map(failed_comparison).collect();
        unbuilt.retain(|(target, _)| is_undeclared(target));
        Ok(Undeclared { targets, unbuilt })
    }
}

impl Survey {
    /// Whether a folder of the project at `prefix` is apart from what the entry points deploy. Among
    /// their folders, whatever they leave out is not deployed.
    pub fn is_apart(&self, folder: &str, prefix: &str) -> bool {
        let top = folder.split('/').next().filter(|top| *top != ".").unwrap_or_default();
        !self.reaches_within(format!("{prefix}{top}").trim_end_matches('/'))
    }

    /// Whether an entry point reads anything in a folder, given from the repository root.
    pub fn reaches_within(&self, folder: &str) -> bool {
        let from_there = self.reached.range(folder.to_owned()..);
        let mut alike = from_there.take_while(|path| path.starts_with(folder));
        ancestors(folder).any(|path| self.reached.contains(path))
            || alike.any(|path| is_within(path, folder))
    }
}

fn failed_comparison(unbuilt: UnbuiltEntryPoint) -> (DirectoryTarget, BuildDiff) {
    let UnbuiltEntryPoint { entry, reason, reads } = unbuilt;
    let failure = BuildFailure { reason, before_builds: false, after_builds: false };
    (target_of(&entry), BuildDiff { reads, failure: Some(failure), ..BuildDiff::default() })
}

fn target_of(entry: &EntryPoint) -> DirectoryTarget {
    let mut target = DirectoryTarget::new(entry.path.clone());
    target.render = Some(entry.controller);
    target.helm = entry.helm.clone();
    target
}

/// Whether a declared target stands for the one that was found.
fn covers(declared: &Target, found: &DirectoryTarget) -> bool {
    // A tool such as helmfile gives its charts their values.
    if let Some(command) = declared.render_command()
        && found.render == Some(Renderer::Helm)
    {
        return command.reads(found.path.as_str());
    }
    if let Some(settings) = declared.render_settings() {
        let path = found.path.as_str();
        if settings.renderer == Renderer::Argocd
            && object::is_manifest_name(path)
            && settings.folder.prefix().trim_end_matches('/') == split(path).0
        {
            return true;
        }
        // Another file of values for the same chart is another deployment.
        return *settings.folder == found.path
            && found.helm.values.iter().all(|file| settings.helm.values.contains(file));
    }
    // The project plans these files as they are written, and `doctor` says what that misses.
    let below = declared.folder().and_then(|folder| found.path.relative_to(folder));
    below.is_some_and(|below| {
        below.is_empty() || declared.as_directory().is_none_or(|plain| plain.includes(&below, true))
    })
}
