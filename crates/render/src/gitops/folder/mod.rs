//! Builds a single kustomization or chart, without the applications that it may contain.
//!
//! Unlike an application, it fails if any part is missing; only a review uses the part that can be
//! built. Its output stays in memory, in the text that the program printed.

mod ignored;
mod plannable;
mod values;

use std::collections::BTreeSet;
use std::sync::Arc;

use countersign_manifest::document::effect::Renderer;
use countersign_manifest::placeholder::VARYING_VALUE;
use countersign_project::config::HelmOptions;
use countersign_project::git::ObjectId;
use serde_json::json;

use super::RenderError;
use super::engine::Engine;
use super::failure::{Built, Failure};
use super::helm::{Chart, ChartRelease, Release, is_schema, placeholder, probe};
use super::inputs::Inputs;
use super::kustomize::charts::without_marks;
use super::kustomize::{Overlay, Place};
use super::manifests::record;
use super::program::Tool;
use super::reads::Reads;
use super::value::digest;
use crate::HiddenSecret;
use crate::will_not_apply::BuildReport;
use plannable::{Plannable, Rewriter};

/// The built file that binds the inputs of a chart whose output depends on the cluster.
pub const BUILD_INPUTS_FILE: &str = "_cluster/buildinputs.countersign.invalid-chart.yaml";

/// How many of the reasons for a failure are named.
const MAX_REASONS: usize = 3;

/// What to build.
#[derive(Clone, Debug)]
pub(crate) struct FolderJob {
    /// Kustomize or Helm.
    pub(crate) renderer: Renderer,
    /// The folder, from the repository root.
    pub(crate) folder: String,
    pub(crate) release: String,
    pub(crate) namespace: String,
    pub(crate) helm: HelmOptions,
    pub(crate) is_upgrade: bool,
    /// Whether `helm` has the list of APIs that the cluster itself gave.
    pub(crate) lists_all_apis: bool,
    /// Whether Argo CD or Flux deploys the folder. If not, a plan sends the objects to a cluster.
    pub(crate) has_deployer: bool,
    /// Whether a deployer's Secrets have a digest in place of their values, so that a plan can
    /// change them.
    pub(crate) hides_secrets: bool,
}

/// All that a job needs from one tree.
pub(crate) struct FolderSources {
    /// The error lists why it cannot be built.
    content: Result<Content, String>,
    /// What can still be built, if only downloads or plugins are missing.
    available: Option<Content>,
    pub(super) inputs: Inputs,
    /// What the job reads, or could read if it did not fail.
    pub(crate) reads: Reads,
}

#[derive(Clone)]
pub(super) enum Content {
    Absent,
    Kustomization(Overlay),
    Chart(Arc<Chart>, Release),
}

/// The output for a folder that Argo CD or Flux deploys.
pub(crate) struct Printed {
    /// A stream of YAML documents.
    pub(crate) text: String,
    /// The values that were taken out of its Secrets.
    pub(crate) hidden_values: BTreeSet<String>,
    pub(crate) secrets: Vec<HiddenSecret>,
    /// The path and text of the record that binds the inputs, if the deployer may build more from them
    /// than `text` has.
    pub(crate) build_inputs: Option<(String, String)>,
}

impl FolderSources {
    /// Whether the tree has the job's folder.
    pub(crate) fn exists(&self) -> bool {
        !matches!(self.content, Ok(Content::Absent))
    }

    /// The sources without the downloads and plugins that are missing; `None` if that is not why they
    /// cannot be built.
    pub(crate) fn available_part(&self) -> Option<Self> {
        Some(Self {
            content: Ok(self.available.clone()?),
            available: None,
            inputs: self.inputs.clone(),
            reads: self.reads.clone(),
        })
    }

    /// The folders of its kustomizations, or of its chart.
    pub(crate) fn nearby(&self) -> impl Iterator<Item = &String> {
        self.inputs.nearby.iter().chain(&self.inputs.charts_without_files)
    }

    /// What is wrong with these files, and was not with the `old` ones.
    pub(crate) fn new_faults(&self, old: &Self) -> Vec<String> {
        let faults = super::faults::new_faults(Some(&old.inputs), &self.inputs);
        faults.into_iter().map(Failure::describe).collect()
    }

