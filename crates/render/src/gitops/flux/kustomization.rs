//! Builds a Flux Kustomization. Source: fluxcd/pkg `kustomize`.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde_json::{Value, json};

use super::substitute::Variables;
use super::{secret_placeholder, set_common_metadata, source};
use crate::gitops::application::Application;
use crate::gitops::context::{Context, data_of};
use crate::gitops::failure::{Built, Failure};
use crate::gitops::inputs::Inputs;
use crate::gitops::kustomize::{Place, set_by_name};
use crate::gitops::output::Output;
use crate::gitops::tree::{join, locate, relative};
use crate::gitops::value::{CIPHERTEXT, Fields, digest, parse, plain};
use crate::gitops::vocabulary::Vocabulary;

const SUBSTITUTE: &str = "kustomize.toolkit.fluxcd.io/substitute";

pub(in crate::gitops) fn build(
    context: &Context<'_>,
    application: &Application,
    inputs: &mut Inputs,
) -> Built<Arc<Output>> {
    let (engine, spec) = (context.engine, application.spec());
    let variables = variables(context, application, inputs);
    let path = locate("", spec.text("path").trim_start_matches('/'))?;
    let reference = spec.at("sourceRef");
    let (tree, path) =
        match source::pushed_directory(context, application, reference, &path, inputs) {
            Some(directory) => (Arc::clone(context.local), join(&directory, &path)),
            None => (source::files(context, application, reference, &path, inputs)?, path),
        };
    let tree = &tree;
    let built = kustomize(
        context,
        application,
        Place { tree, folder: &tree.follow(&path, inputs)? },
        inputs,
    )?;
    if !inputs.skipped.is_empty() {
        let values = variables.iter().flat_map(|known| known.values.values());
        inputs.vocabularies.push(Arc::new(Vocabulary::of(values.map(String::as_bytes))));
        return Ok(built);
    }
    let built = skip_objects_without_api_version(context, built, inputs)?;
    if variables.as_ref().is_some_and(|known| known.is_incomplete) {
        inputs.conditional.insert(built.digest.clone());
    }
    if let Some(known) = variables.as_ref().filter(|known| !known.is_incomplete) {
        report_unset_variables(context, application, &built, known, inputs)?;
    }
    let common = spec.at("commonMetadata");
    if variables.is_none() && common.is_null() {
        return Ok(built);
    }
    engine.step(&("postBuild", &built.key, &variables, common), |_| {
        let mut objects = engine.objects(&built)?;
        for object in &mut objects {
            if let (Some(text), Some(variables)) = (object.text.take(), &variables)
                && !is_exempt(&object.value)
            {
                let name =
                    [object.value.text("kind"), object.value.text("metadata/name")].join(" ");
                let invalid = || {
                    Failure::in_files(format!("the variables in {name} cannot be substituted"))
                        .because("write `$$` for each `$` that is not meant for Flux")
                };
                let filled = variables.expand(&text).ok_or_else(invalid)?;
                object.value = parse(&name, filled.as_bytes()).map_err(|failure| {
                    let detail =
                        format!("once it is built and has its variables, {}", failure.detail);
                    failure.because(detail)
                })?;
            }
        }
        set_common_metadata(&mut objects, common);
        Ok(objects)
    })
}

/// Kustomize builds such an object, and Flux drops it without a word. The builds of a project keep it,
/// because they are compared with its stored plans.
fn skip_objects_without_api_version(
    context: &Context<'_>,
    built: Arc<Output>,
    inputs: &mut Inputs,
) -> Built<Arc<Output>> {
    let engine = context.engine;
    if built.without_api_version.is_empty() || !engine.setup.settings.is_discovered {
        return Ok(built);
    }
    inputs.without_api_version.extend(built.without_api_version.iter().cloned());
    engine.step(&("complete objects", &built.key), |_| {
        let mut objects = engine.objects(&built)?;
        objects.retain(|object| !object.value.text("apiVersion").is_empty());
        Ok(objects)
    })
}

fn is_exempt(object: &Value) -> bool {
    [object.label(SUBSTITUTE), object.annotation(SUBSTITUTE)].contains(&"disabled")
}

/// Flux 2.9 applies nothing of a Kustomization that uses an unset variable. Older ones take it for
/// empty, so the objects are built that way.
fn report_unset_variables(
    context: &Context<'_>,
    application: &Application,
    built: &Output,
    variables: &Variables,
    inputs: &mut Inputs,
) -> Built<()> {
    let engine = context.engine;
    let entry = engine.entry(&digest(&(&built.key, variables)), "unset");
    let unset: BTreeSet<String> = engine.cached(&entry, || {
        let objects = engine.objects(built)?.into_iter().filter(|one| !is_exempt(&one.value));
        Ok(objects.filter_map(|one| one.text).flat_map(|text| variables.unset_in(&text)).collect())
    })?;
    if unset.is_empty() || context.capabilities.has_lenient_flux(application, inputs) {
        return Ok(());
    }
    for name in unset {
        let reason = format!("the variable {name} is not set, so Flux 2.9 and later apply nothing");
        let hint = format!(
            "set it, or write $${{{name}}} to keep the text, or ${{{name}:=}} for an empty value"
        );
        inputs.gaps.insert(Failure::new(reason).because(hint));
    }
    Ok(())
}

