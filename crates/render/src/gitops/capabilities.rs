//! What each cluster gets from Git that decides how other applications are built: the APIs that
//! charts ask for, and the version of Flux.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, PoisonError};

use countersign_manifest::document::json::all_strings;
use countersign_manifest::image::Image;
use countersign_risk::objects::facts::Question;
use serde_json::Value;

use super::application::Application;
use super::context::Context;
use super::failure::Built;
use super::helm::{Chart, Release};
use super::inputs::Inputs;
use super::output::Output;
use super::value::Fields;

/// The first kustomize-controller that refuses an unset variable. It is part of Flux 2.9.
const FIRST_STRICT_CONTROLLER: [u64; 2] = [1, 9];
const FIRST_STRICT_FLUX: [u64; 2] = [2, 9];

/// It only grows from pass to pass. Otherwise two charts that each define an API only if it is
/// missing would take turns without end.
#[derive(Default)]
pub(super) struct Capabilities {
    /// By cluster and API, the applications that define it in their templates. An empty id stands for
    /// a chart's `crds`.
    apis: BTreeMap<String, BTreeMap<String, BTreeSet<String>>>,
    /// The clusters whose Flux takes an unset variable for an empty one.
    lenient: BTreeSet<String>,
    /// The clusters whose Flux adds no digest to the version of a chart.
    without_chart_digests: BTreeSet<String>,
    /// What the builds of this pass were told.
    answers: Mutex<Vec<Answer>>,
}

enum Answer {
    Apis { question: ApiQuestion, apis: BTreeSet<String> },
    StrictFlux { cluster: String },
    ChartDigests { cluster: String },
}

struct ApiQuestion {
    cluster: String,
    application: String,
    groups: BTreeSet<String>,
}

impl Capabilities {
    pub(super) fn add(&mut self, by: &Application, output: &Output) {
        for (api, is_chart_crd) in &output.apis {
            let of_cluster = self.apis.entry(by.destination.clone()).or_default();
            let provider = if *is_chart_crd { String::new() } else { by.id() };
            of_cluster.entry(api.clone()).or_default().insert(provider);
        }
        if output.has_lenient_flux {
            self.lenient.insert(by.destination.clone());
        }
        if output.disables_chart_digests {
            self.without_chart_digests.insert(by.destination.clone());
        }
    }

    /// Ends a pass. Returns whether every build was told what is known in the end.
    pub(super) fn finish_pass(&mut self) -> bool {
        let answers =
            std::mem::take(self.answers.get_mut().unwrap_or_else(PoisonError::into_inner));
        answers.iter().all(|answer| match answer {
            Answer::Apis { question, apis } => self.apis_for(question) == *apis,
            Answer::StrictFlux { cluster } => !self.lenient.contains(cluster),
            Answer::ChartDigests { cluster } => !self.without_chart_digests.contains(cluster),
        })
    }

    /// Whether Git shows that the Flux which builds an application takes unset variables for empty.
    pub(super) fn has_lenient_flux(&self, application: &Application, inputs: &mut Inputs) -> bool {
        let is_lenient = self.lenient.contains(&application.home);
        if !is_lenient {
            inputs.needs.insert(Question::Mentions("Deployment kustomize-controller".to_owned()));
            self.remember(Answer::StrictFlux { cluster: application.home.clone() });
        }
        is_lenient
    }

    /// Whether the Flux which installs a release adds the digest of its chart to the version.
    pub(super) fn tracks_chart_digests(&self, release: &Application) -> bool {
        let is_tracking = !self.without_chart_digests.contains(&release.home);
        if is_tracking {
            self.remember(Answer::ChartDigests { cluster: release.home.clone() });
        }
        is_tracking
    }

    fn remember(&self, answer: Answer) {
        self.answers.lock().unwrap_or_else(PoisonError::into_inner).push(answer);
    }