    /// Differs whenever the output may.
    pub(crate) fn digest(&self) -> String {
        match &self.content {
            Ok(Content::Absent) => String::new(),
            Ok(Content::Kustomization(overlay)) => {
                digest(&(overlay.digest(), &self.inputs.conditional))
            }
            Ok(Content::Chart(chart, release)) => digest(&(chart.digest(), release)),
            Err(reason) => digest(reason),
        }
    }

    pub(super) fn content(&self) -> Result<&Content, RenderError> {
        self.content.as_ref().map_err(|reason| RenderError::Sources(reason.clone()))
    }
}

impl Engine {
    /// Follows the references of a job in a commit or tree. Fails only for a fault of this machine.
    pub(crate) fn collect(
        &self,
        job: &FolderJob,
        tree: &ObjectId,
    ) -> Result<FolderSources, RenderError> {
        let tree = self.conclude(self.local_tree(tree))?;
        let mut inputs = Inputs::default();
        let folder = tree.follow(&job.folder, &mut inputs);
        let content = folder.clone().and_then(|folder| {
            self.find_content(job, Place { tree: &tree, folder: &folder }, &mut inputs)
        });
        let mut content = inputs.tolerate(content);
        if inputs.has_undecrypted_secrets && !job.has_deployer {
            // The cluster would get the placeholders.
            let failure = Failure::external("it needs the Kustomize plugin ksops");
            inputs.gaps.insert(failure.because("plugins are never run"));
        }
        let mut available = None;
        if !inputs.gaps.is_empty() {
            let has_part =
                self.setup.reads_more && job.has_deployer && inputs.has_only_external_gaps();
            available = content.take().filter(|_| has_part);
            inputs.widen();
        }
        if self.setup.settings.is_discovered {
            self.excuse_ignored_files(&tree, &mut inputs);
            // Without a project nothing is bound, and a submodule hardly ever reads the files around it.
            inputs.lost_track &= tree.unread_submodules().is_empty();
        }
        if inputs.lost_track {
            inputs.record(&tree, "");
        }
        let mut reads = Reads::default();
        reads.add(&inputs, &tree);
        if job.has_deployer {
            reads.add_deployer_files(folder.as_ref().unwrap_or(&job.folder), &tree);
        }
        let content = content.ok_or_else(|| list_gaps(&inputs));
        self.conclude(Ok(FolderSources { content, available, inputs, reads }))
    }

    fn find_content(
        &self,
        job: &FolderJob,
        place: Place<'_>,
        inputs: &mut Inputs,
    ) -> Built<Content> {
        let Place { tree, folder } = place;
        if !tree.contains(folder) {
            inputs.record(tree, folder);
            return Ok(Content::Absent);
        }
        if job.renderer == Renderer::Helm {
            return self.find_chart(job, place, inputs);
        }
        if tree.kustomization(folder).is_none() {
            inputs.record(tree, folder);
            let name = if folder.is_empty() { "the repository" } else { folder };
            let failure = Failure::in_files(format!("{name} has no kustomization.yaml"));
            return Err(failure.because("`path` or `source` of the target names what is rendered"));
        }
        let kustomization = self.kustomization(place, inputs)?;
        Ok(Content::Kustomization(self.rewrite(place, kustomization, inputs)))
    }

    fn find_chart(&self, job: &FolderJob, place: Place<'_>, inputs: &mut Inputs) -> Built<Content> {
        let mut release = Release {
            is_upgrade: job.is_upgrade,
            checks_schema: true,
            adds_builtin_apis: self.setup.reads_more && !job.lists_all_apis,
            ..self.release(&job.release, &job.namespace, &job.helm)
        };
        for entry in &job.helm.values {
            let added = values::add(self, place.tree, entry, &mut release, inputs);
            inputs.tolerate(added);
        }
        let chart = self.chart(place, inputs)?;
        let chart = self.without_unused_files(&chart, &release, inputs)?.unwrap_or(chart);
        self.load(chart.files.iter().filter(|(path, _)| is_schema(path)).map(|(_, blob)| blob))?;
        ChartRelease::record(&chart, &release, inputs);
        Ok(Content::Chart(chart, release))
    }