/// The variables of `postBuild`; `None` if nothing is substituted.
fn variables(context: &Context<'_>, by: &Application, inputs: &mut Inputs) -> Option<Variables> {
    let (settings, mut found) = (by.spec().at("postBuild"), Variables::default());
    for reference in settings.list("substituteFrom") {
        let Some(object) = context.lookup(by, reference, inputs) else {
            found.is_incomplete = true;
            continue;
        };
        for (name, value) in data_of(&object) {
            let is_secret = object.text("kind") == "Secret" || value.starts_with(CIPHERTEXT);
            let value = if is_secret {
                secret_placeholder(context.engine, &name, &value, &object)
            } else {
                value
            };
            found.values.insert(name, value.replace('\n', ""));
        }
    }
    for (name, value) in settings.members("substitute") {
        found.values.insert(name.clone(), plain(value).replace('\n', ""));
    }
    let always = settings.text("substituteStrategy") == "Always";
    (always || found.is_incomplete || !found.values.is_empty()).then_some(found)
}

/// Builds a folder with the settings that an application adds to its kustomization.
pub(in crate::gitops) fn kustomize(
    context: &Context<'_>,
    application: &Application,
    place: Place<'_>,
    inputs: &mut Inputs,
) -> Built<Arc<Output>> {
    let spec = application.spec();
    let Place { tree, folder } = place;
    let mut file = match tree.kustomization(folder) {
        Some(_) => context.engine.kustomization(place, inputs)?,
        None => generate(place, inputs)?,
    };
    for (from, to) in [
        ("targetNamespace", "namespace"),
        ("namePrefix", "namePrefix"),
        ("nameSuffix", "nameSuffix"),
    ] {
        if !spec.text(from).is_empty() {
            file.put(to, spec.text(from));
        }
    }
    for component in spec.texts("components") {
        let exists = tree.contains(&tree.follow(&locate(folder, component)?, inputs)?);
        if exists || !spec.is_true("ignoreMissingComponents") {
            file.slot("components").push(component);
        }
    }
    add_patches(&mut file, spec);
    context.kustomize(application, place, file, inputs)
}

/// Adds `patches`, their older forms, and `images`.
pub(super) fn add_patches(file: &mut Value, spec: &Value) {
    for patch in spec.list("patches") {
        file.slot("patches")
            .push(json!({"patch": patch.at("patch"), "target": patch.at("target")}));
    }
    for patch in spec.list("patchesStrategicMerge") {
        file.slot("patchesStrategicMerge").push(patch.to_string());
    }
    for patch in spec.list("patchesJson6902") {
        let patch = json!({"patch": patch.at("patch").to_string(), "target": patch.at("target")});
        file.slot("patchesJson6902").push(patch);
    }
    spec.list("images").iter().for_each(|image| merge_image(file, image));
}

/// An entry of `images` keeps the name, or the tag and digest, that the file has and it does not set.
fn merge_image(file: &mut Value, image: &Value) {
    let known = file.list("images").iter().find(|one| one.at("name") == image.at("name"));
    let mut merged = image.clone();
    for fields in [["newName"].as_slice(), &["newTag", "digest"]] {
        if let Some(known) = known.filter(|_| fields.iter().all(|name| image.text(name).is_empty()))
        {
            for name in fields.iter().filter(|name| known.has(name)) {
                merged.put(name, known.at(name).clone());
            }
        }
    }
    set_by_name(file, "images", merged);
}

/// Lists all manifests below a folder. A subfolder with a kustomization is one resource.
fn generate(Place { tree, folder }: Place<'_>, inputs: &mut Inputs) -> Built<Value> {
    if !tree.is_folder(folder) {
        inputs.record(tree, folder);
        return Err(Failure::missing(folder));
    }
    tree.report_submodules(folder, inputs);
    let mut resources = BTreeSet::new();
    for path in tree.entries(folder).map(|(path, _)| relative(path, folder)) {
        let mut above = path.match_indices('/').filter_map(|(at, _)| path.get(..at));
        let base = above.find(|inner| tree.kustomization(&join(folder, inner)).is_some());
        resources
            .extend(base.or((path.ends_with(".yaml") || path.ends_with(".yml")).then_some(path)));
    }
    Ok(json!({"resources": resources.iter().map(|path| format!("./{path}")).collect::<Vec<_>>()}))
}