    /// A chart is rendered before its own templates are applied, so those do not count.
    fn apis_for(&self, question: &ApiQuestion) -> BTreeSet<String> {
        let all = self.apis.get(&question.cluster).into_iter().flatten();
        let wanted = all.filter(|(api, providers)| {
            api.split('/').next().is_some_and(|group| question.groups.contains(group))
                && providers.iter().any(|provider| *provider != question.application)
        });
        wanted.map(|(api, _)| api.clone()).collect()
    }
}

impl Context<'_> {
    /// Tells a release the APIs that its cluster gets from Git. It gets only those that it could ask
    /// for, so that a new definition does not change the inputs of every chart.
    pub(super) fn add_apis(
        &self,
        application: &Application,
        chart: &Chart,
        release: &mut Release,
        inputs: &mut Inputs,
    ) -> Built<()> {
        let groups = self.engine.api_groups(chart, release)?;
        if groups.is_empty() {
            return Ok(());
        }
        inputs.needs.extend(groups.iter().cloned().map(Question::Defines));
        let cluster = application.destination.clone();
        let question = ApiQuestion { cluster, application: application.id(), groups };
        let apis = self.capabilities.apis_for(&question);
        let new = apis.iter().filter(|api| !release.api_versions.contains(api));
        release.api_versions.extend(new.cloned().collect::<Vec<_>>());
        inputs.apis.extend(apis.iter().cloned());
        self.capabilities.remember(Answer::Apis { question, apis });
        Ok(())
    }
}

/// The APIs that an object adds, as Helm lists them: `GROUP/VERSION` and `GROUP/VERSION/Kind`.
pub(super) fn apis_of(object: &Value) -> Vec<String> {
    let group = object.text("spec/group");
    match object.group_kind() {
        ("apiextensions.k8s.io", "CustomResourceDefinition") => {
            let served = object.list("spec/versions").iter().filter(|one| one.is_true("served"));
            let versions = served.map(|version| format!("{group}/{}", version.text("name")));
            let kind = object.text("spec/names/kind");
            versions.flat_map(|version| [format!("{version}/{kind}"), version]).collect()
        }
        ("apiregistration.k8s.io", "APIService") => {
            vec![format!("{group}/{}", object.text("spec/version"))]
        }
        _ => Vec::new(),
    }
}

/// Whether an object installs a Flux that takes an unset variable for an empty one.
pub(super) fn is_lenient_flux(object: &Value) -> bool {
    let (version, first_strict) = match object.identity() {
        ["Deployment", _, "kustomize-controller"] => {
            let containers = object.list("spec/template/spec/containers");
            let image = containers.first().map_or("", |container| container.text("image"));
            (Image::parse(image).tag.unwrap_or_default(), FIRST_STRICT_CONTROLLER)
        }
        ["FluxInstance", ..] => (object.text("spec/distribution/version"), FIRST_STRICT_FLUX),
        ["OCIRepository", ..] if object.text("spec/url").ends_with("/fluxcd/flux-manifests") => {
            (object.text("spec/ref/tag"), FIRST_STRICT_FLUX)
        }
        _ => return false,
    };
    // The feature gate is an argument of the container, or a patch that adds one.
    let settings = object.at("spec").to_string();
    if let Some((_, value)) = settings.rsplit_once("StrictPostBuildSubstitutions=") {
        return value.starts_with("false");
    }
    let mut numbers = version.trim_start_matches(['v', '~']).split('.').map(str::parse::<u64>);
    matches!((numbers.next(), numbers.next()), (Some(Ok(major)), Some(Ok(minor))) if [major, minor] < first_strict)
}

/// Whether an object installs Flux, or holds the values for that, with this feature gate of helm-controller.
pub(super) fn disables_chart_digests(object: &Value) -> bool {
    let [kind, _, name] = object.identity();
    let may_set_up_flux =
        name.contains("flux") || name == "helm-controller" || kind == "FluxInstance";
    may_set_up_flux
        && all_strings(object).any(|text| text.contains("DisableChartDigestTracking=true"))
}