    /// Adds what Helm says about the values of the edited releases.
    pub(crate) fn check_releases(
        &self,
        old: &FolderSources,
        new: &FolderSources,
        report: &mut BuildReport,
    ) -> Result<(), RenderError> {
        report.faults.extend(super::faults::new_refusals("", Some(&old.inputs), &new.inputs));
        report.warnings =
            self.release_warnings("", Some(&old.inputs), &new.inputs, &Default::default());
        self.conclude(Ok(()))
    }

    /// Runs the program once, and returns what it prints.
    pub(crate) fn print(&self, sources: &FolderSources) -> Result<Vec<u8>, RenderError> {
        match sources.content()? {
            Content::Absent => Ok(Vec::new()),
            Content::Kustomization(overlay) => {
                let printed =
                    self.invoke(&overlay.invocation(Tool::Kustomize), "UTC").map(without_marks);
                Ok(overlay.restore_origins(printed.map_err(|error| overlay.restore_names(error))?))
            }
            Content::Chart(chart, release) => self.invoke(&release.invocation(chart), "UTC"),
        }
    }

    /// Whether a second run may print something else.
    pub(crate) fn may_vary(&self, sources: &FolderSources) -> Result<bool, RenderError> {
        let Content::Chart(chart, release) = sources.content()? else { return Ok(false) };
        Ok(self.conclude(self.variation(&release.invocation(chart)))?.may_vary())
    }

    /// Says where a chart uses `lookup` or the revision of its release with these values, if it does.
    pub(crate) fn find_lookup(
        &self,
        sources: &FolderSources,
    ) -> Result<Option<String>, RenderError> {
        let Content::Chart(chart, release) = sources.content()? else { return Ok(None) };
        let mut invocation = release.invocation(chart);
        self.conclude(self.load(invocation.files.values()))?;
        if !probe::make_lookups_fail(&mut invocation.files) {
            return Ok(None);
        }
        self.invoke(&invocation, "UTC").map(|_| None).or_else(probe::explain)
    }

    /// Builds a folder for its deployer. Fields that differ between runs get a placeholder.
    pub(crate) fn print_for_deployer(
        &self,
        job: &FolderJob,
        sources: &FolderSources,
    ) -> Result<Printed, RenderError> {
        let key = sources.digest();
        let mut conditional = sources.inputs.conditional.clone();
        let (first, others) = match sources.content()? {
            Content::Chart(chart, release) => {
                if self.conclude(self.asks_cluster(chart))? {
                    conditional.insert(key.clone());
                }
                self.print_chart(chart, release)?
            }
            Content::Absent | Content::Kustomization(_) => (self.print(sources)?, Vec::new()),
        };
        let rewriter =
            Rewriter { placeholder: placeholder(&key), hides_secrets: job.hides_secrets };
        let output = rewriter.rewrite(&first, &others)?;
        if output.lacks_tests && !job.helm.skip_tests {
            conditional.insert(key);
        }
        let build_inputs = (!conditional.is_empty()).then(|| {
            let fields = json!({"digest": format!("sha256:{}", digest(&conditional))});
            (BUILD_INPUTS_FILE.to_owned(), record("BuildInputs", "chart", &fields).text)
        });
        let Plannable { text, hidden_values, secrets, .. } = output;
        Ok(Printed { text, hidden_values, secrets, build_inputs })
    }

    /// The output of one run, and of others if it may differ.
    fn print_chart(
        &self,
        chart: &Chart,
        release: &Release,
    ) -> Result<(Vec<u8>, Vec<Vec<u8>>), RenderError> {
        let invocation = release.invocation(chart);
        let variation = self.conclude(self.variation(&invocation))?;
        let printed = variation.render(|zone| self.invoke(&invocation, zone));
        printed.map_err(|error| self.excuse_lookup(&invocation, error))
    }
}

/// Whether a built object has a placeholder in place of a value that differs between runs.
pub(crate) fn has_varying_value(text: &str) -> bool {
    text.contains(VARYING_VALUE)
}

fn list_gaps(inputs: &Inputs) -> String {
    let named = inputs.gaps.iter().take(MAX_REASONS).map(Failure::describe);
    let more = inputs.gaps.len().saturating_sub(MAX_REASONS);
    let rest = (more > 0).then(|| format!("and {more} more"));
    named.chain(rest).collect::<Vec<_>>().join("; ")
}
