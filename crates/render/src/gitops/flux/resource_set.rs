//! Builds a ResourceSet whose inputs are in Git. Source: the Flux Operator, `docs/api/v1`.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde_json::{Value, json};

use super::providers::{Provider, adler32, providers};
use super::{set_common_metadata, template};
use crate::gitops::application::Application;
use crate::gitops::context::Context;
use crate::gitops::failure::{Built, Failure};
use crate::gitops::inputs::Inputs;
use crate::gitops::output::{Object, Output};
use crate::gitops::pattern::fixed_part;
use crate::gitops::tree::locate;
use crate::gitops::value::Fields;

/// The operator's limit.
const MAX_PERMUTATIONS: usize = 10_000;

pub(in crate::gitops) fn build(
    context: &Context<'_>,
    set: &Application,
    inputs: &mut Inputs,
) -> Built<Arc<Output>> {
    let spec = set.spec();
    let built = providers(context, set, inputs).and_then(|providers| {
        let combined = match spec.text_or("inputStrategy/name", "Flatten") {
            "Permute" => permute(providers, spec.is_true("inputStrategy/includeEmptyProviders"))?,
            _ => providers.into_iter().flat_map(|provider| provider.inputs).collect(),
        };
        context.engine.step(&("resourceSet", spec, &combined), |_| {
            let mut objects = Vec::new();
            for step in steps(spec).filter(|_| !combined.is_empty() || !spec.has("inputsFrom")) {
                objects.extend(generate(step, &combined)?.into_iter().map(Object::from));
            }
            set_common_metadata(&mut objects, spec.at("commonMetadata"));
            Ok(objects)
        })
    });
    built.inspect_err(|_| steps(spec).for_each(|step| record_possible(context, step, inputs)))
}

/// The parts that have `resources` and `resourcesTemplate`.
fn steps(spec: &Value) -> impl Iterator<Item = &Value> {
    [spec].into_iter().chain(spec.list("steps"))
}

/// Every combination of one set of inputs from each provider, under the providers' names.
fn permute(mut providers: Vec<Provider>, includes_empty: bool) -> Built<Vec<Value>> {
    providers.retain(|provider| includes_empty || !provider.inputs.is_empty());
    if providers.is_empty() {
        return Ok(Vec::new());
    }
    // Each combination, with the position of each of its parts.
    let mut combinations = vec![(json!({}), Vec::new())];
    for Provider { name, inputs } in &providers {
        if combinations.len().saturating_mul(inputs.len()) > MAX_PERMUTATIONS {
            return Err(Failure::new("its inputs have too many combinations"));
        }
        let words = name.split(['-', '.']).filter(|word| !word.is_empty());
        let key = words.collect::<Vec<_>>().join("_");
        let mut longer = Vec::new();
        for (values, positions) in &combinations {
            for (position, part) in inputs.iter().enumerate() {
                let (mut values, mut positions) = (values.clone(), positions.clone());
                values.put(&key, part.clone());
                positions.push(format!("{key}={position}"));
                longer.push((values, positions));
            }
        }
        combinations = longer;
    }
    let with_id = combinations.into_iter().map(|(mut values, positions): (Value, Vec<String>)| {
        values.put("id", adler32(&positions.join("/")).to_string());
        values
    });
    Ok(with_id.collect())
}

/// Evaluates each template for each set of inputs, or once if there is none. Of duplicates, the
/// first one wins.
fn generate(step: &Value, combined: &[Value]) -> Built<Vec<Value>> {
    let none = [json!({})];
    let combined = if combined.is_empty() { &none } else { combined };
    let mut templates: Vec<String> = step.list("resources").iter().map(template::text_of).collect();
    templates.push(step.text("resourcesTemplate").to_owned());
    let (mut objects, mut seen) = (Vec::new(), BTreeSet::new());
    for text in &templates {
        for inputs in combined {
            for object in template::evaluate(text, inputs)? {
                let id = format!("{} {}", object.group_kind().0, object.identity().join(" "));
                let is_enabled =
                    object.annotation("fluxcd.controlplane.io/reconcile") != "disabled";
                if is_enabled && seen.insert(id) {
                    objects.push(object);
                }
            }
        }
    }
    Ok(objects)
}

/// Records the folders that the templates may deploy, whatever their inputs are.
fn record_possible(context: &Context<'_>, step: &Value, inputs: &mut Inputs) {
    for resource in step.list("resources") {
        let path = match resource.text("kind") {
            "Kustomization" if resource.text("spec/sourceRef/kind") == "ExternalArtifact" => "",
            "Kustomization" => resource.text("spec/path"),
            "HelmRelease" if resource.has("spec/chart") => resource.text("spec/chart/spec/chart"),
            "ArtifactGenerator" => "",
            _ => continue,
        };
        let path = locate("", fixed_part(path).trim_start_matches('/')).unwrap_or_default();
        context.engine.record_reachable(context.local, &path, inputs);
    }
    if step.text("resourcesTemplate").contains("sourceRef") {
        inputs.record(context.local, "");
    }
}
