//! Makes the edits that Argo CD makes with `kustomize edit`. Source: `util/kustomize/kustomize.go`.

use std::sync::Arc;

use countersign_manifest::image::Image;
use serde_json::{Value, json};

use super::application::Source;
use crate::gitops::failure::Built;
use crate::gitops::inputs::Inputs;
use crate::gitops::kustomize::has_no_setting;
use crate::gitops::kustomize::set_by_name;
use crate::gitops::output::Output;
use crate::gitops::tree::locate;
use crate::gitops::value::{Fields, plain};

pub(super) fn build(source: &Source<'_>, inputs: &mut Inputs) -> Built<Arc<Output>> {
    let (engine, place, options) =
        (source.context.engine, source.place, source.settings.at("kustomize"));
    let mut file = engine.kustomization(place, inputs)?;
    for field in ["namePrefix", "nameSuffix", "namespace"] {
        if !options.text(field).is_empty() {
            file.put(field, options.text(field));
        }
    }
    for image in options.texts("images") {
        set_image(&mut file, &source.expand(image));
    }
    for one in options.list("replicas") {
        let count =
            plain(one.at("count")).parse::<i64>().map_or(one.at("count").clone(), Value::from);
        set_by_name(&mut file, "replicas", json!({"name": one.at("name"), "count": count}));
    }
    for (name, value) in options.members("commonLabels") {
        let (value, templates) =
            (source.expand(&plain(value)), options.is_true("labelIncludeTemplates"));
        match options.is_true("labelWithoutSelector") {
            true => file
                .slot("labels")
                .push(json!({"pairs": {name: value}, "includeTemplates": templates})),
            false => file.slot("commonLabels").put(name, value),
        }
    }
    for (name, value) in options.members("commonAnnotations") {
        let expands = options.is_true("commonAnnotationsEnvsubst");
        let value = if expands { source.expand(&plain(value)) } else { plain(value) };
        file.slot("commonAnnotations").put(name, value);
    }
    options.list("patches").iter().for_each(|patch| file.slot("patches").push(patch.clone()));
    for component in options.texts("components") {
        let path =
            locate(place.folder, component).and_then(|path| place.tree.follow(&path, inputs));
        let is_skipped = options.is_true("ignoreMissingComponents")
            && path.is_ok_and(|path| !place.tree.contains(&path));
        if !is_skipped && !file.texts("components").contains(&component) {
            file.slot("components").push(component);
        }
    }
    if has_no_setting(&file) {
        inputs.empty_kustomizations.extend(place.tree.kustomization(place.folder));
    }
    source.context.kustomize(source.application, place, file, inputs)
}

/// Sets `[OLD=]NAME[:TAG][@DIGEST]`. A part that is `*` stays as it is.
fn set_image(file: &mut Value, text: &str) {
    let (old, new) = text.split_once('=').unwrap_or(("", text));
    let Image { name: new, tag, digest, .. } = Image::parse(new);
    let (tag, digest) = (tag.unwrap_or_default(), digest.unwrap_or_default());
    let (name, new) = if old.is_empty() { (new, "") } else { (old, new) };
    let known = file.list("images").iter().find(|one| one.text("name") == name);
    let mut image = json!({"name": name});
    for (field, text) in [("newName", new), ("newTag", tag), ("digest", digest)] {
        image.put(field, if text == "*" { known.map_or("", |one| one.text(field)) } else { text });
    }
    set_by_name(file, "images", image);
    if let Some(images) = file.slot("images").as_array_mut() {
        images.sort_by(|a, b| a.text("name").cmp(b.text("name")));
    }
}
