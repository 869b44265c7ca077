//! Builds a HelmRelease. Source: helm-controller, `docs/spec/v2`.

use std::sync::Arc;

use countersign_core::document::ids::Digest;
use serde_json::{Value, json};

use super::kustomization::add_patches;
use super::source::{self, not_in_git};
use super::{catalog, set_common_metadata, values};
use crate::gitops::application::Application;
use crate::gitops::context::Context;
use crate::gitops::engine::Engine;
use crate::gitops::failure::{Built, Failure};
use crate::gitops::helm::{Chart, Release};
use crate::gitops::inputs::{Inputs, Refusal};
use crate::gitops::kustomize::Place;
use crate::gitops::output::{Object, Output, to_file};
use crate::gitops::tree::{Blob, Files, Tree, locate};
use crate::gitops::value::{Fields, merge, plain, start};

const MAX_NAME_BYTES: usize = 53;

pub(in crate::gitops) fn build(
    context: &Context<'_>,
    application: &Application,
    inputs: &mut Inputs,
) -> Built<Arc<Output>> {
    let (engine, spec) = (context.engine, application.spec());
    let values = values::compose(context, application, inputs);
    let mut release = Release {
        values: vec![Blob::new(values.to_string())],
        skip_crds: (spec.text("install/crds") == "Skip" || spec.is_true("install/skipCRDs"))
            && spec.text_or("upgrade/crds", "Skip") == "Skip",
        skip_hooks: ["install", "upgrade"].iter().all(|step| spec.at(step).is_true("disableHooks")),
        skips_schema: ["install", "upgrade"]
            .iter()
            .any(|step| spec.at(step).is_true("disableSchemaValidation")),
        ..engine.release(&name(application), application.default_namespace(), &context.entry.helm)
    };
    let chart = chart(context, application, inputs)?;
    inputs.chart = Some(plain(engine.chart_file(&chart.files, "Chart.yaml")?.at("name")));
    context.add_apis(application, &chart, &mut release, inputs)?;
    let built = context.helm(application, &chart, &release, inputs)?;
    // Every release has a post-renderer, which adds Flux's labels.
    let keys = built.duplicate_keys.iter().cloned();
    inputs.refusals.extend(keys.map(|[template, path]| Refusal::DuplicateKey { template, path }));
    let (renderers, common) = (spec.list("postRenderers"), spec.at("commonMetadata"));
    if !inputs.skipped.is_empty() || (renderers.is_empty() && common.is_null()) {
        return Ok(built);
    }
    engine.step(&("postRenderers", &built.key, renderers, common), |_| {
        let (crds, mut objects): (Vec<_>, _) =
            engine.objects(&built)?.into_iter().partition(|one| one.is_chart_crd);
        for renderer in renderers {
            objects = post_render(engine, &objects, renderer.at("kustomize"))?;
        }
        set_common_metadata(&mut objects, common);
        Ok([crds, objects].concat())
    })
}

/// Applies the `patches` and `images` of `settings`.
pub(super) fn post_render(
    engine: &Engine,
    objects: &[Object],
    settings: &Value,
) -> Built<Vec<Object>> {
    let blob = to_file(objects);
    let tree = &Tree::of_files(blob.id().to_owned(), Files::from([("all.yaml".into(), blob)]));
    let mut file = json!({"resources": ["all.yaml"]});
    add_patches(&mut file, settings);
    let overlay = engine.rewrite(Place { tree, folder: "" }, file, &mut Inputs::default());
    engine.objects(&*engine.build_overlay(&overlay)?)
}

pub(in crate::gitops) fn name(release: &Application) -> String {
    let name = match (release.spec().text("releaseName"), release.spec().text("targetNamespace")) {
        ("", "") => release.name().to_owned(),
        ("", namespace) => format!("{namespace}-{}", release.name()),
        (name, _) => name.to_owned(),
    };
    if name.len() <= MAX_NAME_BYTES {
        return name;
    }
    format!("{}-{}", start(&name, 40), start(&Digest::of(name.as_bytes()).to_string(), 12))
}

fn chart(context: &Context<'_>, by: &Application, inputs: &mut Inputs) -> Built<Arc<Chart>> {
    let (engine, reference) = (context.engine, by.spec().at("chartRef"));
    match reference.text("kind") {
        "" => from_template(context, by, by.spec().at("chart/spec"), inputs),
        "HelmChart" => {
            let object =
                context.lookup(by, reference, inputs).ok_or_else(|| not_in_git(reference))?;
            let mut spec = object.at("spec").clone();
            spec.slot("sourceRef").put("namespace", reference.text("namespace"));
            from_template(context, by, &spec, inputs)
        }
        kind => {
            if kind == "OCIRepository"
                && let Some(source) = context.lookup(by, reference, inputs)
            {
                // `helm push` names the repository after the chart.
                let url = source.text("spec/url").trim_end_matches('/');
                inputs.chart = url.rsplit('/').next().map(str::to_owned);
            }
            let tree = &source::files(context, by, reference, "", inputs)?;
            let chart = engine.chart(Place { tree, folder: "" }, inputs)?;
            if tree.is_local
                || kind != "OCIRepository"
                || (engine.setup.reads_more && !context.capabilities.tracks_chart_digests(by))
            {
                return Ok(chart);
            }
            let mut metadata = engine.chart_file(&chart.files, "Chart.yaml")?;
            let version = plain(metadata.at("version"));
            let version = version.trim_start_matches('v').split('+').next().unwrap_or_default();
            metadata.put("version", format!("{version}+{}", start(&tree.id, 12)));
            Ok(chart.with_file("Chart.yaml", &metadata))
        }
    }
}

/// The chart that the spec of a HelmChart describes.
fn from_template(
    context: &Context<'_>,
    by: &Application,
    spec: &Value,
    inputs: &mut Inputs,
) -> Built<Arc<Chart>> {
    let (engine, reference, name) = (context.engine, spec.at("sourceRef"), spec.text("chart"));
    let (tree, folder) = if reference.text("kind") == "HelmRepository" {
        inputs.chart = name.rsplit('/').next().map(str::to_owned);
        let source = context
            .lookup(by, reference, inputs)
            .or_else(|| catalog::find_source(context, by, reference, inputs))
            .ok_or_else(|| not_in_git(reference))?;
        let version = plain(spec.at("version"));
        (engine.download_chart(source.text("spec/url"), name, &version, inputs)?, String::new())
    } else if name.is_empty() {
        return Err(Failure::in_files("it names no chart"));
    } else {
        (
            source::files(context, by, reference, name, inputs)?,
            locate("", name.trim_start_matches('/'))?,
        )
    };
    let mut values = json!({});
    for path in spec.texts("valuesFiles") {
        let path = tree.follow(&locate("", path.trim_start_matches('/'))?, inputs)?;
        if tree.contains(&path) || !spec.is_true("ignoreMissingValuesFiles") {
            let file = engine.document(&tree, &path, inputs);
            inputs.tolerate(file).iter().for_each(|file| merge(&mut values, file));
        }
    }
    let chart = engine.chart(Place { tree: &tree, folder: &folder }, inputs)?;
    Ok(if values == json!({}) { chart } else { chart.with_file("values.yaml", &values) })
}
