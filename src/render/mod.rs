//! Renders manifests from a repository folder with the user's `kubectl kustomize` or
//! `helm template`. The program runs in a private copy of the source files, without plugins or
//! credentials, and with proxy settings that make downloads fail.

mod chart;
mod error;
mod inputs;
mod objects;
mod probe;
mod program;
mod snapshot;
mod sources;

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::path::Path;

pub use chart::{Chart, ChartHook, SecretPlaces, annotation};
pub use error::RenderError;
pub use objects::ascii_json;
pub use program::{Runner, Tool, executable_identity};
pub use snapshot::Snapshot;
use sources::Sources;
pub(crate) use sources::kustomization_entries;

use crate::config::{HelmOptions, RenderSettings};
use crate::files::Scratch;
use crate::git::EntryKind;
use countersign_core::document::effect::Renderer;
use countersign_core::document::tracking::{HookPhase, Release, ReleaseAction};

/// What to render. Paths are relative to the repository root.
#[derive(Clone, Debug)]
pub struct RenderJob {
    tool: Tool,
    folder: String,
    /// The project's path, prepended to paths from the configuration.
    prefix: String,
    release: String,
    namespace: String,
    helm: HelmOptions,
    /// The secrets that the chart may get, if it is a release in a cluster.
    secrets: Option<SecretPlaces>,
}

/// The rendered output.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Manifests {
    /// The text of each object by file path, one object per file.
    pub files: BTreeMap<String, String>,
    /// The source paths it was rendered from.
    pub sources: BTreeSet<String>,
}

impl RenderJob {
    /// Creates the job for `target`. `prefix` is the project's path within the repository.
    pub fn new(rendering: &RenderSettings<'_>, target: &str, prefix: &str) -> Self {
        let RenderSettings { renderer, folder, helm, namespace } = rendering;
        let folder = format!("{prefix}{}", folder.prefix());
        Self {
            tool: if *renderer == Renderer::Helm { Tool::Helm } else { Tool::Kustomize },
            folder: folder.trim_end_matches('/').to_owned(),
            prefix: prefix.to_owned(),
            release: helm.release.clone().unwrap_or_else(|| target.to_owned()),
            namespace: namespace.map_or_else(|| "default".to_owned(), ToString::to_string),
            helm: HelmOptions::clone(helm),
            secrets: None,
        }
    }

    /// Makes it the job of a Helm release in a cluster.
    #[must_use]
    pub fn for_release(self, secrets: SecretPlaces) -> Self {
        Self { secrets: Some(secrets), ..self }
    }

    /// The name of the release.
    pub fn release_name(&self) -> &str {
        &self.release
    }

    /// Whether the program would see identical input files in both snapshots.
    pub fn has_same_sources(&self, before: &Snapshot<'_>, after: &Snapshot<'_>) -> bool {
        let (old, new) = (Sources::collect(self, before), Sources::collect(self, after));
        !old.is_incomplete() && !new.is_incomplete() && old.listing(before) == new.listing(after)
    }

    /// Whether the job's folder exists in the snapshot.
    pub fn exists_in(&self, snapshot: &Snapshot<'_>) -> bool {
        snapshot.contains(&self.folder)
    }

    /// Copies the source files from `snapshot` to `scratch` and runs the program there.
    ///
    /// # Errors
    /// [`RenderError`].
    pub fn run(
        &self,
        snapshot: &Snapshot<'_>,
        scratch: &Scratch,
        runner: &Runner<'_>,
    ) -> Result<Manifests, RenderError> {
        let (files, arguments, sources) = self.prepare(snapshot)?;
        let files = match self.secrets {
            None => {
                let mut built = objects::split(&self.build(&files, arguments, scratch, runner)?)?;
                built.retain(|_, text| !(self.helm.skip_tests && objects::is_helm_test(text)));
                built
            }
            Some(_) => {
                let can_run =
                    |event: &str| !event.starts_with("test") && !event.ends_with("rollback");
                self.chart(&files, arguments, &can_run, (scratch, runner))?.files()
            }
        };
        Ok(Manifests { files, sources })
    }

    /// Renders the chart with the facts of a release, and keeps the hooks of its action.
    ///
    /// # Errors
    /// [`RenderError`].
    pub fn run_release(
        &self,
        release: &Release,
        snapshot: &Snapshot<'_>,
        scratch: &Scratch,
        runner: &Runner<'_>,
    ) -> Result<Chart, RenderError> {
        let mut job = Self { namespace: release.namespace.to_string(), ..self.clone() };
        job.helm.kube_version = Some(release.kube_version.clone());
        job.helm.api_versions = release.api_versions.iter().cloned().collect();
        let (files, mut arguments, _) = job.prepare(snapshot)?;
        arguments.extend((release.action == ReleaseAction::Upgrade).then(|| "--is-upgrade".into()));
        let events = [HookPhase::Pre, HookPhase::Post].map(|phase| release.action.event(phase));
        job.chart(
            &files,
            arguments,
            &|event| events.iter().any(|own| own == event),
            (scratch, runner),
        )
    }

    /// The files and arguments that the program gets, and the paths of the sources.
    fn prepare(
        &self,
        snapshot: &Snapshot<'_>,
    ) -> Result<(probe::Files, Vec<OsString>, BTreeSet<String>), RenderError> {
        let sources = Sources::collect(self, snapshot);
        if let Some(wrong) = sources.error {
            return Err(wrong);
        }
        let mut files = snapshot.read(sources.listing(snapshot))?;
        let arguments = match self.tool {
            Tool::Kustomize | Tool::StandaloneKustomize => Vec::new(),
            Tool::Helm => sources::helm_arguments(self, &sources.values, &mut files)?,
        };
        Ok((files, arguments, sources.paths))
    }

    fn build(
        &self,
        files: &probe::Files,
        mut arguments: Vec<OsString>,
        scratch: &Scratch,
        runner: &Runner<'_>,
    ) -> Result<Vec<u8>, RenderError> {
        for (path, (kind, bytes)) in files {
            match kind {
                EntryKind::Symlink => scratch.symlink(path, &String::from_utf8_lossy(bytes))?,
                EntryKind::File | EntryKind::Executable => scratch.write(path, bytes)?,
                EntryKind::Submodule => {}
            }
        }
        let folder = if self.folder.is_empty() { Path::new(".") } else { Path::new(&self.folder) };
        // The release name comes before the chart.
        arguments.insert(arguments.len().min(1), Path::new(".").join(folder).into());
        arguments.extend((self.tool == Tool::Helm).then(|| "--include-crds".into()));
        runner.build(self.tool, arguments, scratch.path(), "UTC")
    }

    fn chart(
        &self,
        files: &probe::Files,
        arguments: Vec<OsString>,
        wanted: &dyn Fn(&str) -> bool,
        (scratch, runner): (&Scratch, &Runner<'_>),
    ) -> Result<Chart, RenderError> {
        let output = self.build(files, arguments.clone(), &scratch.subfolder("chart")?, runner)?;
        if !self.helm.offline
            && let Some(copy) = probe::failing_copy(files, runner.max_output_bytes)
            && let Err(error) = self.build(&copy, arguments, &scratch.subfolder("probe")?, runner)
        {
            probe::explain(error)?;
        }
        Chart::parse(&output, wanted, (&self.namespace, &self.secrets.clone().unwrap_or_default()))
    }
}
