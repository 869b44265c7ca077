//! Renders a release with `helm template`.

mod api_groups;
mod builtin_apis;
mod chart;
mod default_version;
mod failed_lookups;
mod ignored_values;
mod kept_chart;
pub(super) mod probe;
mod value_names;
mod values_schema;
mod varying;

use std::collections::BTreeSet;
use std::sync::Arc;

use countersign_core::collect::CollectMap as _;
use countersign_manifest::object::is_builtin;
use serde::Serialize;
use serde_json::Value;

pub(super) use chart::{Chart, is_side_values_file};
use varying::Variation;
pub(super) use varying::{ObjectName, counterparts};
pub(crate) use varying::{TIME_ZONES, mask_value, placeholder};

use countersign_project::config::HelmOptions;

pub(super) use self::ignored_values::SharedValues;
pub(super) use self::kept_chart::KeptChart;
use super::engine::Engine;
use super::failure::{Blame, Built, Failure};
use super::git_crypt;
use super::inputs::Inputs;
use super::output::{Object, Output, parse_documents};
use super::program::{Invocation, Tool};
use super::tree::{Blob, Files};
use super::value::{Fields, digest, parse};

/// Everything besides the chart that decides what Helm renders.
#[derive(Clone, Debug, Default, Serialize)]
pub(super) struct Release {
    pub(super) name: String,
    pub(super) namespace: String,
    /// Values files; later ones win.
    pub(super) values: Vec<Blob>,
    /// A flag such as `--set`, with its assignment.
    pub(super) parameters: Vec<(&'static str, String)>,
    /// The key and content of each `--set-file`.
    pub(super) file_parameters: Vec<(String, Blob)>,
    pub(super) kube_version: Option<String>,
    pub(super) api_versions: Vec<String>,
    pub(super) skip_crds: bool,
    pub(super) skip_hooks: bool,
    // Plans hold digests of this struct, so the fields below are left out unless they are set.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_upgrade: bool,
    /// Whether Helm fails for values that the chart's schema refuses.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(super) checks_schema: bool,
    /// Whether the chart sees the built-in kinds besides `api_versions`.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(super) adds_builtin_apis: bool,
    /// Whether the controller is told to ignore the schema.
    #[serde(skip)]
    pub(super) skips_schema: bool,
}

/// A release with its chart.
#[derive(Clone, Debug)]
pub(super) struct ChartRelease {
    chart: Chart,
    release: Release,
}

impl ChartRelease {
    /// Adds it to the releases of a build.
    pub(super) fn record(chart: &Chart, release: &Release, inputs: &mut Inputs) {
        let source = Self { chart: chart.clone(), release: release.clone() };
        let manifest = chart.files.get("Chart.yaml").and_then(Blob::loaded);
        let metadata =
            manifest.and_then(|bytes| parse("Chart.yaml", bytes).ok()).unwrap_or_default();
        // The charts of an Application with several sources share the name of their release.
        let key = format!("{}/{}/{}", release.namespace, release.name, metadata.text("name"));
        inputs.releases.insert(key, Arc::new(source));
    }

    /// Its earlier version among the releases of an application. An only release may get another chart.
    pub(super) fn predecessor<'i>(
        &self,
        key: &str,
        old: &'i Inputs,
        new: &Inputs,
    ) -> Option<&'i Self> {
        let is_namesake = |other: &&Arc<Self>| {
            (&other.release.namespace, &other.release.name)
                == (&self.release.namespace, &self.release.name)
        };
        let is_alone =
            [old, new].iter().all(|side| side.releases.values().filter(is_namesake).count() == 1);
        let only = old.releases.values().find(is_namesake).filter(|_| is_alone);
        old.releases.get(key).or(only).map(Arc::as_ref)
    }

    /// Whether Helm gets the same input for both.
    pub(super) fn is_same(&self, other: &Self) -> bool {
        self.chart.digest == other.chart.digest && digest(&self.release) == digest(&other.release)
    }

    /// The files in which the user sets values, in the order in which they are merged.
    pub(super) fn values_files(&self) -> impl Iterator<Item = &Blob> {
        let defaults = self.chart.files.get("values.yaml").filter(|_| self.chart.is_local);
        defaults.into_iter().chain(&self.release.values)
    }
}

