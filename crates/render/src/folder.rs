//! Builds a target that is one kustomization or one chart.

use std::collections::BTreeMap;

use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::{Label, ResourceId};
use countersign_manifest::document::operation::ResourceRef;
use countersign_manifest::document::tracking::{HookPhase, Release, ReleaseAction};
use countersign_manifest::object;
use countersign_project::config::{Config, KubernetesTarget, RenderSettings, TargetPath};
use countersign_project::git::ObjectId;

use crate::gitops::{Engine, FolderJob, FolderSources, has_varying_value};
use crate::release::SecretPlaces;
use crate::{Chart, Manifests, MissingSettings, RenderError, objects};

/// A target with `render = "kustomize"` or `"helm"`.
#[derive(Clone, Debug)]
pub(super) struct FolderTarget {
    pub(super) name: Label,
    pub(super) job: FolderJob,
    /// The secrets that the chart may get, if it is a release in a cluster.
    release_secrets: Option<SecretPlaces>,
    /// The target, if it is a cluster.
    cluster: Option<KubernetesTarget>,
    /// The job before a change that moves the directory.
    former_job: Option<FolderJob>,
}

impl FolderTarget {
    /// `prefix` is the project's path within the repository.
    pub(super) fn new(
        config: &Config,
        environment: &Label,
        name: &Label,
        prefix: &str,
    ) -> Result<Self, RenderError> {
        let not_built = || RenderError::NotBuilt(name.clone());
        let target = config.target(environment, name).map_err(|_| not_built())?;
        let RenderSettings { renderer, folder, helm, namespace } =
            target.render_settings().ok_or_else(not_built)?;
        let from_root = |path: &TargetPath| {
            format!("{prefix}{}", path.prefix()).trim_end_matches('/').to_owned()
        };
        let job = FolderJob {
            renderer,
            folder: from_root(folder),
            release: helm.release.clone().unwrap_or_else(|| name.to_string()),
            namespace: namespace.map_or_else(|| "default".to_owned(), ToString::to_string),
            helm: helm.clone(),
            is_upgrade: false,
            lists_all_apis: false,
            has_deployer: target.as_directory().is_some(),
            hides_secrets: config.sign_sources,
        };
        let release_secrets = target.is_release().then(|| secret_places(config, name));
        let moved_from = target.as_directory().and_then(|directory| directory.moved_from.as_ref());
        let former_job = moved_from.map(|old| FolderJob {
            folder: from_root(&old.path),
            helm: old.helm.clone(),
            ..job.clone()
        });
        let cluster = target.as_cluster().cloned();
        Ok(Self { name: name.clone(), job, release_secrets, cluster, former_job })
    }

    /// The target on the old side of a change.
    pub(super) fn before_change(&self) -> Self {
        let job = self.former_job.as_ref().unwrap_or(&self.job).clone();
        Self { job, ..self.clone() }
    }

    pub(super) fn build(
        &self,
        engine: &Engine,
        sources: &FolderSources,
    ) -> Result<Manifests, RenderError> {
        if self.job.has_deployer {
            return self.build_for_deployer(engine, sources);
        }
        let files = if self.release_secrets.is_some() {
            self.build_whole_release(engine, sources)?
        } else {
            build_for_cluster(engine, sources)?
        };
        Ok(Manifests { files, ..Manifests::default() })
    }

    fn build_for_deployer(
        &self,
        engine: &Engine,
        sources: &FolderSources,
    ) -> Result<Manifests, RenderError> {
        let printed = engine.print_for_deployer(&self.job, sources)?;
        let mut files = objects::split(printed.text.as_bytes())?;
        files.retain(|_, text| !(self.job.helm.skip_tests && objects::is_helm_test(text)));
        files.extend(printed.build_inputs);
        Ok(Manifests {
            files,
            hidden_values: printed.hidden_values,
            secrets: printed.secrets,
            ..Manifests::default()
        })
    }

    /// The objects of a release, with the hooks of every action that a plan can take.
    fn build_whole_release(
        &self,
        engine: &Engine,
        sources: &FolderSources,
    ) -> Result<BTreeMap<String, String>, RenderError> {
        let can_run = |event: &str| !event.starts_with("test") && !event.ends_with("rollback");
        let chart = self.parse_chart(engine, sources, &self.job, &can_run)?;
        if engine.may_vary(sources)? {
            chart.ensure_same(&self.parse_chart(engine, sources, &self.job, &can_run)?)?;
        }
        Ok(chart.files())
    }

    /// Renders the chart with the facts of a release, and keeps the hooks of its action.
    pub(super) fn build_release(
        &self,
        engine: &Engine,
        tree: &ObjectId,
        release: &Release,
    ) -> Result<Chart, RenderError> {
        let mut job = self.job.clone();
        job.namespace = release.namespace.to_string();
        job.helm.kube_version = Some(release.kube_version.clone());
        job.helm.api_versions = release.api_versions.iter().cloned().collect();
        job.lists_all_apis = true;
        job.is_upgrade = release.action == ReleaseAction::Upgrade;
        let events = [HookPhase::Pre, HookPhase::Post].map(|phase| release.action.event(phase));
        let is_own = |event: &str| events.iter().any(|own| own == event);
        self.parse_chart(engine, &engine.collect(&job, tree)?, &job, &is_own)
    }

    fn parse_chart(
        &self,
        engine: &Engine,
        sources: &FolderSources,
        job: &FolderJob,
        wanted: &dyn Fn(&str) -> bool,
    ) -> Result<Chart, RenderError> {
        let output = engine.print(sources)?;
        let mut missing = MissingSettings::of(&self.name);
        if !job.helm.offline {
            missing.lookup = engine.find_lookup(sources)?;
        }
        let secrets = self.release_secrets.clone().unwrap_or_default();
        let chart = Chart::parse(&output, wanted, (&job.namespace, &secrets), &mut missing)?;
        // The scope is no fault of a build. But if that fails anyway, one error is to name everything.
        if let Some(cluster) = &self.cluster
            && (missing.lookup.is_some() || !missing.secret_values.is_empty())
        {
            let crds = chart.crds.iter().filter_map(ResourceRef::from_object);
            let placed = chart.resources().chain(crds).map(|named| place(&named, &job.namespace));
            missing.add_scope(placed, cluster);
        }
        missing.ensure_none()?;
        Ok(chart)
    }
}

/// Where an object of a chart goes, as far as that is known without a cluster.
fn place(named: &ResourceRef, namespace: &str) -> ResourceId {
    let placed = object::with_default_namespace(named, namespace.parse().ok().as_ref());
    placed.unwrap_or_else(|| object::without_ignored_namespace(named)).id()
}

/// A cluster gets the objects as they are signed, so none may have a placeholder.
fn build_for_cluster(
    engine: &Engine,
    sources: &FolderSources,
) -> Result<BTreeMap<String, String>, RenderError> {
    let files = objects::split(&engine.print(sources)?)?;
    match files.iter().find(|(_, text)| has_varying_value(text)) {
        Some((path, _)) => Err(RenderError::Nondeterministic(path.clone())),
        None => Ok(files),
    }
}

/// The entries of `[secrets]` that are meant for a target.
fn secret_places(config: &Config, target: &Label) -> SecretPlaces {
    let own = config.secrets.iter().filter(|(_, secret)| secret.targets.contains(target));
    own.flat_map(|(name, secret)| secret.pointers.iter().map(|place| (place.clone(), name.clone())))
        .collect_map()
}