impl Release {
    /// Takes `kubeVersion` and `apiVersions` from `options`, if it has them.
    pub(super) fn with_capabilities(mut self, options: &Value) -> Self {
        if let Some(version) = options.at("kubeVersion").as_str() {
            self.kube_version = Some(version.to_owned());
        }
        if options.has("apiVersions") {
            self.api_versions = options.texts("apiVersions").into_iter().map(Into::into).collect();
            self.adds_builtin_apis = false;
        }
        self
    }

    /// The run of `helm template`. With `checks_schema`, the schemas must be loaded.
    pub(super) fn invocation(&self, chart: &Chart) -> Invocation {
        let is_usable = |schema: &Blob| self.checks_schema && !refers_to_url(schema);
        let kept = chart.files.iter().filter(|(path, blob)| !is_schema(path) || is_usable(blob));
        let mut files =
            kept.map(|(path, blob)| (format!("chart/{path}"), blob.clone())).collect_map();
        let arguments = self.arguments(&mut files);
        Invocation { tool: Tool::Helm, arguments, files }
    }

    /// The arguments of `helm template`. Adds the files that they name.
    fn arguments(&self, files: &mut Files) -> Vec<String> {
        let mut add = |blob: &Blob| {
            let name = format!("values-{}.yaml", files.len());
            files.insert(name.clone(), blob.clone());
            name
        };
        let mut all = vec![format!("--namespace={}", self.namespace)];
        all.extend(self.values.iter().map(|blob| format!("--values={}", add(blob))));
        all.extend(self.parameters.iter().map(|(flag, text)| format!("{flag}={text}")));
        for (key, blob) in &self.file_parameters {
            // With these characters, a key could name any file of this machine.
            all.push(format!("--set-file={}={}", key.replace(['=', ','], "_"), add(blob)));
        }
        all.extend(self.kube_version.iter().map(|one| format!("--kube-version={one}")));
        all.extend(self.api_versions.iter().map(|one| format!("--api-versions={one}")));
        if self.adds_builtin_apis {
            all.push(builtin_apis::argument());
        }
        all.extend((!self.skip_crds).then(|| "--include-crds".to_owned()));
        all.extend(self.skip_hooks.then(|| "--no-hooks".to_owned()));
        all.extend(self.is_upgrade.then(|| "--is-upgrade".to_owned()));
        all.extend(["--", &self.name, "./chart"].map(str::to_owned));
        all
    }
}

/// Whether a file is the schema of a chart or a subchart.
pub(super) fn is_schema(path: &str) -> bool {
    let inner = path.strip_prefix("charts/").and_then(|rest| rest.split_once('/'));
    inner.map_or(path == "values.schema.json", |(_, path)| is_schema(path))
}

/// Whether Helm would download a part of a schema.
fn refers_to_url(schema: &Blob) -> bool {
    let text = String::from_utf8_lossy(schema.loaded().unwrap_or_default());
    let mut references = text.split("\"$ref\"").skip(1);
    references.any(|rest| rest.split('"').nth(1).is_some_and(|to| to.contains(':')))
}

/// `--skip-tests` would also drop a hook that runs at other events, too.
pub(crate) fn is_test(object: &Value) -> bool {
    let mut events = object.annotation("helm.sh/hook").split(',');
    events.all(|event| matches!(event.trim(), "test" | "test-success"))
        && object.annotation("argocd.argoproj.io/hook").is_empty()
}

fn kinds_of(objects: &[Object]) -> BTreeSet<String> {
    let deployed = objects.iter().filter(|object| !is_test(&object.value));
    deployed.map(|object| object.value.text("kind").to_owned()).collect()
}

impl Engine {
    /// A release in a cluster with the configured capabilities.
    pub(super) fn release(&self, name: &str, namespace: &str, cluster: &HelmOptions) -> Release {
        Release {
            name: name.to_owned(),
            namespace: namespace.to_owned(),
            kube_version: cluster.kube_version.clone(),
            api_versions: cluster.api_versions.clone(),
            adds_builtin_apis: self.setup.reads_more,
            ..Release::default()
        }
    }

    /// Renders a release.
    pub(super) fn helm(
        &self,
        chart: &Chart,
        release: &Release,
        inputs: &mut Inputs,
    ) -> Built<Arc<Output>> {
        let used = self.without_unused_files(chart, release, inputs)?;
        let chart = used.as_deref().filter(|_| self.setup.signs_sources).unwrap_or(chart);
        let output = match self.template(chart, release) {
            // It may use the helpers of a missing library, and those may read any of its files.
            Err(failure)
                if chart.is_partial
                    && !(self.setup.reads_more && failure.occurs_despite_gaps()) =>
            {
                inputs.charts_without_files.clear();
                let is_encrypted = inputs.gaps.iter().any(git_crypt::is_cause_of);
                let missing = if is_encrypted { "encrypted templates" } else { "dependencies" };
                let gap =
                    Failure::external(format!("the chart does not render without its {missing}"));
                return Err(gap.because(failure.detail));
            }
            Err(failure) if self.names_unknown_api(&failure, chart, release)? => {
                return Err(Failure { blame: Blame::Unknown, ..failure });
            }
            Err(failure) => {
                inputs.failed_releases.insert(digest(&(&chart.digest, release)));
                return Err(failure);
            }
            Ok(output) => output,
        };
        ChartRelease::record(chart, release, inputs);
        self.record_refused_values(&output, release, inputs)?;
        if self.asks_cluster(chart)? {
            inputs.conditional.insert(output.key.clone());
        }
        Ok(output)
    }

    /// The further kinds that a release has if the cluster has the custom APIs that its chart asks for.
    pub(super) fn kinds_behind_apis(&self, of: &ChartRelease) -> Built<Vec<String>> {
        let ChartRelease { chart, release } = of;
        let with_apis =
            self.cached(&self.entry(&digest(&(&chart.digest, release)), "kinds"), || {
                let mut invocation = release.invocation(chart);
                self.load(invocation.files.values())?;
                if !probe::assume_custom_apis(&mut invocation.files) {
                    return Ok(BTreeSet::new());
                }
                match self.invoke(&invocation, "UTC") {
                    Ok(printed) => Ok(kinds_of(&parse_documents("the output of Helm", &printed)?)),
                    // Those objects may need values that nobody has had a reason to set.
                    Err(error) if error.is_refusal() => Ok(BTreeSet::new()),
                    Err(error) => Err(self.failure_of(Tool::Helm, error)),
                }
            })?;
        if with_apis.is_empty() {
            return Ok(Vec::new());
        }
        let rendered = self.template(chart, release)?;
        Ok(with_apis.difference(&kinds_of(&self.objects(&rendered)?)).cloned().collect())
    }

    /// Whether a chart fails with the name of an API that it asks for. The cluster may have what Git does not.
    fn names_unknown_api(
        &self,
        failure: &Failure,
        chart: &Chart,
        release: &Release,
    ) -> Built<bool> {
        let mut groups =
            self.api_groups(chart, release)?.into_iter().filter(|group| !is_builtin(group));
        Ok(groups.any(|group| {
            let start = format!("{group}/v");
            failure.detail.contains(&start)
                && !release.api_versions.iter().any(|api| api.starts_with(&start))
        }))
    }

    /// Whether a cluster may get other objects than a build here gives.
    pub(super) fn asks_cluster(&self, chart: &Chart) -> Built<bool> {
        self.has_file(chart, "asks", varying::asks_cluster)
    }

    /// Whether a file of a chart passes a test. The answer is cached under the name of the `question`.
    fn has_file(&self, chart: &Chart, question: &str, test: fn(&[u8]) -> bool) -> Built<bool> {
        self.cached(&self.entry(&chart.digest, question), || {
            self.load(chart.files.values())?;
            Ok(chart.files.values().filter_map(Blob::loaded).any(test))
        })
    }

    /// What the output of a run may depend on, besides its inputs.
    pub(super) fn variation(&self, invocation: &Invocation) -> Built<Variation> {
        self.load(invocation.files.values())?;
        let texts = invocation.files.values().filter_map(Blob::loaded);
        Ok(Variation::of(texts.chain(invocation.arguments.iter().map(String::as_bytes))))
    }

    fn template(&self, chart: &Chart, release: &Release) -> Built<Arc<Output>> {
        self.step(&("helm", &chart.digest, release), |key| {
            let invocation = release.invocation(chart);
            let variation = self.variation(&invocation)?;
            let (first, others) = variation.render(|zone| {
                let printed = self.render_checked(chart, release, key, zone);
                let printed = printed
                    .map_err(|error| self.excuse_lookup(&invocation, error))
                    .map_err(|error| self.failure_of(Tool::Helm, error))?;
                let mut objects = parse_documents("the output of Helm", &printed)?;
                objects.retain(|one| !is_test(&one.value));
                Built::Ok(objects)
            })?;
            let mut objects = varying::mask(first, &others, &placeholder(key))?;
            variation.settle_order(&mut objects);
            Ok(objects)
        })
    }
}
